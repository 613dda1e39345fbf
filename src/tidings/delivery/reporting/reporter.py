"""Sends status events to the gateway. Events of many messages share one publish."""

import asyncio
from collections.abc import Sequence

from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE
from tidings.delivery.reporting.messages import new_message
from tidings.kit.broker.port import Broker
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.concurrency.deadline_timer import DeadlineTimer

EVENTS_PER_REPORT = 100
LINGER_SECONDS = 0.03
"""How long a busy worker waits for more events. This makes fewer and larger reports."""
BACKLOG_LINGER_SECONDS = 0.1
"""How much longer events may wait while the worker has other messages to go on with."""


class Reporter:
    """Publishes status events; `report` returns when they are durable."""

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._batches: Batcher[Sequence[StatusEvent], None] = Batcher(
            self._publish_reports, max_size=EVENTS_PER_REPORT, pause=LINGER_SECONDS, size=len
        )
        self._held = 0
        self._released = asyncio.Event()
        self._timer = DeadlineTimer(self._release_held_events)

    async def report(self, *events: StatusEvent, can_wait: bool = False) -> None:
        """Publish status events for the gateway, and return once the broker has stored them.

        With `can_wait`, they wait briefly for other events, so that more share one broker message.

        Raises:
            BrokerUnavailable: the events are not durable, so their messages must not be settled.
        """
        if not events:
            return
        if can_wait and self._held + 2 * len(events) <= EVENTS_PER_REPORT:  # another such list would fit
            if not self._held:
                self._timer.set(BACKLOG_LINGER_SECONDS)
            self._held += len(events)
            await self._released.wait()
        elif self._held:
            self._release_held_events()
        await self._batches.submit(events)

    def _release_held_events(self) -> None:
        """Let the events that wait for a fuller report be published now."""
        self._timer.close()
        self._released.set()
        self._held = 0
        self._released = asyncio.Event()

    async def _publish_reports(self, lists: Sequence[Sequence[StatusEvent]]) -> Sequence[None]:
        """Publish the events of several callers to the status queue, in as few messages as possible."""
        events = [event for some in lists for event in some]
        reports = [
            StatusReport(events=events[start : start + EVENTS_PER_REPORT])
            for start in range(0, len(events), EVENTS_PER_REPORT)
        ]
        await self._broker.publish(STATUS_QUEUE, [new_message(one) for one in reports])
        return [None] * len(lists)
