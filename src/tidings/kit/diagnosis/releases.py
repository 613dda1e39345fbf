"""Tells whether processes of an earlier release run. What these cannot handle waits until they are gone."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, nullcontext
from typing import Final

import structlog
from redis.asyncio import Redis

from tidings.kit.diagnosis.reports import process_reports
from tidings.kit.errors import Unavailable
from tidings.kit.jobs import Job, Jobs
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.servers import UNREACHABLE

POLL_SECONDS: Final = 2.0
OUTAGE_POLLS: Final = 3
"""This many failed polls in a row are an outage. After fewer, the gate stays as it is."""

log = structlog.get_logger(__name__)


class UpgradeGate:
    """Blocks new features while an earlier release runs. Checks cost nothing, because a job refreshes it."""

    def __init__(self, redis: Redis | None) -> None:
        self._redis = redis
        self._failed_polls = 0
        self.is_closed = False

    def require(self, feature: str) -> None:
        """Raise `Unavailable` while a process runs that lacks the feature."""
        if self.is_closed:
            raise upgrade_in_progress(feature)

    async def refresh(self) -> None:
        """Block or unblock new features, depending on whether a process of an earlier release is running.

        Processes report their release in Redis. If Redis is absent or stays unreachable, features are
        unblocked, so that its outage does not cause rejected requests.
        """
        try:
            reports = await process_reports(self._redis).read() if self._redis else []
            self._failed_polls = 0
        except UNREACHABLE:
            self._failed_polls += 1
            if self._failed_polls < OUTAGE_POLLS:
                return
            reports = []
        earlier = [one.name for one in reports if one.is_of_earlier_release]
        if bool(earlier) != self.is_closed:
            log.info("new_features_wait" if earlier else "new_features_work", earlier_processes=earlier)
        self.is_closed = bool(earlier)


def upgrade_in_progress(feature: str) -> Unavailable:
    """The error for a request that a process of an earlier release could not handle."""
    message = (
        f"Processes of an earlier release are still running, and they do not know {feature}. Send the "
        "request again after the upgrade. `tidings doctor` names the processes"
    )
    return Unavailable(message, code="upgrade_in_progress", retry_after=10)


@asynccontextmanager
async def open_upgrade_gate(service: str, cache_url: str | None) -> AsyncIterator[UpgradeGate]:
    """A gate that is up to date before the first request, and for as long as the block runs."""
    async with open_redis(cache_url) if cache_url else nullcontext() as redis:
        gate = UpgradeGate(redis)
        await gate.refresh()
        job = Job("releases", gate.refresh, every=POLL_SECONDS, waits="releases_not_read")
        async with Jobs(service, [job]).running(loops=redis is not None):
            yield gate
