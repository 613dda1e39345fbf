"""A clock for the processes of one installation, which tests can bring forward.

Tidings has no setting for this, and its code is not changed. `clock.c` shifts what the C library tells each
process, so Python, the ids, PostgreSQL and Valkey agree. Between jumps, time passes at its real speed.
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


class _Shared(ctypes.Structure):
    """The content of the file that `clock.c` maps."""

    _fields_ = tuple((name, ctypes.c_int64) for name in ("start", "jumped", "is_held"))


class Clock:
    """The clock of all processes that start with `variables`. Each of them must be able to read `folder`."""

    def __init__(self, folder: Path) -> None:
        library, file = folder / "clock.so", folder / "clock"
        source = Path(__file__).with_name("clock.c")
        subprocess.run([require_program("gcc"), "-O2", "-shared", "-fPIC", "-o", library, source], check=True)
        file.write_bytes(bytes(_Shared(start=round((START.timestamp() - time.time()) * 1e9))))
        for path in (folder, library, file):
            path.chmod(0o755)
        with file.open("r+b") as opened:
            self._shared = _Shared.from_buffer(mmap.mmap(opened.fileno(), 0))
        self.variables = {"LD_PRELOAD": str(library), "SHIFTED_CLOCK_FILE": str(file)}
        self.event_loops: Sequence[int] = ()
        """The ids of the processes that have to look at their timers after a jump."""

    def now(self) -> datetime:
        """The time that the processes see."""
        return datetime.fromtimestamp((time.time_ns() + self._shared.start + self._shared.jumped) / 1e9, UTC)

    @contextmanager
    def held(self) -> Iterator[None]:
        """In the block, only input and jumps wake an event loop. So a process that is idle stays idle."""
        self._shared.is_held = True
        try:
            yield
        finally:
            self._shared.is_held = False
            self._wake()

    def jump(self, distance: timedelta) -> None:
        """Bring the clock forward. The processes must be idle, or their open requests time out."""
        assert distance >= timedelta(0), f"The clock cannot go back by {-distance}"
        self._shared.jumped += distance // timedelta(microseconds=1) * 1000
        self._wake()

    def _wake(self) -> None:
        for pid in self.event_loops:
            os.kill(pid, signal.SIGURG)
