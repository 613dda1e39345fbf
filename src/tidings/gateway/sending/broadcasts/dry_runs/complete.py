"""Complete dry runs. Any gateway counts the next part of an audience; after a kill, another repeats it."""

from datetime import timedelta
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.base import given
from tidings.contracts.broadcast_dry_runs import BroadcastDryRun, DryRunStatus
from tidings.gateway.sending.broadcasts.dry_runs.counting import AudienceCounter, Tally
from tidings.gateway.sending.broadcasts.store import PlannedBroadcast
from tidings.kit.errors import Conflict, Unprocessable
from tidings.kit.ids import new_id
from tidings.kit.jobs import Wakeup
from tidings.kit.postgres.database import Connection, Database

MAX_RUNNING: Final = 5
"""For each owner."""
LEASE: Final = timedelta(seconds=15)
LIFETIME: Final = timedelta(hours=24)
"""How long a result is stored. A dry run that has not finished in this time is deleted too."""
NEXT_DRY_RUN: Final = "select min(due_at) from broadcast_dry_runs"


class CompleteDryRuns:
    """Starts, reads and continues dry runs that count a broadcast's whole audience in the background."""

    def __init__(self, database: Database, counter: AudienceCounter) -> None:
        self._database = database
        self._counter = counter
        self.wakeup = Wakeup()

    async def start(self, planned: PlannedBroadcast, owner: str) -> BroadcastDryRun:
        """Store a new dry run.

        Raises:
            Conflict: `too_many_dry_runs`.
        """
        tally = await self._counter.start_tally(planned)
        async with self._database.transaction() as connection:
            await connection.execute(_LOCK_OWNER, owner)
            fields = (new_id(), owner, planned.request.audience, _tally_for_storage(tally), tally.numbers)
            started = await _fetch_dry_run(connection, _INSERT, *fields, MAX_RUNNING)
        if started is None:
            message = f"{MAX_RUNNING} complete dry runs are running, which is the limit. Wait for one to end"
            raise Conflict(message, code="too_many_dry_runs")
        self.wakeup.wake()
        return started

    async def find(self, dry_run_id: UUID, owner: str | None) -> BroadcastDryRun | None:
        """A dry run, if it exists. If `owner` is None, it can have any owner."""
        return await _fetch_dry_run(self._database, _READ, dry_run_id, owner)

    async def count_next_part(self) -> bool:
        """Count the next part of an audience, or delete an old dry run; returns whether any was due."""
        row = await self._database.fetchrow(_CLAIM, LEASE, LIFETIME)
        if row is None:
            return False
        if row["is_old"]:
            await self._database.execute("delete from broadcast_dry_runs where id = $1", row["id"])
            return True
        tally = msgspec.convert(row["tally"], Tally)
        lease = (row["id"], row["due_at"])
        try:
            tally = await self._counter.add_part(tally)
        except Unprocessable as error:
            await self._database.execute(
                _END, *lease, DryRunStatus.FAILED, error.detail, row["plan"], LIFETIME
            )
            return True
        if tally.is_complete:
            plan = await self._counter.build_result(tally)
            await self._database.execute(_END, *lease, DryRunStatus.FINISHED, None, plan, LIFETIME)
        else:
            await self._database.execute(_MOVE_ON, *lease, _tally_for_storage(tally), tally.numbers)
        return True


def _tally_for_storage(tally: Tally) -> object:
    """Convert a dry run's progress for storage, without the request and query fields at their defaults.

    Gateways of other releases, which may not know those fields, can then continue the dry run.
    """
    return msgspec.structs.asdict(tally) | {"request": given(tally.request), "query": given(tally.query)}


async def _fetch_dry_run(
    source: Database | Connection, statement: str, *values: object
) -> BroadcastDryRun | None:
    row = await source.fetchrow(statement, *values)
    if row is None:
        return None
    counted = row["plan"]["recipients"] + sum(row["plan"]["skipped"].values())
    return msgspec.convert({**row, "counted": counted}, BroadcastDryRun)


_LOCK_OWNER = "select pg_advisory_xact_lock(hashtext(current_schema || '.broadcast_dry_runs'), hashtext($1))"
_INSERT = """
insert into broadcast_dry_runs (id, owner, audience, status, tally, plan, due_at, created_at)
select $1, $2, $3, 'running', $4, $5, now(), now()
where (select count(*) from broadcast_dry_runs where owner = $2 and status = 'running') < $6
returning id, audience, status, plan, created_at
"""
_READ = """
select id, audience, status, status_because, plan, created_at, finished_at from broadcast_dry_runs
where id = $1 and ($2::text is null or owner = $2)
"""
_CLAIM = """
update broadcast_dry_runs set due_at = clock_timestamp() + $1
where id = any(array(
    select id from broadcast_dry_runs where due_at <= now() order by due_at limit 1 for update skip locked
))
returning id, due_at, tally, plan, tally is null or created_at + $2 < now() as is_old
"""
# `due_at` identifies the lease. If another gateway has taken over, these statements change nothing.
_MOVE_ON = """
update broadcast_dry_runs set tally = $3, plan = $4, due_at = clock_timestamp() where id = $1 and due_at = $2
"""
_END = """
update broadcast_dry_runs
set status = $3, status_because = $4, plan = $5, tally = null, finished_at = now(), due_at = now() + $6
where id = $1 and due_at = $2
"""
