"""Sends status events to the gateway. Events of many messages share one publish."""

from collections.abc import Sequence

from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE
from tidings.delivery.reporting.messages import new_message
from tidings.kit.broker.port import Broker
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.formats.chunks import in_chunks

EVENTS_PER_REPORT = 100
LINGER_SECONDS = 0.03
"""How long an event usually waits for others. This makes fewer and larger reports."""


class Reporter:
    """Publishes status events; `report` returns when they are durable."""

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._batches: Batcher[Sequence[StatusEvent], None] = Batcher(
            self._publish_reports, max_size=EVENTS_PER_REPORT
        )
        self._waiting = 0

    async def report(
        self, *events: StatusEvent, linger: float = LINGER_SECONDS, max_waiting: int = EVENTS_PER_REPORT
    ) -> None:
        """Publish status events for the gateway, and return once the broker has stored them.

        They wait up to `linger` seconds for other events, but only while as many again would fit into
        `max_waiting`.

        Raises:
            BrokerUnavailable: the events are not durable, so their messages must not be settled.
        """
        if not events:
            return
        self._waiting += len(events)
        has_room = self._waiting + len(events) <= max_waiting
        await self._batches.submit(events, linger=linger if has_room else 0)

    async def _publish_reports(self, lists: Sequence[Sequence[StatusEvent]]) -> Sequence[None]:
        """Publish the events of several callers to the status queue, in as few messages as possible."""
        events = [event for some in lists for event in some]
        self._waiting -= len(events)
        reports = [StatusReport(events=chunk) for chunk in in_chunks(events, EVENTS_PER_REPORT)]
        await self._broker.publish(STATUS_QUEUE, [new_message(one) for one in reports])
        return [None] * len(lists)
