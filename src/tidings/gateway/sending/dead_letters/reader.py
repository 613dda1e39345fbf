"""A dead letter with its message, its attempts, and the outcomes of its replays."""

from contextlib import suppress
from uuid import UUID

import msgspec

from tidings.contracts.dead_letters import DeadLetterDetail, ReplayedAs
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import changed_edits, hidden, hidden_address, hidden_body
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.sending.dead_letters.editor import original_message_of, require_dead_letter
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.kit.errors import Unprocessable

SHOWN_CHARS = 10_000
"""Shown of a body that is not a Tidings message."""


class DeadLetterReader:
    """Collects everything about a dead letter."""

    def __init__(self, letters: DeadLetterStore, notifications: SearchStore) -> None:
        self._letters = letters
        self._notifications = notifications

    async def read(self, letter_id: UUID, *, only_tests: bool) -> DeadLetterDetail:
        """A whole dead letter. With `only_tests`, only if its notification was sent with a test key.

        Raises:
            NotFound: `unknown_dead_letter`.
        """
        letter = await require_dead_letter(self._letters, letter_id, only_tests=only_tests)
        message = None
        with suppress(Unprocessable):
            message = original_message_of(letter)
        original_id = letter.summary.notification_id
        original = await self._notifications.notification(original_id) if original_id else None
        replays = [await self._notifications.notification(one) for one in letter.summary.replayed_as]
        return DeadLetterDetail(
            **msgspec.structs.asdict(letter.summary),
            message=None if message is None else _mask_secrets(message),
            body=hidden_body(letter.body)[:SHOWN_CHARS] if message is None else None,
            edits=changed_edits(letter.edits, message, hidden) if message and letter.edits else letter.edits,
            revision=letter.revision,
            attempts=original.timeline if original else [],
            replays=[msgspec.convert(one, ReplayedAs, from_attributes=True) for one in replays if one],
        )


def _mask_secrets(message: DeliveryMessage) -> DeliveryMessage:
    address = hidden_address(message.address) if message.secrets else message.address
    return msgspec.structs.replace(hidden(message), address=address)
