"""SQL on the application's table. No statement waits for a row that the application has locked."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Final
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.outbox.database import ApplicationDatabase
from tidings.outbox.rules import MAX_REQUEST_BYTES, REQUEST_ID_PREFIX, Answer, ClaimedRow, Followed, Outcome
from tidings.outbox.table import ANSWERED, UNSENT, quoted

ROWS: Final = 500
"""A claim takes this many new rows, and as many that were tried before. A batch can have 1,000."""
BATCH_BYTES: Final = 1024 * 1024
_MAY_BE_SECRET: Final = ("variables", "content", *map(str, CHANNELS))
"""The fields that leave an accepted request, as the `destinations` in `to` do. A channel's own options
contain its attachments."""

# Idempotency keys are kept for at least an hour, and no row can have been sent before it was created.
# An accepted row that was reset still has the time of its next look, which can be days away.
_CLAIM: Final = f"""
with untried as (
    select id, status, send_at, pg_column_size(request) as size from {{table}}
    where {UNSENT} and check_at is null and send_at <= now()
    order by check_at, send_at limit {ROWS} for no key update skip locked
), tried as (
    select id, status, send_at, pg_column_size(request) as size from {{table}}
    where {UNSENT} and check_at <= now() and send_at <= now()
    order by check_at, send_at limit {ROWS} for no key update skip locked
), reset as (
    select id, status, send_at, 0 as size from {{table}}
    where {UNSENT} and check_at > now() + interval '90 s' and status = 'waiting' and accepted_at is not null
    order by check_at, send_at limit {ROWS} for no key update skip locked
), due as (
    select id, status, coalesce(sum(size) over earlier, 0) as bytes_before, row_number() over earlier as place
    from (table untried union all table tried union all table reset) as all_kinds
    window earlier as (order by send_at rows between unbounded preceding and 1 preceding)
), claimed as (
    update {{table}} as outbox
    set status = 'sending', attempts = attempts + 1, check_at = now() + $1::interval, finished_at = null
    from due where outbox.id = due.id and due.bytes_before < {BATCH_BYTES}
    returning due.place, outbox.id, outbox.attempts, due.status = 'waiting' as was_waiting,
        outbox.accepted_at is not null as was_accepted,
        outbox.attempts > 1 or least(outbox.created_at, outbox.send_at) < now() - interval '30 minutes'
            as may_be_known,
        extract(epoch from outbox.created_at)::float as created_at
)
select id, attempts, was_waiting, was_accepted, may_be_known, created_at from claimed order by place
"""
_READ: Final = f"""
select outbox.id, case when octet_length(written.body) <= {MAX_REQUEST_BYTES} then written.body end as body,
    jsonb_typeof(outbox.request) as kind, left(outbox.request ->> 'dedupe_key', 1000) as dedupe_key,
    array(select name from unnest(array['request_id', 'send_at']) as name
        where jsonb_typeof(outbox.request -> name) <> 'null') as own_fields
from {{table}} as outbox cross join lateral (
    select case when pg_column_size(request) <= {MAX_REQUEST_BYTES} and jsonb_typeof(request) = 'object'
        then (request || jsonb_build_object('request_id', '{REQUEST_ID_PREFIX}' || id))::text end as body
    offset 0
) as written
where outbox.id = any($1::uuid[])
"""
# An acceptance counts even if another relay has taken the row over. Other answers are outdated by then.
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
        finished_at = case when free.status in ('rejected', 'suppressed') then now() end,
        request = case when free.is_acceptance and jsonb_typeof(request) = 'object'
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
from {{table}} where {ANSWERED} and check_at <= now()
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
_DELETE: Final = f"""
delete from {{table}} where id = any(array(
    select id from {{table}} where finished_at < now() - $1::interval and {ANSWERED}
    order by finished_at limit {ROWS} for update skip locked
)) returning 1
"""
_OLDEST_DUE: Final = f"""
select extract(epoch from now() - greatest(send_at, 'epoch'))::float as seconds, reason from (
    (select send_at, reason from {{table}} where {UNSENT} and check_at is null and send_at <= now()
    order by check_at, send_at limit 1)
    union all
    (select send_at, reason from {{table}} where {UNSENT} and check_at is not null and send_at <= now()
    order by send_at limit 1)
) as oldest order by send_at limit 1
"""
# Row-level security hides rows without an error.
_LACKS: Final = """
select array(
    select name from unnest(array['select', 'update', 'delete']) as name
    where not has_table_privilege($1::text, name)
) as rights, row_security_active($1::text) and not exists (
    select from pg_policy where polrelid = $1::text::regclass and polpermissive and exists (
        select from unnest(polroles) as role
        where case when role = 0 then true else pg_has_role(role, 'usage') end
    )
) as policy
"""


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
        self._skipped: list[Answer] = []

    async def claim(self, lease: timedelta) -> list[ClaimedRow]:
        """Mark due rows as `sending`, oldest first. After the `lease`, they are due again."""
        return [ClaimedRow(*row) for row in await self._fetch(_CLAIM, lease)]

    async def read(self, ids: Sequence[UUID]) -> dict[UUID, asyncpg.Record]:
        """The requests of the rows that still exist. `body` is null if it is too large, or not an object.

        Raises:
            UnreadableData: PostgreSQL cannot write one of them as text.
        """
        return {row["id"]: row for row in await self._fetch(_READ, ids)}

    async def record(self, answers: Sequence[Answer]) -> None:
        """Store the answers. Those of locked rows are kept until `record_skipped`."""
        if answers:
            rows = await self._fetch(_RECORD, msgspec.json.encode(answers).decode(), _MAY_BE_SECRET)
            locked = {row["id"] for row in rows}
            self._skipped += [answer for answer in answers if answer.id in locked]

    async def record_skipped(self) -> None:
        """Store the answers of rows that the application, or another claim, had locked."""
        skipped, self._skipped = self._skipped, []
        await self.record(skipped)

    async def to_follow(self) -> list[Followed]:
        """Accepted rows whose outcome should be read now."""
        return [Followed(*row) for row in await self._fetch(_TO_FOLLOW)]

    async def record_outcomes(self, outcomes: Sequence[Outcome]) -> None:
        """Store the outcomes, except where another relay was faster."""
        await self._fetch(_RECORD_OUTCOMES, msgspec.json.encode(outcomes).decode())

    async def delete_finished(self, age: timedelta) -> bool:
        """Delete some rows that finished longer ago than `age`. Returns whether there may be more."""
        return len(await self._fetch(_DELETE, age)) == ROWS

    async def oldest_due(self) -> OldestDue:
        return next((OldestDue(*row) for row in await self._fetch(_OLDEST_DUE)), OldestDue())

    async def lacks(self) -> list[str]:
        """The rights on the table that the relay's role needs, and does not have."""
        [(rights, policy)] = await self._database.fetch(_LACKS, self._table)
        return [*rights, *(["a policy for row-level security"] if policy else [])]

    async def _fetch(self, statement: str, *values: object) -> list[asyncpg.Record]:
        return await self._database.fetch(statement.format(table=self._table), *values)
