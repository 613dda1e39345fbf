"""Reports that wait for the events of other lists."""

import asyncio

import pytest

from support.reports import Reports
from tidings.contracts.codes import Status
from tidings.contracts.messages import StatusEvent
from tidings.delivery.reporting.reporter import EVENTS_PER_REPORT, Reporter
from tidings.kit.broker.port import Broker
from tidings.kit.ids import new_id, now


@pytest.mark.parametrize("count", [2, EVENTS_PER_REPORT + 2])
async def test_held_events_are_reported(broker: Broker, reports: Reports, count: int) -> None:
    """Held events arrive once, even if no others follow and the first caller is cancelled."""
    reporter = Reporter(broker)
    events = [
        StatusEvent(notification_id=new_id(), status=Status.SENT, at=now(), attempt=1) for _ in range(count)
    ]
    first, *others = [asyncio.create_task(reporter.report(event)) for event in events]
    asyncio.get_running_loop().call_soon(first.cancel)
    await asyncio.gather(*others)
    for event in events[1:]:
        await reports.settled(event.notification_id)
        assert reports.steps(event.notification_id) == [(Status.SENT, 1)]


async def test_events_do_not_wait_beyond_their_limit(broker, reports):
    """Waiting events are reported once no more fit, so that their unsettled messages cannot stop a worker."""
    reporter = Reporter(broker)
    first, *others = (
        StatusEvent(notification_id=new_id(), status=Status.SENT, at=now(), attempt=1) for _ in range(4)
    )
    await reporter.report(first, linger=3600, max_waiting=3)
    await asyncio.gather(*(reporter.report(event, linger=3600, max_waiting=3) for event in others))
    for event in others:
        await reports.settled(event.notification_id)
