"""A timer whose deadline moves."""

import asyncio

import pytest

from support.polling import eventually
from tidings.kit.concurrency.deadline_timer import DeadlineTimer

SOON, LATER, NEVER = 0.001, 0.02, 3600.0


async def until_timers_passed() -> None:
    """Wait for a timer that is due after all others of a test."""
    passed = asyncio.Event()
    asyncio.get_running_loop().call_later(2 * LATER, passed.set)
    await passed.wait()


@pytest.mark.parametrize(
    ("deadlines", "fires"),
    [
        pytest.param([SOON], 1, id="once"),
        pytest.param([NEVER, SOON], 1, id="earlier"),
        pytest.param([SOON, LATER], 1, id="later"),
        pytest.param([SOON, NEVER], 0, id="much later"),
    ],
)
async def test_only_the_last_deadline_counts(deadlines: list[float], fires: int) -> None:
    """A timer fires once, at the deadline that was set last."""
    fired: list[None] = []
    timer = DeadlineTimer(lambda: fired.append(None))
    for seconds in deadlines:
        timer.set(seconds)
    await eventually(lambda: len(fired) >= fires)
    await until_timers_passed()
    timer.close()
    assert len(fired) == fires


@pytest.mark.parametrize("stop", [DeadlineTimer.clear, DeadlineTimer.close])
async def test_stopped_timer_fires_only_if_it_is_set_again(stop) -> None:
    """`clear` and `close` drop the deadline, and the timer stays usable."""
    fired = asyncio.Event()
    timer = DeadlineTimer(fired.set)
    timer.set(SOON)
    stop(timer)
    await until_timers_passed()
    assert not fired.is_set()
    timer.set(SOON)
    stop(timer)
    timer.set(LATER)
    await eventually(fired.is_set)


async def test_timer_can_be_set_while_it_fires() -> None:
    """A deadline that `ring` sets is kept."""
    deadlines = [NEVER, SOON]
    timer = DeadlineTimer(lambda: timer.set(deadlines.pop()))
    timer.set(SOON)
    await eventually(lambda: not deadlines)
    timer.close()
