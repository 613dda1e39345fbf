"""Budgets on a real Valkey, shared by several workers."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from itertools import pairwise
from uuid import uuid4

import pytest
from redis.asyncio import Redis

from support.polling import eventually
from support.servers import ValkeyNode
from tidings.contracts.codes import Channel, Priority
from tidings.delivery.providers_file import ProviderConfig
from tidings.delivery.routing.budget import MAX_BUDGET_WAIT, Budget
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.kit.redis.cache import open_redis


@pytest.fixture
async def workers(any_valkey_url: str) -> AsyncIterator[list[Redis]]:
    """The budgets in three worker processes. The time limit is long, so slow responses also count."""
    async with AsyncExitStack() as stack:
        connections = [await stack.enter_async_context(open_redis(any_valkey_url)) for _ in range(3)]
        yield list(connections)


def shared(workers: list[Redis], config: ProviderConfig) -> list[Budget]:
    """One provider's budget in each worker."""
    name = f"provider-{uuid4().hex[:8]}"
    return [Budget(redis, Channel.EMAIL, name, config) for redis in workers]


async def test_daily_budget_is_shared_by_workers(workers: list[Redis]) -> None:
    """Of many simultaneous reservations in all workers, exactly as many succeed as the day allows."""
    budgets = shared(workers, ProviderConfig(per_day=10))
    waits = await asyncio.gather(
        *(budget.reserve(30, Priority.CRITICAL) for budget in budgets for _ in range(10))
    )
    assert waits.count(0.0) == 10
    assert waits.count(None) == 20
    assert [await budget.reserve(30) for budget in budgets] == [None] * 3
    assert all(0 < budget.seconds_until_ready(Priority.CRITICAL) <= 86_400 for budget in budgets)
    assert budgets[0].detail[Priority.CRITICAL] == "its budget of 10 a day is spent"


@pytest.mark.parametrize(("host", "continues"), [("smtp.gmail.com", False), ("smtp.example.com", True)])
async def test_newsletter_at_midnight(workers, host, continues):
    """Gmail counts any 24 hours, so a newsletter waits for as long there. Other emails are still sent."""
    name = f"provider-{uuid4().hex[:8]}"
    before, after = (
        Budget(one, Channel.EMAIL, name, SmtpConfig(host=host, per_day=10)) for one in workers[:2]
    )
    assert [await before.reserve(30, one) for one in [Priority.NORMAL] * 3 + [Priority.BULK] * 4] == [0.0] * 7
    await workers[0].hincrby(f"budget:email:{name}", "day", -1)  # these were sent yesterday
    assert (await after.remaining()).left_today_for[Priority.BULK] == 7 * continues
    assert (await after.reserve(30) is not None) == continues
    assert (after.seconds_until_ready(Priority.BULK) > 80_000) != continues
    assert [await after.reserve(30, one) for one in (Priority.NORMAL, Priority.CRITICAL)] == [0.0, 0.0]


async def test_newsletter_through_gmail_continues_after_a_day(workers):
    """Each email frees its place 24 hours after it was sent."""
    name = f"provider-{uuid4().hex[:8]}"
    budget = Budget(workers[0], Channel.EMAIL, name, SmtpConfig(preset="gmail", per_day=10))
    seconds, _ = await workers[0].time()
    await workers[0].rpush(f"budget:{{budget:email:{name}}}:times", *[seconds] * 5, *[seconds - 86_401] * 2)
    assert [await budget.reserve(30) for _ in range(3)] == [0.0, 0.0, None]


async def test_budget_per_second_spaces_reservations(workers: list[Redis]) -> None:
    """At five a second, each reservation of three workers waits a fifth of a second longer."""
    budgets = shared(workers, ProviderConfig(per_second=5))
    waits = await asyncio.gather(*(budget.reserve(30) for budget in budgets for _ in range(10)))
    known = sorted(wait for wait in waits if wait is not None)
    assert len(known) == 30
    assert known[0] == 0
    # The reservations themselves take time, in which slots become free, but never faster than that.
    assert sum(wait <= 2 for wait in known) >= 10
    assert known[-1] <= 29 / 5
    assert all(later - earlier <= 0.21 for earlier, later in pairwise(known))


async def test_lower_priorities_do_not_delay_higher_ones(workers: list[Redis]) -> None:
    """A one-time code does not wait for the slots that a broadcast has reserved."""
    one, other, _ = shared(workers, ProviderConfig(per_second=0.2))
    assert [await one.reserve(30, Priority.BULK) for _ in range(8)][-1] is None
    assert await other.reserve(30, Priority.CRITICAL) == 0
    assert await other.reserve(30, Priority.NORMAL) == pytest.approx(5, abs=4)
    codes = [await one.reserve(30, Priority.CRITICAL) for _ in range(5)]
    assert all(wait is not None for wait in codes)


async def test_waiting_message_lets_higher_priorities_pass(workers: list[Redis]) -> None:
    """A slot that was already reserved moves back, so the budget is not exceeded."""
    one, other, _ = shared(workers, ProviderConfig(per_second=2))
    assert await one.acquire_slot(30, Priority.BULK)
    waiting = asyncio.create_task(one.acquire_slot(30, Priority.BULK))
    assert await asyncio.gather(*(other.acquire_slot(30, Priority.CRITICAL) for _ in range(4))) == [True] * 4
    assert not waiting.done()
    assert await waiting


async def test_batch_counts_once_a_second_and_each_message_for_the_day(workers: list[Redis]) -> None:
    """Seven messages share the only slot of these minutes, and use seven slots of the day."""
    one, other, _ = shared(workers, ProviderConfig(per_second=0.001, per_day=10))
    entered = await asyncio.gather(*(one.acquire_slot(30, Priority.BULK, batch_size=100) for _ in range(9)))
    assert entered == [True] * 7 + [False] * 2
    assert await other.reserve(2_000, Priority.NORMAL, dry_run=True) == 0
    left = await other.remaining()
    assert left is not None
    assert (left.left_this_second, left.left_today) == (0, 3)


async def test_each_batch_needs_its_own_slot(workers: list[Redis]) -> None:
    """Messages beyond the size of a batch wait for the next slot, until they are cancelled."""
    one, other, _ = shared(workers, ProviderConfig(per_second=0.001))
    entering = [asyncio.create_task(one.acquire_slot(30, Priority.BULK, batch_size=3)) for _ in range(6)]
    assert await asyncio.gather(*entering[:3]) == [True] * 3

    async def second_place_is_taken() -> bool:
        return await other.reserve(1_000, dry_run=True) is None

    await eventually(second_place_is_taken)
    assert all(task.cancel() for task in entering[3:])
    await asyncio.wait(entering)
    assert not await one.acquire_slot(30, Priority.BULK, batch_size=3)


async def test_budget_reserves_nothing_beyond_max_wait(workers: list[Redis]) -> None:
    """A caller that would have to wait too long gets no slot, and uses none up."""
    budget, other, _ = shared(workers, ProviderConfig(per_second=0.04))
    assert await budget.reserve(1) == 0
    assert [await budget.reserve(1) for _ in range(5)] == [None] * 5
    assert budget.seconds_until_ready(Priority.BULK) == 0  # a longer wait would be enough
    wait = await other.reserve(MAX_BUDGET_WAIT)
    assert wait is not None
    assert 0 < wait <= 25


async def test_budget_knows_when_asking_again_is_pointless(workers: list[Redis]) -> None:
    """If even the longest wait does not reach the next slot, the budget says how long to wait."""
    budget = shared(workers, ProviderConfig(per_second=0.01))[0]
    assert await budget.reserve(MAX_BUDGET_WAIT) == 0
    assert await budget.reserve(MAX_BUDGET_WAIT) is None
    assert 0 < budget.seconds_until_ready(Priority.BULK) <= 100 - MAX_BUDGET_WAIT
    assert budget.seconds_until_ready(Priority.CRITICAL) == 0
    assert budget.detail[Priority.BULK] == "its budget of 0.01 a second is spent"


async def test_budget_allows_short_bursts(workers: list[Redis]) -> None:
    """At a hundred a second, ten simultaneous calls do not have to wait."""
    budget = shared(workers, ProviderConfig(per_second=100))[0]
    waits = [await budget.reserve(1) for _ in range(10)]
    assert waits == [0.0] * 10


async def test_budgets_of_providers_are_independent(workers: list[Redis]) -> None:
    """The use of one provider does not reduce the budget of another."""
    for _ in range(3):
        assert await shared(workers, ProviderConfig(per_day=1))[0].reserve(0) == 0


async def test_budget_is_unlimited_without_redis() -> None:
    """While Redis is down, sending too fast is better than not sending at all."""
    node = ValkeyNode()
    async with open_redis(node.url) as redis:
        budget = Budget(redis, Channel.EMAIL, "smtp", ProviderConfig(per_day=1))
        node.stop()
        assert [await budget.reserve(0) for _ in range(3)] == [0.0] * 3
        assert budget.seconds_until_ready(Priority.BULK) == 0
