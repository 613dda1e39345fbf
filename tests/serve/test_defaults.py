"""The settings that `tidings serve` adds for each form of its variables, as `--print-settings` shows them."""

import asyncio
import os
import re
import signal
import subprocess
import sys

import pytest

from support.commands import run_command
from support.ports import free_port
from support.timeouts import TIMEOUT
from tidings.cli.installation.addresses import addresses_together
from tidings.cli.installation.services import services_together
from tidings.console.settings import ConsoleSettings
from tidings.gateway.settings import GatewaySettings
from tidings.inbox.settings import InboxSettings
from tidings.kit.settings import load_settings
from tidings.users.settings import UsersSettings

VARIABLES = {
    "DATABASE_URL": "<main>",
    "REDIS_URL": "redis://:hunter2@cache:6379",
    "TIDINGS_SERVICE_SECRET": "hunter2" * 5,
    "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": "tdg_live_" + "hunter2" * 5,
    "TIDINGS_PUBLIC_URL": "https://notify.example.com",
    "TIDINGS_EMAIL_SENDER": "Shop <hello@example.com>",
    "TIDINGS_EMAIL_PROVIDERS": 'providers.resend = {kind = "resend", api_key = "hunter2"}',
}
"""`<main>` and `<other>` stand for two URLs of a running PostgreSQL."""
ADDED = {
    "TIDINGS_OPTIONAL_SERVICES": "inbox",
    "TIDINGS_DATABASE_URL": "<main>",
    "TIDINGS_BROKER_URL": "<main>",
    "TIDINGS_CACHE_URL": "redis://:hunter2@cache:6379",
    "TIDINGS_USERS_SENDER": "Shop <hello@example.com>",
    "TIDINGS_PUSH_VAPID_SUBJECT": "mailto:hello@example.com",
    "TIDINGS_CONSOLE_URL": "https://notify.example.com",
}
FORMS = ["variable", "in quotes", "_FILE", "folder"]


class Command:
    """`tidings serve --print-settings`, with changes to `VARIABLES`. None removes a variable."""

    def __init__(self, database_url, folder):
        self._urls = {"<main>": database_url, "<other>": f"{database_url}&connect_timeout=9"}
        self._folder = folder

    def fill(self, text):
        return self._urls.get(text, text)

    def given_as(self, form, name, value):
        """The changes that give a setting in one of the `FORMS`."""
        value = self.fill(value)
        file = self._folder / name.removeprefix("TIDINGS_").lower()
        file.write_text(f"{value}\n")
        return {
            "variable": {name: value},
            "in quotes": {name: f"'{value}'"},
            "_FILE": {name: None, f"{name}_FILE": str(file)},
            "folder": {name: None, "TIDINGS_SECRETS_FOLDER": str(self._folder)},
        }[form]

    async def run(self, changes):
        variables = {name: self.fill(value) for name, value in (VARIABLES | changes).items()}
        async with asyncio.timeout(TIMEOUT):
            return await run_command("serve", "--print-settings", env={"PORT": None} | variables)

    async def added(self, changes):
        code, shown = await self.run(changes)
        assert code == 0, shown
        names = {url: name for name, url in self._urls.items()}
        lines = [re.fullmatch(r"(\w+)='(.*)'", line).groups() for line in shown.strip().splitlines()]
        return {name: names.get(value, value) for name, value in lines}


@pytest.fixture
def command(module_database, tmp_path):
    return Command(module_database, tmp_path)


def added_with(**changes):
    """`ADDED` with changes, whose names lack `TIDINGS_`. None removes a setting."""
    changed = ADDED | {f"TIDINGS_{name}": value for name, value in changes.items()}
    return {name: value for name, value in changed.items() if value is not None}


async def test_seven_variables(command):
    """One role has all schemas and the broker, and the console has the public address."""
    assert await command.added({}) == ADDED


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("DATABASE_URL", "<other>", added_with(DATABASE_URL=None, BROKER_URL="<other>")),
        ("DATABASE_DIRECT_URL", "<other>", added_with(BROKER_URL="<other>")),
        (
            "GATEWAY_DATABASE_URL",
            "<other>",
            added_with(DATABASE_URL=None, BROKER_URL=None, OPTIONAL_SERVICES=None),
        ),
        ("BROKER_URL", "amqp://mq", added_with(BROKER_URL=None)),
        ("CACHE_URL", "redis://other", added_with(CACHE_URL=None)),
        ("PUBLIC_URL", "http://shop.example:8080/", added_with(CONSOLE_URL="http://shop.example:8080")),
        ("CONSOLE_URL", "https://console.example.com", added_with(CONSOLE_URL=None)),
        (
            "EMAIL_SENDER",
            "news@shop.example",
            added_with(USERS_SENDER="news@shop.example", PUSH_VAPID_SUBJECT="mailto:news@shop.example"),
        ),
        ("USERS_SENDER", "Shop Ltd", added_with(USERS_SENDER=None)),
        ("PUSH_VAPID_SUBJECT", "https://shop.example", added_with(PUSH_VAPID_SUBJECT=None)),
        ("PUSH_PROVIDERS", 'providers.expo = {kind = "expo"}', added_with()),
    ],
    ids=lambda value: value if isinstance(value, str) and value.isupper() else "",
)
async def test_setting_in_each_form(command, form, name, value, expected):
    """A setting replaces its default, and the other defaults follow from it."""
    assert await command.added(command.given_as(form, f"TIDINGS_{name}", value)) == expected


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"TIDINGS_OPTIONAL_SERVICES": "sms"}, added_with(OPTIONAL_SERVICES=None)),
        ({"TIDINGS_OPTIONAL_SERVICES": ""}, added_with(OPTIONAL_SERVICES=None)),
        ({"TIDINGS_PUBLIC_URL": "https://shop.example/notify"}, added_with(CONSOLE_URL=None)),
        ({"TIDINGS_PUBLIC_URL": "https://shop.example/notify/"}, added_with(CONSOLE_URL=None)),
        ({"TIDINGS_EMAIL_SENDER": "Shop"}, added_with(USERS_SENDER="Shop", PUSH_VAPID_SUBJECT=None)),
        ({"TIDINGS_VAPID_SUBJECT": "https://shop.example"}, added_with(PUSH_VAPID_SUBJECT=None)),
        ({"TIDINGS_PUSH_FCM_CREDENTIALS": '{"project_id": "shop"}'}, ADDED),
        ({"TIDINGS_USERS_DATABASE_URL": "<other>", "TIDINGS_USERS_CACHE_URL": "redis://users"}, ADDED),
        (dict.fromkeys(["TIDINGS_DATABASE_URL", "TIDINGS_BROKER_URL", "TIDINGS_CACHE_URL"], ""), ADDED),
        ({"PORT": "9000", "TIDINGS_HOST": "0.0.0.0"}, ADDED),
        (
            {
                "TIDINGS_DATABASE_URL": "postgres://pooler@127.0.0.1:1",
                "TIDINGS_DATABASE_DIRECT_URL": "<other>",
            },
            added_with(DATABASE_URL=None, BROKER_URL="<other>"),
        ),
    ],
    ids=lambda value: "" if "TIDINGS_USERS_SENDER" in value else next(iter(value)),
)
async def test_special_values(command, changes, expected):
    """A default is only left out if it is replaced, or cannot work. Hosts and ports are never printed."""
    assert await command.added(changes) == expected


async def test_services_behind_a_pooler(command):
    """Requests use the pooler. The broker, migrations and listeners use PostgreSQL itself."""
    pooler = "postgres://shop@127.0.0.1:1/shop"
    given = {"DATABASE_URL": pooler, "TIDINGS_DATABASE_DIRECT_URL": "<main>"}
    environ = VARIABLES | given | await command.added(given)
    environ = {name: command.fill(value) for name, value in environ.items()}
    environ |= addresses_together(environ)
    direct = command.fill("<main>")
    assert "inbox" in services_together(environ)
    for service, kind in {"gateway": GatewaySettings, "inbox": InboxSettings}.items():
        settings = load_settings(kind, service, environ)
        assert (settings.database_url, settings.database_direct_url) == (pooler, direct)
        assert (settings.broker_url, settings.cache_url) == (direct, VARIABLES["REDIS_URL"])
    assert load_settings(UsersSettings, "users", environ).sender_name == "Shop"
    assert load_settings(ConsoleSettings, "console", environ).url == VARIABLES["TIDINGS_PUBLIC_URL"]


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("required", "setting", "value"),
    [
        ("DATABASE_URL", "TIDINGS_DATABASE_URL", "<main>"),
        ("DATABASE_URL", "TIDINGS_GATEWAY_DATABASE_URL", "<main>"),
        ("REDIS_URL", "TIDINGS_CACHE_URL", "redis://cache"),
        ("REDIS_URL", "TIDINGS_GATEWAY_CACHE_URL", "redis://cache"),
        ("TIDINGS_EMAIL_PROVIDERS", "TIDINGS_EMAIL_SMTP_HOST", "mail"),
        *((name, name, value) for name, value in VARIABLES.items() if name.startswith("TIDINGS_")),
    ],
    ids=lambda value: value if value.isupper() else "",
)
async def test_required_variable_in_each_form(command, form, required, setting, value):
    """The error for missing variables lists all others, but not this one."""
    code, shown = await command.run(dict.fromkeys(VARIABLES) | command.given_as(form, setting, value))
    assert code == 2
    assert re.findall(r"^  (\w+):", shown, re.MULTILINE) == [name for name in VARIABLES if name != required]


async def test_first_key_is_optional(command):
    """The database may have keys already."""
    assert await command.added({"TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": None}) == ADDED


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("DATABASE_URL", "<unknown role>"),
        ("TIDINGS_DATABASE_URL", "mysql://db/shop"),
        ("TIDINGS_GATEWAY_DATABASE_URL", "<unknown role>"),
        ("TIDINGS_DATABASE_DIRECT_URL", "<unknown role>"),
        ("TIDINGS_DATABASE_DIRECT_URL", "db:5432"),
        ("TIDINGS_CACHE_URL", "cache:6379"),
        ("TIDINGS_PUBLIC_URL", "https:///notify"),
        ("TIDINGS_PUBLIC_URL", "git+https://notify.example.com"),
    ],
)
async def test_error_names_the_variable_that_was_set(command, name, value):
    """Neither the platform's variable nor the usual setting is named in place of the other."""
    stranger = f"postgres://stranger@/shop?{command.fill('<main>').partition('?')[2]}"
    code, shown = await command.run({name: value.replace("<unknown role>", stranger)})
    assert code == 2
    assert re.search(rf"\b{name} is ", shown), shown


@pytest.mark.parametrize("password", ['$HOME`id`\\"', "'", "'$HOME`id`\\\\\"#"])
async def test_shell_reads_the_printed_settings(command, tmp_path, password):
    """Each value keeps its characters, also after a file without a final line end."""
    url = f"redis://:{password}@cache"
    _, shown = await command.run({"REDIS_URL": f"{url}\r"})
    file = tmp_path / "tidings.env"
    file.write_text(f"LAST=line{shown}")
    script = '. "$1"; printf "%s %s" "$LAST" "$TIDINGS_CACHE_URL"'
    read = await asyncio.to_thread(subprocess.check_output, ["sh", "-c", script, "sh", file], text=True)
    assert read == f"line {url}"


@pytest.mark.expensive
async def test_log_stays_out_of_the_printed_settings():
    """While PostgreSQL is down, the command says so on stderr, in plain text, and waits until Ctrl-C."""
    variables = VARIABLES | {"DATABASE_URL": f"postgres://shop@127.0.0.1:{free_port()}/shop"}
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("TIDINGS_")}
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "tidings.cli", "serve", "--print-settings"),
        env=inherited | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # a background job ignores it
    )
    try:
        logged = await asyncio.wait_for(process.stderr.readline(), TIMEOUT)
    finally:
        process.send_signal(signal.SIGINT)
        printed, _ = await process.communicate()
    assert b" waiting_for_postgresql " in logged
    assert (process.returncode, printed) == (130, b"")
