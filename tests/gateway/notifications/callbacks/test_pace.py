"""How many requests an endpoint gets at the same time. The endpoints are models, on a simulated clock."""

import heapq
import random
from collections.abc import Callable
from statistics import median

import pytest

from tidings.contracts.callbacks import CallbackAttempt
from tidings.gateway.notifications.callbacks.pace import FEWEST, Pace
from tidings.kit.ids import now

MOST = 128


def limits(pace: Pace, work_ms: Callable[[], float], *, workers=1000, failing=0.0, events=3000) -> list[int]:
    """The limit after each response of an endpoint whose workers take requests in order."""
    clock, free_at, open_requests, found = 0.0, [0.0] * workers, [], []
    while len(found) < events or open_requests:
        while len(found) < events and len(open_requests) < pace.limit:
            end = max(clock, free_at[0]) + work_ms()
            heapq.heapreplace(free_at, end)
            heapq.heappush(open_requests, (end, pace.start(len(open_requests) + 1), clock))
        clock, number, began = heapq.heappop(open_requests)
        error = "It responded with 503" if random.random() < failing else None  # noqa: S311 - not a secret
        pace.finish(number, CallbackAttempt(at=now(), milliseconds=round(clock - began), error=error))
        found.append(pace.limit)
    return found[:events]


@pytest.mark.parametrize("milliseconds", [0, 50, 2000])
@pytest.mark.parametrize("most", [1, 16, MOST])
def test_endpoint_that_stays_quick_reaches_the_limit(milliseconds, most):
    """The limit rises to the setting within a few hundred events, and never beyond it."""
    found = limits(Pace(most), lambda: milliseconds, events=500)
    assert found[-1] == max(found) == most


def test_varying_response_times_do_not_keep_the_limit_low():
    """An endpoint whose times vary widely, whatever its load, still gets many requests."""
    assert median(limits(Pace(MOST), lambda: random.lognormvariate(4, 0.5), events=10_000)) > MOST / 2


@pytest.mark.parametrize("milliseconds", [20, 50, 2000])
def test_four_workers_are_not_overwhelmed(milliseconds):
    """Four workers stay busy, and only a few requests wait for each of them."""
    found = limits(Pace(MOST), lambda: milliseconds * random.gauss(1, 0.05), workers=4)
    assert 4 <= min(found) <= max(found) <= 16


def test_slow_first_responses_do_not_raise_the_limit():
    """The first request of each connection or worker may be slow, which is not the endpoint's usual time."""
    times = iter([1000] * 4)
    assert max(limits(Pace(MOST), lambda: next(times, 50), workers=4)) <= 16


def test_limit_falls_when_the_endpoint_slows_down():
    """An endpoint that loses most of its workers gets fewer requests, and more again when they are back."""
    pace = Pace(MOST)
    assert limits(pace, lambda: 50)[-1] == MOST
    assert limits(pace, lambda: 50, workers=4)[-1] <= 16
    assert limits(pace, lambda: 50)[-1] == MOST


def test_lasting_slowness_becomes_the_usual_time():
    """An endpoint that is also slow with few requests gets many again."""
    pace = Pace(MOST)
    limits(pace, lambda: 50)
    found = limits(pace, lambda: 500)
    assert (min(found), found[-1]) == (FEWEST, MOST)


def test_limit_falls_when_requests_fail():
    """Many failures bring the limit back to its start, but a few rejected events do not."""
    pace = Pace(MOST)
    assert median(limits(pace, lambda: 50, failing=0.01)) > MOST / 2
    assert median(limits(pace, lambda: 50, failing=0.5)) == FEWEST
