"""Limits on a provider's use, per second and per day. Redis counts for all workers together.

While Redis is down, these limits are not enforced, because the provider still enforces its own.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from functools import partial
from time import monotonic
from typing import Literal, NamedTuple

import msgspec
from prometheus_client import Counter, Histogram
from redis.asyncio import Redis

from tidings.contracts.allowances import RANKED, reserve_note, share_of
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.providers import BudgetLeft
from tidings.delivery.providers_file import ProviderConfig
from tidings.delivery.routing.batch_accumulator import BatchAccumulator
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.redis.outages import log_redis_failure
from tidings.kit.redis.servers import UNREACHABLE

MAX_BUDGET_WAIT = 30.0
"""Seconds that a message waits in its worker for a slot in the budget, which holds back the queue."""
BURST_SECONDS = 0.1
"""This part of a second's budget may be used at once, so no second exceeds the budget by more than a
tenth."""
_KEPT_SECONDS = 2 * 86400
_LOG_EVERY = 1.0

# The generic cell rate algorithm: `free` is the time of the next slot at an even pace, and a slot can be
# used `slack` seconds earlier. All workers share the clock of Redis. Each priority has its own next slot,
# which only higher priorities and itself move. `ahead` counts the slots that were taken before those of a
# lower priority, which then move by as many. If the provider counts any 24 hours, KEYS[2] lists the times of
# the newest sends. Otherwise a broadcast would take its share again at midnight, and use the reserves.
_RESERVE = """
local time = redis.call('TIME')
local now = tonumber(time[1]) + tonumber(time[2]) / 1000000
local interval, slack = tonumber(ARGV[1]), tonumber(ARGV[2])
local today = math.floor(now / 86400)
local kept = redis.call('HMGET', KEYS[1],
  'free:critical', 'free:normal', 'free', 'ahead:normal', 'ahead:bulk', 'day', 'count')
local function number(index) return tonumber(kept[index]) or 0 end
local function written(seconds) return string.format('%.6f', seconds) end
local free = {math.max(now, number(1)), math.max(now, number(2)), math.max(now, number(3))}
local ahead = {0, number(4), number(5)}
local count, changed = number(6) == today and number(7) or 0, false
local function reserve(lane, max_wait, share, counts, paced)
  local is_rolling = KEYS[2] and lane == #free and share > 0
  local oldest = is_rolling and tonumber(redis.call('LINDEX', KEYS[2], share - 1))
  if oldest and oldest + 86400 > now then return {'day', oldest + 86400 - now, share} end
  if share > 0 and count >= share then return {'day', (today + 1) * 86400 - now, count} end
  local wait = math.max(0, free[lane] - slack - now)
  if wait > max_wait then return {'second', wait, 0} end
  if counts then count = count + 1 end
  if counts and KEYS[2] then
    redis.call('LPUSH', KEYS[2], written(now))
    redis.call('LTRIM', KEYS[2], 0, ARGV[5])
    redis.call('EXPIRE', KEYS[2], ARGV[3])
  end
  if paced then
    for other = lane, #free do
      free[other] = free[other] + interval
      if other > lane then ahead[other] = ahead[other] + 1 end
    end
  end
  changed = changed or counts or paced
  return {'reserved', wait, ahead[lane]}
end
local answers = {}
for index, wanted in ipairs(cjson.decode(ARGV[4])) do answers[index] = reserve(unpack(wanted)) end
if changed then
  redis.call('HSET', KEYS[1], 'free:critical', written(free[1]), 'free:normal', written(free[2]),
    'free', written(free[3]), 'ahead:normal', ahead[2], 'ahead:bulk', ahead[3], 'day', today, 'count', count)
  redis.call('EXPIRE', KEYS[1], ARGV[3])
end
return cjson.encode(answers)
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


class _SlotRequest(NamedTuple):
    """A request to a provider's rate limiter in Redis to reserve one send within `max_wait` seconds.

    `lane` is the rank of the message's priority (1 is the highest). `share` is the daily limit for that
    priority; 0 means no limit. `counts` charges the send to the daily limit, and `paced` to the limit per
    second. With neither, the request only reads the limiter's state.
    """

    lane: int
    max_wait: float = _KEPT_SECONDS
    share: int = 0
    counts: bool = False
    paced: bool = False


class _Reservation(NamedTuple):
    """The rate limiter's response to a request for one send.

    If `verdict` is `reserved`, the send may start in `seconds`. `taken` is then a running count of sends with
    a higher priority; if it grows during the wait, this send must wait longer.

    Otherwise `verdict` names the limit that is used up for the next `seconds`. For `day`, `taken` is the
    number of today's sends.
    """

    verdict: Literal["reserved", "second", "day"]
    seconds: float
    taken: int


_RESERVATIONS = msgspec.json.Decoder(list[_Reservation])
_FREE = _Reservation("reserved", 0.0, 0)
_LANES = {priority: number for number, priority in enumerate(RANKED, start=1)}


class Budget:
    """Limits the sends through one provider, per second and per day, for all workers together.

    `lanes` are the message priorities that share the limits. A reserved send counts for the day even if the
    provider then rejects the message. Concurrent reservations share one call to Redis. A batch also waits
    for `pace_batch`, and can still grow meanwhile.
    """

    def __init__(
        self,
        redis: Redis,
        channel: Channel,
        provider: str,
        config: ProviderConfig,
        lanes: Collection[Priority] = RANKED,
        *,
        pace_batch: Callable[[Priority], Awaitable[None]] | None = None,
    ) -> None:
        self._extra_pace = pace_batch
        self._redis = redis
        self._script = redis.register_script(_RESERVE)
        self._calls = Batcher(self._run_script)
        self._batches = {one: BatchAccumulator(partial(self._pace_batch, one)) for one in RANKED}
        self._key = f"budget:{channel}:{provider}"
        self._keys = [self._key]
        if getattr(config, "has_rolling_day", False):
            self._keys.append(f"budget:{{{self._key}}}:times")  # in a cluster, both keys are on one node
        self._labels = (channel, provider)
        self._per_second = config.per_second
        self._per_day = config.per_day
        self.interval = 1 / config.per_second if config.per_second else 0.0
        """Seconds between two messages at an even pace."""
        self._spent_until = dict.fromkeys(RANKED, 0.0)
        self._log_from = 0.0
        self.lanes = [one for one in RANKED if one in lanes]
        """The priorities that share the budget, the highest first."""
        self.shares = {one: share_of(config.per_day, one, lanes) for one in RANKED} if config.per_day else {}
        """How much of the day each priority may fill; empty without a daily budget."""
        self.detail = dict.fromkeys(RANKED, "")
        """The budget that each priority used up last, for people."""

    @property
    def is_limited(self) -> bool:
        """Whether the provider has any limit."""
        return self._per_second is not None or self._per_day is not None

    def seconds_until_ready(self, priority: Priority) -> float:
        """Seconds until a used-up budget may have a slot again, as far as this process knows."""
        return max(0.0, self._spent_until[priority] - monotonic())

    async def acquire_slot(
        self, max_wait: float, priority: Priority, batch_size: int = 1, *, is_counted: bool = False
    ) -> bool:
        """Wait until the budget allows a send. False if that would take more than `max_wait` seconds.

        If messages with a higher priority come meanwhile, this takes longer. Up to `batch_size` messages
        share a request, and so one slot of the limit per second. They continue together, and each counts for
        the day, unless it `is_counted` already.
        """
        if batch_size == 1 and not self.is_limited:
            return True
        share = 0 if is_counted else self.shares.get(priority, 0)
        request = _SlotRequest(
            _LANES[priority], max_wait, share, counts=not is_counted, paced=batch_size == 1
        )
        reservation = await self._reserve_slot(request, priority)
        if reservation is None:
            return False
        if batch_size == 1:
            await self._wait_for_slot(reservation, priority)
        else:
            await self._batches[priority].join(batch_size)
        return True

    async def pace(self, priority: Priority) -> None:
        """Wait until the limit per second allows an extra request to the provider, such as a batch's retry.

        The daily limit is not charged, because the messages are already counted. If the wait would exceed
        `MAX_BUDGET_WAIT`, this returns immediately and the request goes over the limit: retrying a batch can
        reveal that it has arrived, which keeps its messages from being sent twice.
        """
        if self._per_second is not None:
            await self.acquire_slot(MAX_BUDGET_WAIT, priority, is_counted=True)

    async def reserve(
        self, max_wait: float, priority: Priority = Priority.BULK, *, dry_run: bool = False
    ) -> float | None:
        """Reserve one send within the provider's rate limits, and return the seconds to wait for it.

        Returns None if the wait would exceed `max_wait`, or the daily limit is used up. A `dry_run` reserves
        nothing. If Redis is down, the send is allowed unchecked, which a metric and the log record.
        """
        share = self.shares.get(priority, 0)
        request = _SlotRequest(_LANES[priority], max_wait, share, counts=not dry_run, paced=not dry_run)
        reservation = await self._reserve_slot(request, priority)
        return None if reservation is None else reservation.seconds

    async def _reserve_slot(self, request: _SlotRequest, priority: Priority) -> _Reservation | None:
        """Reserve a slot in Redis. If there is none, remember until when the budget is used up."""
        if not self.is_limited:
            return _FREE
        reservation = await self._request_slot(request)
        if reservation.verdict == "reserved":
            return reservation
        if reservation.verdict == "day":
            self._note_day_spent(reservation.taken, reservation.seconds)
        else:
            self._note_second_spent(priority, reservation.seconds)
        return None

    async def _pace_batch(self, priority: Priority) -> None:
        """Wait until the limit per second allows the request of a batch."""
        if self._extra_pace is not None:
            await self._extra_pace(priority)
        if self._per_second is not None:
            await self._wait_for_slot(
                await self._request_slot(_SlotRequest(_LANES[priority], paced=True)), priority
            )

    async def _wait_for_slot(self, reservation: _Reservation, priority: Priority) -> None:
        """Sleep until the slot is due, and then for the slots that higher priorities took meanwhile."""
        wait = reservation.seconds
        ahead = reservation.taken
        WAITED.labels(*self._labels).observe(wait)
        while wait > 0:
            await asyncio.sleep(wait)
            if priority is Priority.CRITICAL:
                return
            before = ahead
            current = await self._request_slot(_SlotRequest(_LANES[priority]))
            ahead = current.taken
            wait = (ahead - before) * self.interval

    async def _request_slot(self, request: _SlotRequest) -> _Reservation:
        """Request a slot from Redis. If Redis is not responding, the send is allowed."""
        try:
            return await self._calls.submit(request)
        except UNREACHABLE as error:
            self._report_unchecked_send(error)
            return _FREE

    async def _run_script(self, requests: list[_SlotRequest]) -> list[_Reservation]:
        """Reserve the slots of several requests in one call to Redis."""
        slack = max(0.0, BURST_SECONDS - self.interval) if self.interval else 0.0
        arguments = (self.interval, slack, _KEPT_SECONDS, msgspec.json.encode(requests), self._per_day or 0)
        return _RESERVATIONS.decode(await self._script(keys=self._keys, args=arguments))

    async def remaining(self) -> BudgetLeft | None:
        """The remaining budget of all workers together; None without a limit, or without Redis."""
        if not self.is_limited:
            return None
        try:
            async with self._redis.pipeline(transaction=False) as pipe:
                pipe.time()
                pipe.hmget(self._key, "free", "day", "count")
                (seconds, microseconds), (free, day, count) = await pipe.execute()
            times = [one for key in self._keys[1:] for one in await self._redis.lrange(key, 0, -1)]
        except UNREACHABLE:
            return None
        moment = seconds + microseconds / 1e6
        taken = min(1.0, max(0.0, float(free or 0) - moment))
        used = int(count) if day is not None and int(day) == int(moment // 86400) else 0
        recent = sum(float(one) > moment - 86400 for one in times)
        used_for = dict.fromkeys(RANKED, used) | {Priority.BULK: max(used, recent)}
        return BudgetLeft(
            per_second=self._per_second,
            left_this_second=None if self._per_second is None else round(self._per_second * (1 - taken), 2),
            per_day=self._per_day,
            left_today=None if self._per_day is None else max(0, self._per_day - used),
            left_today_for={one: max(0, share - used_for[one]) for one, share in self.shares.items()},
        )

    def _note_day_spent(self, used: int, seconds: float) -> None:
        """Remember which priorities have used up their daily budget, and until when."""
        per_day = self._per_day or 0
        detail = f"its budget of {per_day} a day is spent{reserve_note(per_day, used)}"
        for priority, share in self.shares.items():
            if used >= share:
                self.detail[priority] = detail
                self._spent_until[priority] = monotonic() + seconds

    def _note_second_spent(self, priority: Priority, seconds: float) -> None:
        """Remember until when the limit per second has no slot for this priority."""
        self.detail[priority] = f"its budget of {self._per_second:g} a second is spent"
        self._spent_until[priority] = monotonic() + max(0.0, seconds - MAX_BUDGET_WAIT)

    def _report_unchecked_send(self, error: Exception) -> None:
        """Count and log a send that skipped the budget, because Redis did not respond."""
        UNCHECKED.labels(*self._labels).inc()
        if monotonic() >= self._log_from:
            self._log_from = monotonic() + _LOG_EVERY
            log_redis_failure("budget_unchecked", error, provider=self._labels[1])
