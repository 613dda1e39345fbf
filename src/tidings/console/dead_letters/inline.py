"""The form for the content of a dead letter without a template."""

from typing import Any, Final
from zoneinfo import ZoneInfo

import msgspec
from msgspec import UNSET

from tidings.console.dead_letters.correction import expiry_of, saved_of
from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form
from tidings.contracts.channels import CHANNELS
from tidings.contracts.contents import INLINE, InlineContent, MessageContent
from tidings.contracts.dead_letters import DeadLetterDetail, DeadLetterPatch

_MAY_BE_MISSING: Final = ("text", "html", "link")


def written(letter: DeadLetterDetail, zone: ZoneInfo) -> dict[str, str] | None:
    """The saved fields of the form; None if there is a template, or if the content was deleted."""
    message, content = letter.message, _content(letter)
    if message is None or content is None:
        return None
    part = content.on(message.channel)
    fields = {name: getattr(part, name, None) or "" for name in CHANNELS[message.channel].fields}
    return fields | {"expires": datetimes.minutes(saved_of(message, letter).expires_at, zone)}


def rewritten(letter: DeadLetterDetail, form: Form, zone: ZoneInfo) -> DeadLetterPatch | None:
    """The changes to save; None if nothing was changed.

    Raises:
        ValueError: the expiry is not a valid time.
    """
    message, content, saved = letter.message, _content(letter), written(letter, zone)
    if message is None or content is None or saved is None:
        return None
    typed = {name: form.text(name) for name in saved}
    changes: dict[str, Any] = {}
    if typed["expires"] != saved["expires"]:
        changes["expires_at"] = expiry_of(typed["expires"], zone)
    names = CHANNELS[message.channel].fields
    if any(typed[name] != saved[name] for name in names):
        # Fields that the form does not show, such as push buttons, stay. Deleted secrets are left out.
        given = msgspec.convert(content, InlineContent, from_attributes=True).on(message.channel)
        fields = {name: typed[name] or (None if name in _MAY_BE_MISSING else "") for name in names}
        part = msgspec.structs.replace(given or INLINE[message.channel].saying(""), **fields)
        changes["content"] = InlineContent(**{message.channel: part})
    if not changes:
        return None
    return DeadLetterPatch(**changes, revision=form.number("revision") or 0)


def _content(letter: DeadLetterDetail) -> MessageContent | None:
    if letter.edits is not None and letter.edits.content is not UNSET:
        return letter.edits.content
    return None if letter.message is None else letter.message.content
