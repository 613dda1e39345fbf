"""Supports Redis servers that fail over behind their address, recognises servers, and explains errors."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from redis.asyncio import Connection, Redis, SSLConnection
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff
from redis.exceptions import (
    MasterDownError,
    NoScriptError,
    ReadOnlyError,
    RedisError,
    ResponseError,
    TryAgainError,
)

from tidings.kit.settings import SettingsError, name_variable
from tidings.kit.telemetry.failures import CallKind

Address = tuple[str, int]

UNREACHABLE = (RedisError, OSError, TimeoutError)
"""The errors of a call to Redis that has failed."""
REDIS_CALLS = CallKind(
    "cache",
    "redis calls",
    "Redis rejects calls, so notifications may be sent twice, and limits may not count",
    "Give Redis free memory, disk space, and the replicas that min-replicas-to-write requires. "
    "Its URL must lead to a primary, or begin with "
    "redis+sentinel:// for Sentinel or redis+cluster:// for shards. With TLS, write rediss instead of redis. "
    "Its user must be able to run scripts",
)
MIN_CLIENTS = 20
"""The clients that Redis must allow for one `tidings serve`."""
CLIENTS_NEEDED = f"Tidings needs {MIN_CLIENTS} clients for one copy, and {2 * MIN_CLIENTS} during a deploy"
_SCRIPT_PREFIX = re.compile(r"^Error running script .*@user_script: ?\d+: -?")
"""Redis 6.2 puts this before the error of a command in a script."""
_OTHER_MODES = {
    b"cluster": "a node of a Redis Cluster. Write it as {scheme}+cluster://host:6379,host:6379",
    b"sentinel": "a Sentinel, which stores no data. "
    "Write it as {scheme}+sentinel://host:26379,host:26379/name, with the name of the primary",
}


def redis_reason(error: Exception) -> str:
    """The reason that Redis or the connection gave, without the values of the command.

    The `repr` of an error of redis-py only contains its class. Then no log would say whether the disk of
    Redis is full, a certificate has expired, or the server is down.
    """
    # If a command belongs to a pipeline, redis-py adds it in front, and the reason is part of a tuple.
    command, _, reason = str(error).rpartition("of pipeline caused error: ")
    if command:
        reason = reason.strip("(),\"'")
    reason = _SCRIPT_PREFIX.sub("", reason).strip()
    # Redis adds the values of unknown commands, and the line of a script.
    return reason.partition(", with args")[0].partition(" script: ")[0] or type(error).__name__


class FailoverRetry(Retry):
    """Repeats a command on a new connection if the server rejected it as a replica. Nothing else is repeated.

    After a failover, the old primary may keep its connections. It still responds on them, but rejects writes,
    and may reject reads until it has caught up. Every command passes here, so rejections are counted here.
    """

    def __init__(self) -> None:
        super().__init__(NoBackoff(), retries=0)

    async def call_with_retry[T](
        self,
        do: Callable[[], Awaitable[T]],
        fail: Callable[..., Any],
        is_retryable: Callable[[Exception], bool] | None = None,
        with_failure_count: bool = False,  # noqa: FBT001, FBT002 - as the library has it
    ) -> T:
        """Return the result of `do`.

        `fail` closes the connection, and the next call of `do` opens another.
        """
        try:
            return await super().call_with_retry(do, fail, is_retryable, with_failure_count)
        except ResponseError as error:
            count_rejection(error)
            if not _is_replica_error(error):
                raise
            await (fail(error, 1) if with_failure_count else fail(error))
        return await super().call_with_retry(do, fail, is_retryable, with_failure_count)


def count_rejection(error: ResponseError) -> None:
    """Count a command that Redis rejected, so that `tidings doctor` can report the problem.

    NOSCRIPT and TRYAGAIN do not count, because the client only has to load a script or retry.
    """
    if not isinstance(error, NoScriptError | TryAgainError):
        REDIS_CALLS.failed(redis_reason(error), outage=_is_replica_error(error))


def on_new_server(act: Callable[[Connection], Awaitable[None]]) -> Callable[[Connection], Awaitable[None]]:
    """Create a Redis connect hook that calls `act` at the first connection and after a restart or failover.

    Use it as a pool's `redis_connect_func`.
    """
    last_server: list[bytes] = []

    async def connect(connection: Connection) -> None:
        await connection.on_connect()
        server = []
        with suppress(ResponseError):  # a server that does not identify itself always counts as new
            await connection.send_command("INFO")
            server = re.findall(rb"\n(?:run_id|role|master_replid):(\w+)", await connection.read_response())
        if len(server) < 3 or server != last_server:  # noqa: PLR2004 - the three fields
            await act(connection)
            last_server[:] = server

    return connect


async def require_standalone_server(redis: Redis, *, seconds: float) -> None:
    """Check that Redis runs in standalone mode. A server that does not respond passes.

    Raises:
        SettingsError: it is a Sentinel or a node of a cluster, which need another kind of URL.
    """
    try:
        async with asyncio.timeout(seconds):
            hello = await redis.execute_command("HELLO")  # type: ignore[no-untyped-call] # not in the stubs
    except UNREACHABLE:
        return
    fields = hello if isinstance(hello, dict) else dict(zip(hello[::2], hello[1::2], strict=False))
    if other := _OTHER_MODES.get(fields.get(b"mode", b"")):
        scheme = "rediss" if issubclass(redis.connection_pool.connection_class, SSLConnection) else "redis"
        raise SettingsError(f"{name_variable('TIDINGS_CACHE_URL')} leads to {other.format(scheme=scheme)}")


def _is_replica_error(error: ResponseError) -> bool:
    # For scripts, Redis 6 reports this inside another error.
    return isinstance(error, ReadOnlyError | MasterDownError) or "READONLY" in str(error)
