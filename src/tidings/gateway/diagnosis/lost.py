"""Finds notifications that wait for a message which no queue holds, as after a change of broker.

A broker does not count the messages that workers have received. So an empty queue only proves a loss if the
workers have no reason to hold messages back.
"""

from collections.abc import Iterable
from datetime import timedelta
from typing import Final

from tidings.contracts.queues import STATUS_QUEUE, work_queue
from tidings.gateway.diagnosis.store import Overdue, OverdueStore
from tidings.gateway.explain.outages import OutageFinder
from tidings.kit.broker.port import Broker, BrokerUnavailable
from tidings.kit.datetimes import written
from tidings.kit.diagnosis.examination import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject

GRACE: Final = timedelta(minutes=1)
"""Within this time, a worker has tried a message that it received, and has reported the result."""
FEW_REPORTS: Final = 100
"""If more reports wait for the gateway, the states in its table may be older than `GRACE`."""

_SUBJECT: Final = Subject(Area.BROKER, "lost messages")


def look_for_lost_messages(store: OverdueStore, broker: Broker, outages: OutageFinder) -> DiagnosticCheck:
    """The check that compares waiting notifications with the queues."""

    async def is_lost(lane: Overdue) -> bool:
        counts = await broker.counts(work_queue(lane.channel, lane.priority))
        if counts.waiting or not counts.consumers:
            return not counts.waiting
        condition = await outages.channel(lane.channel, lane.priority)
        idle = condition.known and not condition.per_second
        return condition.outage is None and (idle or lane.overtaken)

    async def examine() -> Iterable[Finding]:
        overdue = await store.overdue(GRACE)
        try:
            if overdue and (await broker.counts(STATUS_QUEUE)).waiting > FEW_REPORTS:
                return [_SUBJECT.unknown("The gateway has not read all reports of the workers yet")]
            lost = [lane for lane in overdue if await is_lost(lane)]
        except BrokerUnavailable:
            return [_SUBJECT.unknown("The broker is not responding")]
        if not lost:
            return [_SUBJECT.ok("No notification waits for a message that the broker does not have")]
        queues = ", ".join(sorted(work_queue(lane.channel, lane.priority) for lane in lost))
        count = sum(lane.count for lane in lost)
        since = written(min(lane.since for lane in lost).replace(microsecond=0))
        message = (
            f"Notifications are waiting, but no queue holds them: at least {count:,} for {queues}, "
            f"since {since}. The broker was changed, or has lost messages"
        )
        return [_SUBJECT.error(message, "Run `tidings requeue` with the gateway's settings")]

    return DiagnosticCheck(_SUBJECT, examine)
