"""The fields that the gateway accepts in a notification, for the test double."""

from collections.abc import Iterator, Mapping
from typing import Any

from tidings_client.options import Attachment, EmailOptions, Fallback, Options, Recipient, ShownAddress

_SHORTHANDS = {"subject", "text", "html", "sender"}
_CARD = {"title", "body", "link", "actions"}

KNOWN_FIELDS: Mapping[str, set[str]] = {
    "": {"to", "user_id", "template_id", "variables", *Options.__annotations__} - _SHORTHANDS,
    ".to": {*Recipient.__annotations__, "device", "destinations", "followers"},
    ".to.device": {"provider", "token", "subscription", "platform", "locale", "time_zone"},
    ".to.destinations": {"provider", "address", "name", "secret"},
    ".fallback": {*Fallback.__annotations__},
    ".email": {*EmailOptions.__annotations__},
    ".email.attachments": {*Attachment.__annotations__},
    ".email.shown_to": {*ShownAddress.__annotations__},
    ".email.shown_cc": {*ShownAddress.__annotations__},
    ".content": {"email", "push", "inbox", "sms", "chat", "fill_unsubscribe_url"},
    ".content.email": {"subject", "text", "html"},
    ".content.push": {*_CARD, "image", "badge", "collapse_key", "data", "manner"},
    ".content.push.actions": {"id", "title", "link"},
    ".content.push.manner": {"sound", "urgency", "silent", "shorten", "android_channel"},
    ".content.inbox": {*_CARD, "icon", "data"},
    ".content.inbox.actions": {"id", "title", "link"},
    ".content.sms": {"text", "manner"},
    ".content.sms.manner": {"max_parts", "replace_characters", "when_ambiguous"},
    ".content.chat": {*_CARD, "fields"},
    ".content.chat.fields": {"name", "value"},
    ".content.chat.actions": {"title", "link"},
}
"""The fields of each object, by its path without indexes. Other objects can have any fields."""


def unknown_fields(value: Any, kind: str = "", path: str = "$") -> Iterator[str]:  # noqa: ANN401 - any JSON
    """The paths of the fields in a notification that the gateway does not know."""
    if kind not in KNOWN_FIELDS:
        return
    if isinstance(value, list):
        for index, one in enumerate(value):
            yield from unknown_fields(one, kind, f"{path}[{index}]")
    elif isinstance(value, dict):
        for name, one in value.items():
            if name not in KNOWN_FIELDS[kind]:
                yield f"{path}.{name}"
            yield from unknown_fields(one, f"{kind}.{name}", f"{path}.{name}")


def explain_unknown_field(path: str) -> str:
    """The message for a path from `unknown_fields`."""
    name = path.rpartition(".")[2]
    if name not in {"from", "from_email"}:
        return "Unknown field"
    return f"Leave out `{name}` to send from `TIDINGS_EMAIL_SENDER`, or give another address in `email.from`"
