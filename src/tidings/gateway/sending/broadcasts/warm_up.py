"""Keeps a broadcast within its limit for each hour or day.

The use of a period is calculated from the counts of the broadcast, which change in the transactions that
create and cancel its notifications. So it is exact for any number of gateways, whatever is killed.
"""

from datetime import datetime, timedelta
from math import ceil
from typing import Final
from uuid import UUID

import msgspec
from msgspec.structs import replace

from tidings.contracts.broadcasts import OUTCOMES, Broadcast, BroadcastOutcome, BroadcastStatus
from tidings.contracts.warm_up import MAX_LIMIT, WarmUp, WarmUpPeriod
from tidings.gateway.sending.broadcasts.counts import counts_of
from tidings.gateway.sending.broadcasts.rules import CREATED, PENDING, Counts, count_on_hold, count_untried
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection

LENGTHS: Final = {WarmUpPeriod.HOUR: timedelta(hours=1), WarmUpPeriod.DAY: timedelta(days=1)}
MAX_FORECAST: Final = 1_000
"""The number of periods after which a forecast of the end ignores further growth."""
FARTHEST_END: Final = timedelta(days=36_500)
SKIPPED_STATES: Final = {
    status for status, outcome in OUTCOMES.items() if outcome is BroadcastOutcome.SKIPPED
}


class WarmUpStep(msgspec.Struct, frozen=True, kw_only=True):
    """One period (an hour or a day) of a warm-up, which raises a broadcast's sending limit gradually.

    `before` counts the notifications that had been sent or had failed when the period began. The `limit` has
    grown from `first_limit`. It is not rounded, so that slow growth adds up.
    """

    began_at: datetime
    per: WarmUpPeriod
    first_limit: int
    limit: float
    before: int

    @property
    def ends_at(self) -> datetime:
        return self.began_at + LENGTHS[self.per]

    def remaining_quota(self, counts: Counts) -> int:
        """How many more notifications the period allows. Those that wait from earlier periods count too."""
        return max(0, round(self.limit) - (_count_not_skipped(counts) - self.before))


def period_at(at: datetime, warm_up: WarmUp, latest: WarmUpStep | None, counts: Counts) -> WarmUpStep:
    """The warm-up period and its limit at the time `at`: `latest` if it still lasts, otherwise a new one."""
    done = _count_not_skipped(counts) - count_untried(counts) - count_on_hold(counts)
    first = WarmUpStep(
        began_at=at, per=warm_up.per, first_limit=warm_up.limit, limit=warm_up.limit, before=done
    )
    if latest is None:
        return first
    if (latest.first_limit, latest.per) != (warm_up.limit, warm_up.per):
        changed = replace(first, began_at=latest.began_at, before=latest.before)
        return changed if at < changed.ends_at else first
    if at < latest.ends_at:
        return replace(latest, limit=_cap_limit(latest.limit, warm_up))
    growth = warm_up.growth if done - latest.before > latest.limit / 2 else 1
    return replace(first, limit=_cap_limit(latest.limit * growth, warm_up))


async def read_warm_up_quota(
    connection: Connection, broadcast_id: UUID, warm_up: WarmUp, *, begin: bool
) -> int:
    """The number of notifications that a warm-up allows now.

    With `begin`, a new period is stored. The transaction of `connection` must then have locked the broadcast.
    """
    counts = await counts_of(connection, broadcast_id)
    ((stored, at),) = await connection.fetch(_READ, broadcast_id)
    latest = msgspec.convert(stored, WarmUpStep | None)
    period = period_at(at, warm_up, latest, counts)
    if begin and period != latest:
        await connection.execute(_STORE, broadcast_id, msgspec.to_builtins(period))
    return period.remaining_quota(counts)


async def keep_quota_used(connection: Connection, broadcast_id: UUID, *, removed: int) -> None:
    """Keep failed notifications charged to a broadcast's hourly or daily warm-up limit when they are resent.

    Resending subtracts their number, `removed`, from the broadcast's counts, which would otherwise free their
    share of the latest period's limit.
    """
    await connection.execute(_KEEP_USED, broadcast_id, removed)


def with_warm_up(
    broadcast: Broadcast, stored: object, counts: Counts, last_due_at: datetime | None
) -> Broadcast:
    """Return the broadcast with its estimated end adjusted to its warm-up, a gradually rising send limit.

    If the current limit is used up, the result also says that the broadcast is waiting, and until when.
    """
    warm_up = broadcast.warm_up
    progress = broadcast.progress
    at = now()
    if warm_up is None or broadcast.status is not BroadcastStatus.RUNNING:
        return broadcast
    period = period_at(at, warm_up, msgspec.convert(stored, WarmUpStep | None), counts)
    pending = counts.get((PENDING, ""), 0)
    quota = period.remaining_quota(counts)
    ends_at = None
    if progress.complete and (pending or progress.ends_at):
        ends_at = _estimate_end(warm_up, period, pending - quota) if pending > quota else at
    if ends_at is not None:
        sending = timedelta(seconds=pending / broadcast.per_second if broadcast.per_second else 0)
        ends_at = max(ends_at, at + sending, last_due_at or at)
    broadcast = replace(broadcast, progress=replace(progress, ends_at=ends_at))
    if quota or not pending:
        return broadcast
    because = f"the warm-up has reached its limit of {round(period.limit):,} for this {period.per}"
    return replace(broadcast, waiting_because=because, next_try_at=period.ends_at)


def periods_for(count: int, warm_up: WarmUp, limit: float) -> int:
    """The hours or days of a warm-up that `count` notifications need, if the first period allows `limit`."""
    periods = 0
    while count > 0 and periods < MAX_FORECAST:
        grown = _cap_limit(limit * warm_up.growth, warm_up)
        if grown <= limit:
            break
        periods += 1
        count -= round(limit)
        limit = grown
    return periods + ceil(max(0, count) / round(limit))


def _estimate_end(warm_up: WarmUp, period: WarmUpStep, left: int) -> datetime | None:
    """Estimate when a warm-up's last period begins, if `left` notifications remain after `period`.

    None if that is too far ahead.
    """
    periods = periods_for(left, warm_up, _cap_limit(period.limit * warm_up.growth, warm_up))
    length = LENGTHS[period.per]
    return period.began_at + periods * length if periods < FARTHEST_END / length else None


def _cap_limit(limit: float, warm_up: WarmUp) -> float:
    return min(limit, warm_up.max_limit or MAX_LIMIT)


def _count_not_skipped(counts: Counts) -> int:
    """The number of notifications that have reached a provider, or still can."""
    skipped = sum(count for (status, _), count in counts.items() if status in SKIPPED_STATES)
    return counts.get((CREATED, ""), 0) - skipped


_READ = "select warm_up_period, clock_timestamp() from broadcasts where id = $1"
_STORE = "update broadcasts set warm_up_period = $2 where id = $1"
_KEEP_USED = """
update broadcasts
set warm_up_period = warm_up_period || jsonb_build_object('before', (warm_up_period -> 'before')::bigint - $2)
where id = $1 and warm_up_period is not null
"""
