"""Limits on how much work runs at the same time."""

import asyncio

import pytest

from tidings.delivery.concurrency import ConcurrencyLimit


async def _has_entered(limit: ConcurrencyLimit) -> bool:
    """Whether there is a free slot immediately."""
    try:
        async with asyncio.timeout(0.05):
            await limit.enter()
    except TimeoutError:
        return False
    return True


@pytest.mark.parametrize("pause", [0.0, 0.01])
async def test_callers_wait_in_their_order(pause: float) -> None:
    """There are never more callers than slots, and those that give up do not keep one."""
    limit, order, at_once = (
        ConcurrencyLimit(2, lambda *_: pause if len(order) < 9 else 0),
        list[int](),
        list[int](),
    )
    inside = 0

    async def work(number: int) -> None:
        nonlocal inside
        await limit.enter()
        inside += 1
        order.append(number)
        at_once.append(inside)
        await asyncio.sleep(0)
        inside -= 1
        limit.leave()

    callers = [asyncio.create_task(work(number)) for number in range(10)]
    await asyncio.sleep(0)
    callers[4].cancel()
    await asyncio.gather(*callers, return_exceptions=True)
    assert order == [0, 1, 2, 3, 5, 6, 7, 8, 9]
    assert max(at_once) == 2
    assert [await _has_entered(limit) for _ in range(3)] == [True, True, False]


async def test_list_starts_in_parts() -> None:
    """A list gets at most all slots. If slow work keeps some, it gets the others, and continues first."""
    limit = ConcurrencyLimit(5, lambda wanted, free: max(0, wanted - free) / 1000)
    assert await limit.enter(50) == 5
    later = asyncio.create_task(limit.enter(4))
    await asyncio.sleep(0)
    limit.leave(3)
    assert await limit.enter(45, ahead=True) == 3
    assert not later.done()
    limit.leave(5)
    assert await later == 4
