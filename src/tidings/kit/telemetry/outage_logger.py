"""Logs that a dependency is down, while the service waits for it."""

from time import monotonic

import structlog

SAY_EVERY = 30.0

log = structlog.get_logger(__name__)


class Waiting:
    """Logs the event `name` when the wait starts, and then every half minute."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._say_at = 0.0

    def say(self, **fields: object) -> None:
        """Report another failed attempt."""
        if monotonic() >= self._say_at:
            self._say_at = monotonic() + SAY_EVERY
            log.warning(self._name, **fields)

    def end(self) -> None:
        """Report success, so that the next wait is logged again."""
        self._say_at = 0.0
