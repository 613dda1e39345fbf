"""Limits on a provider's use, per second and per day. Redis counts for all workers together."""

import asyncio
from collections.abc import Collection
from time import monotonic
from typing import cast

import structlog
from prometheus_client import Counter, Histogram
from redis.asyncio import Redis
from redis.exceptions import RedisError

from tidings.contracts.allowances import RANKED, reserve_note, share_of
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.providers import BudgetLeft
from tidings.delivery.providers_file import ProviderConfig
from tidings.kit.redis_servers import redis_reason

LONGEST_PATIENCE = 30.0
"""Seconds that a message waits in its worker for a place in the budget, which holds back the queue."""
BURST_SECONDS = 0.1
"""This part of a second's budget may be used at once, so no second exceeds the budget by more than a
tenth."""
_KEPT_SECONDS = 2 * 86400
_LOG_EVERY = 1.0

# The generic cell rate algorithm: `free` is the time of the next place at an even pace, and a place can be
# used `slack` seconds earlier. All workers share the clock of Redis. Each priority has its own next place,
# which only higher priorities and itself move. `ahead` counts the places that were taken before those of a
# lower priority, which then move by as many.
_RESERVE = """
local time = redis.call('TIME')
local now = tonumber(time[1]) + tonumber(time[2]) / 1000000
local interval, slack = tonumber(ARGV[1]), tonumber(ARGV[2])
local share, patience, reserves = tonumber(ARGV[3]), tonumber(ARGV[4]), ARGV[6] == '1'
local lane = tonumber(ARGV[7])
local frees, aheads = {'free:critical', 'free:normal', 'free'}, {'', 'ahead:normal', 'ahead:bulk'}
local state = redis.call('HMGET', KEYS[1], frees[lane], 'day', 'count', aheads[lane])
local today = math.floor(now / 86400)
local count = 0
if state[2] and tonumber(state[2]) == today then count = tonumber(state[3]) end
if share > 0 and count >= share then
  return {'day', string.format('%.6f', (today + 1) * 86400 - now), count}
end
local free = now
if state[1] then free = math.max(now, tonumber(state[1])) end
local wait = math.max(0, free - slack - now)
if wait > patience then return {'second', string.format('%.6f', wait)} end
if reserves then
  for other = lane, #frees do
    local next = math.max(now, tonumber(redis.call('HGET', KEYS[1], frees[other]) or 0))
    redis.call('HSET', KEYS[1], frees[other], string.format('%.6f', next + interval))
    if other > lane then redis.call('HINCRBY', KEYS[1], aheads[other], 1) end
  end
  redis.call('HSET', KEYS[1], 'day', today, 'count', count + 1)
  redis.call('EXPIRE', KEYS[1], ARGV[5])
end
return {'reserved', string.format('%.6f', wait), state[4] or '0'}
"""

WAITED = Histogram(
    "tidings_budget_wait_seconds",
    "Time that messages wait in a worker for a provider's budget",
    ["channel", "provider"],
    buckets=(0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30),
)
UNCHECKED = Counter(
    "tidings_budget_unchecked_total",
    "Sends without a check of the budget, because Redis did not respond",
    ["channel", "provider"],
)

log = structlog.get_logger(__name__)


class Budgets:
    """Creates the budgets of one channel's providers."""

    def __init__(self, redis: Redis, channel: Channel) -> None:
        self._redis = redis
        self._channel = channel

    def of(self, name: str, config: ProviderConfig, lanes: Collection[Priority] = RANKED) -> "Budget":
        """The budget of a provider that is in these `lanes`."""
        return Budget(self._redis, self._channel, name, config, lanes)


class Budget:
    """One provider's budget. A place counts for the day even if the provider then rejects the message."""

    def __init__(
        self,
        redis: Redis,
        channel: Channel,
        provider: str,
        config: ProviderConfig,
        lanes: Collection[Priority],
    ) -> None:
        self._redis = redis
        self._script = redis.register_script(_RESERVE)
        self._key = f"budget:{channel}:{provider}"
        self._labels = (channel, provider)
        self._per_second = config.per_second
        self._per_day = config.per_day
        self._spent_until = dict.fromkeys(RANKED, 0.0)
        self._log_from = 0.0
        self.lanes = [one for one in RANKED if one in lanes]
        """The priorities that share the budget, the highest first."""
        self.shares = {one: share_of(config.per_day, one, lanes) for one in RANKED} if config.per_day else {}
        """How much of the day each priority may fill; empty without a daily budget."""
        self.words = dict.fromkeys(RANKED, "")
        """The budget that each priority used up last, for people."""

    @property
    def is_limited(self) -> bool:
        """Whether the provider has any limit."""
        return self._per_second is not None or self._per_day is not None

    def wait(self, priority: Priority) -> float:
        """Seconds until it is worth asking again, as far as this process knows."""
        return max(0.0, self._spent_until[priority] - monotonic())

    async def enter(self, patience: float, priority: Priority) -> bool:
        """Wait for a place. False: it would take more than `patience` seconds.

        If messages with a higher priority come meanwhile, this takes longer.
        """
        place = await self._reserve(patience, priority)
        if place is None:
            return False
        wait, ahead = place
        while wait > 0:
            await asyncio.sleep(wait)
            before, ahead = ahead, await self._ahead(priority, ahead)
            wait = (ahead - before) * self._interval
        return True

    async def reserve(
        self, patience: float, priority: Priority = Priority.BULK, *, dry_run: bool = False
    ) -> float | None:
        """Reserve a place. Returns the seconds to wait for it, or None if that is more than `patience`.

        A `dry_run` reserves nothing. Without Redis there is always a place, which is counted and logged.
        """
        place = await self._reserve(patience, priority, dry_run=dry_run)
        return None if place is None else place[0]

    @property
    def _interval(self) -> float:
        return 1 / self._per_second if self._per_second else 0.0

    async def _ahead(self, priority: Priority, known: int) -> int:
        """How many places higher priorities have taken before those of this one."""
        if priority is Priority.CRITICAL:
            return known
        try:
            found = await self._redis.hget(self._key, f"ahead:{priority}")
        except (RedisError, OSError, TimeoutError) as error:
            self._unchecked(error)
            return known
        return max(known, int(found or 0))

    async def _reserve(
        self, patience: float, priority: Priority, *, dry_run: bool = False
    ) -> tuple[float, int] | None:
        """The seconds to wait for a place, and how many were taken before it by higher priorities."""
        if not self.is_limited:
            return 0.0, 0
        interval = self._interval
        slack = max(0.0, BURST_SECONDS - interval) if interval else 0.0
        try:
            answer = await self._script(
                keys=[self._key],
                args=[
                    *(interval, slack, self.shares.get(priority, 0), patience, _KEPT_SECONDS),
                    *(int(not dry_run), RANKED.index(priority) + 1),
                ],
            )
        except (RedisError, OSError, TimeoutError) as error:
            self._unchecked(error)
            return 0.0, 0
        verdict, seconds, *count = cast("list[bytes]", answer)
        if verdict == b"reserved":
            if not dry_run:
                WAITED.labels(*self._labels).observe(float(seconds))
            return float(seconds), int(count[0])
        if verdict == b"day":
            self._note_day_spent(int(count[0]), float(seconds))
        else:
            self._note_second_spent(priority, float(seconds))
        return None

    async def left(self) -> BudgetLeft | None:
        """The rest of the budget for all workers; None without a limit, or without Redis."""
        if not self.is_limited:
            return None
        try:
            async with self._redis.pipeline(transaction=False) as pipe:
                pipe.time()
                pipe.hmget(self._key, "free", "day", "count")
                (seconds, microseconds), (free, day, count) = await pipe.execute()
        except (RedisError, OSError, TimeoutError):
            return None
        moment = seconds + microseconds / 1e6
        taken = min(1.0, max(0.0, float(free or 0) - moment))
        used = int(count) if day is not None and int(day) == int(moment // 86400) else 0
        return BudgetLeft(
            per_second=self._per_second,
            left_this_second=None if self._per_second is None else round(self._per_second * (1 - taken), 2),
            per_day=self._per_day,
            left_today=None if self._per_day is None else max(0, self._per_day - used),
            left_today_for={one: max(0, share - used) for one, share in self.shares.items()},
        )

    def _note_day_spent(self, used: int, seconds: float) -> None:
        per_day = self._per_day or 0
        words = f"its budget of {per_day} a day is spent{reserve_note(per_day, used)}"
        for priority, share in self.shares.items():
            if used >= share:
                self.words[priority] = words
                self._spent_until[priority] = monotonic() + seconds

    def _note_second_spent(self, priority: Priority, seconds: float) -> None:
        self.words[priority] = f"its budget of {self._per_second:g} a second is spent"
        self._spent_until[priority] = monotonic() + max(0.0, seconds - LONGEST_PATIENCE)

    def _unchecked(self, error: Exception) -> None:
        UNCHECKED.labels(*self._labels).inc()
        if monotonic() >= self._log_from:
            self._log_from = monotonic() + _LOG_EVERY
            log.warning("budget_unchecked", provider=self._labels[1], error=redis_reason(error))
