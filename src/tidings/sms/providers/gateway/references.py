"""Finds the notification for a gateway's own id, if its reports contain nothing else."""

import asyncio
from typing import Final, cast
from uuid import UUID

from redis.asyncio import Redis

from tidings.kit.errors import Unavailable
from tidings.kit.redis.outages import unless_redis_fails
from tidings.kit.redis.servers import UNREACHABLE

KEPT_SECONDS: Final = 4 * 24 * 3600
"""Longer than networks try to deliver a text message."""
PAUSES: Final = (0.1, 0.4, 1.5)
"""A report can overtake the response to our request."""


class References:
    """The ids of one gateway, in Redis."""

    def __init__(self, redis: Redis, provider: str) -> None:
        self._redis = redis
        self._prefix = f"sms-reference:{provider}:"

    async def note(self, reference: str, notification_id: UUID) -> None:
        """Remember an id. Without Redis, the text message stays `sent`."""
        with unless_redis_fails("sms_reference_not_kept"):
            await self._redis.set(self._prefix + reference, str(notification_id), ex=KEPT_SECONDS)

    async def find(self, references: list[str]) -> dict[str, UUID]:
        """The notifications of those ids that are ours."""
        found = await self._fetch_notification_ids(references) if references else {}
        for pause in PAUSES:
            if found.keys() >= set(references):
                break
            await asyncio.sleep(pause)
            found = await self._fetch_notification_ids(references)
        return found

    async def _fetch_notification_ids(self, references: list[str]) -> dict[str, UUID]:
        try:
            values = await self._redis.mget([self._prefix + one for one in references])
        except UNREACHABLE as error:
            detail = "Redis is not responding. Send the webhook again"
            raise Unavailable(detail, code="cache_unavailable", retry_after=5) from error
        pairs = zip(references, values, strict=True)
        return {one: UUID(cast("bytes", value).decode()) for one, value in pairs if value}
