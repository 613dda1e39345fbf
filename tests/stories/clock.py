"""A clock for the processes of one installation, which tests can bring forward.

Tidings has no setting for this, and its code is not changed. `clock.c` shifts what the C library tells each
process, so Python, the ids, PostgreSQL and Valkey agree. Unless the clock is held, time passes at its real
speed.
"""

import ctypes
import mmap
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

from support.programs import require_program

START = datetime(2030, 1, 7, 9, tzinfo=UTC)
"""A Monday. Each clock starts here, so that a story is the same on any date."""
SLOWNESS = 64
"""A clock that is held runs this many times slower. It does not stop, so that times keep their order."""
_LEAD_NANOSECONDS = 20_000_000
"""The clock slows down a little after it is held, so that it does not go back for a process that is busy."""


class _Shared(ctypes.Structure):
    """The content of the file that `clock.c` maps."""

    _fields_ = tuple((name, ctypes.c_int64) for name in ("epoch", "shift", "held_since", "slowness"))


class Clock:
    """The clock of all processes that start with `variables`. Each of them must be able to read `folder`."""

    def __init__(self, folder: Path) -> None:
        library, file = folder / "clock.so", folder / "clock"
        source = Path(__file__).with_name("clock.c")
        subprocess.run([require_program("gcc"), "-O2", "-shared", "-fPIC", "-o", library, source], check=True)
        epoch = round(START.timestamp() * 1e9) - time.monotonic_ns()
        file.write_bytes(bytes(_Shared(epoch=epoch, slowness=SLOWNESS)))
        for path in (folder, library, file):
            path.chmod(0o755)
        with file.open("r+b") as opened:
            self._shared = _Shared.from_buffer(mmap.mmap(opened.fileno(), 0))
        self.variables = {"LD_PRELOAD": str(library), "SHIFTED_CLOCK_FILE": str(file)}
        self.event_loops: Sequence[int] = ()
        """The ids of the processes that have to look at their timers after a jump."""

    def now(self) -> datetime:
        """The time that the processes see."""
        nanoseconds = time.monotonic_ns() - self._lag() + self._shared.shift + self._shared.epoch
        return datetime.fromtimestamp(nanoseconds / 1e9, UTC)

    @contextmanager
    def held(self) -> Iterator[None]:
        """In the block, time almost stands still, and only input and jumps wake an event loop.

        So all work ends, however slow the machine is, and a process that is idle stays idle.
        """
        self._shared.held_since = time.monotonic_ns() + _LEAD_NANOSECONDS
        self._wake()
        try:
            yield
        finally:
            self._shared.shift, self._shared.held_since = self._shared.shift - self._lag(), 0
            self._wake()

    def jump(self, distance: timedelta) -> None:
        """Bring the clock forward. The processes must be idle, or their open requests time out."""
        assert distance >= timedelta(0), f"The clock cannot go back by {-distance}"
        self._shared.shift += distance // timedelta(microseconds=1) * 1000
        self._wake()

    def move_date(self, distance: timedelta) -> None:
        """Move only the time of day, as `date --set` does. Timers do not notice."""
        self._shared.epoch += distance // timedelta(microseconds=1) * 1000

    def _lag(self) -> int:
        """The nanoseconds that the clock has lost since it was held."""
        since = self._shared.held_since
        held = max(time.monotonic_ns() - since, 0) if since else 0
        return held - held // SLOWNESS

    def _wake(self) -> None:
        for pid in self.event_loops:
            os.kill(pid, signal.SIGURG)
