"""SQL for due schedules. One transaction stores an occurrence and moves the schedule on to the next."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.schedules import ScheduleProblem, ScheduleStatus
from tidings.gateway.access.limits.usage import CountedNotifications
from tidings.gateway.notifications.storage.attachments import use_files
from tidings.gateway.notifications.storage.resolved import NewRow
from tidings.gateway.notifications.store import add_notifications
from tidings.gateway.sending.schedules.occurrences import Occurrence
from tidings.gateway.sending.schedules.store import ordered_fields
from tidings.kit.audit.store import record as record_audit
from tidings.kit.ids import now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT
from tidings.kit.postgres.stores import SqlStore

MAX_REFUSALS = 3
"""The number of refused occurrences in a row that pauses a schedule, until its owner resumes it."""
NEXT_SCHEDULE = "select min(due_at) from schedules"


@dataclass(frozen=True, slots=True)
class DueSchedule:
    """The stored schedule of a recurring notification, leased for processing because it is due.

    `next_local` is the local time of its occurrence in `zone`, and `next_at` the same time in UTC. `due_at`
    is the end of the lease. `began_at` is the schedule's start in UTC; rows from before 1.0 can lack it.
    `notification` is the request to send, and `refusals` counts how often in a row it was rejected. `senders`
    are the email senders that the schedule's API key is limited to; empty means all.
    """

    id: UUID
    owner: str
    sandbox: bool
    rrule: str
    start_at_local: datetime
    time_zone: str | None
    notification: dict[str, Any]
    zone: str
    next_local: datetime
    next_at: datetime
    due_at: datetime
    began_at: datetime | None
    refusals: int
    senders: list[str]

    @property
    def user_id(self) -> str:
        """The recipient."""
        return str(self.notification["user_id"])

    @property
    def has_attachments(self) -> bool:
        return bool((self.notification.get("email") or {}).get("attachments"))


@dataclass(frozen=True, slots=True)
class ScheduleStep:
    """The result of processing a schedule: `rows` to send, or a `problem`, or neither if nothing is due.

    Without a `following` occurrence the schedule ends. `skipped` counts missed occurrences. `counted` is what
    the rows use up of the limits of the schedule's API key. `limited` means that the problem is a used-up
    limit.
    """

    schedule: DueSchedule
    zone: str
    began_at: datetime
    following: Occurrence | None
    rows: tuple[NewRow, ...] = ()
    skipped: int = 0
    problem: ScheduleProblem | None = None
    limited: bool = False
    counted: CountedNotifications | None = None

    @property
    def refusals(self) -> int:
        """How many occurrences in a row were refused, including this one.

        Used-up limits do not count: they are not a fault of the schedule, and reset automatically.
        """
        if self.problem is not None and not self.limited:
            return self.schedule.refusals + 1
        return 0 if self.rows else self.schedule.refusals

    @property
    def status(self) -> ScheduleStatus:
        """The new status of the schedule."""
        if self.following is None:
            return ScheduleStatus.ENDED
        return ScheduleStatus.PAUSED if self.refusals >= MAX_REFUSALS else ScheduleStatus.ACTIVE

    @property
    def paused_because(self) -> str | None:
        if self.status is not ScheduleStatus.PAUSED or self.problem is None:
            return None
        last = f"{self.problem.code}: {self.problem.detail}"
        return f"{MAX_REFUSALS} occurrences in a row were refused, the last with {last}"


class DueScheduleStore(SqlStore):
    """Due schedules, and their notifications."""

    async def lease_due(self, *, limit: int, lease: timedelta) -> list[DueSchedule]:
        """Schedules that are due. No other gateway gets them for the time of the `lease`."""
        rows = await self._database.fetch(_LEASE_DUE, now(), now() + lease, limit, timeout=BACKGROUND_TIMEOUT)
        return [DueSchedule(**ordered_fields(row)) for row in rows]

    async def note_problem(self, schedule_id: UUID, problem: ScheduleProblem) -> None:
        """Record why the due occurrence of a schedule has to wait."""
        await self._database.execute(
            _NOTE_PROBLEM, schedule_id, msgspec.to_builtins(problem), timeout=BACKGROUND_TIMEOUT
        )

    async def commit(self, steps: Sequence[ScheduleStep]) -> list[ScheduleStep]:
        """Store the notifications and move the schedules on; returns the steps that were committed.

        The others are outdated: the schedule was paused or ended, its recipient has moved, or another gateway
        was faster.
        """
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            rows = await connection.fetch(_LOCK, [one.schedule.id for one in steps])
            present = {row["id"]: row for row in rows}
            fitting = [
                one for one in steps if _is_unchanged_since_lease(one.schedule, present.get(one.schedule.id))
            ]
            made = [row for one in fitting for row in one.rows]
            await add_notifications(connection, made)
            await use_files(connection, [row.message for row in made])
            await connection.executemany(_MOVE_ON, [_update_parameters(one) for one in fitting])
            for one in fitting:
                if one.paused_because:
                    detail = {"because": one.paused_because}
                    await record_audit(connection, "gateway", "schedule.paused", str(one.schedule.id), detail)
        return fitting


def _is_unchanged_since_lease(leased: DueSchedule, row: asyncpg.Record | None) -> bool:
    if row is None or (row["next_local"], row["next_at"]) != (leased.next_local, leased.next_at):
        return False
    # A later time means another lease. An earlier time asks for another check, and does not matter here.
    return bool(row["due_at"] >= leased.due_at)


def _update_parameters(step: ScheduleStep) -> list[Any]:
    active = step.status is ScheduleStatus.ACTIVE
    local, at = step.following if step.following is not None and active else (None, None)
    return [
        step.schedule.id,
        step.zone,
        local,
        at,
        step.status,
        step.paused_because,
        int(bool(step.rows)),
        step.skipped + int(step.problem is not None),
        step.refusals,
        msgspec.to_builtins(step.problem),
        now(),
        step.began_at,
    ]


_LEASE_DUE = """
update schedules set due_at = $2
where id = any(array(
    select id from schedules where due_at <= $1 order by due_at limit $3 for update skip locked
))
returning id, owner, sandbox, rrule, start_at_local, time_zone, notification, zone, next_local, next_at,
    due_at, began_at, refusals, key_order, senders_of(owner) as senders
"""
_LOCK = """
select id, next_local, next_at, due_at from schedules where id = any($1::uuid[]) and status = 'active'
order by id for update
"""
_NOTE_PROBLEM = "update schedules set last_problem = $2 where id = $1 and status = 'active'"
_MOVE_ON = """
update schedules
set zone = $2, next_local = $3, next_at = $4, due_at = $4, status = $5, paused_because = $6,
    made = made + $7, skipped = skipped + $8, refusals = $9, last_problem = coalesce($10, last_problem),
    updated_at = $11, began_at = $12
where id = $1
"""
