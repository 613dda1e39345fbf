"""Measures delays of the event loop, and logs their causes.

A signal finds the cause. A separate thread would not see the blocked code's ids, and asyncio's debug mode
would slow down each callback.
"""

import asyncio
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic, process_time
from types import FrameType

import structlog
from prometheus_client import Histogram

from tidings.kit.telemetry.logs import log_ids

INTERVAL = 0.1
IDLE_INTERVAL = 0.5
IDLE_SHARE = 0.02
"""A process is idle while it uses less than this share of a core."""
BLOCKED_SECONDS = 0.25
"""From this delay on, the cause is logged."""
SHOWN_FRAMES = 6
_OURS = f"{__name__.partition('.')[0]}."

LOOP_DELAY = Histogram(
    "tidings_event_loop_delay_seconds",
    "Delay of the event loop, measured ten times a second, or twice when it is idle",
    buckets=(0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10),
)

log = structlog.get_logger(__name__)


@contextmanager
def watching_loop() -> Iterator[None]:
    """Measure delays of the main thread's event loop and log their causes, while the `with` block runs."""
    monitor = _LoopDelayMonitor(asyncio.get_running_loop())
    before = signal.signal(signal.SIGALRM, monitor.record_blocking_stack)
    timer = signal.getitimer(signal.ITIMER_REAL)
    signal.siginterrupt(signal.SIGALRM, False)
    monitor.schedule_measurement()
    try:
        yield
    finally:
        monitor.stop()
        signal.signal(signal.SIGALRM, before)
        signal.setitimer(signal.ITIMER_REAL, *timer)


class _LoopDelayMonitor:
    """Detects a blocked event loop with a SIGALRM, which the loop postpones with each measurement.

    The signal handler then interrupts the code that blocks the loop, and records its stack and ids. Otherwise
    this costs only one system call each time.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._due = 0.0
        self._interval = INTERVAL
        self._cpu_seconds = 0.0
        self._seen: dict[str, object] | None = None
        self._next: asyncio.TimerHandle | None = None

    def schedule_measurement(self) -> None:
        """Schedule the next measurement of the delay, and the signal that fires if it is late."""
        before = self._cpu_seconds
        self._cpu_seconds = process_time()
        is_idle = self._cpu_seconds - before < IDLE_SHARE * self._interval
        self._interval = IDLE_INTERVAL if is_idle else INTERVAL
        self._due = monotonic() + self._interval
        self._next = self._loop.call_later(self._interval, self._measure_delay)
        signal.setitimer(signal.ITIMER_REAL, self._interval + BLOCKED_SECONDS)

    def stop(self) -> None:
        """Stop measuring."""
        signal.setitimer(signal.ITIMER_REAL, 0)
        if self._next is not None:
            self._next.cancel()

    def record_blocking_stack(self, _signal: int, frame: FrameType | None) -> None:
        self._seen = {**log_ids(), "during": _summarize_stack(frame)}

    def _measure_delay(self) -> None:
        late = max(0.0, monotonic() - self._due)
        LOOP_DELAY.observe(late)
        if self._seen is not None:
            log.warning("event_loop_held_up", seconds=round(late, 3), **self._seen)
            self._seen = None
        self.schedule_measurement()


def _summarize_stack(frame: FrameType | None) -> list[str]:
    """The running call, and the calls in our own code that led to it, the innermost first."""
    calls: list[str] = []
    while frame is not None and len(calls) < SHOWN_FRAMES:
        module = str(frame.f_globals.get("__name__"))
        if not calls or module.startswith(_OURS):
            calls.append(f"{module}.{frame.f_code.co_name}:{frame.f_lineno}")
        frame = frame.f_back
    return calls
