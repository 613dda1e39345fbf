"""Polls the user service for the changes that callbacks announce, and redacts deleted replies."""

from collections.abc import Sequence
from uuid import UUID

import msgspec
from msgspec import UNSET, structs

from tidings.client.http import RemoteUnavailable
from tidings.client.internal.changes import ChangeFeed
from tidings.contracts.callbacks import ReplyCallback
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.kit.jobs import Wakeup
from tidings.kit.postgres.database import Connection, Database

POLL_SECONDS = 2.0

_OF_REPLIES = (
    "select id, body from callback_deliveries where type = 'reply.received' and event_id = any($1::uuid[])"
)
# The endpoint's responses may quote the callback.
_REDACT = """
update callback_deliveries set body = $2, log = (
    select coalesce(jsonb_agg(attempt - 'answer' order by place), '[]')
    from jsonb_array_elements(log) with ordinality as attempts (attempt, place)
) where id = $1
"""


class UserChangePoller:
    """Polls the user service for replies and removed destinations, and stores their callbacks.

    Several gateways can do this at the same time, because applying a change twice changes nothing.
    """

    def __init__(self, database: Database, recorder: CallbackRecorder, feed: ChangeFeed) -> None:
        self._database = database
        self._recorder = recorder
        self._feed = feed
        self.wakeup = Wakeup()

    async def catch_up(self) -> None:
        """Fetch the user service's pending replies and removed destinations, and store their callbacks.

        Callbacks about deleted replies are redacted. If the user service is down, the changes wait there.
        """
        try:
            while changes := await self._feed.pending():
                async with self._database.transaction() as connection:
                    await self._recorder.record_changes(connection, changes)
                    await _redact_replies(connection, changes.deleted_replies)
                self._recorder.wake_dispatcher()
                await self._feed.note_applied(changes)
        except RemoteUnavailable:
            self.wakeup.start_interval(POLL_SECONDS)


async def _redact_replies(connection: Connection, ids: Sequence[UUID]) -> None:
    redacted = []
    for row in await connection.fetch(f"{_OF_REPLIES} order by id for update", list(ids)):
        callback = msgspec.json.decode(row["body"], type=ReplyCallback)
        empty = structs.replace(callback.data, phone="", text="", media=UNSET, user_id=None)
        redacted.append((row["id"], msgspec.json.encode(structs.replace(callback, data=empty))))
    await connection.executemany(_REDACT, redacted)
