"""SQL for notifications that the broker should have delivered by now."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from tidings.contracts.codes import Channel, Priority, Reason
from tidings.kit.database import Database

OLDEST: Final = 1_000
"""How many notifications of each state and reason are examined, the oldest first."""
NEWEST: Final = 1_000
"""How many of a channel's newest notifications are examined for one that has overtaken the others."""


@dataclass(frozen=True, slots=True)
class Overdue:
    """The notifications of one queue that no worker has tried in time. `since`: when the first was due.

    `overtaken`: a notification that was published to the same queue much later has been sent.
    """

    channel: Channel
    priority: Priority
    count: int
    since: datetime
    overtaken: bool


class OverdueStore:
    """Finds overdue notifications with a single statement."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def overdue(self, by: timedelta) -> list[Overdue]:
        """The queued and retrying notifications that were due more than `by` ago, for each queue."""
        async with self._database.connection() as connection:
            rows = await connection.fetch(_OVERDUE, by, OLDEST, NEWEST, list(Reason))
        return [
            Overdue(
                Channel(row["channel"]),
                Priority(row["priority"]),
                row["count"],
                row["since"],
                row["overtaken"],
            )
            for row in rows
        ]


# Notifications on hold are left out. The timeline only has the first of several holds, so the time of their
# next attempt is not known.
_OVERDUE = """
with published as (
    (select channel, message ->> 'priority' as priority, queued_at as due_at from notifications
     where status = 'queued' and dispatch_at is null order by status desc, id limit $2)
    union all
    select channel, priority, (select max(next_attempt_at) from events where notification_id = oldest.id)
    from unnest($4::text[]) as reasons (reason) cross join lateral (
        select id, channel, message ->> 'priority' as priority, status, dispatch_at from notifications
        where status in ('parked', 'retrying') and reason = reasons.reason order by id limit $2
    ) oldest where status = 'retrying' and dispatch_at is null
), overdue as (
    select channel, priority, count(*)::int as count, min(due_at) as since from published
    where due_at < now() - $1::interval group by 1, 2
)
select *, exists (
    select from (
        select status, message, queued_at from notifications
        where channel = overdue.channel order by id desc limit $3
    ) newest
    where status in ('sent', 'delivered') and message ->> 'priority' = overdue.priority
        and queued_at > overdue.since + $1::interval
) as overtaken
from overdue
"""
