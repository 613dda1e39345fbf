"""Waits for a condition, with a time limit."""

import asyncio
from collections.abc import Awaitable, Callable

FIRST_PAUSE, LONGEST_PAUSE = 0.008, 0.25
"""Seconds between two checks. They grow, because checks use processor time that the awaited work needs."""


async def eventually(condition: Callable[[], bool | Awaitable[bool]], *, within: float = 60.0) -> None:
    """Return as soon as the condition is true. If that takes more than `within` seconds, the test fails."""
    try:
        pause = FIRST_PAUSE
        async with asyncio.timeout(within):
            while not await _holds(condition):
                await asyncio.sleep(pause)
                pause = min(pause * 1.6, LONGEST_PAUSE)
    except TimeoutError:
        raise AssertionError(f"the condition did not hold within {within:g} s") from None


async def _holds(condition: Callable[[], bool | Awaitable[bool]]) -> bool:
    result = condition()
    return result if isinstance(result, bool) else await result
