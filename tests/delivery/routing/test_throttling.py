"""The order of messages while a provider throttles."""

import asyncio

import pytest
from msgspec.structs import replace

from delivery.conftest import MAX_ATTEMPTS
from delivery.handler import open_handler
from delivery.ledger.test_ambiguity import message_with
from delivery.outside import BEFORE_THE_RECIPIENT, emails_to, misbehave, resend, smtp, times_fired
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.contracts.allowances import RANKED
from tidings.contracts.codes import ErrorOwner, Priority, WhenAmbiguous
from tidings.delivery.health.diagnosis import provider_checks
from tidings.delivery.outcome import Refused
from tidings.delivery.routing.backpressure import GateResult
from tidings.kit.broker.port import Acknowledge, Delay

TOO_MANY = {"provider": "resend", "status": 429}


@pytest.fixture
async def runtime(ways, simulator):
    """A worker whose only provider is probed after a throttle."""
    async with open_handler(ways(resend("api", simulator))) as handler:
        throttle(route_of(handler.runtime))
        yield handler.runtime


def route_of(runtime, priority=Priority.BULK):
    return runtime.routes.by_lane[priority]["api"]


def throttle(route, seconds=0.0):
    refused = Refused("api", ErrorOwner.THROTTLE, "too fast", retry_after=seconds)
    route.record_response(refused, 0, "ada")
    route.breaker.record_response(refused)


async def start_all(calls):
    """Tasks that have each run up to their first wait, in this order."""
    tasks = [asyncio.create_task(call) for call in calls]
    await asyncio.sleep(0)
    return tasks


def find_limit(route, limit):
    """Let so many requests pass, and throttle the next one."""
    for _ in range(limit + 1):
        route.queue.rate.record_request()
    throttle(route)


async def test_highest_priority_gets_next_permit(runtime):
    """Waiting messages reach the provider by priority, and then in the order of their arrival."""
    order = []

    async def send(priority, number):
        permit = await route_of(runtime, priority).admit(TIMEOUT)
        order.append((priority, number))
        permit.end(None)

    probe = await route_of(runtime).admit(TIMEOUT)
    tasks = await start_all(send(priority, number) for number in range(3) for priority in reversed(RANKED))
    probe.end(None)
    await asyncio.gather(*tasks)
    assert order == [(priority, number) for priority in RANKED for number in range(3)]


async def test_highest_priority_passes_gate_first(runtime):
    """A free slot at the gate goes to the highest priority, although it came last."""
    gate = runtime.backpressure
    order = []

    async def enter(priority):
        assert await gate.enter(priority, TIMEOUT) is GateResult.PROBING
        order.append(priority)
        gate.leave(priority)

    await gate.enter(Priority.CRITICAL, 0)
    tasks = await start_all(map(enter, reversed(RANKED)))
    gate.leave(Priority.CRITICAL)
    await asyncio.gather(*tasks)
    assert order == list(RANKED)


async def test_bulk_does_not_occupy_gate(runtime):
    """A critical message passes the gate while bulk messages hold all slots."""
    lanes = (Priority.BULK, Priority.BULK, Priority.CRITICAL)
    results = [await runtime.backpressure.enter(lane, 0) for lane in lanes]
    assert results == [GateResult.PROBING, GateResult.HELD, GateResult.PROBING]


async def test_long_pause_empties_queue(runtime):
    """If the provider asks for a long pause, the waiting messages are free for other providers."""
    route = route_of(runtime)
    await route.admit(TIMEOUT)
    tasks = await start_all(route.admit(TIMEOUT) for _ in range(3))
    throttle(route, 900)
    assert await asyncio.gather(*tasks) == [None] * 3


async def test_batch_with_last_permit_is_not_blocked(runtime):
    """A batch leaves before a critical message that needs the batch's permit."""
    batch, code = await start_all(
        [route_of(runtime).admit(TIMEOUT, 50), route_of(runtime, Priority.CRITICAL).admit(TIMEOUT)]
    )
    (await batch).end(None)
    assert await code is not None


async def test_doctor_suggests_per_second(runtime):
    """While the provider keeps throttling, the doctor names the setting that avoids the pauses."""
    check = provider_checks("email", runtime.routes, runtime.providers)[-1]
    assert await check.examine() == []
    find_limit(route_of(runtime), 14)
    (finding,) = await check.examine()
    assert "`per_second`" in finding.remedy


@pytest.mark.parametrize(
    ("provider", "fault"),
    [
        (resend, TOO_MANY),
        (resend, TOO_MANY | {"retry_after": 1}),
        (
            smtp,
            {"smtp_code": 454, "text": "Throttling failure: Maximum sending rate exceeded", "stage": "mail"},
        ),
    ],
)
async def test_throttled_critical_email_stays_in_worker(
    *, ways, simulator, new_message, address, provider, fault
):
    """A critical email that is throttled itself is sent after the pause, in the same delivery."""
    match = None if fault.get("stage") in BEFORE_THE_RECIPIENT else address
    await misbehave(simulator, fault | {"times": 1, "match": match})
    async with open_handler(ways(provider("api", simulator))) as handler:
        assert await handler.deliver(new_message(priority=Priority.CRITICAL)) == Acknowledge()
    assert await times_fired(simulator) == 1
    assert len(await emails_to(simulator, address)) == 1


async def test_stop_leaves_no_throttled_email_in_doubt(*, ways, world, simulator, new_message, address):
    """An email holds no claim while it waits after its throttle, so even `give_up` sends it after a stop."""
    message = await message_with(world, new_message, WhenAmbiguous.GIVE_UP)
    message = replace(message, priority=Priority.CRITICAL)
    await misbehave(simulator, TOO_MANY | {"times": 1, "retry_after": 1, "match": address})
    async with open_handler(ways(resend("api", simulator))) as handler:

        async def is_unclaimed():
            return not await handler.runtime.collaborators.arbiter.ledger.entries(message.notification_id)

        route = route_of(handler.runtime, Priority.CRITICAL)
        throttle(route)
        delivery = asyncio.create_task(handler.deliver(message))
        # The test queues behind the first request, and keeps the only permit from the second.
        while not (route.breaker.is_full or delivery.done()):  # noqa: ASYNC110 - no event marks a permit
            await asyncio.sleep(0)
        probe = await route.admit(TIMEOUT)
        await eventually(is_unclaimed)
        assert delivery.cancel()
        await asyncio.wait([delivery])
        probe.end(None)
        assert await handler.deliver(message, redelivered=True) == Acknowledge()
    assert len(await emails_to(simulator, address)) == 1


async def test_long_pause_parks_critical_email(ways, simulator, new_message):
    """A critical email is not sent again before the time that the provider names."""
    await misbehave(simulator, TOO_MANY | {"retry_after": 600})
    async with open_handler(ways(resend("api", simulator))) as handler:
        settlement = await handler.deliver(new_message(priority=Priority.CRITICAL))
    assert isinstance(settlement, Delay)
    assert settlement.seconds >= 600
    assert await times_fired(simulator) == 1


@pytest.mark.expensive
@pytest.mark.parametrize("batches", [False, True])
async def test_two_workers_share_rate_limit(*, ways, simulator, new_message, address, batches):
    """A backlog above the provider's limit arrives exactly once, and uses up no attempt."""

    async def deliver(handler):
        message = new_message(priority=Priority.BULK)
        while (settlement := await handler.deliver(message, attempt=MAX_ATTEMPTS)) != Acknowledge():
            assert not settlement.counted

    await misbehave(simulator, TOO_MANY | {"above_per_second": 1 if batches else 10})
    settings = ways(resend("api", simulator, batches=batches))
    count = 3 if batches else 15
    async with open_handler(settings) as one, open_handler(settings) as other:
        await asyncio.gather(*map(deliver, [one, other] * count))
    assert len(await emails_to(simulator, address)) == 2 * count
