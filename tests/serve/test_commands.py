"""Every command works in the container of `tidings serve`, with only the container's variables."""

import re
import shlex
import signal
from datetime import timedelta

import click
import pytest

from support.commands import run_command
from support.hosted import served_stack
from support.ports import free_port, free_port_base
from support.servers import create_owned_database
from tidings.cli.app import LazyCommand, app
from tidings.cli.engines.postgres import find_programs
from tidings.kit.ids import now
from tidings.kit.postgres.urls import connected

pytestmark = pytest.mark.expensive

FIRST_KEY = "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY"
UNKNOWN_ID = "01a20277-9a89-778f-a4fe-f55bf1171cc2"
TOMORROW = (now() + timedelta(days=1)).date()
MESSAGE = "--template welcome --var name=Ada --var link=https://shop.example"

FOR_OTHER_INSTALLATIONS = {"up", "demo", "prove", "run", "init database"}
ARGUMENTS = {
    "serve": "--print-settings",
    "secrets copy": "email --from empty --to copies",
    "backup": "tidings.backup --without-secrets",
    "restore": "tidings.backup --without-secrets --test",
    "send": f"--to ada@example.com {MESSAGE}",
    "cancel": UNKNOWN_ID,
    "templates convert": "page.html --category general",
    "templates render": "welcome",
    "schedules add": f"--user demo {MESSAGE} --rule FREQ=DAILY --start {TOMORROW}T09:00 --time-zone UTC",
    "users import": "users.csv",
    "users confirm": "--all --dry-run",
    "dead-letters edit": f"{UNKNOWN_ID} --var name=Ada",
    "dead-letters replay": "--everything --yes",
    "dead-letters discard": "--everything --yes",
    "broadcasts edit": f"{UNKNOWN_ID} --per-second 1",
    "digests put": "news --template welcome --every daily",
    "digests frequency": "news demo",
    "broadcasts start": "--audience nobody --subject News --text News --yes",
}
"""Other commands get an unknown id for each required argument."""
BEFORE = {"restore": "backup"} | dict.fromkeys(
    ("templates push", "templates diff", "templates lint"), "templates pull"
)
FAILURES = {
    "doctor": "gateway: The schema is up to date",
    "providers verify": "You can verify: smtp",
    "take-over": "These servers are in use",
}
"""The output of the commands that fail. Others succeed, or the API does not know their id."""


def list_commands(group, prefix=""):
    for name, entry in group.commands.items():
        command = entry.load() if isinstance(entry, LazyCommand) else entry
        if isinstance(command, click.Group):
            yield from list_commands(command, f"{prefix}{name} ")
        else:
            yield prefix + name, command


COMMANDS = dict(list_commands(app))


def words_of(name):
    if name in ARGUMENTS:
        return shlex.split(f"{name} {ARGUMENTS[name]}")
    words = name.split()
    for one in COMMANDS[name].params:
        if one.required:
            words += [one.opts[0], UNKNOWN_ID] if isinstance(one, click.Option) else [UNKNOWN_ID]
    return words


@pytest.fixture(scope="module")
async def stack():
    async with served_stack(60, TIDINGS_OPTIONAL_SERVICES="inbox") as stack:
        async with connected(stack.plan.admin_url, timeout=30) as admin:
            await admin.execute(f"alter role {stack.plan.role} createdb")  # for `restore --test`
        yield stack


@pytest.fixture
def variables(stack, tmp_path, monkeypatch):
    """The container's variables, in a folder with the files that commands read."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(find_programs(tmp_path)), prepend=":")  # for pg_dump
    (tmp_path / "empty").mkdir()
    (tmp_path / "users.csv").write_text("external_id,email\ngrace,grace@example.com\n")
    (tmp_path / "page.html").write_text("<html><title>Hello</title><p>Hello</p></html>")
    return {**stack.variables, "TIDINGS_OPTIONAL_SERVICES": None}


@pytest.mark.parametrize("name", sorted(COMMANDS.keys() - FOR_OTHER_INSTALLATIONS))
async def test_command_works_in_the_container(name, variables):
    """The command finds the gateway, the database or Redis without a further variable."""
    if name in BEFORE:
        await run_command(*words_of(BEFORE[name]), env=variables)
    code, shown = await run_command(*words_of(name), env=variables)
    if name in FAILURES:
        assert FAILURES[name] in shown
    else:
        assert code == 0 or re.search(r"\(\w*(not_found|unknown_(?!api_key))\w*\)", shown), shown


@pytest.mark.parametrize("command", ["services", "migrate"])
async def test_commands_know_the_default_inbox(command, variables):
    """The inbox runs by default, so it is listed and migrated, also without the first key."""
    code, shown = await run_command(command, env=variables | {FIRST_KEY: None})
    assert (code, "inbox" in shown) == (0, True), shown


async def test_a_removed_first_key_is_replaced_by_an_option(variables):
    """The command asks only for a key, and still finds the address."""
    first_key = variables.pop(FIRST_KEY)
    code, shown = await run_command("search", env=variables)
    assert (code, "--api-key" in shown, "tidings up" in shown) == (1, True, False)
    assert (await run_command("search", "--api-key", first_key, env=variables))[0] == 0


async def test_a_secrets_folder_does_not_hide_the_port(variables):
    """`compose.small.yaml` has both a folder and the variables."""
    for command in (["search"], ["init", "templates"]):
        code, shown = await run_command(*command, env=variables | {"TIDINGS_SECRETS_FOLDER": "empty"})
        assert code == 0, shown


async def test_the_first_key_is_only_for_this_installation(stack, variables):
    """Another --url does not get it, and another --home does not lead here."""
    code, shown = await run_command("search", "--url", f"http://127.0.0.1:{free_port()}", env=variables)
    assert (code, f"only sent to {stack.gateway}" in shown) == (1, True), shown
    code, shown = await run_command("search", "--home", "empty", env=variables)
    assert (code, "is not running in" in shown) == (1, True), shown


async def test_doctor_beside_a_stopped_serve(variables):
    """It names the address in PORT, and no other way to run Tidings."""
    port = free_port_base()
    code, shown = await run_command("doctor", env=variables | {"PORT": str(port)})
    assert (code, f":{port} is not responding" in shown) == (3, True), shown
    assert not re.search("tidings (up|run)|GATEWAY_PORT", shown)


@pytest.mark.parametrize("command", ["migrate", "requeue", "after-restore", "take-over", "backup file"])
async def test_urls_without_the_other_variables_are_not_read(command, variables):
    """They may be another program's, even beside a running `serve`."""
    urls = {name: variables[name] for name in ("PORT", "DATABASE_URL", "REDIS_URL")}
    code, shown = await run_command(*command.split(), env=urls)
    assert code != 0
    assert re.search("is not set|has no cache_url|Missing option", shown), shown


async def test_settings_of_tidings_run_get_no_defaults(variables):
    """If they name every server, and nothing is served, PORT is not read. The inbox has its database."""
    servers = {"DATABASE": "DATABASE_URL", "BROKER": "DATABASE_URL", "CACHE": "REDIS_URL"}
    own = {f"TIDINGS_{name}_URL": variables[source] for name, source in servers.items()}
    code, shown = await run_command("services", env=variables | own | {"PORT": "of another program"})
    assert (code, "inbox" in shown) == (0, True), shown


async def test_restore_that_keeps_redis(tmp_path, monkeypatch):
    """The commands need only the new DATABASE_URL, and `serve` then starts with the old Redis."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(find_programs(tmp_path)), prepend=":")
    async with served_stack(60) as stack:

        async def run(*words):
            code, shown = await run_command(*words, env=stack.variables)
            assert code == 0, shown
            return shown

        await run("backup", "tidings.backup", "--without-secrets")
        await stack.stop(signal.SIGTERM)
        stack.variables["DATABASE_URL"] = await create_owned_database(stack.plan.admin_url)
        await run("restore", "tidings.backup", "--without-secrets")
        assert "Redis no longer belongs" in await run("take-over")
        async with stack.next_copy():
            pass
