"""SQL for fallbacks that became unnecessary after a sweeper had taken them.

A worker may have such a fallback, so only the delivery ledger can stop it (`sending/fallbacks.py`). It is
listed here in the transaction that decides about it, and stays until it is finished. The same goes for
a first notification that its fallback has overtaken.
"""

from collections.abc import Collection, Mapping, Sequence
from datetime import timedelta
from typing import Final
from uuid import UUID

from msgspec.structs import replace

from tidings.contracts.codes import Reason, Status
from tidings.contracts.decoding import known
from tidings.contracts.messages import StatusEvent
from tidings.gateway.notifications.fallbacks import CancelFallback
from tidings.kit.ids import now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Connection, Database

NEXT_UNNEEDED: Final = "select min(due_at) from unneeded_fallbacks"


async def add(connection: Connection, verdicts: Mapping[UUID, CancelFallback]) -> None:
    """List notifications as unneeded, under the fallback's lock. The first decision about each is kept."""
    if verdicts:
        reasons = [one.reason for one in verdicts.values()]
        details = [one.detail for one in verdicts.values()]
        await connection.execute(_ADD, list(verdicts), reasons, details, now())


async def read(connection: Connection, ids: Collection[UUID]) -> dict[UUID, CancelFallback]:
    """The decisions about those of the notifications that are unneeded fallbacks."""
    rows = await connection.fetch(_READ, list(ids)) if ids else []
    return {row["id"]: CancelFallback(known(row["reason"], Reason), row["detail"]) for row in rows}


async def lease_due(database: Database, lease: timedelta, *, limit: int) -> list[UUID]:
    """Take the next fallbacks to cancel. Unless they are removed, they are due again after `lease`."""
    rows = await database.fetch(_LEASE, now(), now() + lease, limit, timeout=BACKGROUND_TIMEOUT)
    return [row["id"] for row in rows]


async def remove(connection: Connection, ids: Collection[UUID]) -> None:
    await connection.execute("delete from unneeded_fallbacks where id = any($1::uuid[])", list(ids))


async def explain_cancellations(connection: Connection, events: Sequence[StatusEvent]) -> list[StatusEvent]:
    """Add the reason to workers' reports of cancelled fallbacks, because a worker does not learn it."""
    cancelled = {event.notification_id for event in events if event.status is Status.CANCELLED}
    verdicts = await read(connection, cancelled)
    return [
        replace(event, reason=why.reason, detail=why.detail)
        if event.status is Status.CANCELLED and (why := verdicts.get(event.notification_id))
        else event
        for event in events
    ]


_ADD = """
insert into unneeded_fallbacks (id, reason, detail, due_at)
select *, $4::timestamptz from unnest($1::uuid[], $2::text[], $3::text[]) on conflict do nothing
"""
_READ = "select id, reason, detail from unneeded_fallbacks where id = any($1::uuid[])"
_LEASE = """
update unneeded_fallbacks set due_at = $2 where id = any(array(
    select id from unneeded_fallbacks where due_at <= $1 order by due_at limit $3 for update skip locked
)) returning id
"""
