"""Metrics that need a query. They are read during a scrape, but rarely enough to cost little."""

import asyncio
from collections.abc import Awaitable, Callable
from time import monotonic

import structlog

READ_EVERY = 10.0
"""Seconds for which a reading is reused."""
READ_TIMEOUT = 2.0
"""How long a scrape waits for a reading. A monitoring system gives up after 10 s, and then has no metrics."""

log = structlog.get_logger(__name__)


class GaugeRefresher:
    """Gauges whose values need a query. `read` sets them.

    If that fails, `forget` removes the values, because outdated ones would look valid.
    """

    def __init__(self, read: Callable[[], Awaitable[None]], forget: Callable[[], None]) -> None:
        self._read = read
        self._forget = forget
        self._good_until = 0.0
        self._lock = asyncio.Lock()

    async def __call__(self) -> None:
        """Read the values again, unless the last reading is recent enough."""
        async with self._lock:
            if monotonic() < self._good_until:
                return
            try:
                async with asyncio.timeout(READ_TIMEOUT):
                    await self._read()
            except Exception as error:  # noqa: BLE001 - whatever it is, all other metrics are shown
                log.warning("reading_failed", error=repr(error))
                self._forget()
            self._good_until = monotonic() + READ_EVERY
