"""SQL for reports to the gateway.

They are stored in the transaction that marks a message, so none is lost and none is invented.
"""

import asyncpg

from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.delivery.reporting.reporter import Reporter
from tidings.kit.jobs import Wakeup
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT
from tidings.kit.postgres.stores import SqlStore

AT_ONCE = 500
NEXT_REPORT = "select now() from reports order by number limit 1"


class ReportsDue(Wakeup):
    """Wakes the job that publishes reports, after a commit with some."""


class EngagementStore(SqlStore):
    """Reports that were not published yet."""

    async def hand_over(self, reporter: Reporter) -> bool:
        """Publish the oldest reports, and delete them afterwards. Returns whether there may be more.

        If the process dies in between, they are published again, which changes nothing.

        Raises:
            Unavailable, BrokerUnavailable: the reports remain.
        """
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            rows = await connection.fetch(_OLDEST, AT_ONCE)
            if rows:
                await reporter.report(*map(_to_status_event, rows), linger=0)
                await connection.execute(_DELETE, [row["number"] for row in rows])
        return len(rows) == AT_ONCE


def _to_status_event(row: asyncpg.Record) -> StatusEvent:
    return StatusEvent(
        notification_id=row["notification_id"],
        status=Status.DELIVERED,
        at=row["at"],
        reason=Reason(row["reason"]),
        detail=row["detail"],
        # The target is part of an event's identity, so each button has its own event.
        target=row["detail"] and f"button:{row['detail']}",
    )


_OLDEST = "select * from reports order by number limit $1 for update skip locked"
_DELETE = "delete from reports where number = any($1)"
