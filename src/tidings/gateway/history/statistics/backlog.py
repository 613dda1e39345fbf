"""How many notifications are waiting now, for how long, and why."""

import asyncio
from datetime import UTC, datetime, timedelta
from typing import Final

from litestar.di import NamedDependency
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.statistics import Backlog, ChannelBacklog
from tidings.gateway.history.explain.outages import ChannelCondition, Outage, OutageFinder
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import AuthenticatedRequest, requires

MAX_COUNTED: Final = 10_000
"""How many notifications of each state and reason are counted."""

_NOON: Final = datetime(2026, 1, 31, 12, tzinfo=UTC)
_EXAMPLE: Final = Backlog(
    checked_at=_NOON,
    channels=[
        ChannelBacklog(
            channel=next(iter(Channel)),
            waiting=312,
            oldest_due_at=_NOON - timedelta(minutes=2),
            cause="the email provider relay has been down since 2026-01-31T11:58:00Z",
            next_try_at=_NOON + timedelta(seconds=20),
        )
    ],
)


class BacklogStore(SqlStore):
    """Counts notifications that are due, but not sent."""

    async def read(self, *, sandbox: bool) -> dict[str, ChannelBacklog]:
        """Count the due, unsent notifications by channel: test ones with `sandbox`, otherwise live ones."""
        rows = await self._database.fetch(_count_statement(sandbox=sandbox))
        return {row["channel"]: ChannelBacklog(**row) for row in rows}


routes = Routes("/v1/statistics/backlog", guards=[requires("notifications:read")], tags=["notifications"])


@routes.get(
    summary="Count notifications that are waiting",
    operation_class=example_of(response_body=_EXAMPLE),
    errors={503: "`database_unavailable`"},
)
async def read_backlog(
    request: AuthenticatedRequest,
    waiting: NamedDependency[BacklogStore],
    outage_finder: NamedDependency[OutageFinder],
) -> Backlog:
    """Returns how many notifications are due but not sent yet on each channel, since when, and why.

    Test keys only count notifications that were sent with test keys.
    """
    found, broker, conditions = await asyncio.gather(
        waiting.read(sandbox=request.user.sandbox),
        outage_finder.broker(),
        asyncio.gather(*(outage_finder.channel(channel, Priority.NORMAL) for channel in Channel)),
    )
    return Backlog(
        checked_at=now(),
        channels=[
            _backlog_with_outage(channel, found.get(channel), broker, condition)
            for channel, condition in zip(Channel, conditions, strict=True)
            if condition.known or not channel.is_optional
        ],
    )


def _backlog_with_outage(
    channel: Channel, counted: ChannelBacklog | None, broker: Outage | None, condition: ChannelCondition
) -> ChannelBacklog:
    backlog = counted or ChannelBacklog(channel=channel, waiting=0)
    outage = broker or condition.outage
    if outage and (backlog.waiting or not outage.is_partial):
        return replace(backlog, cause=outage.cause, next_try_at=outage.until)
    return replace(backlog, failure=condition.failure)


_REASONS: Final = ",".join(reason for reason in Reason if reason is not Reason.QUIET_HOURS)


def _count_statement(*, sandbox: bool) -> str:
    """Build the SQL that counts due, unsent notifications: test ones with `sandbox`, otherwise live ones.

    It has no parameters, so PostgreSQL plans it once for each connection. Planning for all partitions takes
    ten times as long as counting.
    """
    # The oldest of each state come first in the index on states. Each reason is counted separately, because
    # at night many notifications wait for the end of quiet hours, and would have to be skipped.
    return f"""
with waiting as (
    (select channel, message, status, send_at, accepted_at from notifications
     where status = 'accepted' order by status desc, id limit {MAX_COUNTED})
    union all
    (select channel, message, status, send_at, accepted_at from notifications
     where status = 'queued' order by status desc, id limit {MAX_COUNTED})
    union all
    select due.* from unnest('{{{",".join(Priority)}}}'::text[]) as lanes (priority) cross join lateral (
        select channel, message, status, send_at, accepted_at from notifications
        where message ->> 'priority' = lanes.priority and dispatch_at <= now() and status = 'scheduled'
        order by dispatch_at limit {MAX_COUNTED}
    ) due
    union all
    select held.* from unnest('{{{_REASONS}}}'::text[]) as reasons (reason) cross join lateral (
        select channel, message, status, send_at, accepted_at from notifications
        where status in ('parked', 'retrying') and reason = reasons.reason order by id limit {MAX_COUNTED}
    ) held
)
select channel, count(*)::int as waiting, count(*) >= {MAX_COUNTED} as more,
    min(coalesce(send_at, accepted_at)) as oldest_due_at
from waiting where coalesce((message ->> 'sandbox')::boolean, false) = {sandbox} group by channel
"""  # noqa: S608 - constants of ours
