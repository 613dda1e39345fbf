"""Holding processes to a share of a core, as every user of Linux may.

A control group has a quota for that, but only root makes one, or whom systemd lets. This does what such a
quota does, from outside: it looks at what each process has used, stops it (SIGSTOP) when that was its share,
and lets it go on (SIGCONT) when it has earned some again. On average the share is exact. Single answers take
up to a tenth of a second longer, so this measures rates well, and not how long something takes.
"""

import os
import signal
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

LOOK_EVERY = 0.005
MAX_SAVED = 0.02
"""Seconds of CPU that a process which had nothing to do may catch up on."""


class _Held:
    """One process, and how much CPU it may use at once; below zero it stands still."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._allowed = 0.0
        self._used = self._cpu()
        self._stopped = False

    def look(self, earned: float) -> None:
        """Charge what was used since the last look, and stop the process or let it go on."""
        used = self._cpu()
        self._allowed = min(self._allowed + earned, MAX_SAVED) - (used - self._used)
        self._used = used
        if self._stopped != (self._allowed < 0):
            self._stopped = not self._stopped
            os.kill(self._pid, signal.SIGSTOP if self._stopped else signal.SIGCONT)

    def let_go(self) -> None:
        """Hold it no longer."""
        with suppress(ProcessLookupError):
            os.kill(self._pid, signal.SIGCONT)

    def _cpu(self) -> float:
        """Seconds of CPU of all its threads, to the nanosecond: what clock_getcpuclockid(3) names."""
        return time.clock_gettime(~self._pid << 3 | 2)


@contextmanager
def held_to(share: float, pids: Sequence[int]) -> Iterator[None]:
    """Each of the processes gets at most this share of a core for as long as the block runs."""
    processes, done = [_Held(pid) for pid in pids], threading.Event()

    def hold() -> None:
        last = time.monotonic()
        while not done.wait(LOOK_EVERY):
            now = time.monotonic()
            for process in processes:
                process.look(share * (now - last))
            last = now

    thread = threading.Thread(target=hold)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        for process in processes:
            process.let_go()
