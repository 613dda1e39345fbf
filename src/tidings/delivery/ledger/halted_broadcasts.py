"""Finds the paused and stopped broadcasts whose notifications the gateway has not cancelled yet.

A gateway that cannot reach Redis cannot cancel them, and a worker that has Redis would not notice that.
"""

import asyncio
from contextlib import suppress
from math import inf
from time import monotonic
from typing import Final

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.claims import CLAIMS_PATH, HALTED_PATH
from tidings.kit.concurrency.timeouts import is_set_within
from tidings.kit.jobs import Job, Wakeup

REFRESH_SECONDS: Final = 1.0
OUTDATED_SECONDS: Final = 3.0
WAIT_SECONDS: Final = 0.1
"""How long sends wait for the list after an idle time. They do not depend on the gateway."""


class HaltedBroadcasts:
    """Tells a worker which broadcasts are paused or stopped, so that it does not send their queued messages.

    It caches their `request_ids` until the gateway has cancelled their notifications. The gateway is only
    polled while the worker sends messages of the priority `bulk`, which broadcasts use.
    """

    def __init__(self, gateway: ServiceHttp | None) -> None:
        self.request_ids: set[str] = set()
        self._gateway = gateway
        self._requested_at = -inf
        self._wait_until = -inf
        self._wakeup = Wakeup()
        self._is_loaded = asyncio.Event()

    def job(self) -> Job:
        """The background job that loads the paused and stopped broadcasts from the gateway."""
        return Job(
            "halted_broadcasts", self._load_request_ids, wakeup=self._wakeup, waits="halted_broadcasts_wait"
        )

    async def refresh(self) -> None:
        """Reload the halted broadcasts, at most once a second. Only wait for that if the list is outdated."""
        age = monotonic() - self._requested_at
        if age > REFRESH_SECONDS:
            self._requested_at = monotonic()
            self._is_loaded.clear()
            self._wakeup.wake()
        if age > OUTDATED_SECONDS:
            self._wait_until = monotonic() + WAIT_SECONDS
        if monotonic() < self._wait_until:
            await is_set_within(self._is_loaded, self._wait_until - monotonic())

    async def _load_request_ids(self) -> None:
        """Load the halted broadcasts from the gateway. If that fails, the previous list stays."""
        if self._gateway is not None:
            with suppress(RemoteUnavailable, RemoteProblem):
                response = await self._gateway.call("GET", CLAIMS_PATH + HALTED_PATH)
                self.request_ids = response.read(set[str])
        self._is_loaded.set()
