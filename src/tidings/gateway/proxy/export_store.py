"""SQL for the parts of a user's export that no list shows."""

from collections.abc import Sequence
from uuid import UUID

import msgspec

from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import hidden
from tidings.contracts.users.people import ExportedContent, WaitingBroadcast
from tidings.gateway.outbox.id_spans import span_of
from tidings.kit.database import Database


async def waiting_broadcasts(
    database: Database, user_id: UUID, *, only_tests: bool
) -> list[WaitingBroadcast]:
    """The broadcasts that have listed the user and have not ended, oldest first."""
    rows = await database.fetch(_WAITING, user_id, only_tests)
    return [msgspec.convert(dict(row), WaitingBroadcast) for row in rows]


async def contents_of(database: Database, ids: Sequence[UUID]) -> list[ExportedContent]:
    """The variables and the content that notifications came with, newest first, with dots for secrets."""
    rows = await database.fetch(_MESSAGES, *span_of(ids))
    return [
        ExportedContent(
            notification_id=row["id"],
            variables=message.variables,
            content=msgspec.to_builtins(message.content),
        )
        for row in rows
        for message in [hidden(msgspec.convert(row["message"], DeliveryMessage))]
    ]


_MESSAGES = """
select id, message from notifications
where id = any($1::uuid[]) and id between $2 and $3 and redacted_at is null order by id desc
"""
_WAITING = """
select b.id, b.request ->> 'name' as name, b.status, b.sandbox, r.due_at
from broadcast_recipients r join broadcasts b on b.id = r.broadcast_id
where r.user_id = $1 and r.due_at is not null and b.finished_at is null and (b.sandbox or not $2)
order by b.id
"""
