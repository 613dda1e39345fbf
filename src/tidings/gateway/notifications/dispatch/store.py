"""SQL of the dispatcher: leases notifications for the broker, and deletes expired keys."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.codes import Channel, Priority, Status
from tidings.contracts.messages import REPUBLISHED, REQUEUED, SOURCE
from tidings.contracts.queues import work_queue
from tidings.gateway.notifications.dispatch.overdue_store import WITH_BROKER
from tidings.gateway.notifications.states import HELD, UNTOUCHED
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.notifications.store import DISPATCH_GRACE
from tidings.kit.ids import now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT
from tidings.kit.postgres.stores import SqlStore

OLDEST = 200_000
NEWEST = 5_000
"""A sweeper only looks at both ends of what is due, so that no backlog makes its search too slow."""
SOURCE_OF_ROW = f"coalesce(headers ->> '{SOURCE}', channel || owner || template_id)"
"""SQL for the source of a notification. Rows of builds before 1.0 and of broadcasts have no such header."""
DISPATCHED_COLUMNS = f"""
id, channel, message ->> 'priority' as priority, headers, {SOURCE_OF_ROW} as source,
(case when send_at is null then message
    when fallback_of is null then message || jsonb_build_object('due_at', send_at)
    else message || jsonb_build_object('due_at', send_at, 'is_fallback', true) end)::text as body
"""


def undecided_sql(fallback: str) -> str:
    """SQL for whether the row `fallback` must wait: its event's digest is late or has an outcome to apply."""
    return f"""(
        select {HELD} or digest_id in (select digest_id from digest_changes)
        from notifications where id = {fallback}.fallback_of
    )"""


class Dispatch(msgspec.Struct, frozen=True):
    """A committed notification that is still to be published to the broker.

    Unless it is marked as queued by `due_at`, a background job finds and publishes it. `source` selects its
    `PublishWindow`.
    """

    notification_id: UUID
    queue: str
    body: bytes
    headers: dict[str, str]
    due_at: datetime
    source: str | None = None

    @classmethod
    def of(cls, row: NewRow) -> Dispatch:
        """Build the broker message for a notification that was just committed."""
        message = row.message
        queue = work_queue(message.channel, message.priority)
        due_at = message.accepted_at + DISPATCH_GRACE
        headers = row.all_headers()
        return cls(message.notification_id, queue, row.body, headers, due_at, headers.get(SOURCE))

    @classmethod
    def leased(cls, row: asyncpg.Record, until: datetime) -> Dispatch:
        """Build the broker message from the `DISPATCHED_COLUMNS` of a row that is leased `until` a time."""
        queue = work_queue(Channel(row["channel"]), Priority(row["priority"]))
        headers = row["headers"]
        if republished := row.get("republished"):
            headers = {**headers, REPUBLISHED: republished}
        return cls(row["id"], queue, row["body"].encode(), headers, until, row["source"])


class DispatchStore(SqlStore):
    """SQL that finds and leases notifications to publish."""

    async def find_due(
        self, priority: Priority, *, without: Sequence[str], limit: int
    ) -> list[asyncpg.Record]:
        """Find notifications that are due for publishing; returns their ids by channel and source.

        It skips the sources in `without`. Notifications on channels of a newer release are left to its
        gateways, and those that wait for a digest are left to that digest. `fallbacks` are those of the `ids`
        that need `postpone_early_fallbacks` first.
        """
        return await self._database.fetch(
            _FIND_DUE, now(), without, limit, priority, list(Channel), timeout=BACKGROUND_TIMEOUT
        )

    async def lease(self, ids: Sequence[UUID], lease: timedelta) -> list[Dispatch]:
        """Lease those of the notifications that are still unpublished, and return their messages in order.

        No sweeper finds them for the duration of `lease`.
        """
        until = now() + lease
        rows = await self._database.fetch(
            _LEASE, *span_of(ids), now(), now() + DISPATCH_GRACE, until, timeout=BACKGROUND_TIMEOUT
        )
        leased = {row["id"]: Dispatch.leased(row, until) for row in rows}
        return [leased[one] for one in ids if one in leased]

    async def find_untried(self, ids: Iterable[UUID]) -> set[UUID]:
        """Find the unfinished notifications among `ids` for which no worker has reported an attempt."""
        rows = await self._database.fetch(_STATES, *span_of(ids), timeout=BACKGROUND_TIMEOUT)
        return {one for one, status in rows if status in {Status.ACCEPTED, Status.SCHEDULED, Status.QUEUED}}

    async def release(self, ids: Sequence[UUID], *, after: timedelta) -> None:
        """Return the lease of notifications that could not be published. They are due again soon."""
        await self._database.execute(_RELEASE, *span_of(ids), now() + after, timeout=BACKGROUND_TIMEOUT)

    async def requeue(self, *, after: UUID, limit: int) -> list[UUID]:
        """Make up to `limit` published notifications with ids above `after` due again; returns their ids.

        This is for a broker that has lost messages. If it still has some of them, they are sent only once, as
        long as the delivery ledger contains them.
        """
        rows = await self._database.fetch(_REQUEUE, after, limit, now(), timeout=BACKGROUND_TIMEOUT)
        return [row["id"] for row in rows]

    async def drop_expired_keys(self, *, limit: int) -> int:
        """Delete up to `limit` expired rows from each table of idempotency keys and dedupe keys.

        Returns the largest number that was deleted from one table.
        """
        async with self._database.connection(timeout=BACKGROUND_TIMEOUT) as connection:
            return max([len(await connection.fetch(statement, now(), limit)) for statement in _DROP_EXPIRED])


def next_dispatch(priority: Priority) -> str:
    """The query for the time at which the next notification of a priority is due."""
    return f"""
    select dispatch_at from notifications
    where message ->> 'priority' = '{priority}' and dispatch_at is not null
        and channel = any('{{{",".join(Channel)}}}'::text[])
    order by dispatch_at limit 1
    """


_DUE = f"""
select id, channel, {SOURCE_OF_ROW} as source, dispatch_at, fallback_of,
    fallback_of is not null and {UNTOUCHED} as is_new_fallback
from notifications
where message ->> 'priority' = $4 and dispatch_at <= $1 and channel = any($5::text[]) and ({HELD}) is not true
order by dispatch_at
"""
_FIND_DUE = f"""
with due as (
    select * from (({_DUE} limit {OLDEST}) union all ({_DUE} desc limit {NEWEST})) n
    where source <> all($2::text[]) and (fallback_of is null or {undecided_sql("n")} is not true) limit $3
)
select channel, source, array_agg(id) filter (where is_new_fallback) as fallbacks,
    array_agg(id order by dispatch_at, id) as ids
from (select distinct * from due) n group by 1, 2
"""
# A row may have changed since it was found. One that was just committed is ours until $5, and the leases of
# other gateways end later. A trigger makes short rows whole. The last subquery sees the row before the lease.
_LEASE = f"""
update notifications leased set dispatch_at = $6 where id between $2 and $3 and id = any(array(
    select id from notifications n
    where id = any($1::uuid[]) and id between $2 and $3 and ({HELD}) is not true
        and case when {UNTOUCHED} then dispatch_at <= $4 else dispatch_at <= $5 end
        and (fallback_of is null or {undecided_sql("n")} is not true)
    for update skip locked
))
returning {DISPATCHED_COLUMNS}, case
    when status not in ('accepted', 'scheduled') then '{REQUEUED}'
    when status = 'accepted' or not exists (
        select from notifications where id = leased.id and id between $2 and $3 and {UNTOUCHED}
    ) then '1'
end as republished
"""
_STATES = "select id, status from notifications where id = any($1::uuid[]) and id between $2 and $3"
_RELEASE = """
with locked as (
    select id from notifications
    where id = any($1::uuid[]) and id between $2 and $3 and dispatch_at is not null order by id for update
)
update notifications n set dispatch_at = $4 from locked where n.id = locked.id and n.id between $2 and $3
"""
_REQUEUE = f"""
with lost as (
    select id from notifications where id > $1 and {WITH_BROKER}
    order by id limit $2 for update
)
update notifications n set dispatch_at = $3, expected_at = $3 from lost where n.id = lost.id returning n.id
"""
_EXPIRING = ("dedupe_keys", "stored_responses", "idempotency_keys")
# Keys that are being claimed again are skipped, because waiting for them could deadlock.
_DROP_EXPIRED = [
    f"""
    delete from {name} where ctid = any(array(
        select ctid from {name} where expires_at <= $1 limit $2 for update skip locked
    )) returning 1
    """
    for name in _EXPIRING
]
