"""Stores on notifications what results need beside their states: labels, and the reactions of recipients."""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import ResultLabels, StatusEvent
from tidings.contracts.results import Reaction
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore

BITS: Final = {Reaction.COMPLAINED: 1, Reaction.UNSUBSCRIBED: 2, Reaction.SEEN: 4, Reaction.CLICKED: 8}
"""The bits of `notifications.reactions`. A bit is never cleared, so a repeated report counts once."""
_REPORTED: Final[Mapping[Reason | None, int]] = {
    Reason.COMPLAINED: BITS[Reaction.COMPLAINED],
    Reason.DISPLAYED: BITS[Reaction.SEEN],
    Reason.CLICKED: BITS[Reaction.SEEN] | BITS[Reaction.CLICKED],
}


def labels_to_store(events: Sequence[StatusEvent], moves: Sequence[StatusEvent]) -> dict[UUID, str]:
    """Choose each notification's labels for the delivery statistics, such as category and sender.

    They come from its `sent` event, otherwise from its last change of state in `moves`. A `sent` event wins
    even if it changes no state, because the provider's receipt may have overtaken it.
    """
    sends = [event for event in events if event.status is Status.SENT]
    return {event.notification_id: _encode_labels(event.labels) for event in (*moves, *sends) if event.labels}


@lru_cache(maxsize=4096)
def _encode_labels(labels: ResultLabels) -> str:
    return " ".join(map(str, msgspec.structs.astuple(labels)))


async def add_reactions(
    connection: Connection, remarks: Sequence[StatusEvent], labels: Mapping[UUID, str]
) -> None:
    """Flag notifications as complained about, displayed or clicked, for the delivery statistics.

    `remarks` are the status events that may report these reactions. `labels` are stored too: the values by
    which statistics group a notification, such as its category. The transaction must have locked the
    notifications.
    """
    bits = dict.fromkeys(labels, 0)
    for event in remarks:
        if bit := _REPORTED.get(event.reason):
            bits[event.notification_id] = bits.get(event.notification_id, 0) | bit
    if bits:
        columns = list(bits), list(bits.values()), [labels.get(one) for one in bits]
        await connection.execute(_ADD, *columns, min(bits), max(bits))


class Unsubscriptions(SqlStore):
    """Marks the notifications whose link was used to unsubscribe."""

    async def add(self, notification_id: UUID) -> None:
        """Record that a notification's link was used to unsubscribe, if the notification still exists.

        Repeating the call changes nothing.
        """
        columns = [notification_id], [BITS[Reaction.UNSUBSCRIBED]], [None]
        await self._database.execute(_ADD, *columns, notification_id, notification_id)


_ADD: Final = """
update notifications n
set reactions = coalesce(n.reactions, 0) | added.bits, result_labels = coalesce(added.labels, n.result_labels)
from unnest($1::uuid[], $2::smallint[], $3::text[]) as added (id, bits, labels)
where n.id = added.id and n.id between $4 and $5
    and (coalesce(n.reactions, 0) & added.bits <> added.bits or added.labels <> coalesce(n.result_labels, ''))
"""
