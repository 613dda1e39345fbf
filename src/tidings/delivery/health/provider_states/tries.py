"""Passes an operator's "Try now" on to all workers of a channel, because each has its own pauses."""

from typing import Any, Final

from redis.asyncio import Redis

from tidings.contracts.codes import Channel
from tidings.delivery.routing.routes import Route
from tidings.kit.ids import new_id

KEPT_SECONDS: Final = 30
"""This is longer than the interval in which workers look for a request."""


class TryRequests:
    """The requests to try one provider now. It raises the errors of Redis."""

    def __init__(self, redis: Redis, channel: Channel, route: Route[Any, Any]) -> None:
        self._redis = redis
        self._key = f"provider-try:{channel}:{route.provider.name}"
        self._route = route
        self._applied_id: bytes | str | None = None

    async def request(self) -> None:
        """End this worker's pauses, and ask the other workers to end theirs."""
        request_id = str(new_id()).encode()
        self._apply(request_id)
        await self._redis.set(self._key, request_id, ex=KEPT_SECONDS)

    async def follow(self) -> None:
        """End this worker's pauses if another worker has asked for it. Each request applies once."""
        request_id = await self._redis.get(self._key)
        if request_id is not None and request_id != self._applied_id:
            self._apply(request_id)

    def _apply(self, request_id: bytes | str) -> None:
        self._applied_id = request_id
        self._route.calls.add_login(None)  # the doctor tests it again
        self._route.scope.end_pauses()
