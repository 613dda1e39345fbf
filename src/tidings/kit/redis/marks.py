"""The ids of the installation that a Redis belongs to."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from redis.asyncio import Connection, Redis
from redis.exceptions import ConnectionError as RedisConnectionError
from redis.exceptions import MaxClientsReachedError, ResponseError

from tidings.kit.installation.guard import OWNERS, InstallationGuard, NotAdmitted, SharedService, redis_key
from tidings.kit.redis.servers import CLIENTS_NEEDED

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


async def admit_service(guard: InstallationGuard | None) -> None:
    """Raise a connection error unless the service of this guard may use its Redis."""
    if guard is None or guard.cache is None or SharedService.CACHE in guard.admitted:
        return
    try:
        with suppress(ResponseError):  # If Redis rejects commands, the caller's own command reports this.
            await guard.admit(SharedService.CACHE, guard.cache)
    except NotAdmitted as error:
        raise RedisConnectionError(str(error)) from error


def guard_connections(guard: InstallationGuard | None, connect: ConnectHook | None) -> ConnectHook:
    """Extend a pool's `redis_connect_func`, so that no connection to another installation's Redis opens.

    If Redis has no room for the connection, the error says how many clients Tidings needs.
    """

    async def connect_if_admitted(connection: Connection) -> None:
        await admit_service(guard)
        try:
            await (connect(connection) if connect else connection.on_connect())
        except MaxClientsReachedError as error:
            raise MaxClientsReachedError(f"Redis refuses clients ({error}). {CLIENTS_NEEDED}") from error

    return connect_if_admitted
