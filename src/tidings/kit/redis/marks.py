"""The ids of the installation that a Redis belongs to."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from redis.asyncio import Connection, Redis
from redis.exceptions import ConnectionError as RedisConnectionError
from redis.exceptions import ResponseError

from tidings.kit.installation.guard import OWNERS, InstallationGuard, NotAdmitted, SharedService, redis_key

ConnectHook = Callable[[Connection], Awaitable[None]]


class RedisMarks:
    """Keeps each id in a key that never expires. See `Marks`."""

    def __init__(self, redis: Redis) -> None:
        self._redis = redis

    async def exists(self, owner: str) -> bool:
        return bool(await self._redis.exists(redis_key(owner)))

    async def claim(self, owner: str, installation_id: str) -> bool:
        # Read first, because a Redis that is full rejects every write.
        while (held := await self._redis.get(redis_key(owner))) is None:
            await self._redis.set(redis_key(owner), installation_id, nx=True)
        return bool(held == installation_id.encode())

    async def remove(self) -> None:
        for owner in OWNERS:
            await self._redis.delete(redis_key(owner))


def guard_connections(guard: InstallationGuard | None, connect: ConnectHook | None) -> ConnectHook | None:
    """Extend a pool's `redis_connect_func`, so that no connection to another installation's Redis opens."""
    if guard is None or (marks := guard.cache) is None:
        return connect

    async def connect_if_admitted(connection: Connection) -> None:
        if SharedService.CACHE not in guard.admitted:
            try:
                # If Redis rejects commands, the caller's own command reports this.
                with suppress(ResponseError):
                    await guard.admit(SharedService.CACHE, marks)
            except NotAdmitted as error:
                raise RedisConnectionError(str(error)) from error
        await (connect(connection) if connect else connection.on_connect())

    return connect_if_admitted
