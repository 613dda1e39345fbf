"""Finds out for which messages Redis may have lost entries of the delivery ledger.

Workers keep a hash on each primary. It names the server process that they last met there, and for each worker
the one to which it has written its entries. After a restart or a failover, a worker that does not come back
may have taken the only copy of a claim with it.
"""

from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from redis.asyncio import Redis
from redis.exceptions import ResponseError

from tidings.contracts.ledger import WORKERS_HERE, losses_key
from tidings.kit.ids import now
from tidings.kit.redis.cluster import Cluster
from tidings.kit.redis.hash_slots import with_hash_tag

CHECK_INTERVAL: Final = timedelta(minutes=1)
FAST_CHECK_INTERVAL: Final = timedelta(seconds=1)
RECONNECT_TIME: Final = timedelta(seconds=5)
"""How long a living worker may need to find a new server."""
SAVING_TIME: Final = timedelta(hours=1)
"""After this time, even Redis's default snapshots contain the entries of a worker that has died."""
_NEVER: Final = datetime.fromtimestamp(0, UTC)
_ALWAYS: Final = datetime.max.replace(tzinfo=UTC)

_COMPARE = """
local key, worker, server, evicted, now, inherited, long_ago = KEYS[1], unpack(ARGV)
local fields = {}
local function remember(list) for index = 1, #list, 2 do fields[list[index]] = list[index + 1] end end
local function read(field) return fields[field] end
local function write(...) redis.call('HSET', key, ...) remember({...}) end
local function delete(field) redis.call('HDEL', key, field) fields[field] = nil end
remember(redis.call('HGETALL', key))
local function workers(is_wanted)
  local found = {}
  for field in pairs(fields) do
    if string.sub(field, 1, 7) == 'worker:' and is_wanted(string.match(read(field), '(%S+) (%S+)')) then
      table.insert(found, field)
    end
  end
  return found
end
local function is_absent(its_server) return its_server ~= read('server') end
local function is_long_dead(its_server, seen_at) return its_server == server and seen_at < long_ago end
if not read('server') then
  local began = redis.call('EXISTS', KEYS[2]) == 1 and inherited or now
  write('server', server, 'evicted', evicted, 'began_at', began, 'changed_at', began, 'lost_at', began)
elseif read('server') ~= server then
  for _, field in ipairs(workers(is_absent)) do
    delete(field)
    write('lost_at', read('changed_at'))
  end
  write('server', server, 'evicted', '0', 'changed_at', now)
end
if tonumber(evicted) > tonumber(read('evicted')) then write('changed_at', now, 'lost_at', now) end
write('evicted', evicted, worker, server .. ' ' .. now)
for _, field in ipairs(workers(is_long_dead)) do delete(field) end
local absent_since = #workers(is_absent) > 0 and read('changed_at') or '1970-01-01T00:00:00+00:00'
return {read('began_at'), read('changed_at'), read('lost_at'), absent_since}
"""


class LedgerLossDetector:
    """Detects when Redis may have lost ledger entries, through a restart, a failover or eviction.

    A loss concerns the messages that were due before it. `owner` is the id of this worker.
    """

    def __init__(self, redis: Redis, owner: str) -> None:
        self._redis = redis
        self._field = f"worker:{owner}"
        self._began_at: datetime | None = None
        self.suspected_at = _ALWAYS
        """When Redis last may have lost a cancel."""
        self.seen_empty_at = _NEVER
        """When this process last noticed that Redis had lost all its data."""
        self._next_check_at = _NEVER

    @property
    def is_check_due(self) -> bool:
        """Whether it is time to check Redis for lost data again."""
        return self._next_check_at <= now()

    def suspect_loss(self) -> None:
        """Note that Redis may have lost writes just now."""
        self.suspected_at = max(self.suspected_at, now())
        self._next_check_at = _NEVER

    async def check_for_losses(self) -> datetime | None:
        """Check whether a Redis primary may have lost ledger entries.

        Returns the latest time of a possible loss that no worker can restore from its memory, or None while
        other workers may still be restoring their entries. If no loss is recorded, the time is in 1970.
        """
        primaries = await primaries_by_presence_key(self._redis)
        servers = {key: await _read_server_info(server) for key, server in primaries.items()}
        times = [await self._update_loss_record(key, server) for key, server in servers.items()]
        began_at, changed_at, lost_at, absent_since = (max(row[index] for row in times) for index in range(4))
        if self._began_at is None:
            self.suspected_at = changed_at
        elif began_at > self._began_at:
            self.seen_empty_at = now()
        self._began_at = began_at
        self.suspected_at = max(self.suspected_at, changed_at)
        is_watched = any(map(_can_lose_unnoticed, servers.values()))
        self._next_check_at = now() + (FAST_CHECK_INTERVAL if is_watched else CHECK_INTERVAL)
        return max(lost_at, absent_since) if absent_since + RECONNECT_TIME < now() else None

    async def deregister_worker(self) -> None:
        """Remove this worker from the list in Redis of workers that must restore send records after a loss.

        Call it at shutdown if the worker has no records to restore, so that other workers do not wait for it.
        """
        for presence_key in await primaries_by_presence_key(self._redis):
            await self._redis.hdel(losses_key(presence_key), self._field)

    async def _update_loss_record(self, presence_key: str, server: dict[str, Any]) -> list[datetime]:
        """Record on a Redis primary whether it has restarted or evicted keys, and that this worker uses it.

        `server` is its INFO output, which is compared with the values stored at the last check. Returns four
        times: the start of its data, its last restart, failover or eviction, its last unrecoverable loss, and
        since when a registered worker has failed to reconnect (1970 if none has).
        """
        # The ledger that release 1.0 leaves has only the presence key, so a missing hash is not a loss.
        may_inherit = self._began_at is None
        moment = now().isoformat()
        times = await self._redis.eval(
            _COMPARE,
            2,
            losses_key(presence_key),
            presence_key,
            self._field,
            str(server.get("run_id")),
            server.get("evicted_keys", 0),
            moment,
            _NEVER.isoformat() if may_inherit else moment,
            (now() - SAVING_TIME).isoformat(),
        )
        return [datetime.fromisoformat(one.decode()) for one in times]


async def primaries_by_presence_key(redis: Redis) -> dict[str, Redis]:
    """Each Redis primary, by the key that workers write there to show that they use it."""
    if type(redis) is not Cluster:
        return {WORKERS_HERE: redis}
    primaries = await redis.primaries()
    return {f"{WORKERS_HERE}:{with_hash_tag(redis, key)}": server for key, server in primaries.items()}


async def _read_server_info(server: Redis) -> dict[str, Any]:
    """The result of Redis's INFO command; empty if the command is not allowed."""
    with suppress(ResponseError):  # the user may not run INFO
        return dict(await server.info())
    return {}


def _can_lose_unnoticed(server: dict[str, Any]) -> bool:
    """Whether the server may evict keys, or fail over between two calls of a worker."""
    can_evict = server.get("maxmemory_policy", "noeviction") != "noeviction"
    return bool(can_evict or server.get("connected_slaves"))
