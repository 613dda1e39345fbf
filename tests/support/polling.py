"""Waits for a condition, with a time limit."""

import asyncio
import inspect
import linecache
import sys
from collections.abc import Awaitable, Callable
from types import FrameType

from support.timeouts import TIMEOUT

Condition = Callable[[], bool | Awaitable[bool]]

FIRST_PAUSE, LONGEST_PAUSE = 0.008, 0.25
"""Seconds between two checks. They grow, because checks use processor time that the awaited work needs."""
LAST_CHECK_SECONDS = 5.0
LONGEST_VALUE = 1_000
"""Characters of each value in a failure."""


async def eventually(condition: Condition, *, within: float = TIMEOUT) -> None:
    """Return as soon as the condition is true.

    If that takes more than `within` seconds, the test fails, and shows the values that a last check saw.
    """
    try:
        pause = FIRST_PAUSE
        async with asyncio.timeout(within):
            while not await _holds(condition):
                await asyncio.sleep(pause)
                pause = min(pause * 1.6, LONGEST_PAUSE)
    except TimeoutError:
        pass
    else:
        return
    raise AssertionError(f"the condition did not hold within {within:g} s. {await _last_check(condition)}")


async def _holds(condition: Condition) -> bool:
    result = condition()
    return result if isinstance(result, bool) else await result


async def _last_check(condition: Condition) -> str:
    """Check once more, and describe the condition's variables and the results of its calls.

    A condition only returns False, so a profiler collects the values. It would slow down the other checks.
    """
    check = _holds(condition)
    root, earlier = check.cr_frame, sys.getprofile()
    lines: dict[str, str] = {}

    def record(frame: FrameType, event: str, result: object) -> None:
        code, caller = frame.f_code, frame.f_back
        # A coroutine also returns, with a future, whenever it waits.
        if event != "return" or caller is None or asyncio.isfuture(result):
            return
        if caller is root:
            source = linecache.getline(code.co_filename, frame.f_lineno).strip()
            lines[f"{code.co_filename}:{frame.f_lineno}:"] = source
            lines.update({f"  {name} =": _shown(value) for name, value in frame.f_locals.items()})
        elif caller.f_back is root and not inspect.isawaitable(result):
            lines[f"  {code.co_name}() returned"] = _shown(result)

    sys.setprofile(record)
    try:
        async with asyncio.timeout(LAST_CHECK_SECONDS):
            outcome = f"returned {await check!r}"
    except TimeoutError:
        outcome = "did not end"
    finally:
        sys.setprofile(earlier)
    return "\n".join([f"A last check {outcome}:", *map(" ".join, lines.items())])


def _shown(value: object) -> str:
    text = repr(value)
    return text if len(text) <= LONGEST_VALUE else f"{text[:LONGEST_VALUE]}…"
