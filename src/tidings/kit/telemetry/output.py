"""Standard output that never stops a process, even on a full disk or into a closed pipe."""

import io
import os
import sys
from collections.abc import Buffer
from typing import TextIO

from prometheus_client import Counter

_lost = Counter(
    "tidings_log_lines_lost_total", "Log lines that could not be written, on a full disk for example"
)


def failsafe_stdout() -> TextIO:
    """The current standard output. Writing never raises: text that cannot be written is lost, and counted."""
    try:
        descriptor = sys.stdout.fileno() if sys.stdout else None
    except io.UnsupportedOperation:  # code in this process reads it, so there is no disk or pipe
        return sys.stdout
    # Do not buffer: lost text would be tried again, and would block the text after it.
    return io.TextIOWrapper(
        _FailsafeWriter(descriptor), "utf-8", errors="backslashreplace", write_through=True
    )


class _FailsafeWriter(io.BufferedIOBase):
    name = "<stdout>"

    def __init__(self, descriptor: int | None) -> None:
        # If the process was started with stdout closed, Python has none. Its number may belong to a socket by
        # now.
        self._descriptor = descriptor
        self._cut = False

    def isatty(self) -> bool:
        return self._descriptor is not None and os.isatty(self._descriptor)

    def writable(self) -> bool:
        return True

    def write(self, data: Buffer) -> int:
        """Write everything, if possible. If the last line was cut off, end it first."""
        text = bytes(data)
        left = memoryview(b"\n" + text if self._cut else text)
        whole = len(left)
        try:
            while left and self._descriptor is not None:
                left = left[os.write(self._descriptor, left) :]
        except OSError:
            _lost.inc()
            self._cut = self._cut or len(left) < whole
        else:
            self._cut = False
        return len(text)
