"""Counts requests in Redis for all gateways. Concurrent requests share one round trip.

One script checks all their limits, where the library `limits` would make two calls for each limit. The
windows slide, because a token bucket would let twice the quota through within one window.
"""

import asyncio
from collections.abc import Awaitable, Sequence
from operator import attrgetter

import msgspec
from prometheus_client import Counter
from redis.asyncio import Redis

from tidings.gateway.access.limits.rules import Limit
from tidings.kit.concurrency.background import TaskSet
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.concurrency.breaker import CallBreaker
from tidings.kit.redis.hash_slots import check_writes, with_hash_tag
from tidings.kit.redis.outages import log_redis_failure
from tidings.kit.redis.servers import UNREACHABLE

COOLDOWN_SECONDS = 1.0
"""How long Redis is skipped after a timeout. It is also how often that is logged."""
COUNT_BATCH_SIZE = 100
"""Number of requests in one round trip. The script then blocks Redis for about a millisecond."""
PREFIX = "gateway:limits:"
"""In a cluster, all limits share one slot. They do not apply while it moves, so move it at a quiet time."""

UNCHECKED = Counter(
    "tidings_limits_unchecked_total",
    "Requests accepted without counting, because Redis did not respond in time",
)

_limit_of = attrgetter("limit")


class Charge(msgspec.Struct, frozen=True):
    """An amount to add to the rate limit counter `key`. 0 only reads it; a negative amount is a refund.

    A list of charges is only counted if all its limits permit it. A charge with `alone` is counted even if a
    later one in the list is rejected: a rejected request still counts against the request rate.
    """

    limit: Limit
    key: str
    amount: int
    alone: bool = False


class RateLimitStatus(msgspec.Struct, frozen=True):
    """A rate limit's remaining quota, and the seconds until more is available.

    After a rejection, `seconds` is the time until the rejected charge would fit.
    """

    limit: Limit
    left: int
    seconds: int


class LimitVerdict(msgspec.Struct, frozen=True):
    """The state of each limit after a charge, in the same order; `refused` is the limit that was exceeded."""

    statuses: tuple[RateLimitStatus, ...]
    refused: RateLimitStatus | None


class RateLimitCounters:
    """Counts charges against limits.

    If Redis fails or takes longer than `timeout` seconds, nothing is refused. The failure is counted and
    logged, and Redis is skipped for a second, so that no other request waits.
    """

    def __init__(self, redis: Redis, *, timeout: float) -> None:
        self._redis = redis
        self._script = redis.register_script(_COUNT)
        self._prefix = with_hash_tag(
            redis, PREFIX
        )  # one slot, because a request counts for all its limits or none
        self._timeout = timeout
        # Open after the first failure, so that requests that waited for a failed call do not wait for
        # another.
        self._breaker = CallBreaker(failures=1, seconds=COOLDOWN_SECONDS)
        self._batches: Batcher[Sequence[Charge], LimitVerdict | None] = Batcher(
            self._count_batch, max_size=COUNT_BATCH_SIZE
        )
        self._background_tasks = TaskSet()

    def count(self, charges: Sequence[Charge]) -> asyncio.Future[LimitVerdict | None]:
        """Count the charges of a request, at least one; None if Redis is not responding."""
        return self._batches.add(charges)

    def count_later(self, charges: Sequence[Charge]) -> None:
        """Count charges in the background."""
        self._background_tasks.keep_until_done(asyncio.create_task(self._batches.submit(charges)))

    async def ping(self) -> None:
        """Check that Redis accepts writes."""
        await check_writes(self._redis)

    async def finish(self) -> None:
        """Wait until all charges in the background are counted."""
        if self._background_tasks:
            await asyncio.wait(self._background_tasks)

    async def _count_batch(self, batch: list[Sequence[Charge]]) -> Sequence[LimitVerdict | None]:
        """Count the charges of several requests in one Redis call. If Redis fails, each verdict is None."""
        if not self._breaker.admits():
            UNCHECKED.inc(len(batch))
            return [None] * len(batch)
        keys: dict[str, int] = {}
        encoded = [_encode_charges(charges, keys) for charges in batch]
        try:
            reply = await self._await_with_timeout(
                self._script(keys=[self._prefix + key for key in keys], args=[msgspec.json.encode(encoded)])
            )
        except UNREACHABLE as error:
            self._breaker.failed()
            UNCHECKED.inc(len(batch))
            log_redis_failure("limits_unchecked", error, seconds_without=COOLDOWN_SECONDS)
            return [None] * len(batch)
        self._breaker.succeeded()
        results = msgspec.json.decode(reply, type=list[list[int]])
        return [_decode_verdict(charges, result) for charges, result in zip(batch, results, strict=True)]

    async def _await_with_timeout(self, call: Awaitable[bytes]) -> bytes:
        """Await a Redis call for half of the timeout, because a request may also wait for an earlier call.

        Raises:
            TimeoutError: no response in time.
        """
        task = asyncio.ensure_future(call)
        # In two steps: if this process was blocked, the first one may time out although the response has
        # arrived.
        for _ in range(2):
            await asyncio.wait([task], timeout=self._timeout / 4)
            if task.done():
                return task.result()
        task.add_done_callback(_discard_exception)
        task.cancel()
        raise TimeoutError(f"no answer within {self._timeout / 2:g} s")


def _discard_exception(task: asyncio.Future[bytes]) -> None:
    if not task.cancelled():
        task.exception()


def _encode_charges(charges: Sequence[Charge], keys: dict[str, int]) -> list[tuple[int, ...]]:
    """Encode rate limit charges as arguments of the Redis script that counts them.

    The Redis key of each counter is added to `keys`, with the index by which the arguments refer to it.
    """
    return [
        (
            keys.setdefault(one.limit.counter + one.key, len(keys) + 1),
            one.amount,
            one.limit.quota,
            one.limit.window * 1_000,
            one.limit.rolling,
            one.alone,
        )
        for one in charges
    ]


def _decode_verdict(charges: Sequence[Charge], result: list[int]) -> LimitVerdict:
    refused = result[0]
    statuses = tuple(map(RateLimitStatus, map(_limit_of, charges), result[1::2], result[2::2], strict=False))
    return LimitVerdict(statuses, statuses[refused - 1] if refused else None)


# A sliding window from two counters: the current one, and the part of the previous one that is still in the
# window. All gateways share the clock of Redis. Each counter is read and written once, however many requests
# of the batch it counts. Its text contains the window's number, its count and the previous count.
_COUNT = """
local requests = cjson.decode(ARGV[1])
local time = redis.call('TIME')
local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)
local held = redis.call('MGET', unpack(KEYS))
local counters = {}

local function counter_of(charge)
  local index, window = charge[1], charge[4]
  local counter = counters[index]
  if counter then return counter end
  counter = {number = math.floor(now / window), count = 0, before = 0, window = window}
  counter.rolling = charge[5]
  if held[index] then
    local number, count, before = string.match(held[index], '(%d+) (%d+) (%d+)')
    number = tonumber(number)
    if number >= counter.number then
      counter.number, counter.count, counter.before = number, tonumber(count), tonumber(before)
    elseif number == counter.number - 1 then
      counter.before = tonumber(count)
    end
  end
  counter.elapsed = math.max(0, now - counter.number * window)
  counters[index] = counter
  return counter
end

local function left_of(counter, quota)
  local within = 0
  if counter.rolling then within = counter.before * (1 - counter.elapsed / counter.window) end
  return math.floor(quota - counter.count - within)
end

local function wait_of(counter, quota, amount)
  local window, rest = counter.window, counter.window - counter.elapsed
  local room = quota - counter.count - amount
  if not counter.rolling then return rest end
  if room >= 0 then return math.max(1, window * (1 - room / counter.before) - counter.elapsed) end
  return rest + window * math.min(1, math.max(0, 1 - (quota - amount) / counter.count))
end

local function add(counter, amount)
  counter.count = counter.count + amount
  if counter.count < 0 then
    counter.before, counter.count = math.max(0, counter.before + counter.count), 0
  end
  counter.changed = counter.changed or amount ~= 0
end

local answers = {}
for number, charges in ipairs(requests) do
  local refused, wait = 0, 0
  for index, charge in ipairs(charges) do
    local counter, amount = counter_of(charge), charge[2]
    if refused == 0 and amount > 0 and left_of(counter, charge[3]) < amount then
      refused, wait = index, wait_of(counter, charge[3], amount)
    end
    if refused == 0 and charge[6] then add(counter, amount) end
  end
  local answer = {refused}
  for index, charge in ipairs(charges) do
    local counter = counter_of(charge)
    if refused == 0 and not charge[6] then add(counter, charge[2]) end
    answer[2 * index] = math.max(0, left_of(counter, charge[3]))
    answer[2 * index + 1] = math.ceil((index == refused and wait or counter.window - counter.elapsed) / 1000)
  end
  answers[number] = answer
end

for index, counter in pairs(counters) do
  if counter.changed then
    local windows = counter.rolling and 2 or 1
    local ends = (counter.number + windows) * counter.window
    redis.call('SET', KEYS[index],
      string.format('%.0f %.0f %.0f', counter.number, counter.count, counter.before), 'PX', ends - now)
  end
end
return cjson.encode(answers)
"""
