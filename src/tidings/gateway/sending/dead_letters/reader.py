"""Shows dead letters to a reader: in lists, in groups, or one with its message, attempts and replays."""

from contextlib import suppress
from uuid import UUID

import msgspec
from msgspec.structs import asdict, replace

from tidings.contracts.dead_letters import (
    DeadLetter,
    DeadLetterDetail,
    DeadLetterFilter,
    DeadLetterGroup,
    ReplayedAs,
)
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import HIDDEN, changed_edits, hidden, hidden_address, hidden_body
from tidings.contracts.texts import detail_without_text, message_without_text
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.sending.dead_letters.editor import original_message_of, require_dead_letter
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.kit.errors import Unprocessable
from tidings.kit.security.auth import Principal

SHOWN_CHARS = 10_000
"""Shown of a body that is not a Tidings message."""


class DeadLetterReader:
    """Reads dead letters, with dots for secrets and for texts that the reader may not read."""

    def __init__(self, letters: DeadLetterStore, notifications: SearchStore) -> None:
        self._letters = letters
        self._notifications = notifications

    async def page(
        self, wanted: DeadLetterFilter, reader: Principal, *, before: UUID | None, limit: int
    ) -> list[DeadLetter]:
        """Matching dead letters, newest first, from the one that follows `before`."""
        found = await self._letters.page(wanted, before=before, limit=limit, only_tests=reader.sandbox)
        readable = await self._letters.find_readable(reader, found)
        return [one if one.id in readable else _summary_without_text(one) for one in found]

    async def groups(
        self, wanted: DeadLetterFilter, reader: Principal, *, limit: int
    ) -> list[DeadLetterGroup]:
        """Matching dead letters grouped by cause, the largest groups first."""
        groups = await self._letters.groups(wanted, limit=limit, only_tests=reader.sandbox)
        quoting = [
            one.example_id for one in groups if detail_without_text(one.cause, one.reason) != one.cause
        ]
        if not quoting:
            return groups
        examples = await self.page(DeadLetterFilter(ids=quoting), reader, before=None, limit=limit)
        causes = {one.id: one.cause for one in examples}
        return [
            replace(one, cause=causes.get(one.example_id) or detail_without_text(one.cause, one.reason))
            for one in groups
        ]

    async def read(self, letter_id: UUID, reader: Principal) -> DeadLetterDetail:
        """A whole dead letter.

        Raises:
            NotFound: `unknown_dead_letter`.
        """
        letter = await require_dead_letter(self._letters, letter_id, only_tests=reader.sandbox)
        is_readable = bool(await self._letters.find_readable(reader, [letter.summary]))

        def show(message: DeliveryMessage) -> DeliveryMessage:
            shown = _mask_secrets(message)
            return shown if is_readable else message_without_text(shown)

        message = None
        with suppress(Unprocessable):
            message = original_message_of(letter)
        body = None
        if message is None:
            body = hidden_body(letter.body)[:SHOWN_CHARS] if is_readable else HIDDEN
        original_id = letter.summary.notification_id
        original = await self._notifications.notification(original_id, reader) if original_id else None
        replays = [await self._notifications.notification(one) for one in letter.summary.replayed_as]
        return DeadLetterDetail(
            **asdict(letter.summary if is_readable else _summary_without_text(letter.summary)),
            message=message and show(message),
            body=body,
            edits=changed_edits(letter.edits, message, show) if message and letter.edits else None,
            revision=letter.revision,
            attempts=original.timeline if original else [],
            replays=[msgspec.convert(one, ReplayedAs, from_attributes=True) for one in replays if one],
            text_hidden=not is_readable,
        )


def _summary_without_text(letter: DeadLetter) -> DeadLetter:
    detail = detail_without_text(letter.detail, letter.reason)
    return replace(letter, detail=detail, cause=detail_without_text(letter.cause, letter.reason))


def _mask_secrets(message: DeliveryMessage) -> DeliveryMessage:
    address = hidden_address(message.address) if message.secrets else message.address
    return replace(hidden(message), address=address)
