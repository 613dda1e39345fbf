"""The gateway's side of the delivery ledger. It bars notifications that no worker has begun to send."""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, nullcontext
from datetime import datetime, timedelta
from functools import partial
from typing import Final, cast
from uuid import UUID

from redis.asyncio import Redis

from tidings.contracts.ledger import (
    CANCELLED,
    CANCELLED_SECONDS,
    LEASES,
    LEDGER_TAG,
    REPLACED,
    STOPPED,
    WORKERS_HERE,
    ledger_key,
    losses_key,
)
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.cluster import Cluster
from tidings.kit.redis.hash_slots import PerKeyScript, check_writes, with_hash_tag
from tidings.kit.redis.servers import UNREACHABLE, redis_reason
from tidings.kit.telemetry.outages import log_outage

AT_ONCE: Final = 100
"""Number of notifications in one call, so that no call blocks Redis for long."""
REDELIVERY_TIME: Final = timedelta(seconds=30)
"""How long other workers may need to take over the messages of one that has died."""


# Any other field in the hash is an address or device that a worker is sending to, or has sent to.
_BAR = """
local cancelled, kept = unpack(ARGV)
local answers = {}
for index, key in ipairs(KEYS) do
  if redis.call('HLEN', key) > redis.call('HEXISTS', key, cancelled) then
    answers[index] = 0
  else
    redis.call('HSET', key, cancelled, '1')
    redis.call('EXPIRE', key, kept)
    answers[index] = 1
  end
end
return answers
"""
# The claim of a worker that has died is a send with an unknown outcome, too. The entry of a replaced digest
# only looks like one: that digest was never sent, and its events would be lost if it failed.
_STOP = f"""
local stopped, kept, dead = unpack(ARGV)
local answers = {{}}
for index, key in ipairs(KEYS) do
  answers[index] = redis.call('EXISTS', key) - redis.call('HEXISTS', key, '{REPLACED}')
  for _, entry in ipairs(redis.call('HVALS', key)) do
    local owner = string.match(entry, '^sending (%S+)')
    if not owner then
      if string.sub(entry, 1, 7) ~= 'unsure ' then answers[index] = 0 end
    elseif not string.find(dead, owner, 1, true) then
      answers[index] = (type(answers[index]) == 'string' and answers[index] or '') .. ' ' .. owner
    end
  end
  if answers[index] == 1 then
    redis.call('HSET', key, stopped, 'unsure 0 ' .. stopped)
    redis.call('EXPIRE', key, kept)
  end
end
return answers
"""


class CancelLedger:
    """Marks notifications as cancelled in the delivery ledger in Redis, which workers check before sending.

    Without Redis, nothing is marked, and the methods return empty results.
    """

    def __init__(self, redis: Redis | None) -> None:
        self._redis = redis

    async def bar(
        self, ids: Sequence[UUID], due_at: Mapping[UUID, datetime] | None = None
    ) -> dict[UUID, bool]:
        """Mark notifications as cancelled in Redis, so that no worker ever sends them. Repeating is harmless.

        Returns True for each marked id, and False if a worker has already begun to send it. An id is left out
        if that is unknown: Redis is not responding, no worker has ever used it, or it has recently lost its
        data. The last case only affects ids whose time in `due_at` is before the loss: their worker may have
        begun to send, and died with Redis.
        """
        if self._redis is None or not ids:
            return {}
        try:
            began_at = await _read_ledger_start(self._redis)
        except UNREACHABLE as error:
            log_outage("cancels_undecided", error=redis_reason(error))
            return {}
        if due_at and began_at and began_at + REDELIVERY_TIME > now():
            ids = [one for one in ids if due_at[one] >= began_at]
        return await self._run_in_batches(partial(_mark_cancelled, began_at), ids)

    async def stop_retries(self, ids: Sequence[UUID]) -> list[UUID]:
        """Stop the retries of notifications whose earlier send may have arrived; returns the stopped ids.

        They do not count as cancelled, because the recipient may have them. A worker ends them when their
        next attempt is due.
        """
        decisions = await self._run_in_batches(_mark_retries_stopped, ids)
        return [one for one in decisions if decisions[one]]

    async def _run_in_batches(
        self, decide: Callable[[Redis, list[str]], Awaitable[Sequence[int]]], ids: Sequence[UUID]
    ) -> dict[UUID, bool]:
        """Run a script on the ledger entries of `ids`. Ids are missing if Redis could not decide."""
        decisions: dict[UUID, bool] = {}
        redis = self._redis
        if redis is None:
            return decisions
        for some in in_chunks(ids, AT_ONCE):
            why = "No worker keeps its ledger in this Redis"
            keys = [with_hash_tag(redis, ledger_key(one), LEDGER_TAG) for one in some]
            try:
                if type(redis) is Cluster:  # if any node fails, workers send without claims on all nodes
                    await check_writes(redis)
                responses = await decide(redis, keys)
            except UNREACHABLE as error:
                responses = []
                why = redis_reason(error)
            if not responses:
                log_outage("cancels_undecided", error=why)
                break
            decisions |= {one: response == 1 for one, response in zip(some, responses, strict=True)}
        return decisions


async def _read_ledger_start(redis: Redis) -> datetime | None:
    """Read the time since which the delivery ledger in Redis is complete; None if no worker has noted it.

    Earlier records may have been lost. In a Redis cluster, the latest time of all primaries counts.
    """
    marks = [WORKERS_HERE]
    if type(redis) is Cluster:
        marks = cast("bytes", await redis.get(WORKERS_HERE) or b"").decode().split()
    times = [cast("bytes | None", await redis.hget(losses_key(mark), "began_at")) for mark in marks]
    return max((datetime.fromisoformat(one.decode()) for one in times if one), default=None)


async def _is_used_by_workers(redis: Redis) -> bool:
    marks = cast("bytes | None", await redis.get(WORKERS_HERE))
    return marks is not None and (type(redis) is not Cluster or all(await redis.mget(marks.decode().split())))


async def _mark_cancelled(began_at: datetime | None, redis: Redis, keys: list[str]) -> Sequence[int]:
    if not await _is_used_by_workers(redis):
        return []
    responses = await PerKeyScript(redis, _BAR)(keys, [CANCELLED, CANCELLED_SECONDS])
    if await _is_used_by_workers(redis) and await _read_ledger_start(redis) == began_at:
        return responses
    # Redis was emptied just now, so the script may have missed sends.
    # The script cannot check that itself, because those keys have other slots in a cluster.
    for key in keys:
        await redis.hdel(key, CANCELLED)
    return []


async def _mark_retries_stopped(redis: Redis, keys: list[str]) -> Sequence[int]:
    # In a cluster, the script cannot see leases. So it first names the owners, and then gets the dead ones.
    script = PerKeyScript(redis, _STOP)
    responses = await script(keys, [STOPPED, CANCELLED_SECONDS, ""])
    owners = list({owner for one in responses if isinstance(one, bytes) for owner in one.decode().split()})
    if owners:
        leases = await redis.mget([LEASES + owner for owner in owners])
        dead = [owner for owner, lease in zip(owners, leases, strict=True) if lease is None]
        if dead:
            responses = await script(keys, [STOPPED, CANCELLED_SECONDS, " ".join(dead)])
    return responses


@asynccontextmanager
async def open_cancel_ledger(cache_url: str | None) -> AsyncIterator[CancelLedger]:
    """Open the Redis ledger, through which workers learn of cancelled notifications, for the block.

    Without `cache_url`, the URL of Redis, notifications that are already due cannot be cancelled.
    """
    async with nullcontext() if cache_url is None else open_redis(cache_url) as redis:
        yield CancelLedger(redis)
