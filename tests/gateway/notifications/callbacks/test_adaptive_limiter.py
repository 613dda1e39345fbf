"""How many requests an endpoint gets at the same time. The endpoints are models, on a simulated clock."""

import heapq
import random
from collections.abc import Callable
from statistics import median

import pytest

from tidings.contracts.callbacks import CallbackAttempt
from tidings.gateway.notifications.callbacks.adaptive_limiter import INITIAL_LIMIT, AdaptiveLimiter
from tidings.kit.ids import now

MAX_LIMIT = 128
TIMEOUT = 15


def responses(
    pace: AdaptiveLimiter, work_ms: Callable[[], float], *, workers=1000, failing=0.0, events=3000
) -> list[tuple[int, str | None]]:
    """The limit and the error after each request. Workers take requests in order, also abandoned ones."""
    clock, free_at, open_requests, found = 0.0, [0.0] * workers, [], []
    while len(found) < events or open_requests:
        while len(found) < events and len(open_requests) < pace.limit:
            end = max(clock, free_at[0]) + work_ms()
            heapq.heapreplace(free_at, end)
            end = min(end, clock + 1000 * TIMEOUT)
            heapq.heappush(open_requests, (end, pace.start(len(open_requests) + 1), clock))
        clock, number, began = heapq.heappop(open_requests)
        error = "It responded with 503" if random.random() < failing else None  # noqa: S311 - not a secret
        if round(clock - began) >= 1000 * TIMEOUT:
            error = "It did not respond"
        pace.finish(number, CallbackAttempt(at=now(), milliseconds=round(clock - began), error=error))
        found.append((pace.limit, error))
    return found[:events]


def limits(pace: AdaptiveLimiter, work_ms: Callable[[], float], **endpoint) -> list[int]:
    """The limit after each response."""
    return [limit for limit, _ in responses(pace, work_ms, **endpoint)]


@pytest.mark.parametrize("milliseconds", [0, 50, 2000])
@pytest.mark.parametrize("most", [1, 16, MAX_LIMIT])
def test_endpoint_that_stays_quick_reaches_the_limit(milliseconds, most):
    """The limit rises to the setting within a few hundred events, and never beyond it."""
    found = limits(AdaptiveLimiter(most, TIMEOUT), lambda: milliseconds, events=500)
    assert found[-1] == max(found) == most


def test_varying_response_times_do_not_keep_the_limit_low():
    """An endpoint whose times vary widely, whatever its load, still gets many requests."""
    assert (
        median(
            limits(AdaptiveLimiter(MAX_LIMIT, TIMEOUT), lambda: random.lognormvariate(4, 0.5), events=10_000)
        )
        > MAX_LIMIT / 2
    )


@pytest.mark.parametrize("milliseconds", [20, 50, 2000])
def test_four_workers_are_not_overwhelmed(milliseconds):
    """Four workers stay busy, and only a few requests wait for each of them."""
    found = limits(
        AdaptiveLimiter(MAX_LIMIT, TIMEOUT), lambda: milliseconds * random.gauss(1, 0.05), workers=4
    )
    assert 4 <= min(found) <= max(found) <= 16


def share_turned_away(pace, workers, status, events=2000):
    """The share of the requests that find all workers busy, and get `status` immediately."""
    turned_away, running = 0, []
    for _ in range(events):
        while len(running) >= pace.limit:
            pace.finish(running.pop(0), CallbackAttempt(at=now(), milliseconds=100, status_code=204))
        number = pace.start(len(running) + 1)
        if len(running) < workers:
            running.append(number)
        else:
            turned_away += 1
            pace.finish(number, CallbackAttempt(at=now(), milliseconds=1, status_code=status, error="Busy"))
    return turned_away / events


@pytest.mark.parametrize("status", [429, 503])
@pytest.mark.parametrize("workers", [4, 6, 20])
def test_endpoint_without_a_queue_turns_few_requests_away(workers, status):
    """More requests are tried only now and then, and the limit rises again when there are more workers."""
    pace = AdaptiveLimiter(MAX_LIMIT, TIMEOUT)
    assert share_turned_away(pace, workers, status) < 0.06
    assert limits(pace, lambda: 100)[-1] == MAX_LIMIT


def test_slow_first_responses_do_not_raise_the_limit():
    """The first request of each connection or worker may be slow, which is not the endpoint's usual time."""
    times = iter([1000] * 4)
    assert max(limits(AdaptiveLimiter(MAX_LIMIT, TIMEOUT), lambda: next(times, 50), workers=4)) <= 16


def test_limit_falls_when_the_endpoint_slows_down():
    """An endpoint that loses most of its workers gets fewer requests, and more again when they are back."""
    pace = AdaptiveLimiter(MAX_LIMIT, TIMEOUT)
    assert limits(pace, lambda: 50)[-1] == MAX_LIMIT
    assert limits(pace, lambda: 50, workers=4)[-1] <= 16
    assert limits(pace, lambda: 50)[-1] == MAX_LIMIT


def test_lasting_slowness_becomes_the_usual_time():
    """An endpoint that is also slow with few requests gets many again."""
    pace = AdaptiveLimiter(MAX_LIMIT, TIMEOUT)
    limits(pace, lambda: 50)
    found = limits(pace, lambda: 500)
    assert (min(found), found[-1]) == (INITIAL_LIMIT, MAX_LIMIT)


def test_limit_falls_when_requests_fail():
    """Many failures bring the limit back to its start, but a few rejected events do not."""
    pace = AdaptiveLimiter(MAX_LIMIT, TIMEOUT)
    assert median(limits(pace, lambda: 50, failing=0.01)) > MAX_LIMIT / 2
    assert median(limits(pace, lambda: 50, failing=0.5)) == INITIAL_LIMIT


@pytest.mark.parametrize(("workers", "seconds"), [(4, 8), (2, 5), (1, 3), (1, 5), (1, 8)])
def test_slow_small_endpoint_rarely_times_out(workers, seconds):
    """The limit keeps the wait for a worker within the timeout, also if that needs fewer than four."""
    found = responses(
        AdaptiveLimiter(MAX_LIMIT, TIMEOUT), lambda: 1000 * seconds, workers=workers, events=500
    )
    assert sum(error is not None for _, error in found) < 50


@pytest.mark.parametrize("seconds", [5, 8, 12])
def test_slow_large_endpoint_reaches_the_limit(seconds):
    """An endpoint that is slow at any load gets many requests, also after a time in which all timed out."""
    pace = AdaptiveLimiter(MAX_LIMIT, TIMEOUT)
    assert limits(pace, lambda: 1000 * seconds, events=1000)[-1] == MAX_LIMIT
    assert limits(pace, lambda: 2000 * TIMEOUT, events=1000)[-1] == 1
    assert limits(pace, lambda: 1000 * seconds, events=1000)[-1] == MAX_LIMIT
