"""The load shedder tells a burst from a flood."""

from contextlib import suppress

import pytest

from tidings.gateway.sending.accept.shedding import (
    MAX_REQUESTS,
    MAX_THROTTLED_REQUESTS,
    MAX_WAIT_SECONDS,
    OVERLOAD_SECONDS,
    LoadShedder,
)
from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.errors import Overloaded

BURST = 10 * MAX_REQUESTS
TOO_LONG = MAX_WAIT_SECONDS + 0.1


class Caller:
    """A traffic class and its requests in progress, on a clock that the test sets."""

    def __init__(self):
        self.now = 0.0
        self._shedder = LoadShedder(lambda: self.now)
        self._admissions = []

    def send(self, requests, notifications=1):
        """Returns how many of the requests are admitted."""
        before = len(self._admissions)
        for _ in range(requests):
            with suppress(Overloaded):
                self._admissions.append(self._shedder.admit(TrafficClass(0, "shop"), notifications))
        return len(self._admissions) - before

    def finish(self, requests=None):
        """End the oldest requests, by default all."""
        for admission in self._admissions[:requests]:
            self._shedder.release(admission)
        del self._admissions[:requests]

    async def work_off(self):
        """Begin and end each request in turn. Returns how many were not refused."""
        begun = 0
        while self._admissions:
            with suppress(Overloaded):
                await self._shedder.begin(self._admissions[0])
                begun += 1
            self.finish(1)
        return begun


@pytest.fixture
def overloaded():
    """A caller that has just been refused, and has nothing in progress any more."""
    caller = Caller()
    caller.send(MAX_REQUESTS)
    caller.now += TOO_LONG
    assert caller.send(1) == 0
    caller.finish()
    return caller


def test_bursts_are_admitted():
    """Any number of requests is admitted, again and again, as long as none of them waits for long."""
    caller = Caller()
    for _ in range(3):
        assert caller.send(BURST) == BURST
        caller.now += MAX_WAIT_SECONDS
        assert caller.send(BURST) == BURST
        caller.finish()


@pytest.mark.parametrize(("notifications", "admitted"), [(1, MAX_REQUESTS), (100, 100), (1_000, 10)])
def test_slow_requests_are_admitted_up_to_a_limit(notifications, admitted):
    """However long requests take, 500 can be in progress, or batches with 10,000 notifications."""
    caller = Caller()
    caller.send(1, notifications)
    caller.now += 60
    assert 1 + caller.send(BURST, notifications) == admitted


def test_requests_after_a_burst_are_admitted():
    """A backlog that shrinks is no overload, however long its requests wait."""
    caller = Caller()
    caller.send(BURST)
    for _ in range(5):
        caller.now += TOO_LONG
        caller.finish(MAX_REQUESTS)
        assert caller.send(100) == 100


def test_flood_gets_no_further_burst(overloaded):
    """While a flood lasts, few of its requests are in progress, even just after earlier ones are done."""
    for _ in range(60):
        overloaded.now += 1
        assert overloaded.send(BURST) == MAX_THROTTLED_REQUESTS
        overloaded.finish()


@pytest.mark.parametrize(("goes_on", "begun"), [(False, BURST), (True, MAX_REQUESTS)])
async def test_waiting_requests_of_a_flood_are_refused(goes_on, begun):
    """All of a burst is worked off. If more requests show that it is a flood, most of it is refused."""
    caller = Caller()
    caller.send(BURST)
    caller.now += TOO_LONG
    if goes_on:
        assert caller.send(1) == 0
    assert await caller.work_off() == begun


def test_burst_after_an_overload(overloaded):
    """Soon after the last refusal, a burst is admitted again."""
    overloaded.now += OVERLOAD_SECONDS + 0.1
    assert overloaded.send(BURST) == BURST
