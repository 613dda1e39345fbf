"""SQL for waiting fallbacks.

Code that changes the state of a first notification also decides about its fallback.

Both happen in one transaction. A fallback that is still `scheduled` when it is due is therefore needed, and
the sweeper sends it like any other notification. The first notifications and their fallbacks are locked
together, in the order of their ids. All code that locks several notifications does so, which prevents
deadlocks.
"""

from collections.abc import Iterable
from uuid import UUID

from tidings.contracts.codes import Reached, Status
from tidings.contracts.messages import StatusEvent
from tidings.gateway.notifications.fallbacks import AtOnce, First, NotSent, follows
from tidings.gateway.notifications.storage.id_spans import Span, span_of
from tidings.kit.database import Connection
from tidings.kit.ids import now

SETTLED = [status for status in Status if status.settled]


async def with_fallbacks(connection: Connection, ids: Iterable[UUID]) -> Span:
    """The ids of notifications and their fallbacks, which have to be locked before any of them changes."""
    span = span_of(ids)
    rows = await connection.fetch(_FALLBACKS, *span)
    return span_of([*span.ids, *(row["fallback_id"] for row in rows)]) if rows else span


async def follow(connection: Connection, firsts: Iterable[First]) -> list[StatusEvent]:
    """Cancel the fallbacks that are not needed, and make the needed ones due; returns the new states.

    Repeating it is harmless: fallbacks that the sweeper has taken, or that are finished, do not change.

    Args:
        connection: inside the transaction that changed the first notifications and has locked them and their
            fallbacks.
        firsts: the first notifications with their new states.
    """
    deciding = {first.fallback_id: first for first in firsts if first.decides}
    if not deciding:
        return []
    waiting = await connection.fetch(_READ_WAITING, *span_of(deciding))
    verdicts = {row["id"]: follows(deciding[row["id"]], Reached(row["fallback_unless"])) for row in waiting}
    needed = [fallback_id for fallback_id, verdict in verdicts.items() if isinstance(verdict, AtOnce)]
    moment = now()
    if needed:
        await connection.execute(_MAKE_DUE, *span_of(needed), moment)
    cancelled = [
        StatusEvent(
            notification_id=fallback_id,
            status=Status.CANCELLED,
            at=moment,
            reason=verdict.reason,
            detail=verdict.detail,
        )
        for fallback_id, verdict in verdicts.items()
        if isinstance(verdict, NotSent)
    ]
    if cancelled:
        await _cancel(connection, cancelled)
    return cancelled


async def _cancel(connection: Connection, events: list[StatusEvent]) -> None:
    # The rows were read in the order of their ids, as in the span.
    span = span_of(event.notification_id for event in events)
    reasons, details = [event.reason for event in events], [event.detail for event in events]
    await connection.execute(_CANCEL, *span, reasons, details, events[0].at)


_FALLBACKS = """
select fallback_id from notifications
where id = any($1::uuid[]) and id between $2 and $3 and fallback_id is not null
"""
# The sweeper changes `dispatch_at` of a notification before it publishes it.
_READ_WAITING = """
select id, fallback_unless from notifications
where id = any($1::uuid[]) and id between $2 and $3
    and status = 'scheduled' and dispatch_at = send_at and fallback_of is not null
order by id for update
"""
# A fallback that waits for a digest keeps its time.
_MAKE_DUE = """
update notifications set send_at = $4, dispatch_at = $4, updated_at = $4
where id = any($1::uuid[]) and id between $2 and $3 and send_at > $4 and digest_key is null
"""
_CANCEL = """
with cancels as (
    select * from unnest($1::uuid[], $4::text[], $5::text[]) as cancels (id, reason, detail)
), moved as (
    update notifications n
    set status = 'cancelled', reason = cancels.reason, dispatch_at = null, updated_at = $6
    from cancels where n.id = cancels.id and n.id between $2 and $3
)
insert into events (notification_id, attempt, status, at, reason, detail)
select id, 0, 'cancelled', $6, reason, detail from cancels
on conflict do nothing
"""
