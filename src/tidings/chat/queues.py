"""The messages that wait for each destination, and its recent requests. Redis keeps them for all workers."""

from collections.abc import Mapping, Sequence
from typing import Final, Literal, NamedTuple, cast

import msgspec
from redis.asyncio import Redis
from redis.commands.core import AsyncScript

from tidings.chat.targets import Pace
from tidings.contracts.allowances import RANKED, share_of
from tidings.contracts.messages import DeliveryMessage
from tidings.kit.ids import now
from tidings.kit.redis.hash_slots import with_hash_tag

MAX_SLEEP_SECONDS: Final = 1.0
"""The broker cannot delay a message more precisely than this, so a shorter wait is spent in the worker."""
RECHECK_SECONDS: Final = 300.0
"""The longest time for which a message waits for a destination that the user may have removed."""
_LANE_SECONDS: Final = 1e10

# `state` has the open request, the hold, and how long the last response `took`. `sent` lists the times of the
# last requests, the newest first. `queue` orders the waiting messages, and `due` says when each asks again.
# `kept` has the times of the retries for which later messages wait.
_SHARED = """
local state, sent, queue, due, kept = unpack(KEYS)
local time = redis.call('TIME')
local now = tonumber(time[1]) + tonumber(time[2]) / 1000000
local own = cjson.decode(ARGV[1])
local function field(name) return tonumber(redis.call('HGET', state, name)) or 0 end
local function leave(id) redis.call('ZREM', queue, id) redis.call('ZREM', due, id) end
local function keep(seconds)
  for _, key in ipairs(KEYS) do
    if redis.call('TTL', key) < seconds + 600 then redis.call('EXPIRE', key, math.ceil(seconds) + 900) end
  end
end
"""

# Only the first message in the queue may go. A send time is an estimate, so the destination may be free while
# that message is still in the broker: the others then count their send times from its return. A message that
# is overdue by the time of one request was cancelled, has expired, or is stuck in the broker: it joins again
# if it returns. While a destination fails and no retry keeps its position, its messages wait a tenth of their
# age, so that they do not all return after each hold. That is 30 s at most, because it delays the queue
# afterwards. A message that expires before its send time keeps no position.
_ASK = """
local overdue = redis.call('ZRANGEBYSCORE', due, '-inf', now - own.seconds, 'LIMIT', 0, 1000)
for _, id in ipairs(overdue) do leave(id) end
redis.call('ZADD', queue, own.order, own.id)
local ahead, held_until = redis.call('ZRANK', queue, own.id), field('held_until')
local step, start = math.max(field('took'), 0.1), math.max(now, held_until)
if field('open_until') > now then start = math.max(start, now + math.max(now - field('opened_at'), 0.01)) end
redis.call('ZREMRANGEBYSCORE', kept, '-inf', now - own.seconds)
if ahead > 0 then
  local back = tonumber(redis.call('ZSCORE', due, redis.call('ZRANGE', queue, 0, 0)[1])) or now
  start = math.max(start, back, now + math.min(now - back, 1))
end
local free, send_at, most = start, start + ahead * step, 1
for _, pace in ipairs(own.paces) do
  local all, share, seconds = unpack(pace)
  local function after(index) return math.max(start, (redis.call('LINDEX', sent, index) or 0) + seconds) end
  free = math.max(free, after(share - 1))
  send_at = math.max(send_at,
    after(share - 1 - ahead % share) + math.floor(ahead / share) * (seconds + step))
  most = math.max(most, all)
end
local verdict, wait = 'go', 0
if free <= now and ahead == 0 then
  if own.request then
    redis.call('HSET', state, 'request', own.request, 'opened_at', now, 'open_until', now + own.seconds)
    redis.call('LPUSH', sent, now)
    redis.call('LTRIM', sent, 0, most)
  end
elseif send_at - now <= own.max_wait then
  verdict, wait = 'nap', math.max(free - now, 0.02)
else
  verdict, wait = 'park', send_at - now
  local is_failing = field('failures') > 0 and redis.call('EXISTS', kept) == 0
  if ahead > 0 and is_failing then wait = math.max(wait, math.min(own.age / 10, 30)) end
  wait = math.max(1, math.floor(wait))
end
local returns = own.request and verdict ~= 'go' and not (own.left and own.left <= wait)
if returns then redis.call('ZADD', due, now + math.min(wait, own.recheck), own.id) else leave(own.id) end
if own.request then keep(wait) end
return cjson.encode({verdict, wait, ahead, held_until > now and redis.call('HGET', state, 'why') or ''})
"""

# The pace counts from the response, because the request may have reached the server at any time before it.
# `took` grows gradually. Otherwise one slow response would park a message, and all behind it, for far too
# long.
_END = """
if redis.call('HGET', state, 'request') == own.request then
  redis.call('HDEL', state, 'request', 'open_until')
  redis.call('LPOP', sent)
  if own.ending ~= 'unused' then redis.call('LPUSH', sent, now) end
end
local hold = 0
if own.ending == 'answered' then
  local took = math.min(now - field('opened_at'), own.seconds, 1.5 * math.max(field('took'), 0.1))
  redis.call('HSET', state, 'failures', 0, 'took', took)
elseif own.ending ~= 'unused' then
  local failures = redis.call('HINCRBY', state, 'failures', 1)
  hold = own.asked > 0 and own.asked or own.hold * math.min(2 ^ (failures - 1), 12)
  redis.call('HSET', state, 'held_until', math.max(now + hold, field('held_until')), 'why', own.ending)
end
keep(hold)
return tostring(hold)
"""

# A message that always fails must not block its destination. So a position is only kept after the first three
# failures in a row, and for two minutes beyond the hold. The retry may be late by the time of one request.
_KEEP = """
local at = now + own.wait
if field('failures') > 3 or at > math.max(now, field('held_until')) + 120 then return end
if own.left and own.left <= own.wait then return end
redis.call('ZADD', queue, own.order, own.id)
redis.call('ZADD', due, at, own.id)
redis.call('ZADD', kept, at, own.id)
keep(own.wait)
"""

Ending = Literal["answered", "unused", "throttled", "failed"]


class QueueDecision(NamedTuple):
    """Whether a message may be sent (`go`), or waits `seconds` in the worker (`nap`) or broker (`park`).

    `ahead` counts the messages before it. `hold` is the ending of the request that holds the destination.
    """

    verdict: Literal["go", "nap", "park"]
    seconds: float
    ahead: int = 0
    hold: str = ""


class DestinationQueues:
    """Gives each destination one request at a time: the highest priority first, then the oldest message.

    A request that is not ended counts as open for `seconds`. `hold` is the pause after a failure, which
    doubles up to twelve times its length. All methods raise the errors of Redis.
    """

    def __init__(self, redis: Redis, *, seconds: float, hold: float) -> None:
        self._redis = redis
        self._ask = redis.register_script(_SHARED + _ASK)
        self._end = redis.register_script(_SHARED + _END)
        self._keep = redis.register_script(_SHARED + _KEEP)
        self.seconds = seconds
        self.hold = hold

    async def start_request(
        self, key: str, message: DeliveryMessage, paces: Sequence[Pace], request: str | None, max_wait: float
    ) -> QueueDecision:
        """Open the `request`, or queue the message. Without a request, nothing is reserved."""
        shares = [(one.messages, share_of(one.messages, message.priority), one.seconds) for one in paces]
        arguments = _message_arguments(message) | {
            "paces": shares,
            "request": request or False,
            "max_wait": max_wait,
        }
        return msgspec.json.decode(await self._run_script(self._ask, key, arguments), type=QueueDecision)

    async def keep_position(self, key: str, message: DeliveryMessage, seconds: float) -> None:
        """Return a message to its position, and let later ones wait for its retry after `seconds`."""
        await self._run_script(self._keep, key, _message_arguments(message) | {"wait": seconds})

    async def end_request(self, key: str, request: str, ending: Ending, retry_after: float | None) -> float:
        """End a request. Returns the seconds for which the destination is paused."""
        arguments = {"request": request, "ending": ending, "asked": retry_after or 0, "hold": self.hold}
        return float(await self._run_script(self._end, key, arguments))

    async def _run_script(self, script: AsyncScript, key: str, arguments: Mapping[str, object]) -> bytes:
        name = with_hash_tag(self._redis, key)
        keys = [f"pace:chat:{name}:{part}" for part in ("state", "sent", "line", "due", "kept")]
        return cast(
            "bytes", await script(keys, [msgspec.json.encode({**arguments, "seconds": self.seconds})])
        )


def _message_arguments(message: DeliveryMessage) -> dict[str, object]:
    since = message.begins_at.timestamp()
    return {
        "id": message.notification_id,
        "order": RANKED.index(message.priority) * _LANE_SECONDS + since,
        "age": now().timestamp() - since,
        "recheck": RECHECK_SECONDS,
        "left": (message.expires_at - now()).total_seconds() if message.expires_at else False,
    }
