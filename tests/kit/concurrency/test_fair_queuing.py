"""The order of waiting work, in a batcher and at a semaphore."""

import asyncio
from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from support.traffic_classes import in_traffic_class
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.concurrency.fair_queuing import (
    AGING_INTERVAL,
    FairSemaphore,
    TrafficClass,
    current_traffic_class,
    time_sliced,
)

URGENT, SHOP, BLOG, BULK = (
    TrafficClass(-1, "shop"),
    TrafficClass(0, "shop"),
    TrafficClass(0, "blog"),
    TrafficClass(1, "blog"),
)


async def batches_of(traffic_classes, max_size):
    """The batches that items of these classes form if they arrive together, each item with its position."""
    batches = []

    async def flush(items):
        batches.append(items)
        return items

    batcher, items = Batcher(flush, max_size=max_size), list(enumerate(traffic_classes))
    assert await asyncio.gather(*(in_traffic_class(item[1], batcher.submit(item)) for item in items)) == items
    return batches


@given(
    traffic_classes=st.lists(st.sampled_from([URGENT, SHOP, BLOG, BULK]), max_size=60),
    max_size=st.integers(1, 9),
)
async def test_urgent_items_go_first_and_each_traffic_class_keeps_its_order(traffic_classes, max_size):
    """The ranks decide until the pick that ignores them. Only the last batch has free slots."""
    batches = await batches_of(traffic_classes, max_size)
    items = [item for batch in batches for item in batch]
    assert [traffic_class.rank for _, traffic_class in items][: AGING_INTERVAL - 1] == sorted(
        traffic_class.rank for traffic_class in traffic_classes
    )[: AGING_INTERVAL - 1]
    assert sorted(items, key=lambda item: item[1]) == sorted(
        enumerate(traffic_classes), key=lambda item: item[1]
    )
    assert all(len(batch) == max_size for batch in batches[:-1])


async def test_single_item_passes_a_backlog_of_its_rank():
    """Two backlogs get equal shares."""
    first, *_ = await batches_of([SHOP] * 1_000 + [BLOG], 100)
    assert (1_000, BLOG) in first
    first, *_ = await batches_of([SHOP] * 1_000 + [BLOG] * 1_000, 100)
    assert min(Counter(traffic_class for _, traffic_class in first).values()) >= 30


async def test_backlog_starves_no_lower_rank():
    """The lower rank gets one in eight picks."""
    batches = await batches_of([SHOP] * 100 + [BULK] * 3, 1)
    picks = [pick for pick, [(_, traffic_class)] in enumerate(batches, 1) if traffic_class == BULK]
    assert picks == [8, 16, 24]


async def test_urgent_item_waits_for_no_backlog_behind_a_bulk_batch():
    """The running batch has only a bulk item, and needs a slot that many normal tasks want."""
    semaphore, entered, is_flushing = FairSemaphore(1), [], asyncio.Event()

    async def enter(names):
        async with semaphore:
            entered.extend(names)
        return names

    async def flush(names):
        is_flushing.set()
        return await enter(names)

    batcher = Batcher(flush)
    async with semaphore:
        tasks = [in_traffic_class(SHOP, enter(["event"])) for _ in range(100)]
        tasks.append(in_traffic_class(BULK, batcher.submit("offer")))
        await is_flushing.wait()
        tasks.append(in_traffic_class(URGENT, batcher.submit("code")))
    await asyncio.gather(*tasks)
    assert entered[0] == "offer"
    assert entered.index("code") < AGING_INTERVAL


async def test_traffic_classes_are_served_round_robin_with_batches_of_one():
    """A traffic class that was served goes behind the others."""
    batches = await batches_of([SHOP] * 3 + [BLOG] * 2, 1)
    assert [traffic_class for [(_, traffic_class)] in batches] == [SHOP, BLOG, SHOP, BLOG, SHOP]


@pytest.mark.parametrize("isolating", [True, False])
async def test_failure_stays_with_its_traffic_class(isolating):
    """Without `isolating`, a batch is never repeated, so all of its items fail."""

    async def flush(items):
        if "slow" in items:
            raise TimeoutError
        return items

    batcher = Batcher(flush, isolating=isolating)
    calls = [in_traffic_class(SHOP, batcher.submit("slow")), in_traffic_class(BLOG, batcher.submit("quick"))]
    slow, quick = await asyncio.gather(*calls, return_exceptions=True)
    assert isinstance(slow, TimeoutError)
    assert quick == ("quick" if isolating else slow)


@pytest.mark.parametrize("has_slot", [False, True])
async def test_cancelled_task_loses_no_slot_of_a_semaphore(has_slot):
    """It makes no difference whether the task has just been given its slot."""
    semaphore, entered = FairSemaphore(1), []

    async def enter(name):
        async with semaphore:
            entered.append(name)

    async with semaphore:
        tasks = [
            in_traffic_class(traffic_class, enter(traffic_class)) for traffic_class in (BULK, URGENT, SHOP)
        ]
        await asyncio.sleep(0)
        if not has_slot:
            tasks[1].cancel()
    tasks[1].cancel()
    await asyncio.wait(tasks)
    await enter(BLOG)
    assert entered == [SHOP, BULK, BLOG]


async def test_other_tasks_get_a_turn_beside_items_that_never_wait():
    """Without a turn, the items would never end."""
    other = asyncio.create_task(asyncio.sleep(0))

    async def items():
        while not other.done():
            yield "empty row"

    assert {item async for item in time_sliced(items())} == {"empty row"}


async def test_failed_traffic_class_continues_in_its_own_queue():
    """The other class is not blamed for the shared call, and does not wait while the failed part hangs."""
    sources, is_unlocked = [], asyncio.Event()

    async def flush(items):
        sources.append(current_traffic_class.get().source)
        if len(sources) == 1:
            raise TimeoutError
        if "locked" in items:
            await is_unlocked.wait()
        return items

    batcher, stuck = Batcher(flush, isolating=True), []
    for _ in range(3):
        stuck.append(batcher.add("locked", SHOP))
        assert await batcher.add("code", BLOG) == "code"
    is_unlocked.set()
    await batcher.join()
    assert [one.result() for one in stuck] == ["locked"] * 3
    assert sources[0] not in {SHOP.source, BLOG.source}
