"""Resources that the services of one process share."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from tidings.kit.concurrency.sharing import shared, sharing


class Opener:
    """Opens numbered resources, and lists those that are open. Opening waits for `may_open`."""

    def __init__(self, failures=0):
        self.open = []
        self.attempts = 0
        self.has_begun = asyncio.Event()
        self.may_open = asyncio.Event()
        self.may_open.set()
        self._failures = failures

    @asynccontextmanager
    async def __call__(self):
        self.attempts += 1
        number = self.attempts
        self.has_begun.set()
        await self.may_open.wait()
        if number <= self._failures:
            raise ConnectionError
        self.open.append(number)
        try:
            yield number
        finally:
            self.open.remove(number)


async def test_last_user_closes_the_resource():
    """The resource outlives the user that opened it, and a later user gets a new one."""
    opener = Opener()
    with sharing():
        first = AsyncExitStack()
        await first.enter_async_context(shared("key", opener))
        async with shared("key", opener) as second:
            await first.aclose()
            assert opener.open == [second] == [1]
        assert opener.open == []
        async with shared("key", opener) as later:
            assert later == 2


async def test_keys_separate_resources():
    """Each key has its own resource."""
    opener = Opener()
    with sharing():
        async with shared("one", opener), shared("other", opener):
            assert opener.open == [1, 2]


async def test_nothing_is_shared_outside_of_sharing():
    """Without `sharing`, each block opens its own resource."""
    opener = Opener()
    async with shared("key", opener), shared("key", opener):
        assert opener.open == [1, 2]
    assert opener.open == []


@pytest.mark.parametrize(
    ("failures", "is_cancelled", "outcomes"),
    [(0, False, [1, 1]), (1, False, [ConnectionError, 2]), (0, True, [asyncio.CancelledError, 2])],
)
async def test_users_that_start_together(failures, is_cancelled, outcomes):
    """The second user waits for the first one's resource, and opens it if the first fails or is cancelled."""
    opener = Opener(failures)
    opener.may_open.clear()

    async def use():
        async with shared("key", opener) as number:
            return number

    with sharing():
        tasks = [asyncio.create_task(use()) for _ in range(2)]
    await opener.has_begun.wait()
    if is_cancelled:
        tasks[0].cancel()
    opener.may_open.set()
    results = await asyncio.gather(*tasks, return_exceptions=True)
    assert [one if isinstance(one, int) else type(one) for one in results] == outcomes
    assert opener.open == []
