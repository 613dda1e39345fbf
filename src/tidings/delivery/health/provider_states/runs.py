"""Keeps the runs of rejections in Redis, because their suppressions outlast the run and the worker."""

from collections.abc import Iterable
from datetime import timedelta
from typing import Final, cast

import msgspec
from redis.asyncio import Redis

from tidings.contracts.codes import Channel
from tidings.contracts.providers import RejectionRun
from tidings.delivery.routing.calls import MAX_RUNS, CallLog
from tidings.kit.ids import now

KEPT_FOR: Final = timedelta(days=7)


class RunHistory:
    """The runs of rejections of one provider, from all workers. It raises the errors of Redis."""

    def __init__(self, redis: Redis, channel: Channel, provider: str, calls: CallLog) -> None:
        self._redis = redis
        self._key = f"rejection-runs:{channel}:{provider}"
        """A sorted set, in which the start of a run is its score and its identity."""
        self._calls = calls
        self._saved: set[RejectionRun] = set()

    async def save(self) -> None:
        """Store this worker's runs that are new or have grown."""
        own = set(self._calls.runs)
        if changed := own - self._saved:
            async with self._redis.pipeline(transaction=False) as pipe:
                for run in changed:
                    start = run.since.timestamp()
                    pipe.zremrangebyscore(self._key, start, start)
                    pipe.zadd(self._key, {msgspec.json.encode(run): start})
                pipe.zremrangebyrank(self._key, 0, -MAX_RUNS - 1)
                pipe.expire(self._key, KEPT_FOR)
                await pipe.execute()
            self._saved = own

    async def read(self) -> list[RejectionRun]:
        """The recent runs, newest first."""
        stored = cast("list[bytes]", await self._redis.zrange(self._key, 0, -1))
        runs = [*(msgspec.json.decode(one, type=RejectionRun) for one in stored), *self._calls.runs]
        by_start = {run.since: run for run in runs if run.until > now() - KEPT_FOR}
        return _join_overlapping(by_start.values())[::-1]


def _join_overlapping(runs: Iterable[RejectionRun]) -> list[RejectionRun]:
    """Join the runs that several workers have seen at the same time. The result is sorted by time."""
    joined: list[RejectionRun] = []
    for run in sorted(runs, key=lambda one: one.since):
        if joined and run.since <= joined[-1].until:
            earlier = joined[-1]
            last = max(earlier, run, key=lambda one: one.until)
            joined[-1] = msgspec.structs.replace(last, since=earlier.since, count=earlier.count + run.count)
        else:
            joined.append(run)
    return joined
