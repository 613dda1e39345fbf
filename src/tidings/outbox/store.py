"""SQL on the application's table. No statement waits for a row that the application has locked.

Transactions commit in any order, so a cursor would skip rows. Each poll reads the start of an index
instead. `LISTEN` would need a session, and logical replication a slot that fills the disk while the relay
is down.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from time import time
from typing import Final
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.digests import NEVER_HELD
from tidings.kit.postgres.database import Connection
from tidings.outbox.database import ApplicationDatabase, Refused
from tidings.outbox.order import BULK, CRITICAL, NORMAL, PRIORITIES, ROWS, DueRow, select_rows
from tidings.outbox.refusals import Refusals
from tidings.outbox.rules import (
    MAX_REQUEST_BYTES,
    REQUEST_ID_PREFIX,
    AttemptResult,
    ClaimedRow,
    FollowedRow,
    Outcome,
    written_at,
)
from tidings.outbox.table import ANSWERED, UNSENT, quoted

_READ_BYTES: Final = 4 * 1024 * 1024
"""A claim reads the priorities in this many stored bytes, because PostgreSQL unpacks whole requests."""
_MAY_BE_SECRET: Final = ("variables", "content", *map(str, CHANNELS))
"""The fields that leave an accepted request, as the `destinations` in `to` do. A channel's own options
contain its attachments."""

# A sorted row has its rank in `check_at`, as seconds since 1970, so that the index lists it by priority.
# The ranks of retries come after those of all new rows.
_FIRST_RETRY: Final = f"to_timestamp({PRIORITIES})"
_FIRST_UNSORTED: Final = "timestamptz 'epoch' + interval '1 minute'"
# An accepted row that was reset still has the time of its next poll, which can be days away.
_RESET: Final = "check_at > now() + interval '90 s' and status = 'waiting' and accepted_at is not null"
_KINDS: Final = " union all ".join(
    f"""(select * from (
        select id, ctid, send_at, check_at, attempts, request, pg_column_size(request) as size,
            coalesce(check_at < {_FIRST_UNSORTED}, false) as is_sorted
        from {{table}} where {UNSENT} and {condition} and id <> all($1::uuid[])
        order by check_at {order}, send_at {order} limit {ROWS} for no key update skip locked
    ) as locked)"""
    for condition, order in [
        (f"check_at < {_FIRST_RETRY} and send_at <= now()", "asc"),
        (f"check_at >= {_FIRST_RETRY} and check_at < {_FIRST_UNSORTED} and send_at <= now()", "asc"),
        ("check_at is null and send_at <= now()", "{order}"),
        (f"check_at between {_FIRST_UNSORTED} and now() and send_at <= now()", "asc"),
        (_RESET, "asc"),
    ]
)
_DUE: Final = f"""
select id, size, is_sorted, attempts > 0 as is_retry, case
    when is_sorted then extract(epoch from greatest(check_at, timestamptz 'epoch'))::integer % {PRIORITIES}
    when coalesce(sum(size) filter (where not is_sorted) over ahead, 0) < {_READ_BYTES}
    then case request ->> 'priority' when 'critical' then {CRITICAL} when 'bulk' then {BULK} else {NORMAL} end
    end as priority
from ({_KINDS}) as due
window ahead as (order by send_at {{order}}, ctid rows between unbounded preceding and 1 preceding)
order by priority, send_at, ctid
"""
_SORT: Final = f"""
update {{table}} as outbox set check_at = to_timestamp(due.priority + {PRIORITIES} * least(attempts, 1))
from unnest($1::uuid[], $2::integer[]) as due (id, priority) where outbox.id = due.id returning 1
"""
# Idempotency keys are kept for at least an hour, and no row can have been sent before it was created.
_CLAIM: Final = f"""
with free as (
    select id, status,
        {UNSENT} and (send_at <= now() and coalesce(check_at <= now(), true) or {_RESET}) as is_due
    from {{table}} where id = any($1::uuid[]) for no key update skip locked
)
update {{table}} as outbox
set status = 'sending', attempts = attempts + 1, check_at = now() + $2::interval, finished_at = null
from free where outbox.id = free.id and free.is_due
returning outbox.id, outbox.attempts, free.status = 'waiting' as was_waiting,
    outbox.accepted_at is not null as was_accepted,
    outbox.attempts > 1 or least(outbox.created_at, outbox.send_at) < now() - interval '30 minutes'
        as may_be_known,
    extract(epoch from least(outbox.created_at, outbox.send_at)::timestamptz)::float as earliest,
    extract(epoch from outbox.created_at::timestamptz)::float as created_at,
    extract(epoch from statement_timestamp())::float as clock
"""
# A `send_at` near `created_at` is the default, or only gives rows an order. The default is the start of the
# transaction, while Rails and Sequelize fill in `created_at` later, by the application's clock.
# With a `replace_key`, even a short delay is meant: it gives a newer row the time to replace this one.
_DELAY: Final = "extract(epoch from send_at::timestamptz) - extract(epoch from created_at::timestamptz)"
_HAS_OWN_TIME: Final = f"(abs({_DELAY}) >= 60 or {_DELAY} >= 1 and request ->> 'replace_key' is not null)"
# With a `replace_key`, the real time tells a reminder that has moved from a duplicate.
_OWN_TIME: Final = f"""
case when {_HAS_OWN_TIME} and coalesce(request ->> 'send_at_local', request ->> 'send_at') is null
then jsonb_build_object('send_at', case when request ->> 'replace_key' is null or not isfinite(send_at)
    then '{NEVER_HELD.isoformat()}'
    else to_char(send_at::timestamptz at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') end)
else '{{{{}}}}' end
"""
_READ: Final = f"""
select outbox.id, case when octet_length(written.body) <= {MAX_REQUEST_BYTES} then written.body end as body,
    jsonb_typeof(outbox.request) as kind,
    array(select name from unnest(array['request_id', 'send_at']) as name
        where jsonb_typeof(outbox.request -> name) <> 'null') as own_fields,
    'null' <> any(array[jsonb_typeof(outbox.request -> 'to'), jsonb_typeof(outbox.request -> 'template_id')])
        as age_matters,
    left(outbox.request ->> 'replace_key', 1000) as replace_key, {_HAS_OWN_TIME} as has_own_time,
    nullif(outbox.request -> 'written_at', 'null')::text as written_at
from {{table}} as outbox cross join lateral (
    select case when pg_column_size(request) <= {MAX_REQUEST_BYTES} and jsonb_typeof(request) = 'object'
        then (request - 'written_at' || jsonb_build_object('request_id', '{REQUEST_ID_PREFIX}' || id)
            || {_OWN_TIME})::text
    end as body offset 0
) as written
where outbox.id = any($1::uuid[])
"""
# Without a join, the unsent rows are read once and only those with these keys are kept, whatever the
# statistics say.
_REPLACED: Final = f"""
select id from (
    select id, created_at < max(created_at) over (
        partition by request -> 'replace_key',
            coalesce(nullif(request -> 'to', 'null'), request -> 'user_id', request -> 'topic'),
            case when request -> 'to' -> 'followers' is not null then request -> 'topic' end
    ) as is_replaced
    from {{table}} where {UNSENT} and request ->> 'replace_key' = any($2::text[])
) as with_key
where is_replaced and id = any($1::uuid[])
"""
# An acceptance counts even if another relay has taken the row over. Other results are outdated by then.
_RECORD: Final = """
with answer as (
    select * from jsonb_to_recordset($1::text::jsonb) as answer (
        id uuid, attempts integer, status text, reason text, problem jsonb, notification_id uuid, delay float,
        is_acceptance boolean
    )
), free as (
    select answer.* from answer join {table} as outbox on outbox.id = answer.id
    where answer.is_acceptance or outbox.attempts = answer.attempts and outbox.status = 'sending'
    for no key update of outbox skip locked
), recorded as (
    update {table} as outbox
    set status = free.status, reason = free.reason, problem = free.problem,
        notification_id = coalesce(free.notification_id, outbox.notification_id),
        check_at = now() + make_interval(secs => free.delay),
        accepted_at = case when free.is_acceptance then now() else outbox.accepted_at end,
        finished_at = case when free.status in ('rejected', 'cancelled') then now() end,
        request = case when $3 and free.is_acceptance and jsonb_typeof(request) = 'object'
            then request - $2::text[] || case jsonb_typeof(request -> 'to')
                when 'object' then jsonb_build_object('to', (request -> 'to') - 'destinations')
                when 'array' then jsonb_build_object('to', array(
                    select case jsonb_typeof(one) when 'object' then one - 'destinations' else one end
                    from jsonb_array_elements(request -> 'to') as entries (one)
                ))
                else jsonb_build_object() end
            else request end
    from free where outbox.id = free.id
)
select answer.id from answer join {table} as outbox on outbox.id = answer.id
where answer.id not in (select id from free)
    and outbox.attempts = answer.attempts and outbox.status = 'sending'
"""
_TO_FOLLOW: Final = f"""
select id, notification_id, check_at, status, reason, problem ->> 'code' as left_out,
    coalesce(now() - accepted_at, interval '0') as age,
    coalesce(now() - finished_at, interval '0') as finished_for
from {{table}} where {ANSWERED} and check_at <= now() and id <> all($1::uuid[])
order by check_at limit {ROWS} for no key update skip locked
"""
_RECORD_OUTCOMES: Final = f"""
with free as (
    select outcome.* from jsonb_to_recordset($1::text::jsonb) as outcome (
        id uuid, check_at timestamptz, status text, reason text, counts jsonb, finished boolean, delay float
    ) join {{table}} as outbox on outbox.id = outcome.id
    where outbox.check_at = outcome.check_at and outbox.{ANSWERED}
    for no key update of outbox skip locked
)
update {{table}} as outbox
set status = free.status, reason = free.reason, counts = coalesce(free.counts, outbox.counts),
    check_at = now() + make_interval(secs => free.delay),
    finished_at = case when free.finished then coalesce(outbox.finished_at, now()) end
from free where outbox.id = free.id
"""
_FINISHED: Final = f"""
select id from {{table}} where finished_at < now() - $2::interval and {ANSWERED} and id <> all($1::uuid[])
order by finished_at limit {ROWS} for update skip locked
"""
_DELETE: Final = f"""
with free as (
    select id, finished_at < now() - $2::interval and {ANSWERED} as is_old
    from {{table}} where id = any($1::uuid[]) for update skip locked
)
delete from {{table}} as outbox using free where outbox.id = free.id and free.is_old returning 1
"""
_OLDEST_DUE: Final = f"""
select extract(epoch from now() - greatest(send_at, 'epoch'))::float as seconds, reason from (
    (select send_at, reason from {{table}} where {UNSENT} and check_at is null and send_at <= now()
    order by check_at, send_at limit 1)
    union all
    (select first.* from generate_series(0, {2 * PRIORITIES - 1}) as ranks (number), lateral (
        select send_at, reason from {{table}}
        where {UNSENT} and check_at = to_timestamp(ranks.number) and send_at <= now() order by send_at limit 1
    ) as first)
    union all
    (select send_at, reason from {{table}}
    where {UNSENT} and check_at >= {_FIRST_UNSORTED} and send_at <= now() order by send_at limit 1)
) as oldest order by send_at limit 1
"""


@dataclass(frozen=True, slots=True)
class Claim:
    """Rows of one priority. With `has_sorted`, there is a backlog, even if there are no rows."""

    rows: list[ClaimedRow]
    priority: int = BULK
    has_sorted: bool = False


@dataclass(frozen=True, slots=True)
class OldestDue:
    """For how long the oldest due row has not been accepted, and why its last attempt failed."""

    seconds: float = 0
    reason: str | None = None


class OutboxStore:
    """The rows of one table. Every method can raise `TableUnusable`."""

    def __init__(self, database: ApplicationDatabase, table: str) -> None:
        self._database = database
        self._table = quoted(table)
        self._skipped: list[AttemptResult] = []
        self.refusals = Refusals()

    async def claim(self, lease: timedelta, above: int) -> Claim:
        """Mark the next rows as `sending` for the `lease`, if their priority is higher than `above`."""
        may_sort = not self.refusals.aside("sort")
        # Sorting begins with the newest rows, so that a backlog does not hide them.
        statement = _DUE.format(table=self._table, order="desc" if may_sort else "asc")
        selection = None
        sorting = []
        try:
            async with self._database.transaction() as connection:
                found = await connection.fetch(statement, self.refusals.aside("claim"))
                if not (due := [DueRow(*row) for row in found if row["priority"] is not None]):
                    return Claim([])
                selection = select_rows(due, above, has_unread=len(due) < len(found))
                sorting = [row.id for row in selection.to_sort if may_sort]
                values = sorting, [row.priority for row in selection.to_sort]
                has_sorted = bool(sorting and await connection.fetch(self._fill_table_name(_SORT), *values))
                if not selection.best or (selection.must_wait and has_sorted):
                    return Claim([], has_sorted=has_sorted)
                sorting = []
                return Claim(
                    await self._claim_rows(connection, selection.best, lease), selection.priority, has_sorted
                )
        except Refused as error:
            if selection is None:
                raise
            if sorting:
                self.refusals.note("sort", sorting, error.cause)
                return await self.claim(lease, above)

        async def claim_some(some: Sequence[UUID]) -> list[ClaimedRow]:
            async with self._database.transaction() as connection:
                return await self._claim_rows(connection, some, lease)

        rows, _ = await self.refusals.in_halves("claim", claim_some, selection.best)
        return Claim(rows, selection.priority)

    async def _claim_rows(
        self, connection: Connection, ids: Sequence[UUID], lease: timedelta
    ) -> list[ClaimedRow]:
        asked = time()
        found = {row["id"]: row for row in await connection.fetch(self._fill_table_name(_CLAIM), ids, lease)}
        answered = time()
        self.refusals.forget("claim", found)
        rows = [dict(found[one]) for one in ids if one in found]
        for row in rows:
            row["written_at"] = written_at(row.pop("created_at"), row.pop("clock"), asked, answered)
        return [ClaimedRow(**row) for row in rows]

    async def read(self, ids: Sequence[UUID]) -> dict[UUID, asyncpg.Record]:
        """The requests of the rows that still exist. `body` is null if it is too large, or not an object.

        Raises:
            UnreadableData: PostgreSQL cannot write one of them as text.
        """
        return {row["id"]: row for row in await self._fetch_rows(_READ, ids)}

    async def find_replaced(self, keys: Mapping[UUID, str]) -> set[UUID]:
        """Those rows for which a newer row waits with the same `replace_key` and recipient.

        `keys` maps the ids of claimed rows to their keys. Unless it is empty, this reads all unsent rows.
        """
        rows = await self._fetch_rows(_REPLACED, [*keys], [*keys.values()]) if keys else []
        return {row["id"] for row in rows}

    async def record(self, results: Sequence[AttemptResult]) -> None:
        """Store the results. Those of locked rows are kept until `record_skipped`.

        A row that refuses its result stays `sending`. After its lease, its notification is looked up.
        """

        async def store(some: Sequence[AttemptResult], *, removes_values: bool) -> list[asyncpg.Record]:
            skipped = await self._fetch_rows(_RECORD, _encode_json(some), _MAY_BE_SECRET, removes_values)
            stored = {result.id for result in some} - {row["id"] for row in skipped}
            self.refusals.forget("record", stored)
            self.refusals.forget("remove", stored if removes_values else ())
            return skipped

        rows, refused = await self.refusals.in_halves("remove", partial(store, removes_values=True), results)
        more, _ = await self.refusals.in_halves("record", partial(store, removes_values=False), refused)
        locked = {row["id"] for row in rows + more}
        self._skipped += [result for result in results if result.id in locked]

    async def record_skipped(self) -> None:
        """Store the results of rows that the application, or another claim, had locked."""
        skipped = self._skipped
        self._skipped = []
        await self.record(skipped)

    async def to_follow(self) -> list[FollowedRow]:
        """Accepted rows whose outcome should be read now."""
        return [
            FollowedRow(*row) for row in await self._fetch_rows(_TO_FOLLOW, self.refusals.aside("follow"))
        ]

    async def record_outcomes(self, outcomes: Sequence[Outcome]) -> None:
        """Store the outcomes, except where another relay was faster."""
        await self.refusals.in_halves(
            "follow", lambda some: self._fetch_rows(_RECORD_OUTCOMES, _encode_json(some)), outcomes
        )

    async def delete_finished(self, age: timedelta) -> bool:
        """Delete some rows that finished longer ago than `age`. Returns whether there may be more."""
        ids = [row["id"] for row in await self._fetch_rows(_FINISHED, self.refusals.aside("delete"), age)]
        deleted, _ = await self.refusals.in_halves(
            "delete", lambda some: self._fetch_rows(_DELETE, some, age), ids
        )
        return len(ids) == ROWS and bool(deleted)

    async def oldest_due(self) -> OldestDue:
        return next((OldestDue(*row) for row in await self._fetch_rows(_OLDEST_DUE)), OldestDue())

    async def _fetch_rows(self, statement: str, *values: object) -> list[asyncpg.Record]:
        return await self._database.fetch(self._fill_table_name(statement), *values)

    def _fill_table_name(self, statement: str) -> str:
        return statement.format(table=self._table)


def _encode_json(values: object) -> str:
    return msgspec.json.encode(values).decode()
