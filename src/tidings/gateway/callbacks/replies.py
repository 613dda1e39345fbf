"""Polls the user service for replies from phones: announces new ones, and redacts deleted ones."""

from collections.abc import Sequence
from uuid import UUID

import msgspec
from msgspec import structs

from tidings.client.http import RemoteUnavailable
from tidings.client.internal.replies import KeptReplies
from tidings.contracts.callbacks import ReplyCallback
from tidings.gateway.callbacks.outbox import CallbackOutbox
from tidings.kit.database import Connection, Database

_STORED = (
    "select id, body from callback_deliveries where type = 'reply.received' and event_id = any($1::uuid[])"
)
# The endpoint's responses may quote the callback.
_REDACT = """
update callback_deliveries set body = $2, log = (
    select coalesce(jsonb_agg(attempt - 'answer' order by place), '[]')
    from jsonb_array_elements(log) with ordinality as attempts (attempt, place)
) where id = $1
"""


class ReplyFollower:
    """Several gateways can do this at the same time, because applying a change twice changes nothing."""

    def __init__(self, database: Database, outbox: CallbackOutbox, replies: KeptReplies) -> None:
        self._database = database
        self._outbox = outbox
        self._replies = replies

    async def catch_up(self) -> None:
        """Apply all changes. If the user service is down, they wait there."""
        try:
            while (changes := await self._replies.changes()).received or changes.deleted:
                async with self._database.transaction() as connection:
                    await self._outbox.record_replies(connection, changes.received)
                    await _redact(connection, changes.deleted)
                self._outbox.announce()
                await self._replies.note_applied(changes)
        except RemoteUnavailable:
            return


async def _redact(connection: Connection, ids: Sequence[UUID]) -> None:
    redacted = []
    for row in await connection.fetch(f"{_STORED} order by id for update", list(ids)):
        callback = msgspec.json.decode(row["body"], type=ReplyCallback)
        empty = structs.replace(callback.data, phone="", text="", user_id=None)
        redacted.append((row["id"], msgspec.json.encode(structs.replace(callback, data=empty))))
    await connection.executemany(_REDACT, redacted)
