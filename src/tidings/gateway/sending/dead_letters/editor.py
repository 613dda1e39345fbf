"""Edits of dead letters, which replace parts of the original message in a replay."""

from dataclasses import replace
from typing import Any
from uuid import UUID

import msgspec
from msgspec import UNSET

from tidings.contracts.broadcast_drafts import draft_id_of
from tidings.contracts.dead_letters import DeadLetterEdits, DeadLetterPatch
from tidings.contracts.expiry import expiring_at
from tidings.contracts.messages import DeliveryMessage, decode_message
from tidings.contracts.secrets import (
    HIDDEN,
    is_confidential,
    value_at,
    variable_paths,
    with_old_words,
    with_value_at,
)
from tidings.gateway.sending.accept.fingerprints import encode_storable
from tidings.gateway.sending.accept.inline_content import edited_content
from tidings.gateway.sending.accept.resolver import RequestResolver
from tidings.gateway.sending.accept.stored_messages import revalidate_message
from tidings.gateway.sending.dead_letters.store import DeadLetterStore, StoredDeadLetter
from tidings.gateway.sending.resend.preparer import NO_EDITS, apply_edits
from tidings.kit.errors import Conflict, Forbidden, Unprocessable, invalid_field
from tidings.kit.formats.datetimes import storable_time
from tidings.kit.http.resources import Resource
from tidings.kit.security.auth import Principal

DEAD_LETTER = Resource("dead letter", code="unknown_dead_letter")


def original_message_of(letter: StoredDeadLetter) -> DeliveryMessage:
    """The message as it failed.

    Raises:
        Unprocessable: `unreadable_dead_letter`.
    """
    try:
        return decode_message(letter.body)
    except msgspec.DecodeError as error:
        message = (
            f"The dead letter {letter.summary.id} is not a Tidings message ({error}), so it cannot be sent"
        )
        raise Unprocessable(message, code="unreadable_dead_letter") from error


def edited_message_of(letter: StoredDeadLetter) -> DeliveryMessage:
    """The message as a replay would send it.

    It has no template version unless an edit has chosen one: a replay uses the newest version, because fixing
    a template creates one. The notification of a broadcast keeps its version.

    Raises:
        Unprocessable: `unreadable_dead_letter` or `redacted_dead_letter`.
    """
    if letter.summary.redacted_at is not None:
        text = (
            f"The content of the dead letter {letter.summary.id} was deleted on "
            f"{letter.summary.redacted_at:%Y-%m-%d}. Send a new notification"
        )
        raise Unprocessable(text, code="redacted_dead_letter")
    message = original_message_of(letter)
    if not letter.summary.broadcast_id:
        message = msgspec.structs.replace(message, template_version=None)
    return apply_edits(message, letter.edits or NO_EDITS)


class DeadLetterEditor:
    """Validates and stores edits of dead letters."""

    def __init__(self, store: DeadLetterStore, resolver: RequestResolver) -> None:
        self._store = store
        self._resolver = resolver

    async def revise(self, letter_id: UUID, patch: DeadLetterPatch, caller: Principal) -> None:
        """Add changes to a dead letter's edits.

        Raises:
            NotFound: there is no such dead letter.
            Conflict: it was edited or replayed meanwhile.
            Forbidden: the caller cannot use the sender, or may not read the text that they change.
            Unprocessable: the edited message could not be delivered.
        """
        letter = await require_dead_letter(self._store, letter_id, only_tests=caller.sandbox)
        if patch.revision not in {UNSET, letter.revision}:
            raise concurrent_change_error(letter_id)
        # Another variable or version could move the text into the subject, or into a link to another host.
        changes_text = any(
            one is not UNSET for one in (patch.variables, patch.content, patch.template_version)
        )
        if changes_text and not await self._store.find_readable(caller, [letter.summary]):
            raise Forbidden(
                "Another API key sent this notification, so you need the scope content:read to change its "
                "`variables`, `content` or `template_version`. You can replay it unchanged",
                code="missing_scope",
            )
        edits = _apply_patch(letter, patch)
        message = edited_message_of(replace(letter, edits=edits))
        # An old expiry that has passed only prevents a replay, not the edit of something else.
        new_expiry = message.expires_at if patch.expires_at is not UNSET else None
        message = expiring_at(message, new_expiry)
        encode_storable(message)
        message = await revalidate_message(
            self._resolver, message, version=message.template_version, key_senders=caller.senders
        )
        if edits.variables is not UNSET:
            edits = msgspec.structs.replace(edits, secrets=message.secrets or UNSET)
        expires_at = letter.summary.expires_at if patch.expires_at is UNSET else new_expiry
        if not await self._store.edit(letter, edits, expires_at, actor=caller.owner):
            raise concurrent_change_error(letter_id)


def concurrent_change_error(letter_id: UUID) -> Conflict:
    message = f"Another request has edited or replayed the dead letter {letter_id}. Read it again"
    return Conflict(message, code="dead_letter_changed")


async def require_dead_letter(
    store: DeadLetterStore, letter_id: UUID, *, only_tests: bool
) -> StoredDeadLetter:
    """Read a dead letter that must exist.

    Raises:
        NotFound: `unknown_dead_letter`.
    """
    letters = await store.read_many([letter_id], only_tests=only_tests)
    return DEAD_LETTER.found(letters[0] if letters else None, letter_id)


def _apply_patch(letter: StoredDeadLetter, patch: DeadLetterPatch) -> DeadLetterEdits:
    changes: dict[str, Any] = {
        name: value
        for name, value in msgspec.structs.asdict(patch).items()
        if value is not UNSET and name != "revision"
    }
    if patch.variables is not UNSET:
        changes["variables"] = _merge_variables(edited_message_of(letter), patch.variables)
    if patch.content is not UNSET or patch.template_version is not UNSET:
        changes |= _content_change(edited_message_of(letter), patch)
    if (
        patch.template_version is None
        and letter.summary.broadcast_id
        and draft_id_of(letter.summary.template_id)
    ):
        # The newest version of a written text may only have been tested, so the broadcast decides.
        changes["template_version"] = UNSET
    if patch.expires_at is not UNSET and patch.expires_at is not None:
        changes["expires_at"] = storable_time("expires_at", patch.expires_at)
    return msgspec.structs.replace(letter.edits or NO_EDITS, **changes)


def _content_change(message: DeliveryMessage, patch: DeadLetterPatch) -> dict[str, Any]:
    """Validate the new `content` in an edit of a dead letter, and return it as the fields to replace.

    This is rejected if the message uses a template, because it then has no content of its own.
    """
    if message.content is None:
        if patch.content is UNSET:
            return {}
        raise invalid_field(
            "$.content", "This notification uses a template. Change the template or the `variables`"
        )
    if patch.content is UNSET:
        raise invalid_field("$.template_version", "This notification has no template. Change its `content`")
    content = edited_content(patch.content, message.content, message.channel)
    return {"content": with_old_words(content, message.content) if is_confidential(message) else content}


def _merge_variables(message: DeliveryMessage, changes: dict[str, Any]) -> dict[str, Any]:
    """Apply `changes` to a message's variables. None deletes one, and a masked secret keeps its value."""
    kept = {name: value for name, value in message.variables.items() if name not in changes}
    merged = kept | {name: value for name, value in changes.items() if value is not None}
    for path in variable_paths(message.secrets):
        if value_at(merged, path) == HIDDEN:
            merged = with_value_at(merged, path, value_at(message.variables, path))
    return merged
