"""The text of docs/reference/providers.md, from the docstrings of the configs and of their fields."""

import ast
import inspect
import itertools
import json
import textwrap
from collections.abc import Iterator
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, get_args, get_origin

import msgspec

from docs.markdown import ROOT, anchor, table
from tidings.delivery.providers.registry import Registry
from tidings.delivery.providers_file import Lanes, ProviderConfig
from tidings.delivery.receipts.fields import FieldIs
from tidings.delivery.receipts.report_reader import StatusWith
from tidings.email.providers.registry import EMAIL_KINDS
from tidings.email.providers.smtp.reports.config import RelayReports
from tidings.email.senders.domains import EmailDomainConfig
from tidings.push.providers.registry import PUSH_KINDS
from tidings.sms.providers.aws.provider import IndiaRegistration
from tidings.sms.providers.config import SmsProviderFields
from tidings.sms.providers.gateway.conditions import Condition, ValueLocation
from tidings.sms.providers.gateway.config import Coding, Rejections, Replies, Reports
from tidings.sms.providers.registry import SMS_KINDS

PAGE = ROOT / "docs/reference/providers.md"

type Config = type[msgspec.Struct]

_OPENING = """\
# Fields of providers

Each channel has its own providers file, in TOML, as the guide to [email](../email.md#connect-providers)
shows. A provider is a table `[providers.NAME]` with a `kind`. Its name appears in timelines, metrics and
webhook addresses.

- For two accounts at one provider, write two tables with the same `kind`.
- `${NAME}` in a value stands for that variable, or for its file in the secrets folder.
- A relative path is found in the secrets folder. Instead of a field such as `key_file`, you can set `key` to
  the file's text.
- For development, `kind = "console"` prints each email, push notification or text message instead of
  sending it.
- A mistake in the file stops the service's start.

<!-- `make reference` generates this page from the docstrings of the providers' configs. -->
"""
_CHAT = """\
## Chat

The built-in chat providers have no tables, because each [destination](../chat.md) contains its address.
Telegram's token is one of the [settings](settings.md#chat). The providers file of chat only lists
[plug-ins](../own-provider.md), with one table for each kind, and without `seconds` and `[lanes]`.
"""
_SHARED = (ProviderConfig, SmsProviderFields)
"""The other sections do not repeat the fields of these."""
_WORDS = {str: "text", int: "whole number", float: "number", bool: "`true`, `false`"}


def _list_kinds(registry: Registry[Any]) -> dict[str, Config]:
    tags = {config.__struct_config__.tag: config for config in registry.by_config}
    return {f"`{tag}`": config for tag, config in tags.items() if tag != "console"}


SECTIONS: dict[str, dict[str, Config]] = {
    "All channels": {"Every provider": ProviderConfig, "Lanes": Lanes},
    "Email": {
        **_list_kinds(EMAIL_KINDS),
        "Domains": EmailDomainConfig,
        "Relay reports": RelayReports,
        "Status with a condition": StatusWith,
    },
    "Push": _list_kinds(PUSH_KINDS),
    "SMS": {"Every SMS provider": SmsProviderFields, **_list_kinds(SMS_KINDS), "India": IndiaRegistration},
    "Tables of an SMS gateway": {
        "Conditions": Condition,
        "Rejections": Rejections,
        "Location of a value": ValueLocation,
        "Coding": Coding,
        "Gateway reports": Reports,
        "Replies": Replies,
        "Field with a value": FieldIs,
    },
}
_TITLES = {config: title for group in SECTIONS.values() for title, config in group.items()}


def providers_page() -> str:
    """The content of the page."""
    parts = [_OPENING]
    for group, configs in SECTIONS.items():
        parts.append(f"## {group}\n")
        for title, config in configs.items():
            rows = [_build_row(config, field) for field in _list_fields(config)]
            parts += [f"### {title}\n", f"{_introduce(config)}\n"]
            parts.append(table(("Field", "Meaning", "Value", "Default"), rows))
    return "\n".join([*parts, _CHAT])


def _introduce(config: Config) -> str:
    """The config's docstring. That of a plug-in's class is about its code after the first paragraph."""
    plugin = getattr(config, "plugin_class", None)
    text = inspect.getdoc(plugin or config) or ""
    return text.partition("\n\n")[0] if plugin else text


def _list_fields(config: Config) -> Iterator[msgspec.structs.FieldInfo]:
    """The fields without those that a shared section shows with the same default."""
    bases = [base for base in _SHARED if base is not config and issubclass(config, base)]
    shown = [(field.name, field.default) for base in bases for field in msgspec.structs.fields(base)]
    return (field for field in msgspec.structs.fields(config) if (field.name, field.default) not in shown)


def _build_row(config: Config, field: msgspec.structs.FieldInfo) -> list[str]:
    values = ", ".join(dict.fromkeys(_name_values(field.type)))
    return [f"`{field.encode_name}`", _find_meaning(config, field.name), values, _write_default(field)]


def _find_meaning(config: Config, name: str) -> str:
    """The docstring below a field, in the nearest class that has one."""
    plugin = getattr(config, "plugin_class", None)
    for owner in (plugin, *config.__mro__[1:]) if plugin else config.__mro__:
        if owner.__module__.startswith("tidings."):
            (definition,) = ast.parse(textwrap.dedent(inspect.getsource(owner))).body
            assert isinstance(definition, ast.ClassDef)
            for pair in itertools.pairwise(definition.body):
                match pair:
                    case ast.AnnAssign(ast.Name(found)), ast.Expr(ast.Constant(str(text))) if found == name:
                        return text
    raise AssertionError(f"{config.__name__}.{name} needs a docstring")


def _name_values(hint: Any) -> Iterator[str]:
    origin, parts = get_origin(hint), get_args(hint)
    if origin is Annotated:
        yield from _name_values(parts[0])
    elif origin is UnionType:
        yield from (name for part in parts if part is not NoneType for name in _name_values(part))
    elif origin is Literal:
        yield from (f"`{choice}`" for choice in parts)
    elif origin in {list, dict}:
        yield "list" if origin is list else "table"
    elif issubclass(hint, msgspec.Struct):
        yield f"[table](#{anchor(_TITLES[hint])})"
    else:
        yield _WORDS[hint]


def _write_default(field: msgspec.structs.FieldInfo) -> str:
    if field.required:
        return "**required**"
    if field.default in (None, "", msgspec.NODEFAULT) or isinstance(field.default, msgspec.Struct):
        return ""
    return f"`{field.default if isinstance(field.default, str) else json.dumps(field.default)}`"
