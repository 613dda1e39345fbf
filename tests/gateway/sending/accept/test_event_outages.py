"""Events that lose their transaction, wait too long, or are too many."""

import asyncio
from uuid import uuid4

import asyncpg
import pytest

from gateway.conftest import Gateway
from gateway.sending.accept.crowds import PATH, accepted, add_crowd, sent_for
from support.locks import end_waiting, until_waiting
from support.polling import eventually
from support.timeouts import TIMEOUT
from support.traffic_classes import in_traffic_class
from support.world import World
from tidings.gateway.sending.accept.quota import FanOutQuota
from tidings.kit.concurrency.fair_queuing import FairSemaphore, TrafficClass
from tidings.kit.errors import ContentTooLarge, Overloaded


async def test_transaction_is_lost(gateway: Gateway, world: World, admin: asyncpg.Connection) -> None:
    """An event that is lost after its last row leaves no row and no key, and its repeat reaches everyone."""
    crowd = await add_crowd(world, 9)
    body = crowd.event(also=["push"], dedupe_key=str(uuid4()))
    async with admin.transaction():
        await admin.execute("lock table stored_responses in exclusive mode")
        sending = asyncio.create_task(gateway.post(PATH, json=body))
        await eventually(lambda: end_waiting(admin, "insert into stored_responses"))
        lost = await sending
    assert (lost.status_code, lost.json()["code"]) == (503, "database_unavailable")
    assert await sent_for(gateway, body) == []
    response = await accepted(gateway, body)
    assert (response["recipients"], await accepted(gateway, body)) == (9, response)
    assert sorted(one["user_id"] for one in await sent_for(gateway, body)) == sorted(crowd.ids * 2)


async def test_busy(gateway: Gateway, world: World, admin: asyncpg.Connection) -> None:
    """While a large event is stuck, its key's next one gets 429 until later, and a small one is accepted."""
    crowd, key = await add_crowd(world, 5), str(uuid4())
    # All are duplicates, so that nothing large is stored or published.
    await accepted(gateway, crowd.event(dedupe_key=key))
    variables = {"name": "x" * 1_800_000, "link": "https://example.com"}
    stuck, late = (crowd.event(dedupe_key=key, variables=variables) for _ in range(2))
    async with admin.transaction():
        await admin.execute("lock table dedupe_keys")
        sending = asyncio.create_task(gateway.post(PATH, json=stuck, timeout=TIMEOUT))
        await until_waiting(admin, "from dedupe_keys")
        await accepted(gateway, crowd.event())
        busy = await gateway.post(PATH, json=late, timeout=TIMEOUT)
    assert (busy.status_code, busy.json()["code"], busy.headers["retry-after"]) == (429, "busy", "5")
    assert (await sending).status_code == 202
    await accepted(gateway, late)


async def test_too_many_notifications() -> None:
    """The events of a batch can create 100,000 notifications. More are rejected without waiting."""
    semaphore = FairSemaphore(1)
    with FanOutQuota(semaphore) as first, FanOutQuota(semaphore) as second:
        await first.reserve(80_000, 0)
        await first.reserve(20_000, 0)
        for quota, count in ((first, 1), (second, 100_001)):
            with pytest.raises(ContentTooLarge, match="100,000 notifications") as refused:
                await quota.reserve(count, 0)
            assert refused.value.code == "event_too_large"
    assert not semaphore.has_backlog()


async def test_large_events_are_accepted_round_robin() -> None:
    """A large event passes the backlog of another API key, and an urgent one goes first."""
    semaphore, order = FairSemaphore(1), []

    async def enter(name):
        with FanOutQuota(semaphore) as quota:
            await quota.reserve(2_000, 0)
            await asyncio.sleep(0)
            order.append(name)

    traffic_classes = [*[TrafficClass(0, "news")] * 4, TrafficClass(0, "shop"), TrafficClass(-1, "alarm")]
    await asyncio.gather(*(in_traffic_class(one, enter(one.source)) for one in traffic_classes))
    assert order == ["news", "alarm", "news", "shop", "news", "news"]


async def test_batch_waits_only_once() -> None:
    """After one event of a batch has waited in vain, the later ones get the same error."""
    semaphore = FairSemaphore(1)
    with FanOutQuota(semaphore) as quota:
        async with semaphore:
            with pytest.raises(Overloaded):
                await quota.reserve(2_000, 0)
        with pytest.raises(Overloaded):
            await quota.reserve(2, 0)
