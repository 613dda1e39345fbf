"""The script with which workers change the delivery ledger. Redis runs one call at a time."""

from collections.abc import Collection, Sequence
from typing import Any, Final, Literal

import msgspec
from redis.asyncio import Redis

from tidings.contracts.ledger import CANCELLED, KEPT_SECONDS, LEASES, LEDGER_TAG, REPLACED, STOPPED
from tidings.kit.redis.cluster import Cluster
from tidings.kit.redis.hash_slots import PerKeyScript, with_hash_tag

LEASE_SECONDS = 6
COUNTER_SECONDS = 60
"""How long the key of a worker without claims lasts. It then only counts that worker's calls."""

# One call contains the steps of all current messages: a call for each would cost the worker more than 100 us.
# Each command, table and function costs Redis time in each call, and so does a number that it must format.
_APPLY = """
local kept, cancelled, replaced, stopped = @CONSTANTS@
local call, sub, owner, dead = redis.call, string.sub, ARGV[1], ARGV[2]
local mine = 'sending ' .. owner .. ' '
local answers = {}
for index = 1, #KEYS do
  local key, verb, target, text = KEYS[index], ARGV[3 * index], ARGV[3 * index + 1], ARGV[3 * index + 2]
  local entry, answer
  if verb == 'finish' then
    if call('HSET', key, target, text) == 1 then call('EXPIRE', key, kept) end
  elseif verb == 'renew' then
    answer = call('INCR', key)
    call('EXPIRE', key, text)
  elseif verb == 'record' then entry = text
  elseif verb == 'bar' then
    if call('HLEN', key) == call('HEXISTS', key, target) then entry = text else answer = 'busy' end
  elseif verb == 'claim' then
    local found = call('HMGET', key, target, cancelled, replaced, stopped)
    local state = found[1]
    local before, doubted
    if state then before, doubted = string.match(state, '^sending (%S+) (%S+)$') end
    if state and sub(state, 1, 5) == 'sent ' then answer = state
    elseif found[2] then answer = 'cancelled'
    elseif found[3] then answer = 'replaced'
    elseif found[4] then answer = 'stopped'
    elseif before and before ~= owner and not string.find(dead, before, 1, true) then
      answer = 'busy ' .. before
    else
      entry = mine .. text
      if before then answer = before == owner and 'kept' or 'abandoned ' .. doubted
      elseif state and sub(state, 1, 7) == 'unsure ' then answer = state end
    end
  else
    -- These may arrive late, after Redis was down. They must not replace newer entries.
    local state = call('HGET', key, target) or ''
    local is_mine = sub(state, 1, #mine) == mine
    if verb == 'forget' then
      if is_mine then call('HDEL', key, target) end
    elseif sub(state, 1, 5) ~= 'sent ' then
      local is_free = state == '' or is_mine or sub(state, 1, 7) == 'unsure ' and sub(text, 1, #mine) == mine
      if is_free or sub(text, 1, 5) == 'sent ' then entry = text end
    end
  end
  if entry then
    call('HSET', key, target, entry)
    call('EXPIRE', key, kept)
  end
  answers[index] = answer or ''
end
return answers
"""


class LedgerStep(msgspec.Struct):
    """One change to the ledger, in the field `target` of the Redis hash `key`.

    `claim` reserves the send for this worker, through the provider named in `text`. `forget` deletes this
    worker's claim. The other verbs store `text` as the entry: `record` always, `finish` without extending the
    expiry, and `bar` only if the hash has no other field. `write` and `forget` may arrive late, after an
    outage, so they do not replace entries that may be newer.

    In Redis Cluster, a step may run although its call fails. If it found a previous send with an unknown
    outcome, `earlier_send` keeps that reply, which a retry would not get.
    """

    verb: Literal["claim", "record", "finish", "write", "forget", "bar"]
    key: str
    target: str
    text: str = ""
    earlier_send: bytes = b""


class LedgerScript:
    """Runs the Lua script that changes the ledger. Each call renews the lease of the worker `owner`."""

    def __init__(self, redis: Redis, owner: str) -> None:
        self._owner: Final = owner
        self._redis = redis
        constants = f"'{KEPT_SECONDS}', '{CANCELLED}', '{REPLACED}', '{STOPPED}'"
        self._script = PerKeyScript(redis, _APPLY.replace("@CONSTANTS@", constants))

    async def __call__(self, steps: Sequence[LedgerStep]) -> tuple[list[bytes], int]:
        """Apply `steps` in order to the ledger.

        Returns a reply for each step, and Redis's count of this worker's calls. If that count does not grow,
        Redis may have lost data. A reply is empty unless the step met an earlier send, claim or cancellation.
        """
        *replies, calls = await self._run_steps(steps)
        if any(replies):
            await self._take_over_dead_claims(steps, replies)
        return replies, calls

    async def release_lease(self) -> int:
        """Turn the lease of a worker without claims into a mere counter. Returns the count of its calls."""
        (calls,) = await self._run_steps([], seconds=COUNTER_SECONDS)
        return int(calls)

    async def count_call(self) -> int:
        """Raise the count of this worker's calls without renewing anything, and return it."""
        return int(await self._redis.incr(LEASES + self._owner))

    async def _take_over_dead_claims(self, steps: Sequence[LedgerStep], replies: list[bytes]) -> None:
        """Repeat the claims that were blocked by a worker whose lease has expired, and update `replies`."""
        # In a cluster, the script cannot see other leases, so it only names the owner of a claim.
        owners = {
            index: reply.removeprefix(b"busy ").decode()
            for index, reply in enumerate(replies)
            if reply.startswith(b"busy ")
        }
        if not owners:
            return
        leases = await self._redis.mget([LEASES + owner for owner in owners.values()])
        expired = [index for index, lease in zip(owners, leases, strict=True) if lease is None]
        if not expired:
            return
        dead = {owners[index] for index in expired}
        *new_replies, _ = await self._run_steps([steps[index] for index in expired], dead)
        for index, reply in zip(expired, new_replies, strict=True):
            replies[index] = reply

    async def _run_steps(
        self, steps: Sequence[LedgerStep], dead: Collection[str] = (), seconds: int = LEASE_SECONDS
    ) -> list[Any]:
        """Call the script with these steps and a lease renewal. Claims of `dead` workers can be taken."""
        keys = []
        arguments: list[str] = []
        for step in steps:
            keys.append(step.key)
            arguments += step.verb, step.target, step.text
        arguments += "renew", "", str(seconds)
        lease = LEASES + self._owner
        shared = [self._owner, " ".join(dead)]
        if type(self._redis) is not Cluster:
            return await self._script([*keys, lease], shared, arguments)
        keys = [*(with_hash_tag(self._redis, key, LEDGER_TAG) for key in keys), lease]
        replies: list[Any] = [None] * len(keys)
        try:
            return await self._script(keys, shared, arguments, replies)
        finally:
            for step, reply in zip(steps, replies, strict=False):
                if reply and reply.startswith((b"unsure ", b"abandoned ")):
                    step.earlier_send = reply
