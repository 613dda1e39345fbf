"""Finds notifications that wait for a message which no queue holds, as after a change of broker.

A broker does not count the messages that workers have received. So an empty queue only proves a loss if the
workers have no reason to hold messages back.
"""

from collections.abc import Iterable
from datetime import timedelta
from typing import Final

from tidings.contracts.queues import STATUS_QUEUE, work_queue
from tidings.gateway.front.diagnosis.store import Expected, ExpectedStore
from tidings.gateway.history.explain.outages import OutageFinder
from tidings.kit.broker.port import Broker, BrokerUnavailable
from tidings.kit.diagnosis.examination import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject

GRACE: Final = timedelta(minutes=1)
"""Within this time, a worker has tried a message that it received, and has reported the result."""
FEW_REPORTS: Final = 100
"""If more reports wait for the gateway, the states in its table may be older than `GRACE`."""

_SUBJECT: Final = Subject(Area.BROKER, "lost messages")


def look_for_lost_messages(store: ExpectedStore, broker: Broker, outages: OutageFinder) -> DiagnosticCheck:
    """The check that compares waiting notifications with the queues."""

    async def may_be_held_back(lane: Expected) -> bool:
        condition = await outages.channel(lane.channel, lane.priority)
        idle = condition.known and not condition.per_second
        return condition.outage is not None or not (idle or lane.overtaken)

    async def missing(queue: str, lane: Expected) -> tuple[int, int]:
        """The numbers of overdue and of later notifications without a message."""
        counts = await broker.counts(queue)
        if counts.waiting:
            return 0, 0
        overdue, later = lane.overdue, lane.later
        if (later or lane.held_again) and await broker.delayed(queue):
            overdue, later = overdue - lane.held_again, 0
        return 0 if overdue and counts.consumers and await may_be_held_back(lane) else overdue, later

    async def examine() -> Iterable[Finding]:
        lanes = {work_queue(lane.channel, lane.priority): lane for lane in await store.by_queue(GRACE)}
        try:
            if lanes and (await broker.counts(STATUS_QUEUE)).waiting > FEW_REPORTS:
                return [_SUBJECT.unknown("The gateway has not read all reports of the workers yet")]
            lost = {queue: found for queue, lane in lanes.items() if any(found := await missing(queue, lane))}
        except BrokerUnavailable:
            return [_SUBJECT.unknown("The broker is not responding")]
        if not lost:
            return [_SUBJECT.ok("No notification waits for a message that the broker does not have")]
        message = (
            f"Notifications are waiting, but no queue holds them: at least {sum(map(sum, lost.values())):,} "
            f"for {', '.join(sorted(lost))}. The broker was changed, or has lost messages"
        )
        judge = _SUBJECT.error if any(overdue for overdue, _ in lost.values()) else _SUBJECT.warning
        return [judge(message, "Run `tidings requeue` with the gateway's settings")]

    return DiagnosticCheck(_SUBJECT, examine)
