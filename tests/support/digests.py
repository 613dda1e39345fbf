"""Closes a digest of a running system before its time."""

import asyncpg

from support.polling import eventually

# One due event closes its whole digest. After a change of the frequency, the gateway may set its time again.
_MAKE_DUE = """
with due as (
    update gateway.notifications set send_at = now(), dispatch_at = now()
    where id = $1 and status = 'scheduled' and send_at > now()
)
select status <> 'scheduled' from gateway.notifications where id = $1
"""


async def close_digest(database: asyncpg.Pool, event_id: str) -> None:
    """Make the digest that an event waits for due, and wait until the event has left it or gone into it."""
    await eventually(lambda: database.fetchval(_MAKE_DUE, event_id))
