"""SQL for posting callbacks: leasing endpoints, reading their due events, and storing the results.

A gateway leases an endpoint, and not single events. So one process sees all its open requests and response
times, and can set its limit alone.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from datetime import datetime, timedelta
from typing import Final, NamedTuple
from uuid import UUID

from tidings.contracts.callbacks import DeliveryStatus, EndpointNews, EndpointStatus
from tidings.contracts.stored_details import ENDPOINT_GONE
from tidings.gateway.notifications.callbacks.recorder import record_endpoint_stopped
from tidings.gateway.notifications.callbacks.rules import CallbackPolicy
from tidings.gateway.notifications.callbacks.sender import REJECTIONS, PostResult
from tidings.gateway.notifications.callbacks.store import secrets_of
from tidings.kit.audit.store import record as record_audit
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Connection, Database
from tidings.kit.postgres.planner import BY_KEY, IN_INDEX_ORDER, PLAN_ONCE, planner_sql

KEPT_ATTEMPTS: Final = 20
LEASE: Final = timedelta(seconds=10)
"""How long the endpoints of a killed gateway wait for another one."""


class Lease(NamedTuple):
    """This gateway's lease on a callback endpoint. `keys` are the secrets to sign with."""

    endpoint_id: UUID
    url: str
    keys: tuple[str, ...]
    failures: int
    is_active: bool


class DueEvent(NamedTuple):
    """A callback event that is due to be posted to an endpoint, with the number of this attempt."""

    id: UUID
    event_id: UUID
    attempt: int
    body: bytes


class AttemptOutcome(NamedTuple):
    """The result of one attempt to post a callback event.

    `next_at`: time of the next one. `overtaken`: a request that began later has already succeeded.
    """

    delivery_id: UUID
    attempt: int
    result: PostResult
    next_at: datetime | None
    overtaken: bool

    @property
    def status(self) -> DeliveryStatus:
        """The state of the delivery after this attempt."""
        if self.result.accepted:
            return DeliveryStatus.DELIVERED
        return DeliveryStatus.PENDING if self.next_at else DeliveryStatus.FAILED


def failures_after(failures: int, outcomes: Iterable[AttemptOutcome]) -> int:
    """Return a callback endpoint's count of consecutive `failures` after `outcomes`, in order of arrival.

    A success resets the count. A high count pauses the endpoint, so three kinds of failure are ignored. The
    first is a failure after a later request has succeeded: timeouts arrive together, even if successes lay
    between their requests. The second is a failed retry while the count is 0: the endpoint has accepted other
    events, so this event is the cause. The third is a retry that is rejected with a status such as 400:
    otherwise a few bad events could pause a healthy endpoint for long.
    """
    for one in outcomes:
        rejected = one.result.attempt.status_code in REJECTIONS
        counts = not one.overtaken and (one.attempt == 1 or (failures > 0 and not rejected))
        failures = 0 if one.result.accepted else failures + counts
    return failures


class LeaseStore:
    """SQL with which a gateway leases callback endpoints, reads their due events and stores the results.

    Methods with a `connection` run inside a `transaction`.
    """

    def __init__(self, database: Database, policy: CallbackPolicy) -> None:
        self._database = database
        self._policy = policy
        self._gateway = new_id()

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[Connection]:
        """Open the transaction for one iteration of the callback dispatcher."""
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            await connection.execute(_BEGIN_ROUND)
            yield connection

    async def lease(self, connection: Connection) -> dict[UUID, Lease]:
        """Renew this gateway's leases, and take free endpoints with due events. Call `settle` first."""
        return {
            row["id"]: Lease(row["id"], row["url"], secrets_of(row), row["failures"], row["is_active"])
            for row in await connection.fetch(_LEASE, self._gateway, now(), LEASE)
        }

    async def read_due(
        self,
        connection: Connection,
        wanted: Mapping[UUID, int],
        held: Sequence[UUID],
        leases: Mapping[UUID, Lease],
    ) -> dict[UUID, list[DueEvent]]:
        """Read the `wanted` number of each endpoint's due events, oldest first, except the ids in `held`.

        An endpoint that was paused for its failures gets only its newest untried event, if it has one,
        because the oldest may be the cause of the failures.
        """
        due: dict[UUID, list[DueEvent]] = defaultdict(list)
        paused = {
            key: 1 for key in wanted if wanted[key] and leases[key].failures >= self._policy.breaker_failures
        }
        for statement, counts in ((_NEWEST_UNTRIED, paused), (_OLDEST, wanted)):
            left = {key: count for key, count in counts.items() if count and key not in due}
            if left:
                for key, *event in await connection.fetch(
                    statement, list(left), list(left.values()), held, now()
                ):
                    due[key].append(DueEvent(*event))
        return due

    async def release(self, connection: Connection, endpoint_ids: Sequence[UUID]) -> None:
        """End the leases of endpoints without open requests, and pause those that keep failing."""
        if endpoint_ids:
            failures = self._policy.breaker_failures
            seconds = self._policy.cooldown.total_seconds()
            await connection.execute(
                _RELEASE, endpoint_ids, self._gateway, failures, now(), seconds, REJECTIONS
            )

    async def settle(self, connection: Connection, outcomes: Mapping[UUID, Sequence[AttemptOutcome]]) -> None:
        """Store the outcomes of callback attempts, and update each endpoint's failure count.

        Every endpoint in `outcomes` stays locked for the rest of the transaction, even if its list is empty.
        Repeating the call is harmless.
        """
        if not outcomes:
            return
        # Rows are locked in the same order everywhere, so that two transactions cannot deadlock.
        rows = sorted(
            (one.delivery_id, one.attempt, one.status, one.next_at, one.result.attempt)
            for some in outcomes.values()
            for one in some
        )
        stored = await connection.fetch(_SETTLE, *zip(*rows, strict=True), KEPT_ATTEMPTS) if rows else ()
        fresh = {row[0] for row in stored}
        for key, failures, is_failing in await connection.fetch(_LOCK, list(outcomes)):
            some = [one for one in outcomes[key] if one.delivery_id in fresh]
            if is_failing and any(one.result.accepted for one in some):
                await connection.execute(_RESET_FAILURES, key)
            await self._record_failures(connection, key, failures_after(failures, some), some)

    async def _record_failures(
        self, connection: Connection, endpoint_id: UUID, failures: int, outcomes: Sequence[AttemptOutcome]
    ) -> None:
        """Store an endpoint's consecutive `failures`, and stop it if it is gone or has long failed."""
        failed = [one.result for one in outcomes if not one.result.accepted]
        if not failed:
            return
        moment = now()
        last = failed[-1].attempt
        since = await connection.fetchval(_RECORD_FAILURES, endpoint_id, failures, moment, last)
        if any(one.gone for one in failed):
            await _stop_endpoint(connection, endpoint_id, EndpointStatus.DISABLED, ENDPOINT_GONE)
        elif since is not None and moment - since >= self._policy.suspend_after:
            because = f"Every attempt since {format_time(since)} failed; the last: {last.error}"
            await _stop_endpoint(connection, endpoint_id, EndpointStatus.SUSPENDED, because)


async def _stop_endpoint(
    connection: Connection, endpoint_id: UUID, status: EndpointStatus, because: str
) -> None:
    """Stop an endpoint if it is active, with an entry in the audit log."""
    row = await connection.fetchrow(_STOP, endpoint_id, status, because, now())
    if row is not None:
        detail = {"because": because}
        await record_audit(connection, "gateway", f"callback_endpoint.{status}", str(endpoint_id), detail)
        news = EndpointNews(id=endpoint_id, url=row["url"], status=status, because=because)
        await record_endpoint_stopped(connection, row, news)


def _first_due_sql(endpoint: str) -> str:
    """SQL for the time at which the first pending event of the row `endpoint` is due."""
    return f"""(
        select due_at from callback_deliveries
        where endpoint_id = {endpoint}.id and status = 'pending' and due_at is not null
        order by due_at limit 1
    )"""


# The plans are kept, so they must not depend on how small the table was. The statements share their settings,
# which saves six round trips. The commit does not wait for the disk: if a power failure takes results, their
# events are posted again.
_BEGIN_ROUND = f"""
{planner_sql(PLAN_ONCE | BY_KEY | IN_INDEX_ORDER)};
set local synchronous_commit = off
"""
NEXT_CALLBACK = f"""
select min(greatest(e.rest_until, e.leased_until, d.due_at))
from callback_endpoints e cross join lateral {_first_due_sql("e")} d where e.status = 'active'
"""
_LOCK = """
select id, failures, failures > 0 or failing_since is not null from callback_endpoints
where id = any($1::uuid[]) order by id for update
"""
# Waiting for a free endpoint could deadlock, because the round has already locked its own.
_LEASE = f"""
update callback_endpoints set leased_by = $1, leased_until = now() + $3
where id = any(array(
    select id from callback_endpoints e
    where leased_by = $1 or status = 'active' and (leased_until > now() or rest_until > $2) is not true
        and {_first_due_sql("e")} <= $2
    order by id for update skip locked
))
returning id, url, secret, old_secret, older_secrets, old_secret_until, failures,
    status = 'active' as is_active
"""
_DUE = """
select e.id, d.* from unnest($1::uuid[], $2::int[]) as e (id, wanted) cross join lateral (
    select id, event_id, attempts + 1, body from callback_deliveries
    where endpoint_id = e.id and status = 'pending' and due_at <= $4 and id not in (select unnest($3::uuid[]))
    {} limit e.wanted
) d
"""
_OLDEST = _DUE.format("order by due_at")
_NEWEST_UNTRIED = _DUE.format("and attempts = 0 order by due_at desc")
# Only further events can tell a run of rejected events from an endpoint that rejects all. So the pause after
# a rejection grows with the run: 0.01 s after 10 failures, 1 s after 100. `least` ignores a null.
_RELEASE = """
update callback_endpoints
set leased_by = null, leased_until = null, rest_until = case when failures >= $3 then
    $4::timestamptz + interval '1 s' * least(
        $5::float8,
        case when (last_failure->>'status_code')::int = any($6::int[]) then (failures / 100.0) ^ 2 end
    )
end
where id = any($1::uuid[]) and leased_by = $2
"""
# If `resend` or `recover` made the event due during an attempt that failed, the event stays due.
_AGAIN = "s.status <> 'delivered' and (d.attempts + 1 < s.attempt or d.due_at > (entry->>'at')::timestamptz)"
# The `||` keeps PostgreSQL from reading the whole index of pending events, which it does if that was small
# when it made the plan.
_SETTLE = f"""
update callback_deliveries d
set status = case when {_AGAIN} then 'pending' else s.status end, attempts = d.attempts + 1,
    due_at = case when {_AGAIN} then d.due_at else s.next_at end,
    log = case when jsonb_array_length(d.log) >= $6 then d.log - 0 else d.log end || s.entry
from unnest($1::uuid[], $2::smallint[], $3::text[], $4::timestamptz[], $5::jsonb[])
    as s (id, attempt, status, next_at, entry)
where d.id = s.id and d.status || '' = 'pending' and d.attempts < s.attempt
returning d.id
"""
_RESET_FAILURES = "update callback_endpoints set failures = 0, failing_since = null where id = $1"
# The time until a suspension begins again when the endpoint is resumed or changed.
_RECORD_FAILURES = """
update callback_endpoints
set failures = $2, last_failure = $4,
    failing_since = coalesce(failing_since, case when $2 > 0 then $3::timestamptz end)
where id = $1 returning case when failing_since is not null then greatest(failing_since, updated_at) end
"""
_STOP = """
update callback_endpoints set status = $2, status_because = $3, updated_at = $4
where id = $1 and status = 'active' returning id, owner, url
"""
