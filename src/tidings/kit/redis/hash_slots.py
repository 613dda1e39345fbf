"""Keys, scripts and checks that work on a single server, and across the slots of a cluster."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from redis.asyncio import Redis
from redis.exceptions import NoScriptError

from tidings.kit.redis.cluster import Cluster

_WHOLE = slice(None)


def with_hash_tag(redis: Redis, key: str, tag: slice = _WHOLE) -> str:
    """In a Redis cluster, put braces around the part `tag` of a key. Otherwise return the key unchanged.

    Keys with the same tag share a hash slot.
    """
    if type(redis) is not Cluster:  # `isinstance` is slow for these classes, and this runs for each key
        return key
    start, stop, _ = tag.indices(len(key))
    return f"{key[:start]}{{{key[start:stop]}}}{key[stop:]}"


class PerKeyScript:
    """A Redis Lua script that handles each of its keys independently, and is safe to repeat.

    It replies for each key, or not at all. A single server runs it once, and a cluster once for each slot.
    """

    def __init__(self, redis: Redis, text: str) -> None:
        self._redis = redis
        self._execute: Callable[..., Awaitable[Any]] = redis.execute_command
        self._script = redis.register_script(text)

    async def __call__(
        self,
        keys: Sequence[str],
        shared: Sequence[Any],
        own: Sequence[Any] = (),
        into: list[Any] | None = None,
    ) -> list[Any]:
        """Run the script for `keys`. Its arguments are `shared`, then an equal part of `own` for each key."""
        if type(self._redis) is not Cluster:
            try:  # the library's own way costs each call several microseconds more
                replies = await self._execute("EVALSHA", self._script.sha, len(keys), *keys, *shared, *own)
            except NoScriptError:
                replies = await self._script(keys, [*shared, *own])
            return replies or []
        each = len(own) // len(keys)

        def command(some: list[int]) -> Sequence[Any]:
            theirs = (value for one in some for value in own[one * each : (one + 1) * each])
            return "EVALSHA", self._script.sha, len(some), *(keys[one] for one in some), *shared, *theirs

        return await self._redis.for_each(keys, command, into)


async def primaries(redis: Redis) -> list[Redis]:
    """A client for each server that accepts writes."""
    return list((await redis.primaries()).values()) if type(redis) is Cluster else [redis]


async def check_writes(redis: Redis) -> None:
    """Check that each Redis primary can run a Lua script that writes, and raise otherwise.

    Without a cluster, the script writes keys of different hash slots. This detects a sharded Redis that
    presents itself as a single server, but rejects such scripts.
    """
    keys = list(await redis.primaries()) if type(redis) is Cluster else ["check:first", "check:second"]
    script = "for _, key in ipairs(KEYS) do redis.call('set', key, '1', 'ex', '1') end"
    await PerKeyScript(redis, script)(keys, ())
    # If Redis 6.2 has too few replicas, it only rejects writes outside of scripts.
    for key in keys if type(redis) is Cluster else keys[:1]:
        await redis.set(key, "1", ex=1)
