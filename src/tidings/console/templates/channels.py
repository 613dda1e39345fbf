"""The fields of the editor for the channels that a template chooses."""

from collections.abc import Mapping
from typing import Any, Final

import msgspec
from msgspec import UNSET

from tidings.contracts.codes import Channel
from tidings.contracts.notifications import Fallback
from tidings.contracts.templates import Template, TemplateContent

CHANNEL_FIELDS: Final = ("channels", "fallback", "fallback_after", "fallback_unless")
_USUAL: Final = Fallback(channel=next(iter(Channel)))


class WrongChannels(ValueError):
    """Its arguments are the field and the message."""


def channel_fields(template: Template | TemplateContent) -> dict[str, str]:
    """The text of each field. Without a fallback, its other fields have their defaults."""
    if template.channels is UNSET:
        return {}
    fallback = template.fallback or _USUAL
    return {
        "channels": ", ".join(template.channels),
        "fallback": fallback.channel.value if template.fallback else "",
        "fallback_after": str(fallback.after_seconds),
        "fallback_unless": fallback.unless.value,
    }


def channels_in(fields: Mapping[str, str]) -> dict[str, Any]:
    """`channels` and `fallback` for the API. A form without these fields leaves them as they are.

    Raises:
        WrongChannels: a field cannot be read.
    """
    if "channels" not in fields:
        return {}
    try:
        channels = [Channel(name) for name in fields["channels"].lower().replace(",", " ").split()]
    except ValueError as error:
        raise WrongChannels("channels", f"Enter some of these, with commas: {', '.join(Channel)}") from error
    if not fields.get("fallback"):
        return {"channels": channels, "fallback": None}
    typed = {
        "channel": fields["fallback"],
        "after_seconds": fields.get("fallback_after", "").strip() or _USUAL.after_seconds,
        "unless": fields.get("fallback_unless") or _USUAL.unless,
    }
    try:
        return {"channels": channels, "fallback": msgspec.convert(typed, Fallback, strict=False)}
    except msgspec.ValidationError as error:
        raise WrongChannels(
            "fallback_after", "Enter a whole number from 10 to 604800, which is a week"
        ) from error
