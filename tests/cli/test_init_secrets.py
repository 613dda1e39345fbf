"""`tidings init secrets` generates the files that services read, and never replaces them."""

import re
import stat
from pathlib import Path

import dkim
import pytest

from support.commands import run_command
from tidings.email.senders.dkim import DkimSigner
from tidings.gateway.settings import GatewaySettings
from tidings.kit.security.signed_links import as_text
from tidings.kit.settings import load_settings
from tidings.push.providers.webpush.keys import public_point, read_private_key

NAMES = {
    "service_secret",
    "metrics_token",
    "gateway_bootstrap_api_key",
    "push_vapid_private_key",
    "email_dkim_key",
}


def contents(folder: Path) -> dict[str, str]:
    return {path.name: path.read_text() for path in folder.iterdir()}


async def test_secrets_are_generated_once(tmp_path: Path) -> None:
    """Only their owner can read them, no value is printed, and a second run only adds missing ones."""
    folder = tmp_path / "new" / "secrets"
    code, shown = await run_command("init", "secrets", "--folder", str(folder))
    first = contents(folder)
    assert (code, set(first), shown.count(" created ")) == (0, NAMES, 5)
    assert {stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()} == {0o600}
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700

    (folder / "metrics_token").unlink()
    code, again = await run_command("init", "secrets", "--folder", str(folder))
    second = contents(folder)
    assert (code, again.count(" created "), again.count(" kept ")) == (0, 1, 4)
    assert {name for name in NAMES if first[name] != second[name]} == {"metrics_token"}
    lines = [line for content in (first, second) for text in content.values() for line in text.splitlines()]
    assert [line for line in lines if line in shown + again] == []


async def test_services_read_the_secret_files(tmp_path: Path) -> None:
    """Each file works with the printed variable, and the published parts match the private keys."""
    _, shown = await run_command("init", "secrets", "--folder", str(tmp_path))
    variables = {name: path for path, name in re.findall(r"^(\S+) +created +(\S+)", shown, re.MULTILINE)}
    others = {"DATABASE_URL": "postgresql://db/tidings", "BROKER_URL": "amqp://mq", "USERS_URL": "http://u"}
    others["TEMPLATES_URL"] = "http://t"
    environ = variables | {f"TIDINGS_{name}": value for name, value in others.items()}
    assert {Path(path).name for path in variables.values()} == NAMES
    settings = load_settings(GatewaySettings, "gateway", environ)
    assert settings.concerns() == {}
    assert settings.bootstrap_api_key == (tmp_path / "gateway_bootstrap_api_key").read_text()
    assert settings.metrics_token is not None

    vapid = read_private_key((tmp_path / "push_vapid_private_key").read_text())
    assert as_text(public_point(vapid.public_key())) in shown.split()

    key = (tmp_path / "email_dkim_key").read_bytes()
    headers = [("From", "a@example.com"), ("To", "b@example.com")]
    signature = DkimSigner(domain="example.com", selector="tidings", key_pem=key).prepare(
        headers, [b"Hi\r\n"]
    )()
    email = signature + b"From: a@example.com\r\nTo: b@example.com\r\n\r\nHi\r\n"
    [record] = re.findall(r"tidings\._domainkey +IN TXT +(.+)", shown)
    assert max(map(len, re.findall(r'"([^"]*)"', record))) <= 255
    assert dkim.verify(email, dnsfunc=lambda *_, **__: "".join(re.findall(r'"([^"]*)"', record)).encode())


@pytest.mark.parametrize("name", ["service_secret", "email_dkim_key"])
async def test_unusable_secret_file(tmp_path: Path, name: str) -> None:
    """A secret file that cannot be used is named, and does not change."""
    (tmp_path / name).write_text("" if name == "service_secret" else "no key")
    _, shown = await run_command("init", "secrets", "--folder", str(tmp_path))
    assert re.search(rf"{name} (is empty|was kept, but does not contain a usable private key)", shown)
    assert (tmp_path / name).read_text() in {"", "no key"}


async def test_new_admin_key_is_announced(tmp_path: Path) -> None:
    """The command says so if it adds an admin key to an existing installation, and only then."""
    for _ in range(2):
        _, shown = await run_command("init", "secrets", "--folder", str(tmp_path))
        assert "admin key" not in " ".join(shown.split())
    (tmp_path / "gateway_bootstrap_api_key").unlink()
    code, shown = await run_command("init", "secrets", "--folder", str(tmp_path))
    assert (code, "contains a new admin key" in " ".join(shown.split())) == (0, True)
