"""Frequency caps: the number of recent notifications to a user, counted in Redis."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from uuid import UUID

from redis.asyncio import Redis

from tidings.contracts.codes import Channel, Verdict
from tidings.contracts.ledger import CANCELLED, LEDGER_TAG, ledger_key
from tidings.contracts.users import FrequencyCap
from tidings.kit.ids import now
from tidings.kit.redis.cluster import Cluster
from tidings.kit.redis.hash_slots import with_hash_tag
from tidings.kit.redis.outages import unless_redis_fails

WINDOWS = {"hour": timedelta(hours=1), "day": timedelta(days=1), "week": timedelta(days=7)}

# A sorted set for each user and channel contains the permitted notifications, by time. One script decides and
# writes, so two workers cannot both use the last slot. Repeating a call with the same id changes nothing.
# A cancelled notification ends at its claim, and must not count until then. So a single server also gets
# the ledger's key. In a cluster, that key has another hash slot, and is read first.
_ADMIT = f"""
local at, member, kept, counts = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[3]), ARGV[4] == '1'
local ledger = table.remove(KEYS, {len(Channel) + 1})
if ledger and redis.call('HEXISTS', ledger, '{CANCELLED}') == 1 then return 1 end
for _, key in ipairs(KEYS) do
  if counts then redis.call('ZREMRANGEBYSCORE', key, '-inf', at - kept) end
end
if redis.call('ZSCORE', KEYS[1], member) then return 1 end
for index = 5, #ARGV, 3 do
  local seconds, most, which = tonumber(ARGV[index]), tonumber(ARGV[index + 1]), ARGV[index + 2]
  local count = 0
  for position, key in ipairs(KEYS) do
    if which == 'all' or position == 1 then
      count = count + redis.call('ZCOUNT', key, '(' .. (at - seconds), '+inf')
    end
  end
  if count >= most then return 0 end
end
if counts then
  redis.call('ZADD', KEYS[1], at, member)
  redis.call('EXPIRE', KEYS[1], kept)
end
return 1
"""


class FrequencyCaps:
    """Limits how many notifications a user gets in an hour, a day or a week, counted in Redis."""

    def __init__(self, redis: Redis) -> None:
        self._redis = redis
        self._script = redis.register_script(_ADMIT)

    async def check(
        self,
        user_id: UUID,
        channel: Channel,
        notification_id: UUID,
        caps: Sequence[FrequencyCap],
        *,
        at: datetime | None = None,
        counts: bool = True,
        sandbox: bool = False,
    ) -> Verdict:
        """Check whether another notification may be sent `at` a time, by default now. `STOPPED` means no.

        A permitted notification is counted, unless this is a dry run. Notifications from test keys
        (`sandbox`) are counted separately, because they are never delivered. Without Redis, the result is
        `UNKNOWN`, and a warning is logged.
        """
        binding = [cap for cap in caps if cap.channel in {None, channel}]
        if not binding:
            return Verdict.SKIPPED
        others = [other for other in Channel if other is not channel]
        keys = [self._redis_key(user_id, one, sandbox=sandbox) for one in (channel, *others)]
        limits = [
            part
            for cap in binding
            for part in (WINDOWS[cap.per].total_seconds(), cap.most, "one" if cap.channel else "all")
        ]
        longest = WINDOWS["week"].total_seconds()
        reply = None
        ledger = ledger_key(notification_id)
        with unless_redis_fails("frequency_unchecked"):
            if type(self._redis) is not Cluster:
                keys.append(ledger)
            elif await self._redis.hexists(with_hash_tag(self._redis, ledger, LEDGER_TAG), CANCELLED):
                return Verdict.PASSED
            reply = await self._script(
                keys=keys,
                args=[(at or now()).timestamp(), str(notification_id), longest, int(counts), *limits],
            )
        if reply is None:
            return Verdict.UNKNOWN
        return Verdict.PASSED if reply == 1 else Verdict.STOPPED

    async def release(
        self, user_id: UUID | str, channel: Channel, notification_id: UUID, *, sandbox: bool = False
    ) -> None:
        """Stop counting a notification towards the caps, because it was not sent."""
        with unless_redis_fails("frequency_unchecked"):
            await self._redis.zrem(self._redis_key(user_id, channel, sandbox=sandbox), str(notification_id))

    def _redis_key(self, user_id: UUID | str, channel: Channel, *, sandbox: bool) -> str:
        """The Redis key for a user's recent notifications on a channel."""
        user = with_hash_tag(self._redis, str(user_id))
        return f"{'frequency:sandbox' if sandbox else 'frequency'}:{user}:{channel}"
