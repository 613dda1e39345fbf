"""`tidings serve` explains wrong variables before it connects to anything."""

import re

import pytest

from docs.markdown import ROOT
from support.commands import run_command

VARIABLES = {
    "DATABASE_URL": "postgres://shop:hunter2@127.0.0.1:1/shop",
    "REDIS_URL": "redis://:hunter2@127.0.0.1:1",
    "TIDINGS_SERVICE_SECRET": "hunter2" * 5,
    "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": "tdg_live_" + "hunter2" * 5,
    "TIDINGS_PUBLIC_URL": "https://notify.example.com",
    "TIDINGS_EMAIL_SENDER": "hello@example.com",
    "TIDINGS_EMAIL_PROVIDERS": 'providers.resend = {kind = "resend", api_key = "hunter2"}',
}


async def test_all_missing_variables_in_one_error():
    """The error also shows how to generate the two secrets."""
    code, shown = await run_command("serve", env=dict.fromkeys(VARIABLES, ""))
    assert code == 2
    assert re.findall(r"^  (\w+):", shown, re.MULTILINE) == list(VARIABLES)
    assert shown.count("openssl rand") == 2


@pytest.mark.parametrize(
    ("file", "command"),
    [
        ("compose/example.env", "serve"),
        ("systemd/tidings.env", "run all"),
        ("systemd/tidings.env", "run sms"),
    ],
)
async def test_unedited_example_does_not_start(file, command):
    """No message gets a made-up link or sender. The error says what to enter."""
    example = dict(re.findall(r"(?m)^(\w+)=(.*)$", (ROOT / "deploy" / file).read_text()))
    code, shown = await run_command(*command.split(), env=VARIABLES | example)
    assert code == 2
    named = re.findall(r"^  (\w+): .*such as", shown, re.MULTILINE)
    assert named == ["TIDINGS_PUBLIC_URL", "TIDINGS_EMAIL_SENDER"]


async def test_usual_settings_replace_the_variables():
    """Only the variables without a replacement are listed."""
    usual = {"TIDINGS_DATABASE_URL": "x", "TIDINGS_CACHE_URL": "x", "TIDINGS_EMAIL_SMTP_HOST": "x"}
    removed = dict.fromkeys(
        ["DATABASE_URL", "REDIS_URL", "TIDINGS_EMAIL_PROVIDERS", "TIDINGS_PUBLIC_URL"], ""
    )
    _, shown = await run_command("serve", env=VARIABLES | usual | removed)
    assert re.findall(r"^  (\w+):", shown, re.MULTILINE) == ["TIDINGS_PUBLIC_URL"]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("DATABASE_URL", "mysql://shop:hunter2@db/shop"),
        ("REDIS_URL", "hunter2@cache:6379"),
        ("TIDINGS_SERVICE_SECRET", "hunter2"),
        ("TIDINGS_GATEWAY_BOOTSTRAP_API_KEY", "hunter2" * 7),
        ("TIDINGS_PUBLIC_URL", "notify.example.com"),
        ("TIDINGS_GATEWAY_URL", "http://127.0.0.1:8000"),
        ("PORT", "http"),
        ("PORT", "65535"),
        ("TIDINGS_GATEWAY_PORT", "8000"),
    ],
)
async def test_malformed_variable(name, value):
    """The error names the variable that was set, once, and shows no secret."""
    code, shown = await run_command("serve", env=VARIABLES | {"PORT": ""} | {name: value})
    assert code == 2
    assert len(re.findall(rf"\b{name} is ", shown)) == 1, shown
    assert "hunter2" not in shown
