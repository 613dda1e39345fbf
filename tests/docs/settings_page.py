"""The text of docs/reference/settings.md, from the settings classes and the command line's own options."""

import types
import typing
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Any, Literal, Union, get_args, get_origin

import click
import msgspec
from msgspec import NODEFAULT, Meta

from tidings.chat.settings import ChatSettings
from tidings.cli.app import LazyCommand, app
from tidings.cli.installation.serve_variables import _REQUIRED
from tidings.console.settings import ConsoleSettings
from tidings.delivery.settings import ChannelSettings
from tidings.email.settings import EmailSettings
from tidings.gateway.settings import GatewaySettings
from tidings.inbox.settings import InboxSettings
from tidings.intake.settings import IntakeSettings
from tidings.kit.security.openid import OpenIdSettings
from tidings.kit.settings import OF_EMAIL, HttpSettings, Settings, StorageSettings
from tidings.lab.simulator.settings import SimulatorSettings
from tidings.outbox.settings import OutboxSettings
from tidings.push.settings import PushSettings
from tidings.sms.settings import SmsSettings
from tidings.templates.settings import TemplatesSettings
from tidings.users.settings import UsersSettings

PAGE = Path(__file__).parents[2] / "docs" / "reference/settings.md"
COMMAND = "make reference"

SERVICES: dict[str, type[Settings]] = {
    "gateway": GatewaySettings,
    "users": UsersSettings,
    "templates": TemplatesSettings,
    "email": EmailSettings,
    "push": PushSettings,
    "inbox": InboxSettings,
    "sms": SmsSettings,
    "chat": ChatSettings,
    "console": ConsoleSettings,
    "intake": IntakeSettings,
    "outbox": OutboxSettings,
    "simulator": SimulatorSettings,
}
SHARED: dict[str, type[Settings]] = {
    "Every service": HttpSettings,
    "Gateway, users, templates and inbox": StorageSettings,
    "Email, push, inbox, SMS and chat": ChannelSettings,
    "Gateway and console": OpenIdSettings,
}

REPEATED = ((GatewaySettings, OpenIdSettings), (InboxSettings, StorageSettings))
"""Classes that repeat the settings of a class that is not their base."""
OWN = ("port", "database_url", "database_direct_url")
"""Each service needs its own."""
BORROWED = ("chat_hosts",)
"""Settings that a service reads from the variable of another service."""

_SERVE_VARIABLES = "".join(f"- `{variable.name}`\n" for variable in _REQUIRED)
_OPENING = f"""\
# Settings

`tidings serve`, which the container runs, listens on `PORT`, and needs only
[these variables](../operating.md#hosting-platforms):

{_SERVE_VARIABLES}
`TIDINGS_EMAIL_SMTP_HOST` can replace the providers.
Below, **required** applies only to `tidings run`. Times are in seconds.

- **One service or all.** A service first reads `TIDINGS_<SERVICE>_<NAME>`, then `TIDINGS_<NAME>`. For
  example, set `TIDINGS_CACHE_URL` for all services, and `TIDINGS_USERS_CACHE_URL` for one with another Redis.
  Services can share a database role, but not a port.
- **Files.** A setting that no variable gives is read from the file of its name in the
  [secrets folder](../access.md#the-secrets-folder). For a file elsewhere, add `_FILE` to the variable:
  `TIDINGS_SERVICE_SECRET_FILE=/run/secrets/service_secret`. A file's text can also be
  [a variable](../access.md#files-as-variables).
- **Errors.** If a variable is missing or malformed, the service names it, with an example, and exits with
  code 2 before it starts anything.
- **Spaces and quotes** around a value are removed, because `docker --env-file` keeps them. Secrets and
  passwords only lose a line end, and the service secret stays exact. At the start, the log names misspelt
  variables (`variable_not_used`), and each value that still has quotes, a comment or a
  placeholder (`variable_used_as_pasted`).

<!-- `{COMMAND}` generates this page from the settings classes. -->

## The installation

| Variable | Meaning | Value | Default |
|---|---|---|---|
| `TIDINGS_SECRETS_FOLDER` | the [secrets folder](../access.md#the-secrets-folder) | text | none |
| `TIDINGS_OPTIONAL_SERVICES` | [which ones run](../operating.md#optional-services) | \
names, separated by commas | `inbox` with `tidings serve`, otherwise none |
| `TIDINGS_SERVICES_HOST` | the services' [host](../operating.md#a-process-for-each-service) | \
text | `127.0.0.1` |
"""
_UP = """\
## Command line

`tidings up` chooses the settings of all services. Your own variables override them, except the services'
`DATABASE_URL`, because `up` creates one database role for each service. `up` adds its simulator to your
`TIDINGS_CHAT_HOSTS`.

| Variable | Same as | Meaning |
|---|---|---|
"""
_HEAD = "| Variable | Meaning | Value | Default |\n|---|---|---|---|\n"
_LIMITS = {
    "ge": "at least {}",
    "gt": "more than {}",
    "le": "at most {}",
    "min_length": "at least {} characters",
    "pattern": "matching `{}`",
}
_KINDS = {int: "whole number", float: "number", str: "text"}


def settings_page() -> str:
    """The content of the page."""
    sections = [
        f"## {title}\n\n{_HEAD}{''.join(_rows(kind, prefix='TIDINGS_'))}" for title, kind in SHARED.items()
    ]
    sections += [
        f"## {service}\n\n{_HEAD}{''.join(_rows(kind, prefix=f'TIDINGS_{service.upper()}_'))}"
        for service, kind in SERVICES.items()
    ]
    return "\n".join([_OPENING, *sections, _UP + "".join(_option_rows())])


def _rows(kind: type[Settings], *, prefix: str) -> Iterator[str]:
    # Settings that a class repeats from its base without a change are only in the base's section.
    known = [
        entry
        for base in SHARED.values()
        if base is not kind and (issubclass(kind, base) or (kind, base) in REPEATED)
        for entry in _all(base)
    ]
    for name, hint, default in _all(kind):
        if kind in SHARED.values() if name in OWN else (name, hint, default) in known:
            continue
        variable = f"{'TIDINGS_' if name in BORROWED else prefix}{name.upper()}"
        if (meta := _meta(hint)) and meta.extra == OF_EMAIL:
            variable = f"TIDINGS_EMAIL_{name.upper()}"
        cells = [f"`{variable}`", _meaning(hint, default), _value(hint), default]
        yield "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"


def _all(kind: type[Settings]) -> Iterator[tuple[str, Any, str]]:
    """Each setting's name, type and default."""
    hints = typing.get_type_hints(kind, include_extras=True)
    yield from ((field.name, hints[field.name], _default(field)) for field in msgspec.structs.fields(kind))


def _meaning(hint: Any, default: str) -> str:
    meta = _meta(hint)
    if meta is None:
        return ""
    assert meta.description, f"{hint} needs a description in its first `Meta`"
    example = f"`{meta.examples[0]}`" if meta.examples else default
    both_numbers = all(text.strip("`").isdigit() for text in (example, default))
    if example == default or both_numbers:
        return f"{meta.description}"
    return f"{meta.description}; for example {example}"


def _value(hint: Any) -> str:
    plain = _plain(hint)
    if plain is bool:
        return "`true`, `false`"
    if get_origin(plain) is Literal:
        return ", ".join(f"`{choice}`" for choice in get_args(plain))
    if get_origin(plain) is tuple:
        return f"{_KINDS[_plain(get_args(plain)[0])]}s, separated by commas"
    return ", ".join([_KINDS[plain], *_limits(_meta(hint))])


def _limits(meta: Meta | None) -> Iterator[str]:
    if meta is None:
        return
    for name, wording in _LIMITS.items():
        limit = getattr(meta, name)
        if limit is not None and (name, limit) != ("min_length", 1):
            yield wording.format(limit)


def _default(field: msgspec.structs.FieldInfo) -> str:
    if field.required:
        return "**required**"
    if field.default is NODEFAULT:
        return "generated at start"
    if field.default in {None, ()}:
        return "none"
    if isinstance(field.default, tuple):
        return f"`{','.join(part if isinstance(part, str) else f'{part:g}' for part in field.default)}`"
    if isinstance(field.default, bool):
        return f"`{field.default}`".lower()
    shown = f"{field.default:g}" if isinstance(field.default, float) else field.default
    return f"`{shown}`"


def _meta(hint: Any) -> Meta | None:
    if get_origin(hint) is Annotated:
        return next((part for part in get_args(hint) if isinstance(part, Meta)), None)
    return next((found for part in get_args(hint) if (found := _meta(part))), None)


def _plain(hint: Any) -> Any:
    if get_origin(hint) is Annotated:
        return _plain(get_args(hint)[0])
    if get_origin(hint) in {Union, types.UnionType}:
        return _plain(next(part for part in get_args(hint) if part is not type(None)))
    return hint


def _option_rows() -> Iterator[str]:
    named: dict[str, tuple[str, list[str], str]] = {}
    for name, option in _options():
        if isinstance(option.envvar, str):
            _, commands, _ = named.setdefault(option.envvar, (option.opts[-1], [], option.help or ""))
            if name not in commands:
                commands.append(name)
    for variable, (option, commands, description) in named.items():
        same = f"`{option}` of most commands" if len(commands) > 1 else f"`{commands[0]} {option}`"
        yield f"| `{variable}` | {same} | {description} |\n"
    yield "| `TIDINGS_<SERVICE>_PORT`, `TIDINGS_SIMULATOR_SMTP_PORT` | | the ports, without `--port-base` |\n"


def _options() -> Iterator[tuple[str, click.Option]]:
    for name, entry in app.commands.items():
        command = _loaded(entry)
        inner = map(_loaded, command.commands.values()) if isinstance(command, click.Group) else ()
        for one in (command, *inner):
            shown = name if one is command else f"{name} …"
            yield from ((shown, option) for option in one.params if isinstance(option, click.Option))


def _loaded(entry: click.Command) -> click.Command:
    return entry.load() if isinstance(entry, LazyCommand) else entry
