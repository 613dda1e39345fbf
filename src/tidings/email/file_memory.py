"""Limits the bytes of large attachments that a worker holds for one priority.

An email is admitted or parked before it requests any file, because a URL may work only once. An admitted
email reserves bytes when its files turn out to be large, and waits for them in the worker.

A backlog of large emails waits at the broker, because in the worker it would hold up every email behind it.
Files are not spooled, because a container's only writable folder is in memory.
"""

import asyncio
import gc
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from time import monotonic
from typing import Final

from tidings.contracts.email import Attachment
from tidings.delivery.routing.bulkhead import ReturnTimes
from tidings.delivery.routing.routes import SHORTEST_HOLD
from tidings.kit.concurrency.timeouts import is_set_within

WAIT_SECONDS: Final = 300.0
"""How long an admitted email waits for bytes. A broker does not leave a message with a worker without end."""
ASSUMED_SECONDS: Final = 0.1
"""The duration of a reservation, until the first one has ended."""
MAX_ASSUMED_SECONDS: Final = 1.0
"""Otherwise a few slow sends would park a backlog for minutes, while the worker has nothing to do."""
REMEMBERED: Final = 20


class MemoryFull(Exception):
    """The email has to wait in the broker, for about `seconds`."""

    def __init__(self, seconds: float) -> None:
        super().__init__(seconds)
        self.seconds = seconds


@dataclass(slots=True, eq=False)
class Admission:
    """An email whose files are large, or may be. Its `size` is 0 until it reserves bytes."""

    files: Sequence[Attachment]
    size: int = 0
    granted: asyncio.Event = field(default_factory=asyncio.Event)
    granted_at: float = 0.0


class FileMemory:
    """Shares `size` bytes among the emails of a priority that has so many `slots`.

    Admitted emails get three quarters of the slots, so the broker continues to deliver other emails. Emails
    with the same files get half of the slots, so a broadcast does not keep other files out.
    """

    def __init__(self, size: int, slots: int) -> None:
        self._size = size
        self._max_admitted = max(1, slots * 3 // 4)
        self._max_alike = max(1, slots // 2)
        self._admitted: list[Admission] = []
        self._changed = asyncio.Event()
        self._durations: deque[float] = deque(maxlen=REMEMBERED)
        self._return_times = ReturnTimes()
        self._uncollected_bytes = 0

    async def admit(self, files: Sequence[Attachment]) -> Admission:
        """Admit an email until `release`, or until the current task ends: each attempt has its own task.

        If mostly downloads of unknown size are in the way, this waits for them. They are usually small.

        Raises:
            MemoryFull: emails with large files are in the way.
        """
        while blockers := self._find_blockers(files):
            large = [one.size for one in blockers if one.size]
            if 2 * len(large) >= len(blockers):
                raise MemoryFull(self._book_return(min(large), len(blockers)))
            self._changed.clear()
            await self._changed.wait()
        admission = Admission(files)
        self._admitted.append(admission)
        task = asyncio.current_task()
        assert task is not None  # noqa: S101 - a coroutine runs in a task
        task.add_done_callback(lambda _: self.release(admission))
        return admission

    async def reserve(self, admission: Admission, size: int) -> None:
        """Wait for so many bytes. A later call can only lower the size: growing emails would deadlock.

        Raises:
            MemoryFull: the email has waited too long.
        """
        if not admission.size or size < admission.size:
            admission.size = size
            self._grant_waiting()
        if not await is_set_within(admission.granted, WAIT_SECONDS):
            raise MemoryFull(self._book_return(size, self._max_admitted))

    def release(self, admission: Admission) -> None:
        """End an admission, unless it has ended."""
        if admission not in self._admitted:
            return
        self._admitted.remove(admission)
        if admission.granted.is_set():
            self._durations.append(monotonic() - admission.granted_at)
            self._collect_garbage(admission.size)
        self._grant_waiting()

    def _find_blockers(self, files: Sequence[Attachment]) -> list[Admission]:
        """The emails that fill a limit for these files, if any is full."""
        if len(self._admitted) >= self._max_admitted:
            return self._admitted
        alike = [one for one in self._admitted if one.files == files]
        return alike if len(alike) >= self._max_alike else []

    def _grant_waiting(self) -> None:
        """Grant bytes in the order of admission. Smaller emails pass, but leave room for older ones."""
        free = self._size - sum(one.size for one in self._admitted if one.granted.is_set())
        for index, admission in enumerate(self._admitted):
            if admission.granted.is_set() or not admission.size:
                continue
            if admission.size <= free:
                free -= admission.size
                admission.granted_at = monotonic()
                admission.granted.set()
            elif free > 0:
                passed = sum(one.size for one in self._admitted[index:] if one.granted.is_set())
                free = min(free, self._size - admission.size - passed)
        self._changed.set()

    def _collect_garbage(self, released: int) -> None:
        """The traceback of a failed send keeps its files until a collection, which bytes do not trigger."""
        self._uncollected_bytes += released
        if self._uncollected_bytes >= self._size:
            self._uncollected_bytes = 0
            gc.collect()

    def _book_return(self, size: int, slots: int) -> float:
        """Seconds until there is memory for such an email, at best. If it is early, it is parked again."""
        fastest = min(self._durations, default=ASSUMED_SECONDS)
        share = max(size / self._size, 1 / slots)
        return SHORTEST_HOLD + self._return_times.reserve(min(fastest, MAX_ASSUMED_SECONDS) * share)
