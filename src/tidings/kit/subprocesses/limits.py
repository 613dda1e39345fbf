"""Limits for a call in a separate process."""

import signal
import struct
from enum import StrEnum

import msgspec

HEAD = struct.Struct(">Q")
"""Precedes each request and response: the number of bytes that follow."""


class Cause(StrEnum):
    """The reason why a call was stopped."""

    TIME = "it takes too much time"
    MEMORY = "it takes too much memory"
    DEPTH = "it is nested too deep"


class LimitExceeded(Exception):
    """A call exceeded a limit and was stopped. The message explains the `cause`."""

    def __init__(self, cause: Cause) -> None:
        super().__init__(cause)
        self.cause = cause


class ProcessLimits(msgspec.Struct, frozen=True, kw_only=True):
    """Limits for each call: seconds of CPU time, and bytes of memory in addition to those at the start.

    If the container's memory is full, the kernel ends an `expendable` call before any other process.
    """

    seconds: float
    memory: int
    expendable: bool = False

    def explain(self, cause: Cause) -> str:
        """Why a call was stopped, with the limit that it exceeded."""
        match cause:
            case Cause.TIME:
                return f"{cause} (the limit is {self.seconds:g} s of CPU time)"
            case Cause.MEMORY:
                return f"{cause} (the limit is {self.memory // 1024**2} MiB)"
            case Cause.DEPTH:
                return cause


def cause_of(number: int) -> Cause:
    """The limit that a process exceeded, by the signal that ended it."""
    if number in {signal.SIGPROF, signal.SIGALRM}:
        return Cause.TIME
    # A stack overflow in native code causes this signal, and a failed allocation causes an abort.
    return Cause.DEPTH if number in {signal.SIGSEGV, signal.SIGBUS} else Cause.MEMORY
