"""The form that corrects one dead letter before it is replayed."""

import asyncio
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final
from zoneinfo import ZoneInfo

import msgspec
from msgspec import UNSET

from tidings.console.layout import datetimes
from tidings.console.layout.forms import Form, whole_number
from tidings.console.layout.request_context import RequestContext
from tidings.console.variables.reading import values_of
from tidings.console.variables.shapes import Shape, shape_of
from tidings.console.variables.typed import ROOT, Typed, turned, typed_of
from tidings.contracts.channels import CHANNELS
from tidings.contracts.contents import INLINE, InlineContent, MessageContent
from tidings.contracts.dead_letters import DeadLetterDetail, DeadLetterEdits, DeadLetterPatch
from tidings.contracts.inline_parts import as_inline
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.templates import Template

_NUMBER = re.compile(r"-?(0|[1-9]\d{0,14})(\.\d{1,15})?")
_WITH_COMMA = re.compile(r"\d,\d")

_MAY_BE_MISSING: Final = ("text", "html", "link")


@dataclass(frozen=True, slots=True)
class SavedCorrection:
    """The saved values for a replay. No `version` means the newest, and no `locale` the recipient's."""

    variables: Mapping[str, Any]
    version: int | None
    locale: str | None
    expires_at: datetime | None


@dataclass(frozen=True, slots=True)
class DeadLetterCorrection:
    """A form for one dead letter, filled in. `version`, `locale` and `expires` may be empty.

    `revision` is that of the dead letter when the form was opened. `faults` cannot be read as values.
    """

    message: DeliveryMessage
    template: Template
    shape: Shape
    typed: Typed
    variables: Mapping[str, Any]
    faults: Mapping[str, str]
    version: str
    locale: str
    expires: str
    revision: int

    @property
    def chosen_version(self) -> int | None:
        """The version of the template; None for the newest."""
        return whole_number(self.version)


async def opened(context: RequestContext, letter: DeadLetterDetail) -> DeadLetterCorrection | None:
    """The form with the saved values. None if there is nothing to correct, or the template does not exist."""
    if letter.message is None or letter.message.content or letter.redacted_at or letter.text_hidden:
        return None
    saved = saved_of(letter.message, letter)
    found = await context.tidings.authoring.template(letter.message.template_id, version=saved.version)
    if found is None:
        return None
    shape = shape_of(found.value, letter.message.channel, saved.variables)
    return DeadLetterCorrection(
        message=letter.message,
        template=found.value,
        shape=shape,
        typed=dict(typed_of(shape, saved.variables)),
        variables=saved.variables,
        faults={},
        version=str(saved.version or ""),
        locale=saved.locale or "",
        expires=datetimes.minutes(saved.expires_at, context.zone),
        revision=letter.revision,
    )


async def typed_into(
    context: RequestContext, letter: DeadLetterDetail, form: Form
) -> DeadLetterCorrection | None:
    """The form as it was sent. It was created for one version of the template, and may select another."""
    before = await opened(context, letter)
    if before is None:
        return None
    sent = replace(
        before,
        version=form.text("version"),
        locale=form.text("locale"),
        expires=form.text("expires"),
        revision=form.number("revision") or 0,
    )
    authoring = context.tidings.authoring
    name = before.message.template_id
    made_of, chosen = await asyncio.gather(
        authoring.template(name, version=form.number("made_of") or None),
        authoring.template(name, version=sent.chosen_version),
    )
    if made_of is None or chosen is None:
        return before
    channel = before.message.channel
    typed = turned(form.typed(), form.text("do"))
    shape = shape_of(made_of.value, channel, before.variables)
    variables, faults = values_of(shape, typed)
    declared = (made_of.value.schema or {}).get("properties", {})
    variables = {
        key: one if key in declared else with_numbers(one, before.variables.get(key))
        for key, one in variables.items()
    }
    if chosen.value.version != made_of.value.version and not faults:
        shape = shape_of(chosen.value, channel, variables)
        typed = dict(typed_of(shape, variables))
    return replace(sent, template=chosen.value, shape=shape, typed=typed, variables=variables, faults=faults)


def with_numbers(typed: object, saved: object) -> object:
    """A value in which a text such as `12,50` that was corrected to `12.5` is a number.

    Without a schema, a text gets a text field, although the template may need a number.
    """
    match typed, saved:
        case dict(), dict():
            return {name: with_numbers(one, saved.get(name)) for name, one in typed.items()}
        case list(), list() if len(typed) == len(saved):
            return list(map(with_numbers, typed, saved, strict=False))
        case str(), str() if _WITH_COMMA.search(saved) and _NUMBER.fullmatch(typed):
            return json.loads(typed)
    return typed


def saved_of(message: DeliveryMessage, letter: DeadLetterDetail) -> SavedCorrection:
    """The original values of the message, with the saved edits."""
    edits = letter.edits or DeadLetterEdits()
    version = message.template_version if letter.broadcast_id else None
    return SavedCorrection(
        variables=message.variables if edits.variables is UNSET else edits.variables,
        version=version if edits.template_version is UNSET else edits.template_version,
        locale=message.locale if edits.locale is UNSET else edits.locale,
        expires_at=message.expires_at if edits.expires_at is UNSET else edits.expires_at,
    )


def patch_of(
    letter: DeadLetterDetail, correction: DeadLetterCorrection, zone: ZoneInfo
) -> DeadLetterPatch | None:
    """The changes to save; None if nothing was changed.

    Raises:
        ValueError: the expiry is not a valid time.
    """
    saved = saved_of(correction.message, letter)
    before = saved.variables
    changed = {name: one for name, one in correction.variables.items() if before.get(name, UNSET) != one}
    changed |= dict.fromkeys(name for name in before if name not in correction.variables)
    changes: dict[str, Any] = {"variables": changed} if changed else {}
    if correction.chosen_version != saved.version:
        changes["template_version"] = correction.chosen_version
    if correction.locale != (saved.locale or ""):
        changes["locale"] = correction.locale or None
    if correction.expires != datetimes.minutes(saved.expires_at, zone):
        changes["expires_at"] = expiry_of(correction.expires, zone)
    return DeadLetterPatch(**changes, revision=correction.revision) if changes else None


def differences(letter: DeadLetterDetail, correction: DeadLetterCorrection) -> list[tuple[str, str]]:
    """The values that someone else saved and that differ from the typed ones, by the path of the variable."""
    saved = typed_of(correction.shape, saved_of(correction.message, letter).variables)
    return [
        (name.removeprefix(f"{ROOT}."), text) for name, text in saved if correction.typed.get(name) != text
    ]


def expiry_of(text: str, zone: ZoneInfo) -> datetime | None:
    """The typed time; None if the notification never expires.

    Raises:
        ValueError: it is not a valid time.
    """
    if not text:
        return None
    try:
        return datetimes.typed(text, zone)
    except ValueError:
        raise ValueError("Enter a time such as 2026-01-31T09:00, or leave the field empty") from None


def written(letter: DeadLetterDetail, zone: ZoneInfo) -> dict[str, str] | None:
    """The saved fields of content without a template, or only the expiry if the text is hidden.

    None with a template, or if the content was deleted.
    """
    message = letter.message
    if message is None or letter.redacted_at is not None:
        return None
    expiry = {"expires": datetimes.minutes(saved_of(message, letter).expires_at, zone)}
    if letter.text_hidden:
        return expiry
    content = _find_current_content(letter)
    if content is None:
        return None
    part = content.on(message.channel)
    return {name: getattr(part, name, None) or "" for name in CHANNELS[message.channel].fields} | expiry


def rewritten(letter: DeadLetterDetail, form: Form, zone: ZoneInfo) -> DeadLetterPatch | None:
    """The changes to the fields of `written`; None if nothing was changed.

    Raises:
        ValueError: the expiry is not a valid time.
    """
    message = letter.message
    content = _find_current_content(letter)
    saved = written(letter, zone)
    if message is None or saved is None:
        return None
    typed = {name: form.text(name) for name in saved}
    changes: dict[str, Any] = {}
    if typed["expires"] != saved["expires"]:
        changes["expires_at"] = expiry_of(typed["expires"], zone)
    names = CHANNELS[message.channel].fields
    if content and not letter.text_hidden and any(typed[name] != saved[name] for name in names):
        # Fields that the form does not show, such as push buttons, stay. Deleted secrets are left out.
        stored = content.on(message.channel)
        given = as_inline(stored) if stored else INLINE[message.channel].saying("")
        fields = {name: typed[name] or (None if name in _MAY_BE_MISSING else "") for name in names}
        part = msgspec.structs.replace(given, **fields)
        changes["content"] = InlineContent(**{message.channel: part})
    if not changes:
        return None
    return DeadLetterPatch(**changes, revision=form.number("revision") or 0)


def _find_current_content(letter: DeadLetterDetail) -> MessageContent | None:
    if letter.edits is not None and letter.edits.content is not UNSET:
        return letter.edits.content
    return None if letter.message is None else letter.message.content
