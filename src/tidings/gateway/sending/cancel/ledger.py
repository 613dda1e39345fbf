"""The gateway's side of the delivery ledger. It bars notifications that no worker has begun to send."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, nullcontext
from typing import Final
from uuid import UUID

import structlog
from redis.asyncio import Redis
from redis.exceptions import RedisError

from tidings.contracts.ledger import CANCELLED, CANCELLED_SECONDS, WORKERS_HERE, ledger_key
from tidings.kit.cache import open_redis
from tidings.kit.redis_servers import redis_reason

AT_ONCE: Final = 100
"""Number of notifications in one call, so that no call blocks Redis for long."""

log = structlog.get_logger(__name__)

# Any other field in the hash is an address or device that a worker is sending to, or has sent to.
_BAR = """
local here, cancelled, kept = unpack(ARGV)
if redis.call('EXISTS', here) == 0 then return {} end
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


class CancelLedger:
    """The delivery ledger, as gateways use it. Without Redis, it cannot decide anything."""

    def __init__(self, redis: Redis | None) -> None:
        self._script = None if redis is None else redis.register_script(_BAR)

    async def bar(self, ids: Sequence[UUID]) -> dict[UUID, bool]:
        """Bar notifications from being sent, permanently. Repeating it is harmless.

        Returns: for each id, True if it is barred, and False if a worker was first. Ids are missing if the
        ledger cannot tell, because Redis is not responding or no worker has ever used it.
        """
        decisions: dict[UUID, bool] = {}
        for start in range(0, len(ids), AT_ONCE):
            some = ids[start : start + AT_ONCE]
            answers = await self._ask(some)
            if not answers:
                break
            decisions |= {one: answer == 1 for one, answer in zip(some, answers, strict=True)}
        return decisions

    async def _ask(self, ids: Sequence[UUID]) -> list[int]:
        if self._script is None:
            return []
        try:
            answers: list[int] = await self._script(
                keys=[ledger_key(one) for one in ids], args=[WORKERS_HERE, CANCELLED, CANCELLED_SECONDS]
            )
        except (RedisError, OSError, TimeoutError) as error:
            log.warning("cancels_undecided", count=len(ids), error=redis_reason(error))
            return []
        if not answers:
            log.warning("cancels_undecided", count=len(ids), error="No worker keeps its ledger in this Redis")
        return answers


@asynccontextmanager
async def open_cancel_ledger(cache_url: str | None) -> AsyncIterator[CancelLedger]:
    """Connect while the block runs. Without a `cache_url`, notifications that are due cannot be cancelled."""
    async with nullcontext() if cache_url is None else open_redis(cache_url) as redis:
        yield CancelLedger(redis)
