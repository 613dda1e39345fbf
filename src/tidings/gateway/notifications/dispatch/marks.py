"""Marks notifications as `queued` after the broker has confirmed them.

Most workers report within a second, and their reports also tell when a notification was queued. So marks
wait a little, and are only written for notifications without a report. If there are many marks, they wait
longer, because the workers then need some seconds for the queue. If the broker was slow, they do not wait,
because a sweeper would publish the notifications again. If this process dies before the marks are written, a
sweeper does that, and the delivery ledger prevents a second send.
"""

from collections import OrderedDict
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from itertools import islice, takewhile
from time import monotonic
from uuid import UUID

import structlog

from tidings.gateway.notifications.dispatch.store import Dispatch
from tidings.gateway.notifications.states import mark_queued
from tidings.kit.errors import Unavailable
from tidings.kit.ids import now
from tidings.kit.jobs import Wakeup
from tidings.kit.postgres.database import Database

WAIT_SECONDS = 0.5
LONG_WAIT_SECONDS = 5.0
"""Half of the time after which the sweeper publishes a row."""
TIME_TO_WAIT = timedelta(seconds=LONG_WAIT_SECONDS + 1)
"""If less time is left before a sweeper publishes a notification, its mark does not wait."""
MANY = 100
"""If more marks than this are waiting, each waits for the longer time."""
POLL_SECONDS = 0.1
BATCH_SIZE = 500

log = structlog.get_logger(__name__)


class QueuedStatusWriter:
    """Sets the status of notifications to `queued` after the broker has confirmed them.

    Updates wait briefly and are written in batches, because a worker's report often makes them unnecessary.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self._waiting: OrderedDict[UUID, tuple[datetime, float]] = OrderedDict()
        self.wakeup = Wakeup()

    def add(self, published: Sequence[Dispatch], *, at: datetime) -> None:
        """Schedule the status update of notifications that the broker got `at` this time or soon after."""
        self._waiting.update(dict.fromkeys((one.notification_id for one in published), (at, monotonic())))
        latest = now() + TIME_TO_WAIT
        for one in published:
            if one.due_at < latest:
                self._make_due(one.notification_id, at)
        self.wakeup.wake_in(POLL_SECONDS)

    def drop(self, marked: Iterable[UUID]) -> None:
        """Discard the pending `queued` updates of notifications, for example after a worker's own report."""
        for notification_id in marked:
            self._waiting.pop(notification_id, None)

    async def write_due(self) -> None:
        """Write the `queued` statuses that have waited long enough. Locked rows wait for the next call."""
        wait = LONG_WAIT_SECONDS if len(self._waiting) > MANY else WAIT_SECONDS
        for locked, at in (await self._write_until(monotonic() - wait, waits=False)).items():
            self._make_due(locked, at)
        if self._waiting:
            self.wakeup.wake_in(POLL_SECONDS)

    async def write_all(self) -> None:
        """Write all pending updates, and wait for locked rows."""
        await self._write_until(float("inf"), waits=True)

    def _make_due(self, notification_id: UUID, at: datetime) -> None:
        """Move a notification's update to the front, so that the next write includes it."""
        self._waiting[notification_id] = (at, float("-inf"))
        self._waiting.move_to_end(notification_id, last=False)

    async def _write_until(self, moment: float, *, waits: bool) -> dict[UUID, datetime]:
        """Write the updates that were added up to `moment`; returns those whose rows were locked."""
        locked: dict[UUID, datetime] = {}
        while due := {one: self._waiting[one][0] for one in self._due_ids(moment)}:
            try:
                left = await mark_queued(self._database, list(due), at=list(due.values()), waits=waits)
                locked |= {one: due[one] for one in left}
            except Unavailable:
                raise
            except Exception:
                # These marks are dropped, so that they do not block the others. A sweeper publishes them.
                log.exception("marking_failed", count=len(due))
            self.drop(due)
        return locked

    def _due_ids(self, moment: float) -> Sequence[UUID]:
        """The next batch of notifications whose updates were added up to `moment`."""
        older = takewhile(lambda one: self._waiting[one][1] <= moment, self._waiting)
        return list(islice(older, BATCH_SIZE))
