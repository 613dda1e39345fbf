"""The retry schedule: growing delays with random additions, delays that a provider asks for, and an end."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.contracts.queues import RETRY_DELAYS
from tidings.delivery.pipeline.settlement import JITTER, RetrySchedule

steps = st.lists(st.floats(0.01, 86_400), min_size=1, max_size=8).map(lambda waits: tuple(sorted(waits)))
attempts = st.integers(1, 100)


@given(delays=steps, attempt=attempts)
def test_delay_is_step_of_schedule_plus_jitter(delays: tuple[float, ...], attempt: int) -> None:
    """After the n-th failure, the delay is the n-th step, or the last one, plus at most a fifth."""
    step = delays[min(attempt, len(delays)) - 1]
    assert step <= RetrySchedule(delays, 8).delay(attempt) <= step * (1 + JITTER)


@given(delays=steps, attempt=attempts)
def test_delays_never_decrease(delays: tuple[float, ...], attempt: int) -> None:
    """Without the random addition, each delay is at least as long as the previous one."""
    schedule = RetrySchedule(delays, 8)
    assert schedule.delay(attempt + 1) >= schedule.delay(attempt) / (1 + JITTER)


@given(delays=steps, attempt=attempts, asked=st.floats(0, 86_400))
def test_requested_delay_replaces_step(delays: tuple[float, ...], attempt: int, asked: float) -> None:
    """A requested delay replaces the step, is never shortened, and hardly extended."""
    wait = RetrySchedule(delays, 8).delay(attempt, asked)
    assert asked <= wait <= asked * (1 + JITTER)
    assert wait <= asked + 60


def test_simultaneous_failures_are_spread_out() -> None:
    """A thousand messages that fail together are retried over the whole range of the random addition."""
    waits = sorted(RetrySchedule((100.0,), 8).delay(1) for _ in range(1_000))
    assert waits[0] < 102
    assert waits[-1] > 118


@pytest.mark.parametrize(("attempt", "exhausted"), [(1, False), (7, False), (8, True), (9, True)])
def test_last_attempt_of_schedule(attempt: int, *, exhausted: bool) -> None:
    """The last attempt is the one whose number is the limit."""
    assert RetrySchedule(RETRY_DELAYS, 8).exhausted(attempt) is exhausted
