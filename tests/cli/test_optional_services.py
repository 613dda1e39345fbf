"""Which services an installation has, and where they reach one another."""

import re
import socket
from contextlib import nullcontext
from pathlib import Path

import pytest

from support.commands import output_of, run_command, start_command
from support.polling import eventually
from tidings.cli.installation.addresses import addresses_apart, addresses_together, own_url
from tidings.cli.installation.services import services_together
from tidings.kit.settings import SettingsError

ALWAYS = {"gateway", "users", "templates", "email", "push", "console", "intake"}
LIST = "TIDINGS_OPTIONAL_SERVICES"
HOST = "TIDINGS_SERVICES_HOST"
COMPOSE_SETTINGS = Path(__file__).parents[2] / "deploy/compose/ports.env"


@pytest.fixture
def folder(tmp_path):
    """The variable for a folder with the files of every optional service."""
    for name in ("inbox_database_url", "sms-providers.toml", "outbox_database_url", "chat_telegram_token"):
        (tmp_path / name).write_text("left over")
    return {"TIDINGS_SECRETS_FOLDER": str(tmp_path)}


@pytest.mark.parametrize(
    ("environ", "expected"),
    [
        ({}, {*ALWAYS, "inbox"}),
        ({LIST: "none"}, ALWAYS),
        ({LIST: '"SMS, chat,"\r'}, {*ALWAYS, "inbox", "sms", "chat"}),
        ({LIST: "sms,no-inbox"}, {*ALWAYS, "sms"}),
        ({LIST: "no-inbox", "TIDINGS_INBOX_URL": "http://inbox:8007"}, ALWAYS),
        ({LIST: "sms", "TIDINGS_INBOX_URL": "http://inbox:8007"}, {*ALWAYS, "sms", "inbox"}),
        ({LIST: "no-intake"}, {*ALWAYS, "inbox"} - {"intake"}),
        ({LIST: "no-console outbox;gateway"}, {*ALWAYS, "inbox", "outbox"} - {"console"}),
        ({LIST: "['inbox', 'sms']"}, {*ALWAYS, "inbox", "sms"}),
        ({LIST: "none,no-intake", "TIDINGS_INTAKE_URL": "http://intake:8006"}, ALWAYS - {"intake"}),
        ({"TIDINGS_SMS_URL_FILE": "/run/url", LIST: "none"}, {*ALWAYS, "sms"}),
    ],
)
async def test_services(folder, environ, expected):
    """An installation has the listed services, and those with an address. Left-over files add none."""
    code, shown = await run_command("services", env=folder | environ)
    assert (code, set(shown.split())) == (0, expected)
    assert await run_command("services", "sms", env=folder | environ) == (int("sms" not in expected), "")


@pytest.mark.parametrize("command", ["services", "migrate", "health all", "run all", "run sms --if-enabled"])
async def test_misspelt_entry(command):
    """Every command that reads the list names the entry."""
    code, shown = await run_command(*command.split(), env={LIST: "inbox,smss"})
    assert (code, "there is no service smss" in shown) == (2, True), shown


@pytest.mark.parametrize(
    ("environ", "optional"),
    [
        ({}, {"inbox"}),
        ({"TIDINGS_SMS_URL": "http://127.0.0.1:8008", "TIDINGS_OUTBOX_URL": "http://relay"}, {"inbox"}),
        ({LIST: ""}, {"inbox"}),
        ({LIST: "chat"}, {"inbox", "chat"}),
        ({LIST: "none"}, set()),
        ({LIST: "no-inbox", "TIDINGS_INBOX_DATABASE_URL_FILE": "/run/url"}, set()),
        ({LIST: "sms", "TIDINGS_INBOX_URL": "http://inbox:8007", "TIDINGS_SECRETS_FOLDER": ""}, {"sms"}),
        ({"TIDINGS_SECRETS_FOLDER": ""}, set()),
        ({LIST: "", "TIDINGS_INBOX_DATABASE_URL_FILE": "/run/url"}, {"inbox"}),
        ({"TIDINGS_SECRETS_FOLDER": "", "TIDINGS_DATABASE_URL": "postgresql://db"}, {"inbox"}),
        ({LIST: "none", "TIDINGS_CHAT_URL": "http://chat"}, set()),
    ],
)
def test_services_of_one_process(folder, environ, optional):
    """Only the list starts them. Without one, the inbox runs if it has a database."""
    assert set(services_together(folder | environ)) == ALWAYS | optional


@pytest.mark.parametrize("start", [addresses_together, addresses_apart])
@pytest.mark.parametrize("setting", ["SMS_PROVIDERS_FILE", "INBOX_DATABASE_URL", "OUTBOX_DATABASE_URL_FILE"])
def test_former_switch_stops_the_start(start, setting):
    """The error names the variable and the list. With the entry, the service gets its address."""
    service = setting.partition("_")[0]
    environ = {LIST: "none", f"TIDINGS_{setting}": "set"}
    with pytest.raises(SettingsError, match=f"TIDINGS_{service}_.* {LIST} lacks {service.lower()}"):
        start(environ)
    assert start(environ | {LIST: service})[f"TIDINGS_{service}_URL"]


@pytest.mark.parametrize("command", ["services", "run all", "run outbox --if-enabled"])
async def test_relay_does_not_stop_unnoticed(command):
    """Without a list, too, its database alone is an error."""
    code, shown = await run_command(*command.split(), env={"TIDINGS_OUTBOX_DATABASE_URL": "postgresql://db"})
    assert (code, f"{LIST} lacks outbox" in shown) == (2, True), shown


@pytest.mark.parametrize("start", [addresses_together, addresses_apart])
@pytest.mark.parametrize(
    ("switch", "remedy"),
    [
        ("COMPOSE_PROFILES", "Add inbox"),
        ("SMS_REPLICAS", "Add sms"),
        ("CHAT_REPLICAS", "Add chat"),
        ("OUTBOX_REPLICAS", "Add outbox"),
        ("OUTBOX", "Add outbox"),
    ],
)
def test_former_switch_of_compose_stops_the_start(start, switch, remedy):
    """That needs no upgrade script. A switch of a listed service may stay."""
    (variable,) = re.findall(rf"^(\w+)=\$\{{{switch}:-\}}$", COMPOSE_SETTINGS.read_text(), re.MULTILINE)
    with pytest.raises(SettingsError, match=rf"^{switch} in \.env .*{remedy}"):
        start({LIST: "none", variable: "1"})
    assert start({LIST: "none", variable: ""})
    assert start({LIST: remedy.removeprefix("Add "), variable: "1"})


@pytest.mark.parametrize(
    ("old", "new"),
    [("OUTBOX_URLS", "TIDINGS_GATEWAY_OUTBOX_URL"), ("TELEGRAM_TOKEN_FILE", "secrets/chat_telegram_token")],
)
async def test_replaced_variable_of_compose_stops_the_start(old, new):
    """The error names the replacement."""
    ((variable, text),) = re.findall(rf"(\w+)=.*\$\{{{old}:\+([^}}]+)", COMPOSE_SETTINGS.read_text())
    code, shown = await run_command("run", "all", env={variable: text})
    assert (code, old in shown, new in shown) == (2, True, True), shown


async def test_check_of_one_process():
    """Before a migration, it finds an address at which only a separate process could answer."""
    environ = {LIST: "none", "TIDINGS_SMS_URL": "http://127.0.0.1:8008"}
    code, shown = await run_command("services", "all", env=environ)
    assert (code, f"{LIST} lacks sms" in shown) == (2, True), shown
    assert await run_command("services", "sms", env=environ) == (0, "")
    assert await run_command("services", "all", env=environ | {LIST: "sms"}) == (0, "")


def test_order_of_the_services():
    """Each service starts after those that it calls, whatever the order of the list."""
    expected = "users templates gateway email push inbox sms chat console intake outbox"
    assert " ".join(services_together({LIST: "outbox,chat,sms,inbox"})) == expected


def test_folder_without_the_inbox(tmp_path):
    """Only the inbox's own file keeps it on. A folder that cannot be read is an error."""
    (tmp_path / "users_database_url").write_text("postgresql://db")
    assert set(services_together({"TIDINGS_SECRETS_FOLDER": str(tmp_path)})) == ALWAYS
    with pytest.raises(SettingsError, match="nowhere"):
        services_together({"TIDINGS_SECRETS_FOLDER": str(tmp_path / "nowhere")})


def test_addresses_of_separate_services():
    """They follow from the host and the ports, unless a variable gives them."""
    environ = {"TIDINGS_SERVICES_HOST": "t-{service}", "TIDINGS_SMS_PORT": "9008", "TIDINGS_PORT": "1"}
    found = addresses_apart(environ | {LIST: "sms,outbox,no-intake", "TIDINGS_USERS_URL": "http://other"})
    assert {name: url for name, url in found.items() if url} == {
        "TIDINGS_GATEWAY_URL": "http://t-gateway:8000",
        "TIDINGS_TEMPLATES_URL": "http://t-templates:8002",
        "TIDINGS_EMAIL_URL": "http://t-email:8003",
        "TIDINGS_PUSH_URL": "http://t-push:8004",
        "TIDINGS_INBOX_URL": "http://t-inbox:8007",
        "TIDINGS_SMS_URL": "http://t-sms:9008",
        "TIDINGS_CONSOLE_SERVICE_URL": "http://t-console:8005",
        "TIDINGS_OUTBOX_URL": "http://t-outbox:8009",
    }
    assert addresses_apart({}) == {}


@pytest.mark.parametrize(
    ("host", "reached"), [("::", "[::1]"), ("0.0.0.0", "127.0.0.1"), ("192.0.2.5", "192.0.2.5")]
)
def test_addresses_of_one_process(host, reached):
    """They are those on which it listens."""
    environ = {"TIDINGS_HOST": host, "TIDINGS_USERS_PORT": "9001", "TIDINGS_SERVICES_HOST": "{service}"}
    assert addresses_together(environ)["TIDINGS_USERS_URL"] == f"http://{reached}:9001"


@pytest.mark.parametrize(
    ("environ", "url"),
    [
        ({LIST: "none"}, "http://127.0.0.1:8001"),
        ({HOST: "'10.0.0.5'\r"}, "http://10.0.0.5:8001"),
        ({HOST: "fd00::5"}, "http://[fd00::5]:8001"),
        ({HOST: "[fd00::5]", "TIDINGS_USERS_PORT": "9001"}, "http://[fd00::5]:9001"),
    ],
)
def test_forms_of_the_services_host(environ, url):
    """Services and commands get the same address."""
    assert addresses_apart(environ)["TIDINGS_USERS_URL"] == own_url("users", environ) == url


@pytest.mark.parametrize("host", ["http://10.0.0.5", "services:8000"])
def test_malformed_services_host(host):
    """It has neither a scheme nor a port."""
    with pytest.raises(SettingsError, match=HOST):
        addresses_apart({HOST: host})


@pytest.mark.parametrize(
    ("environ", "url"),
    [
        ({"TIDINGS_HOST": "192.0.2.5"}, "http://192.0.2.5:8001"),
        ({HOST: "other", "TIDINGS_USERS_URL": "http://shared"}, "http://shared"),
        ({"TIDINGS_USERS_URL": "http://shared", "TIDINGS_GATEWAY_USERS_URL": "http://own"}, "http://own"),
    ],
)
def test_address_for_a_command(environ, url):
    """It is the one that the gateway uses."""
    assert own_url("users", environ) == url


@pytest.mark.parametrize(
    ("url", "leads_here"),
    [
        ("http://127.0.0.2:8008", True),
        ("http://[::1]:9008", True),
        ("http://0.0.0.0:8008", True),
        ("http://192.0.2.5:9008", True),
        pytest.param(f"http://{socket.gethostname()}:8008", True, id="name of this machine"),
        ("http://192.0.2.6:8008", False),
        ("http://localhost:7008", False),
        ("http://localhost:port", False),
    ],
)
def test_address_that_leads_to_this_machine(url, leads_here):
    """If both its host and its port fit a service that is not listed, the process does not start."""
    environ = {LIST: "", "TIDINGS_HOST": "192.0.2.5", "TIDINGS_SMS_PORT": "9008", "TIDINGS_SMS_URL": url}
    with pytest.raises(SettingsError, match=f"{LIST} lacks sms") if leads_here else nullcontext():
        assert "TIDINGS_SMS_URL" not in addresses_together(environ)
    assert "TIDINGS_SMS_URL" not in addresses_together(environ | {LIST: "sms"})


@pytest.mark.parametrize("name", ["TIDINGS_{}", "TIDINGS_{}_FILE", "TIDINGS_GATEWAY_{}", "TIDINGS_USERS_{}"])
@pytest.mark.parametrize("setting", ["INBOX_URL", "CONSOLE_SERVICE_URL"])
def test_each_form_of_a_stale_address_is_removed(tmp_path, name, setting):
    """No service keeps the address of one that is turned off."""
    (tmp_path / "url").write_text("http://localhost:8008")
    variable = name.format(setting)
    value = str(tmp_path / "url") if variable.endswith("_FILE") else "http://localhost:8008"
    environ = {LIST: "no-console,no-inbox", variable: value}
    assert addresses_together(environ)[variable] == ""


def test_inbox_without_a_list_is_offered(folder):
    """The gateway gets its address."""
    assert addresses_together(folder)["TIDINGS_INBOX_URL"] == "http://127.0.0.1:8007"


async def test_service_that_is_turned_off(home, tmp_path):
    """With --if-enabled, it needs no settings, and waits for SIGTERM."""
    marker = tmp_path / "tidings-turned-off"
    process = await start_command(home, "run", "sms", "--if-enabled", env={"TMPDIR": str(tmp_path)})
    try:
        await eventually(marker.exists)
    finally:
        process.terminate()
    assert (await process.wait(), marker.exists()) == (0, False)
    assert "service_turned_off" in output_of(home)


async def test_first_key_stays_in_its_installation(folder):
    """A command does not send the folder's API key to another address."""
    code, shown = await run_command("search", "--url", "http://other.invalid", env=folder)
    assert (code, "only sent to http://127.0.0.1:8000" in shown) == (1, True), shown
