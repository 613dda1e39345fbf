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
    ("deadlines", "rings"),
    [
        pytest.param([SOON], 1, id="once"),
        pytest.param([NEVER, SOON], 1, id="earlier"),
        pytest.param([SOON, LATER], 1, id="later"),
        pytest.param([SOON, NEVER], 0, id="much later"),
    ],
)
async def test_only_the_last_deadline_counts(deadlines: list[float], rings: int) -> None:
    """An alarm rings once, at the deadline that was set last."""
    rung: list[None] = []
    alarm = DeadlineTimer(lambda: rung.append(None))
    for seconds in deadlines:
        alarm.set(seconds)
    await eventually(lambda: len(rung) >= rings)
    await until_timers_passed()
    alarm.close()
    assert len(rung) == rings


@pytest.mark.parametrize("stop", [DeadlineTimer.clear, DeadlineTimer.close])
async def test_stopped_alarm_rings_only_if_it_is_set_again(stop) -> None:
    """`clear` and `close` drop the deadline, and the alarm stays usable."""
    rung = asyncio.Event()
    alarm = DeadlineTimer(rung.set)
    alarm.set(SOON)
    stop(alarm)
    await until_timers_passed()
    assert not rung.is_set()
    alarm.set(SOON)
    stop(alarm)
    alarm.set(LATER)
    await eventually(rung.is_set)


async def test_alarm_can_be_set_while_it_rings() -> None:
    """A deadline that `ring` sets is kept."""
    deadlines = [NEVER, SOON]
    alarm = DeadlineTimer(lambda: alarm.set(deadlines.pop()))
    alarm.set(SOON)
    await eventually(lambda: not deadlines)
    alarm.close()
