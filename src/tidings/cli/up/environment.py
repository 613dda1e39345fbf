"""The environment variables that `tidings up` sets for each service."""

import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from email.utils import parseaddr
from pathlib import Path
from urllib.parse import urlsplit

from tidings.cli.home import Home, HomeState
from tidings.cli.ports import SERVICES, STORING, Ports, is_set
from tidings.cli.setup.roles import role_url
from tidings.contracts.codes import Channel
from tidings.kit.formats.text_files import decode_text
from tidings.kit.memory_files import name_file
from tidings.kit.settings import SettingsError, read_setting
lazy from tidings.push.providers.webpush.keys import make_vapid_keys

STOP_TIMEOUT = 8.0
"""How long services may take to finish their work when everything stops."""

_SENDER = "Tidings <hello@tidings.example>"
"""An example address, which real mail servers reject."""

# `up` always sets these variables itself, because each service gets its own database role and port.
_OURS = frozenset(
    {"TIDINGS_PORT", "TIDINGS_DATABASE_URL", "TIDINGS_HOME"}
    | {f"TIDINGS_{service.upper()}_PORT" for service in SERVICES}
    | {"TIDINGS_SIMULATOR_SMTP_PORT", "TIDINGS_INTAKE_SMTP_PORT"}
    # These describe another installation, whose providers `up` must not use.
    | {"TIDINGS_SECRETS_FOLDER", "TIDINGS_OPTIONAL_SERVICES", "TIDINGS_SERVICES_HOST"}
)
_READ_BY_OTHERS = frozenset({"TIDINGS_EMAIL_SENDER", "TIDINGS_EMAIL_ATTACHMENT_HOSTS", "TIDINGS_CHAT_HOSTS"})
"""The variables of one service that others read too."""


@dataclass(frozen=True, slots=True)
class Engines:
    """The URLs of the backing services. `broker` is None if the database is the broker."""

    database: str
    cache: str
    broker: str | None


def services_of(environ: Mapping[str, str]) -> list[str]:
    """The services that `tidings up` runs. Only the outbox needs something that it cannot provide."""
    return [name for name in SERVICES if name != "outbox" or is_set("TIDINGS_OUTBOX_DATABASE_URL", environ)]


def service_environment(
    home: Home, state: HomeState, ports: Ports, engines: Engines, environ: Mapping[str, str]
) -> dict[str, str]:
    """The variables of all services together; `environment_of` selects those of one.

    Variables that the user has set take precedence, except for the services' ports and database roles. The
    simulator is added to the user's hosts for chat.
    """
    sender = _choose_sender(environ)
    ours = {
        "TIDINGS_HOST": ports.listen,
        "TIDINGS_ENVIRONMENT": "development",
        "TIDINGS_SERVICE_SECRET": state.service_secret,
        "TIDINGS_SHUTDOWN_SECONDS": str(STOP_TIMEOUT),
        "TIDINGS_CACHE_URL": engines.cache,
        "TIDINGS_BROKER_URL": engines.broker or role_url(engines.database, "broker", state),
        "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": state.api_key,
        "TIDINGS_GATEWAY_BOOTSTRAP_TEST_API_KEY": state.test_api_key,
        "TIDINGS_PUBLIC_URL": ports.url("gateway"),
        "TIDINGS_EMAIL_SENDER": sender,
        "TIDINGS_USERS_SENDER": sender,
        "TIDINGS_PUSH_FCM_CREDENTIALS_FILE": str(home.service_account),
        "TIDINGS_PUSH_FCM_URL": f"{ports.url('simulator')}/fcm",
        "TIDINGS_PUSH_VAPID_PRIVATE_KEY": _vapid_key(state),
        "TIDINGS_PUSH_VAPID_SUBJECT": "mailto:hello@tidings.example",
        "TIDINGS_PUSH_WEBPUSH_HOSTS": ",".join(_list_local_hosts(ports.url("simulator"))),
        "SIMULATOR_URL": ports.url("simulator"),
        "TIDINGS_SMS_PROVIDERS_FILE": str(Path(__file__).with_name("sms-providers.toml")),
        "TIDINGS_CONSOLE_URL": ports.url("console"),
        "TIDINGS_GATEWAY_CONSOLE_SERVICE_URL": ports.url("console"),
        "TIDINGS_INTAKE_URL": ports.url("intake"),
        "TIDINGS_SIMULATOR_SERVICE_ACCOUNT_FILE": str(home.service_account),
        "TIDINGS_SIMULATOR_DEMO_API_KEY": state.api_key,
    }
    if email_server(environ) is None:
        ours |= {
            "TIDINGS_EMAIL_SMTP_HOST": ports.host,
            "TIDINGS_EMAIL_SMTP_PORT": str(ports.smtp),
            "TIDINGS_EMAIL_SMTP_TLS": "none",
            "TIDINGS_CONSOLE_INBOX_URL": ports.url("simulator"),
        }
    if "countries" not in _top_level_names(_find_providers_file("sms", environ)):
        ours["TIDINGS_SMS_COUNTRIES"] = "GB,US"
    if not is_set("TIDINGS_CHAT_TELEGRAM_TOKEN", environ):
        ours |= {
            "TIDINGS_CHAT_TELEGRAM_TOKEN": "123456:simulator-key",
            "TIDINGS_CHAT_TELEGRAM_URL": f"{ports.url('simulator')}/chat/telegram",
        }
    for service in (*STORING, *Channel):
        ours[f"TIDINGS_{service.upper()}_URL"] = ports.url(service)
    if "outbox" in services_of(environ):
        ours["TIDINGS_OUTBOX_URL"] = ports.url("outbox")
    # Our path would win over the user's variable with the file's text.
    ours = {key: value for key, value in ours.items() if not environ.get(key.removesuffix("_FILE"))}
    theirs = {key: value for key, value in environ.items() if key not in _OURS}
    hosts = [environ.get("TIDINGS_CHAT_HOSTS", "").strip("\"', "), *_list_local_hosts(ports.url("simulator"))]
    added = {"TIDINGS_CHAT_HOSTS": ",".join(filter(None, hosts))}
    fixed = {f"TIDINGS_{service.upper()}_PORT": str(port) for service, port in ports.http.items()}
    fixed["TIDINGS_SIMULATOR_SMTP_PORT"] = str(ports.smtp)
    fixed["TIDINGS_INTAKE_SMTP_PORT"] = str(ports.intake)
    for owner in STORING:
        fixed[f"TIDINGS_{owner.upper()}_DATABASE_URL"] = role_url(engines.database, owner, state)
    return {**ours, **theirs, **added, **fixed}


def email_server(environ: Mapping[str, str]) -> str | None:
    """The mail server or providers file that the user has set, or None if emails go to the simulator."""
    file = _find_providers_file("email", environ)
    if file and _top_level_names(file) != {"domains"}:
        return name_file(file)
    return environ.get("TIDINGS_EMAIL_SMTP_HOST") or None


def _find_providers_file(channel: str, environ: Mapping[str, str]) -> str | None:
    theirs = {key: value for key, value in environ.items() if key not in _OURS}
    try:
        return read_setting(f"{channel}_providers_file", theirs)
    except SettingsError:
        return None  # the channel's service explains the error


def _top_level_names(providers_file: str | None) -> set[str]:
    if not providers_file:
        return set()
    try:
        return set(tomllib.loads(decode_text(Path(providers_file).read_bytes())))
    except OSError, ValueError:
        return set()  # the channel's service explains the error


def _choose_sender(environ: Mapping[str, str]) -> str:
    """The sender that the user has set, or the login of their mail server if that is an address."""
    login = environ.get("TIDINGS_EMAIL_SMTP_USERNAME", "")
    own = login if email_server(environ) and "@" in parseaddr(login)[1] else _SENDER
    return environ.get("TIDINGS_EMAIL_SENDER") or own


def environment_of(service: str, environment: Mapping[str, str]) -> dict[str, str]:
    """The variables of one service: the addresses of the others, but not their logins and secrets."""
    others = [f"TIDINGS_{other.upper()}_" for other in SERVICES if other != service]
    addresses = {f"{other}URL" for other in others} | _READ_BY_OTHERS
    return {
        name: value
        for name, value in environment.items()
        if name in addresses or not name.startswith(tuple(others))
    }


def _vapid_key(state: HomeState) -> str:
    if state.vapid_private_key is None:
        state.vapid_private_key = make_vapid_keys().private
    return state.vapid_private_key


def _list_local_hosts(url: str) -> tuple[str, str]:
    """Both addresses of a local URL: browsers only offer Web Push on `localhost`, not on 127.0.0.1."""
    parts = urlsplit(url)
    return parts.netloc, f"localhost:{parts.port}"
