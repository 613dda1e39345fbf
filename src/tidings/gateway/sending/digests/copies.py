"""Repeats and replays of digests. They leave out removed events, and take over unsent ones."""

from collections.abc import Sequence

from msgspec.structs import replace

from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.sending.digests import closed_store
from tidings.gateway.sending.digests.closing import CLOSING_TIMEOUT
from tidings.gateway.sending.digests.contents import digests_of
from tidings.kit.database import Connection, Database
from tidings.kit.errors import Conflict


async def without_removed(database: Database, message: DeliveryMessage) -> DeliveryMessage:
    """A stored message as it is sent again. A worker judges mutes and addresses, as at each attempt.

    Raises:
        Conflict: `removed_from_topic`.
    """
    if not message.has_events:
        return message
    async with database.connection(limit=CLOSING_TIMEOUT) as connection:
        old = await closed_store.read(connection, message.notification_id)
        if old is None or not old.has_removed:
            return message
        if not old.events:
            text = "The user was removed from the topics of all events in this digest, so it is not sent"
            raise Conflict(text, code="removed_from_topic")
        [row] = await digests_of(connection, [(message.template_id, [one.id for one in old.events])])
    new, address = row.message, row.message.address if message.address else None
    return replace(
        message, variables=new.variables, topic=new.topic, address=address, of_events=new.of_events
    )


async def take_over_events(connection: Connection, rows: Sequence[NewRow]) -> None:
    """Let events follow the new copies of their digests, in the transaction that stores those."""
    moves = {
        event.id: row.message.notification_id
        for row in rows
        if row.replay_of
        and row.message.has_events
        and (old := await closed_store.read(connection, row.replay_of))
        for event in old.events
    }
    if moves:
        await closed_store.move(connection, moves)
