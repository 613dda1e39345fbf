"""SQL for replays, which turn dead letters into new notifications, and for jobs with many replays."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from uuid import UUID

import asyncpg
import msgspec
from cachetools import LRUCache

from tidings.contracts.codes import Status
from tidings.contracts.dead_letters import NewReplayJob, ReplayItem, ReplayPlan, ReplayState
from tidings.contracts.dead_letters import ReplayJob as Job
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.sending.broadcasts.corrections.repeating import (
    BroadcastClaim,
    Repeat,
    lock_broadcasts_and_originals,
    predict_rejections,
)
from tidings.gateway.sending.dead_letters.filters import LETTERS, filter_sql
from tidings.gateway.sending.resend.preparer import add_repeats
from tidings.kit.audit.store import record as audit
from tidings.kit.errors import Conflict
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, DATABASE_TIMEOUT, Connection, Database
from tidings.kit.postgres.planner import PLAN_ONCE, planned

START_TIMEOUT = 25.0
"""Time limit for selecting a million dead letters."""

LEASE_SECONDS = 10.0
"""After this time, another gateway takes over dead letters that were claimed but not finished."""

SLICE_SECONDS = 0.2
MAX_SLICE = 200
KNOWN_JOBS = 1_000
REPLAYED = "replayed"
ARRIVED = [Status.SENT, Status.DELIVERED]

Outcomes = dict[str | None, int]
"""The number of a job's dead letters by outcome. Those that are waiting have none."""


@dataclass(frozen=True, slots=True)
class Replay:
    """A prepared replay of a dead letter. `row` is the new notification that will send it again."""

    letter_id: UUID
    revision: int
    row: NewRow
    claim: BroadcastClaim | None


@dataclass(frozen=True, slots=True)
class ReplayTerms:
    """The options of a dead letter replay, and the permissions of the caller who requested it.

    With `sandbox`, only dead letters of test API keys can be replayed. `senders` lists the sender identities
    that the caller may use; an empty list allows all. `to_current_address` is None if the caller has not
    chosen.
    """

    actor: str
    sandbox: bool
    senders: Sequence[str]
    again: bool = False
    skip_expired: bool = True
    to_current_address: bool | None = None


@dataclass(frozen=True, slots=True)
class ClaimedSlice:
    """A batch of a replay job's dead letters, which this gateway has reserved for a limited time."""

    job_id: UUID
    terms: ReplayTerms
    letter_ids: list[UUID]


class ReplayStore:
    """SQL for sending dead letters again, either singly or through background jobs that replay many."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._finished: LRUCache[UUID, Outcomes] = LRUCache(KNOWN_JOBS)

    async def plan(self, wanted: NewReplayJob, *, sandbox: bool) -> ReplayPlan:
        """Count the dead letters that a replay job would replay or skip now, without starting it.

        With `sandbox`, only dead letters of test keys count.
        """
        where, values = filter_sql(wanted.filter, only_tests=sandbox, first=4)
        statement = _plan_sql(where)
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            async with planned(connection, PLAN_ONCE):
                rows = await connection.fetch(statement, wanted.again, wanted.skip_expired, ARRIVED, *values)
            counts: Counter[str] = Counter()
            for verdict, broadcast_id, count in rows:
                counts[verdict] += count
                if broadcast_id and verdict == REPLAYED:
                    rejected, code = await predict_rejections(connection, broadcast_id, count)
                    counts.update({REPLAYED: -rejected, code: rejected})
        return ReplayPlan(
            matched=sum(counts.values()),
            replayable=counts.pop(REPLAYED, 0),
            skipped=dict(sorted((+counts).items())),
            broadcast_ids=sorted({row["broadcast_id"] for row in rows} - {None}),
        )

    async def start(self, wanted: NewReplayJob, *, actor: str, sandbox: bool) -> UUID:
        """Create a job for the dead letters that match now; returns its id."""
        job_id = new_id()
        where, values = filter_sql(wanted.filter, only_tests=sandbox, first=2)
        terms = msgspec.to_builtins(wanted)
        to_current = None if wanted.to_current_address is msgspec.UNSET else wanted.to_current_address
        async with self._database.transaction(timeout=START_TIMEOUT) as connection:
            await connection.execute(
                _START,
                *(job_id, actor, sandbox, ReplayState.RUNNING, terms["filter"]),
                *(wanted.rate, wanted.again, wanted.skip_expired, now(), to_current),
            )
            await connection.execute(_match_sql(where), job_id, *values)
            await audit(connection, actor, "replay_job.started", str(job_id), terms)
        return job_id

    async def job(self, job_id: UUID, *, only_tests: bool) -> Job | None:
        """A job with its progress. With `only_tests`, only if a test key has created it."""
        async with self._database.connection(timeout=BACKGROUND_TIMEOUT) as connection:
            row = await connection.fetchrow(_READ_JOB, job_id, only_tests)
            return None if row is None else (await self._with_counts(connection, [row]))[0]

    async def jobs(self, *, before: UUID | None, limit: int, only_tests: bool) -> list[Job]:
        """List a page of replay jobs, newest first. `before` is the id of the previous page's last job."""
        async with self._database.connection(timeout=BACKGROUND_TIMEOUT) as connection:
            rows = await connection.fetch(_JOBS, before, limit, only_tests)
            return await self._with_counts(connection, rows)

    async def _with_counts(self, connection: Connection, rows: Sequence[asyncpg.Record]) -> list[Job]:
        """Convert rows to replay jobs, each with the number of its dead letters by outcome.

        The counts of finished jobs are cached, because they never change, and counting a million dead letters
        takes a tenth of a second.
        """
        found: dict[UUID, Outcomes] = {row["id"]: self._finished.get(row["id"], {}) for row in rows}
        unknown = [job_id for job_id in found if job_id not in self._finished]
        for one in await connection.fetch(_COUNT, unknown) if unknown else ():
            found[one["job_id"]][one["outcome"]] = one["count"]
        self._finished.update(
            {row["id"]: found[row["id"]] for row in rows if row["state"] != ReplayState.RUNNING}
        )
        return [_job_from_row(row, found[row["id"]]) for row in rows]

    async def items(
        self, job_id: UUID, *, outcome: str | None, after: UUID | None, limit: int, only_tests: bool
    ) -> list[ReplayItem]:
        """The outcomes of a job's dead letters, oldest first, from the one that follows `after`."""
        rows = await self._database.fetch(
            _ITEMS, job_id, only_tests, outcome, after, limit, timeout=BACKGROUND_TIMEOUT
        )
        return [msgspec.convert(dict(row), ReplayItem) for row in rows]

    async def cancel(self, job_id: UUID, *, actor: str) -> bool:
        """Stop a job permanently. After this returns, it replays nothing more. False if it was finished."""
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            done = await connection.fetchval(
                _CANCEL, job_id, ReplayState.CANCELLED, now(), ReplayState.RUNNING
            )
            if done is not None:
                await audit(connection, actor, "replay_job.cancelled", str(job_id))
        return done is not None

    async def claim(self) -> ClaimedSlice | None:
        """Claim the next dead letters of a job that is due. A job without any left is completed."""
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            job = await connection.fetchrow(_NEXT_JOB)
            if job is None:
                return None
            size = min(MAX_SLICE, max(1, round(job["rate"] * SLICE_SECONDS)))
            rows = await connection.fetch(_CLAIM_ITEMS, job["id"], size, LEASE_SECONDS)
            if rows:
                await connection.execute(_POSTPONE, job["id"], len(rows) / job["rate"])
            else:
                await connection.execute(_CLOSE, job["id"], ReplayState.COMPLETED, now(), SLICE_SECONDS)
                return None
        names = ("actor", "sandbox", "senders", "again", "skip_expired", "to_current_address")
        terms = {name: job[name] for name in names}
        return ClaimedSlice(job["id"], ReplayTerms(**terms), [row["dead_letter_id"] for row in rows])

    async def commit(self, replay: Replay, *, actor: str) -> list[Replay]:
        """Store the new notification that replays one dead letter, with an entry in the audit log.

        Returns a list with the stored replay, or an empty list if the dead letter was edited or replayed
        since it was read.

        Raises:
            Conflict: the dead letter belongs to a broadcast whose state or limits forbid the replay.
        """
        timeout = BACKGROUND_TIMEOUT if replay.row.message.is_digest else DATABASE_TIMEOUT  # its events move
        async with self._database.transaction(timeout=timeout) as connection:
            committed, rejected = await _commit_replays(connection, [replay])
            if rejected:
                raise rejected[replay.letter_id]
            if committed:
                detail = {"notification_id": str(replay.row.message.notification_id)}
                await audit(connection, actor, "dead_letter.replayed", str(replay.letter_id), detail)
        return committed

    async def commit_slice(
        self, claimed: ClaimedSlice, replays: Sequence[Replay], skipped: Mapping[UUID, str]
    ) -> tuple[list[Replay], dict[UUID, str]]:
        """Finish claimed dead letters in one transaction; returns the replays, and why others were rejected.

        A cancelled job replays nothing. Dead letters that another gateway has finished do not change. If one
        was edited or replayed meanwhile, it is checked again.
        """
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            if await connection.fetchval(_LOCK_JOB, claimed.job_id) != ReplayState.RUNNING:
                return [], {}
            rows = await connection.fetch(_LOCK_ITEMS, claimed.job_id, claimed.letter_ids)
            ours = {row["dead_letter_id"] for row in rows}
            committed, errors = await _commit_replays(
                connection, [one for one in replays if one.letter_id in ours]
            )
            rejected = {one: error.code for one, error in errors.items()}
            settled: list[tuple[UUID, str, UUID | None]] = [
                (one.letter_id, REPLAYED, one.row.message.notification_id) for one in committed
            ]
            settled += [(one, reason, None) for one, reason in {**skipped, **rejected}.items() if one in ours]
            if settled:
                await connection.execute(_SETTLE, claimed.job_id, *map(list, zip(*settled, strict=True)))
        return committed, rejected


def _job_from_row(row: asyncpg.Record, outcomes: Outcomes) -> Job:
    counts = dict(outcomes)
    fields = {
        **row,
        "matched": sum(counts.values()),
        "remaining": counts.pop(None, 0),
        "replayed": counts.pop(REPLAYED, 0),
        "skipped": dict(sorted(counts.items())),
    }
    if fields["to_current_address"] is None:
        del fields["to_current_address"]
    return msgspec.convert(fields, Job)


async def _commit_replays(
    connection: Connection, replays: Sequence[Replay]
) -> tuple[list[Replay], dict[UUID, Conflict]]:
    """Store the new notifications of replays, skipping dead letters that changed since they were read.

    Returns the stored replays, and an error for each dead letter that belongs to a broadcast whose state or
    limits forbid the replay.
    """
    await lock_broadcasts_and_originals(connection, [Repeat(one.row, one.claim) for one in replays])
    locked = await connection.fetch(_LOCK_LETTERS, [one.letter_id for one in replays])
    revisions = {row["id"]: row["revision"] for row in locked}
    same = [one for one in replays if revisions.get(one.letter_id) == one.revision]
    outcomes = await add_repeats(connection, [Repeat(one.row, one.claim) for one in same])
    judged = list(zip(same, outcomes, strict=True))
    fresh = [replace(one, row=row) for one, row in judged if isinstance(row, NewRow)]
    await connection.execute(
        _LINK, [one.letter_id for one in fresh], [one.row.message.notification_id for one in fresh]
    )
    return fresh, {one.letter_id: error for one, error in judged if isinstance(error, Conflict)}


def _plan_sql(where: str) -> str:
    """SQL that counts the dead letters that match `where`, by the verdict of a replay and by broadcast.

    `$1` is `again`, `$2` is `skip_expired`, and `$3` lists the states of notifications that have arrived.
    """
    # Most notifications are still dead-lettered, and an index lists them. Only the others are looked up one
    # by one, and so are those with the priority of broadcasts. If the filter matches few dead letters, only a
    # part of that list is read. A full join is never a nested loop, so it reads each list only once. Its
    # extra rows have no `otherwise`. Without `offset 0`, each use of `origin` would repeat its look-up.
    return f"""
    with chosen as materialized (
        select notification_id, user_id, edits - 'expires_at' <> '{{}}' as is_edited,
            queue not like '%.queue' and queue not like '%.critical' as may_be_bulk,
            case
                when redacted_at is not null then 'redacted_dead_letter'
                when notification_id is null then 'unreadable_dead_letter'
                when not $1 and cardinality(replayed_as) > 0 then 'already_replayed'
            end as verdict,
            case when $2 and expires_at <= now() then 'already_expired' else 'replayed' end as otherwise
        from {LETTERS} where {where}
    ), dead as materialized (
        select id from notifications where status = 'dead_lettered' and not $1
        order by id desc limit (select 3 * count(*) from chosen)
    )
    select coalesce(verdict, its.obstacle, otherwise) as verdict, its.origin as broadcast_id, count(otherwise)
    from chosen full join dead on dead.id = notification_id
    left join lateral (
        select origin, case
            when not $1 and status = any($3::text[]) then 'already_sent'
            when not $1 and status = 'cancelled' then 'already_cancelled'
            when origin is null then null
            when is_edited and accepted_at < (
                select max(replaced_at) from broadcast_revisions where broadcast_id = origin
            ) then 'broadcast_changed'
            when $1 or verdict is not null then null
            when is_sent_or_waiting or n.broadcast_id is null and (
                select description from other_notification_in(origin, chosen.user_id, chosen.notification_id)
            ) is not null then 'already_sent'
        end as obstacle
        from (
            select id, status, reason, accepted_at, broadcast_id, case
                when message ->> 'priority' = 'bulk' then coalesce(broadcast_id, retried_in, broadcast_of(id))
            end as origin
            from notifications where id = notification_id and (may_be_bulk or dead.id is null and not $1)
            offset 0
        ) as n
        cross join reach_of(n.id, n.status, n.reason)
    ) as its on true
    group by 1, 2 having count(otherwise) > 0
    """


def _match_sql(where: str) -> str:
    return f"insert into replay_items (job_id, dead_letter_id) select $1, id from {LETTERS} where {where}"


_START = """
insert into replay_jobs
    (id, actor, sandbox, state, filter, rate, again, skip_expired, created_at, to_current_address, due_at)
values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, clock_timestamp())
"""
_READ_JOB = """
select id, state, filter, rate, again, skip_expired, created_at, finished_at, to_current_address
from replay_jobs where id = $1 and (sandbox or not $2::boolean)
"""
_JOBS = """
select id, state, filter, rate, again, skip_expired, created_at, finished_at, to_current_address
from replay_jobs where ($1::uuid is null or id < $1) and (sandbox or not $3::boolean)
order by id desc limit $2
"""
_COUNT = """
select job_id, outcome, count(*) as count from replay_items
where job_id = any($1::uuid[]) group by job_id, outcome
"""
_ITEMS = """
with chosen as materialized (
    select i.dead_letter_id, i.outcome, i.notification_id
    from replay_items i join replay_jobs j on j.id = i.job_id
    where i.job_id = $1 and (j.sandbox or not $2::boolean)
        and ($3::text is null or i.outcome = $3) and ($4::uuid is null or i.dead_letter_id > $4)
    order by i.dead_letter_id limit $5
)
select c.dead_letter_id as id, c.outcome, c.notification_id, d.user_id, d.template_id, n.status, n.reason
from chosen c
left join dead_letters d on d.id = c.dead_letter_id
left join notifications n on n.id = c.notification_id
order by c.dead_letter_id
"""
_CANCEL = "update replay_jobs set state = $2, finished_at = $3 where id = $1 and state = $4 returning id"
# The database's clock is used, so that all gateways keep the same rate and leases.
_NEXT_JOB = """
select id, actor, sandbox, senders_of(actor) as senders, rate, again, skip_expired, to_current_address
from replay_jobs
where state = 'running' and due_at <= clock_timestamp()
order by due_at limit 1 for update skip locked
"""
_CLAIM_ITEMS = """
update replay_items set leased_until = clock_timestamp() + make_interval(secs => $3)
where job_id = $1 and dead_letter_id = any(array(
    select dead_letter_id from replay_items
    where job_id = $1 and outcome is null and (leased_until is null or leased_until < clock_timestamp())
    order by dead_letter_id limit $2 for update skip locked
))
returning dead_letter_id
"""
_POSTPONE = "update replay_jobs set due_at = clock_timestamp() + make_interval(secs => $2) where id = $1"
# Dead letters that others have claimed are not finished yet, so the job is checked again soon.
_CLOSE = """
with open as (select exists (select from replay_items where job_id = $1 and outcome is null) as items)
update replay_jobs
set state = case when open.items then state else $2 end,
    finished_at = case when open.items then null else $3::timestamptz end,
    due_at = clock_timestamp() + make_interval(secs => $4)
from open where id = $1
"""
NEXT_REPLAY = "select min(due_at) from replay_jobs where state = 'running'"
_LOCK_JOB = "select state from replay_jobs where id = $1 for share"
_LOCK_ITEMS = """
select dead_letter_id from replay_items
where job_id = $1 and dead_letter_id = any($2::uuid[]) and outcome is null
order by dead_letter_id for update
"""
_SETTLE = """
update replay_items i set outcome = s.outcome, notification_id = s.notification_id, leased_until = null
from unnest($2::uuid[], $3::text[], $4::uuid[]) as s (dead_letter_id, outcome, notification_id)
where i.job_id = $1 and i.dead_letter_id = s.dead_letter_id
"""
# The same order everywhere, so that two jobs with common dead letters cannot deadlock.
_LOCK_LETTERS = "select id, revision from dead_letters where id = any($1::uuid[]) order by id for update"
# From now on, the replay contains the secrets.
_LINK = """
update dead_letters d
set replayed_as = replayed_as || made.notification_id, revision = revision + 1,
    secrets_until = case when secrets_until is not null then now() end
from unnest($1::uuid[], $2::uuid[]) as made (id, notification_id) where d.id = made.id
"""
