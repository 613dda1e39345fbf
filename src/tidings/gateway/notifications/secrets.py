"""SQL that deletes the secret values of failed notifications once they can no longer be replayed.

For all others, a trigger deletes them when the notification reaches its final state
(migrations/0023_secrets.sql).
"""

from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.dead_letters import DeadLetterEdits
from tidings.contracts.key_order import with_key_order
from tidings.contracts.messages import DeliveryMessage, decode_message
from tidings.contracts.secrets import changed_edits, deleted
from tidings.gateway.notifications.states import SETTLED
from tidings.gateway.notifications.storage.id_spans import LOCK_SPAN, span_of
from tidings.kit.postgres.stores import SqlStore

KEPT: Final = timedelta(hours=24)
"""How long secrets stay after a failure, so that the notification can be replayed after an outage."""
BATCH: Final = 500
BATCH_SECONDS: Final = 30.0
NEXT_SECRET: Final = f"""
select least(
    (select min(until) from kept_secrets),
    (select min(secrets_until) from dead_letters where channel = any('{{{",".join(Channel)}}}'::text[]))
)
"""  # noqa: S608 - constants of ours


def kept_until(message: DeliveryMessage, failed_at: datetime) -> datetime | None:
    """When the secrets of a message that has failed are deleted; None if there are none."""
    if not message.secrets:
        return None
    end = failed_at + KEPT
    return end if message.expires_at is None else min(end, message.expires_at)


class SecretsStore(SqlStore):
    """Deletes the secret values of failed notifications when they expire."""

    async def delete_due(self) -> None:
        """Delete all expired secrets."""
        while await self._delete_batch() == BATCH:
            pass

    async def _delete_batch(self) -> int:
        """Delete one batch of expired secrets from notifications and dead letters; returns its size."""
        async with self._database.transaction(timeout=BATCH_SECONDS) as connection:
            due = await connection.fetch(_DUE, BATCH, list(Channel))
            if not due:
                return 0
            # Notifications before dead letters, each by id: all code locks in this order.
            span = span_of(row["notification_id"] for row in due if row["notification_id"])
            await connection.fetch(LOCK_SPAN, *span)
            letters = await connection.fetch(
                _LETTERS, span.ids, [row["letter_id"] for row in due], list(Channel)
            )
            await connection.execute(_NOTIFICATIONS, *span, SETTLED)
            if letters:
                columns = zip(*map(_without_secrets, letters), strict=True)
                await connection.execute(_UPDATE_LETTERS, *map(list, columns))
            await connection.execute(_FORGET, span.ids)
        return len(due)


def _without_secrets(row: asyncpg.Record) -> tuple[UUID, bytes, object]:
    """Remove secret values from a dead letter's row; returns its id, new body and new edits."""
    message = decode_message(row["body"])
    body = msgspec.json.encode(deleted(message))
    if row["edits"] is None:
        return row["id"], body, None
    edits = DeadLetterEdits.from_stored(row["edits"])
    return row["id"], body, with_key_order(changed_edits(edits, message, deleted))


_DUE = """
(select notification_id, null::uuid as letter_id from kept_secrets
    where until <= now() order by until limit $1)
union all
(select notification_id, id from dead_letters where secrets_until <= now() and channel = any($2::text[])
    order by secrets_until limit $1)
limit $1
"""
_LETTERS = """
select id, body, edits from dead_letters
where secrets_until is not null and channel = any($3::text[])
    and (notification_id = any($1::uuid[]) or id = any($2::uuid[]))
order by id for update
"""
_NOTIFICATIONS = """
update notifications set message = without_secrets(message)
where id = any($1::uuid[]) and id between $2 and $3 and status = any($4::text[])
    and message -> 'secrets' <> '[]'
"""
# The new revision stops replays of the earlier content that are in progress.
_UPDATE_LETTERS = """
update dead_letters d set body = r.body, edits = r.edits, secrets_until = null, revision = d.revision + 1
from unnest($1::uuid[], $2::bytea[], $3::jsonb[]) as r (id, body, edits) where d.id = r.id
"""
_FORGET = "delete from kept_secrets where notification_id = any($1::uuid[]) and until <= now()"
