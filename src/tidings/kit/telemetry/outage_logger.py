"""Logs that a dependency is down, while the service waits for it."""

from dataclasses import dataclass
from time import monotonic

import structlog

LOG_INTERVAL = 30.0

log = structlog.get_logger(__name__)


@dataclass(slots=True)
class OutageCounter:
    """How often this process has met an outage. If it rises, the process checks its servers sooner."""

    count: int = 0


OUTAGES = OutageCounter()


class OutageLogger:
    """Logs the warning `name` when a dependency goes down, and then every half minute."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._next_log_at = 0.0

    def log_failure(self, **fields: object) -> None:
        """Report another failed attempt."""
        OUTAGES.count += 1
        if monotonic() >= self._next_log_at:
            self._next_log_at = monotonic() + LOG_INTERVAL
            log.warning(self._name, **fields)

    def end(self) -> None:
        """Record the end of the outage, so that the next one is logged immediately."""
        self._next_log_at = 0.0
