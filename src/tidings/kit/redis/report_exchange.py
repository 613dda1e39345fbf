"""Reports that processes share through Redis. Each has its own key, which expires."""

from contextlib import suppress
from time import time
from typing import cast

import msgspec
from redis.asyncio import Redis

from tidings.kit.redis.cluster import Cluster

_FORGOTTEN_SECONDS = 3600.0
_LIST_AGAIN_SECONDS = 600.0


class ReportExchange[R: msgspec.Struct]:
    """Shares status reports of one `kind` between processes through Redis, whose errors it raises.

    A report is valid for `seconds` after it was written, so that a killed process is soon forgotten.
    """

    def __init__(self, redis: Redis, key_prefix: str, kind: type[R], *, seconds: int) -> None:
        self._redis = redis
        self._names = key_prefix
        """A sorted set of the names. A search for keys by pattern would read everything in Redis."""
        self._kind = kind
        self._seconds = seconds
        self._listed_at: dict[str, float] = {}

    async def put(self, name: str, report: R, *, seconds: int | None = None) -> None:
        """Replace the last report with this name."""
        moment = time()
        key = self._build_report_key(name)
        body = msgspec.json.encode(report)
        seconds = seconds or self._seconds
        is_listed = 0 <= moment - self._listed_at.get(name, 0) < _LIST_AGAIN_SECONDS
        # A single server loses the name together with the report. A cluster may lose either.
        can_skip_list = is_listed and type(self._redis) is not Cluster
        if can_skip_list and await self._redis.set(key, body, ex=seconds, xx=True):
            return
        async with self._redis.pipeline(transaction=False) as pipe:
            pipe.set(key, body, ex=seconds)
            pipe.zadd(self._names, {name: moment})
            pipe.zremrangebyscore(self._names, "-inf", moment - _FORGOTTEN_SECONDS)
            pipe.expire(self._names, int(_FORGOTTEN_SECONDS))
            await pipe.execute()
        self._listed_at[name] = moment

    async def withdraw(self, name: str) -> None:
        """Delete a report, because its process ends."""
        await self._redis.delete(self._build_report_key(name))
        await self._redis.zrem(self._names, name)

    async def read(self) -> list[R]:
        """The last report of every process."""
        names = cast("list[bytes]", await self._redis.zrange(self._names, 0, -1))
        if not names:
            return []
        found = await self._redis.mget([self._build_report_key(name.decode()) for name in names])
        reports = []
        for report in filter(None, cast("list[bytes | None]", found)):
            # If it is from another release, that process is not counted until it is replaced.
            with suppress(msgspec.DecodeError):
                reports.append(msgspec.json.decode(report, type=self._kind))
        return reports

    def _build_report_key(self, name: str) -> str:
        return f"{self._names}:{name}"
