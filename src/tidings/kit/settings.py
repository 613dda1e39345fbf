"""The settings of a service, read once from `TIDINGS_...` variables and the secrets folder when it starts.

To add a setting:

1. Add a field to the service's class in `settings.py`: `Annotated[<type>, about(<description>, <example>)]`,
   with limits such as `ge=1`, and a default if there is a good one.
2. If `tidings up` has to choose the value, add it to `cli/up/environment.py`.
"""

import os
import typing
from collections.abc import Iterable, Mapping
from difflib import get_close_matches
from typing import Annotated, Any, Literal, get_args, get_origin

import msgspec
from msgspec import Meta

from tidings.kit.formats.logins import find_address_fault
from tidings.kit.formats.pasted_values import find_paste_mistake, unwrap_value
from tidings.kit.memory_files import create_memory_file, is_file_text
from tidings.kit.production import is_weak_secret
from tidings.kit.secrets_folder import (
    FOLDER_VARIABLE,
    SecretFiles,
    UnreadableFile,
    open_folder,
    plain_name,
    read_value,
)

SHARED = {"shared": True}
"""`Meta.extra` of a setting that usually has the same value for every service."""
OWN = {"own": True}
"""`Meta.extra` of a setting whose name without the service means something else."""
OF_EMAIL = {"of": "email"}
"""`Meta.extra` of a setting that another service reads under the names of the email service."""
SECRET = {"secret": True}
"""`Meta.extra` of a setting whose value is used with its quotes and spaces. Only a line end is removed."""
_EXACT = {"secret": True, "exact": True}
"""`Meta.extra` of a secret that also keeps its line end, because stored keys depend on it."""
URL = {"url": True}
"""`Meta.extra` of a setting whose host and port are checked."""
_ORIGINS = {
    "TIDINGS_DATABASE_URL": ("DATABASE_URL",),
    "TIDINGS_BROKER_URL": ("TIDINGS_DATABASE_DIRECT_URL", "TIDINGS_DATABASE_URL", "DATABASE_URL"),
    "TIDINGS_CACHE_URL": ("REDIS_URL",),
    "TIDINGS_USERS_SENDER": ("TIDINGS_EMAIL_SENDER",),
}
"""The variables from which `tidings serve` copies a setting."""
_SECRET_URLS = ("database_url", "broker_url", "cache_url")


class SettingsError(ValueError):
    """One or more variables are missing or malformed. The message names each, the reason, and an example."""


class CannotStart(SettingsError):
    """A settings error whose message names the service. `fault` is the message without that line."""

    def __init__(self, service: str, fault: str) -> None:
        super().__init__(f"The {service} service cannot start.\n  {fault}")
        self.fault = fault


class Settings(msgspec.Struct, frozen=True, kw_only=True):
    """The base of every service's settings. The `Meta` of each field contains a description and an example.

    For the service `users`, the field `database_url` is read from `TIDINGS_USERS_DATABASE_URL`, then from
    `TIDINGS_DATABASE_URL`. With `_FILE` at the end of its name, a variable names a file with the value, as is
    usual for secrets in containers. Without a variable, it is read from the file `users_database_url` or
    `database_url` in the secrets folder. A field that ends in `_file` gets the path of its file instead.
    Its variable without `_FILE` contains the file's text.

    Tuples are comma-separated. Quotes around a value are removed, because `docker --env-file`, unlike a
    shell, keeps them.
    """

    def __repr__(self) -> str:
        """Shows names only: values may be secrets."""
        return f"{type(self).__name__}({', '.join(self.__struct_fields__)})"


def about(description: str, example: str, **rules: Any) -> Meta:  # noqa: ANN401 - those of `Meta`
    """The `Meta` of a setting. Errors and the reference show its description and its example."""
    return Meta(description=description, examples=[example], **rules)


Port = Annotated[int, about("port to listen on", "8001", ge=0, le=65535)]
LogLevel = Literal["debug", "info", "warning", "error"]
LogFormat = Literal["json", "console"]


class LogSettings(Settings, frozen=True, kw_only=True):
    """Settings of a process's log."""

    log_level: Annotated[LogLevel, about("the lowest level that is logged", "warning", extra=SHARED)] = "info"
    log_format: Annotated[
        LogFormat,
        about(
            "`json`: a line of JSON for each event, for programs; `console`: readable text",
            "json",
            extra=SHARED,
        ),
    ] = "json"


class HttpSettings(LogSettings, frozen=True, kw_only=True):
    """Settings that every service has, such as its port and its time for stopping."""

    host: Annotated[
        str,
        about(
            "address to listen on; `0.0.0.0` if other machines must reach the service",
            "127.0.0.1",
            extra=SHARED,
        ),
    ] = "127.0.0.1"
    port: Port
    shutdown_seconds: Annotated[
        float,
        about(
            "how long current work may take to finish when the service stops; `tidings serve` and "
            "`tidings run all` can take 1.35 times as long",
            "20",
            ge=0,
        ),
    ] = 20.0
    slow_client_seconds: Annotated[
        float,
        about(
            "how long the headers of a request may take to arrive; the body may take as "
            "long, plus a second for each KiB",
            "30",
            gt=0,
        ),
    ] = 30.0
    trusted_proxies: Annotated[
        tuple[Annotated[str, Meta(pattern=r"^[0-9A-Fa-f.:]+$")], ...],
        about(
            "addresses of reverse proxies on this machine; requests from them need a token or a key for "
            "metrics and schemas",
            "127.0.0.1",
        ),
    ] = ()
    service_secret: Annotated[
        str,
        about(
            "secret shared by the services; it signs the tokens that they send each other",
            "the output of: openssl rand -hex 32",
            min_length=32,
            extra={**SHARED, **_EXACT},
        ),
    ]
    old_service_secrets: Annotated[
        tuple[Annotated[str, Meta(min_length=32)], ...],
        about(
            "other service secrets that are accepted: the next one, before any service "
            "signs with it, and earlier ones, which are needed for links in sent emails "
            "and for the opt-outs of addresses that are stored again",
            "the service secret that was replaced last month",
            extra={**SHARED, **SECRET},
        ),
    ] = ()
    metrics_token: (
        Annotated[
            str,
            about(
                "bearer token with which Prometheus reads `/metrics` from another machine",
                "the output of: openssl rand -hex 32",
                min_length=16,
                extra={**SHARED, **SECRET},
            ),
        ]
        | None
    ) = None
    environment: Annotated[
        Literal["production", "development"],
        about(
            "`production`: `/health/ready` warns about settings that are wrong in "
            "production; `tidings up` uses `development`",
            "production",
            extra=SHARED,
        ),
    ] = "production"

    @property
    def service_secrets(self) -> tuple[str, ...]:
        """All accepted secrets. The first one signs and encrypts."""
        return (self.service_secret, *self.old_service_secrets)

    def concerns(self) -> dict[str, str]:
        """Problems that only matter in production, with what to do, by the name of their check."""
        if not is_weak_secret(self.service_secret):
            return {}
        message = "TIDINGS_SERVICE_SECRET can be guessed. Set the output of: openssl rand -hex 32"
        return {"service_secret": message}


MetricsSecret = Annotated[str, about("secret shared by the services", "openssl rand -hex 32", min_length=32)]
DatabaseUrl = Annotated[
    str,
    about(
        "PostgreSQL, with the role that owns the service's schema",
        "postgresql://tidings_users:secret@db/tidings",
        pattern=r"^postgres(ql)?://",
        extra=URL,
    ),
]
DirectUrl = Annotated[
    str,
    about(
        "PostgreSQL itself, with the same role, for migrations and listeners; needed "
        "if `database_url` is a pooler such as PgBouncer in transaction mode",
        "postgresql://tidings_users:secret@db:5432/tidings",
        pattern=r"^postgres(ql)?://",
        extra=URL,
    ),
]


Migrate = Annotated[
    bool,
    about(
        "whether the service migrates its schema when it starts; `false`: it waits "
        "until `tidings migrate` has done this",
        "true",
        extra=SHARED,
    ),
]
DatabaseSeconds = Annotated[
    float, about("how long a request may wait for PostgreSQL before it gets a 503", "1", ge=1, le=60)
]
DefaultTimeZone = Annotated[
    str | None,
    about(
        "time zone of users without one, for local times, schedules, quiet hours, digests and "
        "`recipient_time_zone` in templates; without it, times are planned in UTC",
        "Europe/Lisbon",
        extra=SHARED,
    ),
]
AuditRetentionDays = Annotated[
    int,
    about(
        "how many whole days (UTC) entries of the audit log are kept; 0: permanently", "730", ge=0, le=36_500
    ),
]


class StorageSettings(HttpSettings, frozen=True, kw_only=True):
    """Settings of the services that store data in PostgreSQL."""

    database_url: DatabaseUrl
    database_direct_url: DirectUrl | None = None
    migrate: Migrate = True
    database_seconds: DatabaseSeconds = 1.0
    audit_retention_days: AuditRetentionDays = 0


BrokerUrl = Annotated[
    str,
    about(
        "RabbitMQ, or PostgreSQL as a broker",
        "amqp://tidings:secret@mq:5672/",
        pattern=r"^(amqps?|postgres(ql)?)://",
        extra=SHARED,
    ),
]
CACHE_SCHEME = r"^(rediss?(\+sentinel|\+cluster)?|unix)://"
CacheUrl = Annotated[
    str,
    about(
        "Redis or Valkey, also as `redis+sentinel://` or `redis+cluster://`; "
        "with `?timeout=2&socket_timeout=2`, responses may take longer than half a second",
        "redis://cache:6379/0",
        pattern=CACHE_SCHEME,
        extra=SHARED,
    ),
]


def load_settings[S: Settings](kind: type[S], service: str, environ: Mapping[str, str]) -> S:
    """Read the settings of `service`.

    Raises:
        SettingsError: names every variable that is missing or malformed, with an example.
    """
    try:
        folder = open_folder(environ)
    except UnreadableFile as error:
        fault = f"TIDINGS_SECRETS_FOLDER is not usable: {error}"
        raise CannotStart(service, fault) from error
    values: dict[str, Any] = {}
    faults = []
    hints = typing.get_type_hints(kind, include_extras=True)
    for field in msgspec.structs.fields(kind):
        hint = hints[field.name]
        names = _setting_names(service, field.name, hint)
        try:
            if given := _find_setting(names, environ, folder):
                source, text = given
                values[field.name] = _parse_setting(text, hint)
                if folder is not None and field.name.endswith("_file"):
                    values[field.name] = folder.locate(values[field.name])
            elif field.required:
                faults.append(_describe_missing(names, hint, folder))
        except (SettingsError, UnreadableFile) as error:
            faults.append(str(error))
        except ValueError as error:
            why = _explain_rejection(text, error)
            faults.append(f"{name_variable(source, environ)} is malformed ({why}): {_describe_setting(hint)}")
    if faults:
        raise CannotStart(service, "\n  ".join(faults))
    return kind(**values)


def _explain_rejection(text: str, error: ValueError) -> str:
    why = "it does not have the right form" if "matching regex" in str(error) else str(error)
    return find_paste_mistake(unwrap_value(text)) or why


def name_variable(variable: str, environ: Mapping[str, str] = os.environ) -> str:
    """The name of a variable for messages: the one that the operator has set, if this one is its copy."""
    value = unwrap_value(environ.get(variable, ""))
    may_be_in_file = environ.get(f"{variable}_FILE") or environ.get(FOLDER_VARIABLE)
    for origin in filter(environ.get, _ORIGINS.get(variable, ())):
        if value == unwrap_value(environ[origin]) or not (value or may_be_in_file):
            return name_variable(origin, environ)
    return variable


def read_setting(name: str, environ: Mapping[str, str], *, is_secret: bool = False) -> str | None:
    """The text of a single setting, such as `gateway_url`, from its variable or its file.

    Raises:
        SettingsError: its file cannot be read.
    """
    given = _find_readable([name], environ)
    return given and _parse_setting(given[1], Annotated[str, Meta(extra=_EXACT if is_secret else {})])


def is_given(service: str, fields: Iterable[str], environ: Mapping[str, str]) -> bool:
    """Whether a variable or a file gives a service any of these settings.

    Raises:
        SettingsError: a file cannot be read.
    """
    return any(_find_readable([f"{service}_{field}", field], environ) for field in fields)


def _find_readable(names: list[str], environ: Mapping[str, str]) -> tuple[str, str] | None:
    try:
        return _find_setting(names, environ, open_folder(environ))
    except UnreadableFile as error:
        raise SettingsError(f"The settings cannot be read.\n  {error}") from error


def file_names(kind: type[Settings], service: str) -> list[str]:
    """The names of all files that a service looks for in the secrets folder."""
    hints = typing.get_type_hints(kind, include_extras=True)
    return [
        name
        for field in kind.__struct_fields__
        for name in _file_names(_setting_names(service, field, hints[field]))
    ]


def _setting_names(service: str, field: str, hint: Any) -> list[str]:  # noqa: ANN401 - a setting may have any type
    """The names of a setting, the one that takes precedence first."""
    flags = _setting_flags(hint)
    name = f"{flags.get('of', service)}_{field}"
    return [name] if "own" in flags else [name, field]


def _file_names(names: list[str]) -> list[str]:
    # Without its service, a name such as `key` or `providers` would not say what the file is for.
    return [names[0].removesuffix("_file")] if names[0].endswith("_file") else names


def _find_setting(
    names: list[str], environ: Mapping[str, str], folder: SecretFiles | None
) -> tuple[str, str] | None:
    """The variable or the file that gives a setting, and its text."""
    text_variable = f"TIDINGS_{names[0]}".upper().removesuffix("_FILE")
    for variable in (f"TIDINGS_{name}".upper() for name in names):
        text, path = environ.get(variable), environ.get(f"{variable}_FILE")
        if text and path:
            raise SettingsError(f"{variable} and {variable}_FILE are both set. Leave one of them out")
        if text and variable.endswith("_FILE") and is_file_text(text):
            raise SettingsError(f"{variable} must be a path. Set the file's text as {text_variable}")
        if text:
            return variable, text
        if path:
            try:
                return f"{variable}_FILE", read_value(path)
            except UnreadableFile as error:
                raise UnreadableFile(f"{variable}_FILE is not usable: {error}") from error
    if names[0].endswith("_file") and (content := environ.get(text_variable, "").strip()):
        return text_variable, create_memory_file(text_variable, unwrap_value(content))
    for name in _file_names(names):
        if folder is not None and (file := folder.find(name)):
            return str(file), str(file) if names[0].endswith("_file") else read_value(file)
    return None


def _describe_missing(names: list[str], hint: Any, folder: SecretFiles | None) -> str:  # noqa: ANN401 - the same
    name = names["shared" in _setting_flags(hint)]
    if folder is None:
        is_secret = "secret" in _setting_flags(hint) or name.endswith(_SECRET_URLS)
        other_way = (
            ". If it is in your secrets folder, set TIDINGS_SECRETS_FOLDER instead" if is_secret else ""
        )
        return f"TIDINGS_{name.upper()} is not set: {_describe_setting(hint)}{other_way}"
    present = {plain_name(path.name): path.name for path in folder.paths}
    file = name.replace("_providers_file", "_providers.toml").removesuffix("_file")
    alike = get_close_matches(plain_name(file), present, cutoff=0.9)
    # Without its path: most services read a copy of the folder, in which a new file would be lost.
    if plain_name(file) in present:
        lack = f"{present[plain_name(file)]} in the secrets folder is empty"
    else:
        lack = f"the secrets folder has no file {file}" + (f" (only {present[alike[0]]})" if alike else "")
    return f"TIDINGS_{name.upper()} is not set, and {lack}: {_describe_setting(hint)}"


def _parse_setting(text: str, hint: Any) -> Any:  # noqa: ANN401 - the same
    plain = get_args(hint)[0] if get_origin(hint) is Annotated else hint
    flags = _setting_flags(hint)
    if "exact" not in flags:
        text = text.rstrip("\r\n") if "secret" in flags else unwrap_value(text)
    raw: Any = [part.strip() for part in text.split(",")] if get_origin(plain) is tuple else text
    if get_origin(plain) is Literal:
        raw = text.lower()  # upper case is fine, too
    value = msgspec.convert(raw, hint, strict=False)
    if "url" in flags and (fault := find_address_fault(text)):
        raise ValueError(fault)
    return value


def _describe_setting(hint: Any) -> str:  # noqa: ANN401 - the same
    meta = _setting_metadata(hint)
    if meta is None:
        return "see docs/reference/settings.md"
    example = f", for example {meta.examples[0]}" if meta.examples else ""
    return f"{meta.description}{example}"


def _setting_flags(hint: Any) -> Mapping[str, object]:  # noqa: ANN401 - the same
    meta = _setting_metadata(hint)
    return (meta and meta.extra) or {}


def _setting_metadata(hint: Any) -> Meta | None:  # noqa: ANN401 - the same
    # An optional setting is a union, and one of its members has the Meta.
    parts = [part for member in (hint, *get_args(hint)) for part in get_args(member)]
    return next((part for part in parts if isinstance(part, Meta)), None)


UsersUrl = Annotated[str, about("the user service", "http://users:8001", extra=SHARED)]
TemplatesUrl = Annotated[str, about("the template service", "http://templates:8002", extra=SHARED)]
GatewayUrl = Annotated[
    str,
    about(
        "the gateway, which checks API keys; without it, only other services have access",
        "http://gateway:8000",
    ),
]
