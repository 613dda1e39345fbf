"""Lets a request start the work on its broadcast, which any gateway would otherwise find a moment later."""

from tidings.kit.jobs import Wakeup


class BroadcastWakeups:
    """The wake-ups of all jobs that a new or changed broadcast may need."""

    def __init__(self) -> None:
        self._all: list[Wakeup] = []

    def add(self) -> Wakeup:
        """The wake-up for one more job."""
        self._all.append(wakeup := Wakeup())
        return wakeup

    def wake(self) -> None:
        for wakeup in self._all:
            wakeup.wake()
