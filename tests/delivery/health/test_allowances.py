"""Priorities share a provider's daily budget, and a broadcast cannot use it up."""

import asyncio
from datetime import timedelta
from uuid import uuid4

import pytest

from delivery.conftest import MAX_ATTEMPTS
from delivery.handler import open_handler
from delivery.outside import emails_to, smtp
from tidings.contracts.allowances import RANKED, NewForecast, share_of
from tidings.contracts.codes import Priority, Reason, Status
from tidings.delivery.routing.backpressure import GateResult
from tidings.kit.broker.port import UNTOUCHED, Acknowledge
from tidings.kit.ids import now


def relay():
    """The name of a provider whose budget no other test uses."""
    return f"relay-{uuid4().hex[:8]}"


@pytest.mark.parametrize(
    ("allowance", "shares"),
    [
        (0, [0, 0, 0]),
        (1, [1, 1, 1]),
        (2, [2, 1, 1]),
        (5, [5, 4, 3]),
        (30, [30, 27, 21]),
        (100, [100, 90, 70]),
    ],
)
def test_shares_of_an_allowance(allowance, shares):
    """Reserves are rounded up, and every priority can use the first place."""
    assert [share_of(allowance, priority) for priority in RANKED] == shares


async def test_broadcast_leaves_budget_for_higher_priorities(ways, simulator, reports, new_message, address):
    """Each priority waits at its share without using an attempt, and higher ones are still sent."""
    name, reserved = relay(), []
    async with open_handler(ways(smtp(name, simulator, per_day=5))) as handler:
        for priority, places in ((Priority.BULK, 3), (Priority.NORMAL, 1), (Priority.CRITICAL, 1)):
            for _ in range(places):
                assert await handler.deliver(new_message(priority=priority)) == Acknowledge()
            beyond = new_message(priority=priority)
            settlement = await handler.deliver(beyond, attempt=MAX_ATTEMPTS)
            event = await reports.next_of(beyond.notification_id)
            assert (event.status, event.reason) == (Status.PARKED, Reason.BUDGET_SPENT)
            assert not settlement.counted
            (state,) = [one for one in (await handler.runtime.providers.read()).providers if one.name == name]
            assert state.reason is Reason.BUDGET_SPENT
            reserved.append(set(state.reserved_for))
    assert reserved == [{Priority.CRITICAL, Priority.NORMAL}, {Priority.CRITICAL}, set()]
    assert len(await emails_to(simulator, address)) == 5


async def test_only_the_queue_of_a_used_up_share_stops(ways, simulator, new_message):
    """The rest of a broadcast stays in its queue, while a code passes."""
    async with open_handler(ways(smtp(relay(), simulator, per_day=2))) as handler:
        for _ in range(2):
            await handler.deliver(new_message(priority=Priority.BULK))
        assert await handler.runtime.backpressure.enter(Priority.BULK, 0.01) is GateResult.HELD
        waiting = asyncio.create_task(handler.deliver(new_message(priority=Priority.BULK)))
        assert await handler.deliver(new_message(priority=Priority.CRITICAL)) == Acknowledge()
        await handler.runtime.backpressure.stop()
        assert await waiting == UNTOUCHED


async def test_forecast_adds_up_the_budgets_of_a_lane(ways, simulator, new_message):
    """The forecast warns if the rest of the day is too small, and a later day has its whole share."""
    providers = (smtp(relay(), simulator, per_day=10), smtp(relay(), simulator, per_day=20))
    async with open_handler(ways(*providers)) as handler:
        await handler.deliver(new_message())

        async def warnings(recipients, days=0):
            at = now() + timedelta(days=days)
            wanted = NewForecast(priority=Priority.BULK, recipients=recipients, at=at)
            return (await handler.runtime.forecasts.predict(wanted)).warnings

        assert await warnings(20) == await warnings(21, days=1) == []
        (warning,) = await warnings(60)
    assert warning.code == "waits_for_budget"
    assert "has room for 20 of the 60 recipients" in warning.message
    assert "at most 21 a day, so this one needs 2 more days" in warning.message


async def test_provider_of_one_lane_keeps_no_reserve(ways, simulator, new_message):
    """A provider that only sends broadcasts gives them its whole budget."""
    news, other = relay(), relay()
    lanes = f'critical = ["{other}"]\nnormal = ["{other}"]\nbulk = ["{news}"]'
    async with open_handler(
        ways(smtp(news, simulator, per_day=3), smtp(other, simulator), lanes=lanes)
    ) as handler:
        for _ in range(3):
            assert await handler.deliver(new_message(priority=Priority.BULK)) == Acknowledge()
        wanted = NewForecast(priority=Priority.NORMAL, recipients=1_000, at=now())
        assert (await handler.runtime.forecasts.predict(wanted)).warnings == []
