"""Natural batching with different kinds of traffic."""

import asyncio
from collections.abc import Sequence

from hypothesis import given
from hypothesis import strategies as st

from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.kit.concurrency.batching import Batcher


class Flush:
    """A function that doubles its items, waits for `gate`, and fails if the test says so."""

    def __init__(self, *, is_open: bool = True) -> None:
        self.batches: list[list[int]] = []
        self.gate = asyncio.Event()
        if is_open:
            self.gate.set()

    async def __call__(self, items: list[int]) -> Sequence[int | BaseException]:
        self.batches.append(items)
        await self.gate.wait()
        if -1 in items:
            raise ConnectionError("the whole flush failed")
        return [ValueError(f"{item} is odd") if item % 2 else item * 2 for item in items]


@given(
    bursts=st.lists(st.lists(st.integers(0, 1_000).map(lambda n: n * 2), max_size=20), max_size=8),
    max_size=st.integers(1, 7),
)
async def test_every_item_gets_its_result_in_order(bursts: list[list[int]], max_size: int) -> None:
    """In whatever order calls arrive, each gets its own result, and is processed once."""
    flush = Flush()
    batcher = Batcher(flush, max_size=max_size)
    tasks: list[asyncio.Task[int]] = []
    for burst in bursts:
        tasks += [asyncio.create_task(batcher.submit(item)) for item in burst]
        await asyncio.sleep(0)
    items = [item for burst in bursts for item in burst]
    assert await asyncio.gather(*tasks) == [item * 2 for item in items]
    assert [item for batch in flush.batches for item in batch] == items
    assert all(len(batch) <= max_size for batch in flush.batches)


async def test_idle_batcher_starts_immediately() -> None:
    """Calls that follow each other are processed one by one, without a delay."""
    flush = Flush()
    batcher = Batcher(flush)
    assert [await batcher.submit(item) for item in (2, 4)] == [4, 8]
    assert flush.batches == [[2], [4]]


async def test_items_are_collected_during_a_batch() -> None:
    """Items that arrive during a batch form the next one, up to the maximum size."""
    flush = Flush(is_open=False)
    batcher = Batcher(flush, max_size=3)
    tasks = [asyncio.create_task(batcher.submit(2))]
    await eventually(lambda: bool(flush.batches))
    tasks += [asyncio.create_task(batcher.submit(item)) for item in (4, 6, 8, 10)]
    await asyncio.sleep(0)
    flush.gate.set()
    assert await asyncio.gather(*tasks) == [4, 8, 12, 16, 20]
    assert flush.batches == [[2], [4, 6, 8], [10]]


async def test_error_of_one_item_is_raised_to_its_caller() -> None:
    """An exception among the results does not affect the other callers."""
    batcher = Batcher(Flush())
    results = await asyncio.gather(*(batcher.submit(item) for item in (2, 3, 4)), return_exceptions=True)
    assert [str(result) for result in results] == ["4", "3 is odd", "8"]


async def test_error_of_batch_is_raised_to_all_callers() -> None:
    """If the whole batch fails, all its callers get the error, and the next batch works."""
    batcher = Batcher(Flush())
    results = await asyncio.gather(*(batcher.submit(item) for item in (2, -1)), return_exceptions=True)
    assert [type(result) for result in results] == [ConnectionError, ConnectionError]
    assert await batcher.submit(2) == 4


async def test_missing_results_are_an_error() -> None:
    """If there are fewer results than items, no caller waits permanently."""

    async def forgetful(items: list[int]) -> Sequence[int]:
        return items[1:]

    batcher: Batcher[int, int] = Batcher(forgetful)
    async with asyncio.timeout(TIMEOUT):
        results = await asyncio.gather(*(batcher.submit(item) for item in (2, 4)), return_exceptions=True)
    assert [type(result) for result in results] == [ValueError, ValueError]


async def test_cancelled_caller_does_not_affect_others() -> None:
    """If a caller is cancelled before or during its batch, all others get their results."""
    flush = Flush(is_open=False)
    batcher = Batcher(flush)
    in_flush = [asyncio.create_task(batcher.submit(item)) for item in (2, 4)]
    await eventually(lambda: bool(flush.batches))
    waiting = [asyncio.create_task(batcher.submit(item)) for item in (6, 8)]
    await asyncio.sleep(0)
    in_flush[0].cancel()
    waiting[0].cancel()
    flush.gate.set()
    assert [await in_flush[1], await waiting[1]] == [8, 16]


async def test_join_waits_for_all_items() -> None:
    """After `join`, every item is processed. Without any, it returns immediately."""
    flush = Flush()
    batcher = Batcher(flush, max_size=1)
    await batcher.join()
    tasks = [asyncio.create_task(batcher.submit(item)) for item in (2, 4, 6)]
    await asyncio.sleep(0)
    await batcher.join()
    assert flush.batches == [[2], [4], [6]]
    assert await asyncio.gather(*tasks) == [4, 8, 12]


async def test_items_linger_until_one_cannot_wait():
    """The first item does not wait. Later ones do, and leave with the next item that has no `linger`."""
    flush = Flush()
    batcher = Batcher(flush)
    assert await batcher.submit(2, linger=3600) == 4
    waiting = [batcher.add(item, linger=3600) for item in (4, 6)]
    await asyncio.wait(waiting, timeout=0.01)
    assert flush.batches == [[2]]
    assert await batcher.submit(8) == 16
    assert flush.batches == [[2], [4, 6, 8]]


async def test_shortest_linger_ends_the_wait():
    """A waiting item leaves when the `linger` of a later one is over."""
    flush = Flush()
    batcher = Batcher(flush)
    await batcher.submit(2)
    first = batcher.add(4, linger=3600)
    await asyncio.wait([first], timeout=0.01)
    await batcher.submit(6, linger=0.05)
    assert flush.batches == [[2], [4, 6]]


async def test_rest_of_a_full_batch_does_not_linger():
    """Items that did not fit into a batch follow it immediately."""
    flush = Flush()
    batcher = Batcher(flush, max_size=2)
    await asyncio.gather(*(batcher.add(item, linger=3600) for item in (2, 4, 6)))
    assert flush.batches == [[2, 4], [6]]


async def test_next_batch_gathers_as_many_items():
    """After `gather`, the first item that arrives waits for the others, and the last one ends the wait."""
    batches = []

    async def flush(items):
        batches.append(items)
        if len(batches) == 1:
            await batcher.wait_for_items(3, 3600)
        return items

    batcher = Batcher(flush)
    batcher.add(0)
    await eventually(lambda: bool(batches))
    for item in (1, 2, 3):
        assert batches == [[0]]
        last = batcher.add(item)
        for _ in range(5):
            await asyncio.sleep(0)
    await last
    assert batches == [[0], [1, 2, 3]]
