"""Finds a moment at which all processes of an installation sleep. It reads what Linux shows in /proc."""

import asyncio
import os
import re
from collections.abc import Collection
from contextlib import suppress
from time import monotonic

from support.timeouts import TIMEOUT

FIRST_PAUSE, LONGEST_PAUSE = 0.002, 0.05

_PARENT = re.compile(rb"\nPPid:\t(\d+)")
_ASLEEP = re.compile(rb"\nState:\t[SZ]")


class ProcessTree:
    """Some processes with all their descendants."""

    def __init__(self, roots: Collection[int]) -> None:
        self._roots = [str(pid) for pid in roots]
        self._parents: dict[str, str] = {}

    async def until_idle(self) -> None:
        """Return when no thread has run between two looks. No request or statement is under way then."""
        pause, limit = FIRST_PAUSE, monotonic() + TIMEOUT
        while (first := self._sleepers()) is None or first != self._sleepers():
            assert monotonic() < limit, f"The installation is still working after {TIMEOUT:g} s"
            await asyncio.sleep(pause)
            pause = min(pause * 1.3, LONGEST_PAUSE)

    def _sleepers(self) -> dict[str, bytes] | None:
        """How often each thread has been scheduled; None if one of them is awake, or has just ended."""
        counts = {}
        try:
            # The roots come first, because they are awake most often, and finding the others takes longer.
            for find in (lambda: self._roots, self._descendants):
                for pid in find():
                    for thread in os.listdir(f"/proc/{pid}/task"):  # noqa: PTH208 - several times faster
                        status = _status(f"{pid}/task/{thread}")
                        if not _ASLEEP.search(status):
                            return None
                        counts[thread] = status[status.index(b"voluntary_ctxt_switches") :]
        except FileNotFoundError, ProcessLookupError:
            return None
        return counts

    def _descendants(self) -> list[str]:
        pids = filter(str.isdigit, os.listdir("/proc"))  # noqa: PTH208 - as above
        self._parents = {pid: self._parents.get(pid) or _parent_of(pid) for pid in pids}
        found, generation = [], set(self._roots)
        while generation := {pid for pid, parent in self._parents.items() if parent in generation}:
            found += generation
        return found


def _parent_of(pid: str) -> str:
    with suppress(FileNotFoundError, ProcessLookupError):
        return _PARENT.search(_status(pid))[1].decode()
    return ""


def _status(path: str) -> bytes:
    file = os.open(f"/proc/{path}/status", os.O_RDONLY)
    try:
        return os.read(file, 16_384)
    finally:
        os.close(file)
