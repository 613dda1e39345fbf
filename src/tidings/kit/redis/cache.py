"""Redis or Valkey as a cache. Services are slower without it, but never wrong."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from typing import Any, cast
from urllib.parse import unquote, urlsplit

import hiredis
from prometheus_client import Counter
from redis.asyncio import BlockingConnectionPool, Connection, ConnectionPool, Redis, SSLConnection
from redis.asyncio.connection import parse_url
from redis.driver_info import DriverInfo
from redis.exceptions import RedisError
from redis.exceptions import TimeoutError as RedisTimeoutError
from redis.maint_notifications import MaintNotificationsConfig

from tidings.kit.concurrency.background import background
from tidings.kit.concurrency.sharing import shared
from tidings.kit.installation.guard import current_guard
from tidings.kit.redis.cluster import Cluster
from tidings.kit.redis.hash_slots import with_hash_tag
from tidings.kit.redis.marks import guard_connections
from tidings.kit.redis.outages import log_redis_failure
from tidings.kit.redis.pool import Connections, ServicePool
from tidings.kit.redis.sentinel import PrimaryConnection, PrimaryTlsConnection, PrimaryTracker
from tidings.kit.redis.servers import (
    UNREACHABLE,
    Address,
    FailoverRetry,
    on_new_server,
    require_standalone_server,
)
from tidings.kit.redis.urls import find_url_fault
from tidings.kit.settings import SettingsError, name_variable

CACHE_ERRORS = Counter(
    "tidings_cache_errors_total",
    "Failed cache calls, after which the work continued without the cache",
    ["call"],
)

_SET_BOUNDED = """
redis.call('set', KEYS[1], ARGV[1], 'ex', ARGV[2])
local size = string.len(ARGV[1])
if redis.call('zadd', KEYS[2], ARGV[3], size .. ':' .. KEYS[1]) == 1 then
    redis.call('incrby', KEYS[3], size)
end
while tonumber(redis.call('get', KEYS[3]) or 0) > tonumber(ARGV[4]) do
    local oldest = redis.call('zpopmin', KEYS[2])[1]
    if oldest then
        local bytes, key = string.match(oldest, '^(%d+):(.*)$')
        redis.call('decrby', KEYS[3], bytes)
        redis.call('unlink', key)
    end
    if redis.call('zcard', KEYS[2]) == 0 then
        redis.call('del', KEYS[3])
    end
end
"""
"""One step, so two processes cannot count a value twice. Expired values count until they are the oldest."""

_DRIVER = DriverInfo()
"""Otherwise each new connection would read the version of the library from the disk."""


class Cache:
    """A Redis cache whose keys have the prefix of one service.

    If the cache cannot be reached, every key is missing. This is counted and logged.
    """

    def __init__(self, redis: Redis, prefix: str) -> None:
        self._redis = redis
        self._prefix = with_hash_tag(redis, prefix)

    async def get_many(self, keys: Sequence[str]) -> list[bytes | None]:
        """The values in the order of `keys`; None for missing ones."""
        if not keys:
            return []
        try:
            found = await self._redis.mget([self._prefix + key for key in keys])
        except UNREACHABLE as error:
            report_cache_error("get", error)
            return [None] * len(keys)
        return [value if isinstance(value, bytes) else None for value in found]

    async def set_many(self, values: Mapping[str, bytes], *, seconds: int) -> None:
        if not values:
            return
        try:
            async with self._redis.pipeline(transaction=False) as pipe:
                for key, value in values.items():
                    pipe.set(self._prefix + key, value, ex=seconds)
                await pipe.execute()
        except UNREACHABLE as error:
            report_cache_error("set", error)

    async def set_bounded(self, key: str, value: bytes, *, seconds: int, limit_bytes: int) -> None:
        """Store a value for a time.

        All values stored in this way share `limit_bytes`; the oldest are deleted first.
        """
        keys = [self._prefix + key, f"{self._prefix}:ages", f"{self._prefix}:bytes"]
        try:
            await self._redis.eval(_SET_BOUNDED, len(keys), *keys, value, seconds, time.time(), limit_bytes)
        except UNREACHABLE as error:
            report_cache_error("set", error)


@asynccontextmanager
async def open_redis(url: str, *, seconds: float = 0.5, deleting: str | None = None) -> AsyncIterator[Redis]:
    """Open a Redis client with short time limits. `seconds` is the timeout of a call.

    The URL names one server, the Sentinels (`redis+sentinel://`), or nodes of a cluster (`redis+cluster://`).
    It can set other limits, in seconds: `timeout` to wait for a free connection, `socket_connect_timeout`
    to connect, and `socket_timeout` for a response. In a burst, calls wait for a connection. This is not an
    outage. Except in a cluster, the services of a process share the connections for the same arguments.

    A connection to a new server first deletes the key `deleting`, and fails if it cannot. So the client never
    reads a value of that key from before a restart or a failover. In a service, the Redis of another
    installation counts as unreachable.

    Raises:
        SettingsError: the URL cannot be read, or does not fit its server.
    """
    kind, servers, name, options = _parse_cache_url(url)
    sentinel_login = {part: options.pop(f"sentinel_{part}", None) for part in ("username", "password")}
    options = {
        "max_connections": 50,
        "timeout": seconds,
        "socket_timeout": seconds,
        "socket_connect_timeout": seconds,
        "retry": FailoverRetry(),
        "driver_info": _DRIVER,
        # With these notifications, the pool would hand out connections that the server has closed.
        "maint_notifications_config": MaintNotificationsConfig(enabled=False),
        **options,
    }
    pool = partial(BlockingConnectionPool, **options)
    guard = current_guard.get()
    async with AsyncExitStack() as stack:
        if kind == "cluster":
            cluster = Cluster(servers, pool, deleting, guard)
            stack.push_async_callback(_close_client, cluster)
            yield cluster
            return
        if kind == "sentinel":
            follow = partial(_follow_primary, url, name, servers, partial(pool, db=0, **sentinel_login))
            options["primary"] = await stack.enter_async_context(shared(("sentinel", url, seconds), follow))
            has_tls = options.get("connection_class") is SSLConnection
            options["connection_class"] = PrimaryTlsConnection if has_tls else PrimaryConnection
        # A call waits for its guard while it holds a connection, so the guards need connections of their own.
        key = ("redis", url, seconds, deleting, guard is None)
        open_new = partial(_open_connections, options["max_connections"])
        connections = await stack.enter_async_context(shared(key, open_new))
        delete = on_new_server(partial(_delete_key, deleting)) if deleting else None
        options["redis_connect_func"] = guard_connections(guard, delete)
        redis = Redis(connection_pool=ServicePool(connections, guard, **options))
        await require_standalone_server(redis, seconds=seconds)
        yield redis


@asynccontextmanager
async def _open_connections(max_size: int) -> AsyncIterator[Connections]:
    connections = Connections(max_size)
    try:
        async with background(connections.keep_closing_spares()):
            yield connections
    finally:
        await connections.close()


@asynccontextmanager
async def _follow_primary(
    url: str, name: str, servers: Sequence[Address], pool: Callable[..., ConnectionPool]
) -> AsyncIterator[PrimaryTracker]:
    """Keep asking the Sentinels at `servers` for the primary `name`, while the block runs."""
    sentinels = [Redis.from_pool(pool(host=host, port=port)) for host, port in servers]
    async with AsyncExitStack() as stack:
        for client in sentinels:
            stack.push_async_callback(_close_client, client)
        primary = PrimaryTracker(url, name, sentinels)
        await stack.enter_async_context(background(primary.follow()))
        yield primary


def fails_over(redis: Redis) -> bool:
    """Whether a replica is known to take over if a server fails."""
    return type(redis) is Cluster or "primary" in redis.connection_pool.connection_kwargs


def _parse_cache_url(url: str) -> tuple[str, list[Address], str, dict[str, Any]]:
    """Split a Redis URL into its mode, servers, Sentinel primary name and connection options.

    The mode is `sentinel` or `cluster`, as in `redis+cluster://`. For a plain URL, only the options are set.
    """
    scheme, _, kind = url.partition("://")[0].partition("+")
    variable = name_variable("TIDINGS_CACHE_URL")
    if fault := find_url_fault(url):
        raise SettingsError(f"{variable} is malformed ({fault}): for example redis://:password@cache:6379/0")
    if not kind:
        return "", [], "", dict(parse_url(url))
    with suppress(ValueError):  # its text may quote a part of the password
        parts = urlsplit(url)
        login, _, hosts = parts.netloc.rpartition("@")
        name, _, database = parts.path[1:].partition("/") if kind == "sentinel" else ("", "", parts.path[1:])
        port = 26379 if kind == "sentinel" else 6379
        named = [urlsplit(f"//{host}") for host in hosts.split(",")]
        servers = [(one.hostname, one.port or port) for one in named if one.hostname]
        options = dict(parse_url(f"{scheme}://{login}@/{database}?{parts.query}"))
        if servers and (name if kind == "sentinel" else not options.get("db")):
            return kind, servers, unquote(name), options
    path = "/name, with the name of the primary" if kind == "sentinel" else ", without a database"
    raise SettingsError(f"{variable} must have the form {scheme}+{kind}://host:port,host:port{path}")


async def _close_client(redis: Redis) -> None:
    with suppress(*UNREACHABLE):  # a slow server may not confirm the end of a TLS connection in time
        await redis.aclose()


async def _delete_key(key: str, connection: Connection) -> None:
    await connection.send_command("DEL", key)
    await connection.read_response()


class _DedicatedClient(Redis):
    """A Redis client that sends all commands over its own connection, and stays closed after `aclose`.

    It replaces redis-py's single-connection mode, which needs twice the CPU time and an extra asyncio task
    that delays each command.
    """

    def __init__(self, pool: ConnectionPool) -> None:
        super().__init__(connection_pool=pool)
        self._seconds = pool.connection_kwargs.get("socket_timeout")
        options: dict[str, Any] = {**pool.connection_kwargs, "socket_timeout": None}
        self._own: Connection | None = cast("Connection", pool.connection_class(**options))
        self._lock = asyncio.Lock()

    async def execute_command(self, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - as the library has it
        async with self._lock:
            if (own := self._own) is None:
                raise RedisError("The client is closed")
            return await own.retry.call_with_retry(
                partial(self._send_command, own, args, options), lambda _: own.disconnect()
            )

    async def _send_command(
        self, own: Connection, args: tuple[Any, ...], options: Mapping[str, Any]
    ) -> object:
        try:
            async with asyncio.timeout(self._seconds):
                await own.send_packed_command(
                    [hiredis.pack_command((*args[0].split(), *args[1:]))], check_health=False
                )
                return await self.parse_response(own, args[0], **options)
        except TimeoutError:
            raise RedisTimeoutError("Timeout reading from Redis") from None

    async def aclose(self, close_connection_pool: bool | None = None) -> None:  # noqa: FBT001 - as above
        own = self._own
        self._own = None
        if own is not None:
            async with self._lock:  # a command may be connecting
                await own.disconnect(nowait=True)
        await super().aclose(close_connection_pool)


class _OverflowingClient(_DedicatedClient):
    """A Redis client that uses its own connection if that is free, and otherwise one from the pool."""

    async def execute_command(self, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - as the library has it
        if self._lock.locked():
            return await Redis.execute_command(self, *args, **options)  # type: ignore[no-untyped-call] # not in the stubs
        return await super().execute_command(*args, **options)

    async def _send_command(
        self, own: Connection, args: tuple[Any, ...], options: Mapping[str, Any]
    ) -> object:
        if own.is_connected and await _is_unusable(own):
            await own.disconnect(nowait=True)
        return await super()._send_command(own, args, options)


async def _is_unusable(connection: Connection) -> bool:
    """Whether the server has closed an idle connection, or has sent something that was not asked for."""
    try:
        return await connection.can_read()
    except UNREACHABLE:
        return True


@asynccontextmanager
async def dedicated_connection(redis: Redis, *, like_pool: bool = False) -> AsyncIterator[Redis]:
    """A client with a connection of its own, for frequent calls that are made one after the other.

    Taking a connection from the pool for each call needs about as much of the processor as the call. The
    first call after the server closed the connection fails, and so does every call after the block.

    With `like_pool`, a closed connection is replaced before the call, and concurrent calls use the pool.
    """
    if type(redis) is Cluster:  # it has one connection to each node
        yield redis
        return
    own = (_OverflowingClient if like_pool else _DedicatedClient)(redis.connection_pool)
    try:
        yield own
    finally:
        await own.aclose()


def report_cache_error(call: str, error: Exception) -> None:
    CACHE_ERRORS.labels(call).inc()
    log_redis_failure("cache_unavailable", error, call=call)
