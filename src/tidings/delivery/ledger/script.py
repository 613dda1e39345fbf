"""The script with which workers change the delivery ledger. Redis runs one call at a time."""

from collections.abc import Collection, Sequence
from typing import Any, Final, Literal

import msgspec
from redis.asyncio import Redis

from tidings.contracts.ledger import CANCELLED, KEPT_SECONDS, LEASES, LEDGER_TAG, REPLACED, STOPPED
from tidings.kit.redis.cluster import Cluster
from tidings.kit.redis.hash_slots import PerKeyScript, with_hash_tag

LEASE_SECONDS = 6

# One call contains the steps of all current messages: a call for each would cost the worker more than 100 us.
# Each command, table and function costs Redis time in each call, and so does a number that it must format.
_APPLY = """
local kept, cancelled, replaced, stopped, lasts = @CONSTANTS@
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
    call('EXPIRE', key, lasts)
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
    """A change of one entry: the `target` in the hash `key`.

    The `text` of a `claim` is the provider, and that of `record`, `finish` and `write` the new entry.
    `finish` records the end of a claim, whose expiry stays. `forget` deletes a claim of this worker. `write`
    and `forget` do not replace entries that may be newer. `bar` only writes if the hash has no other field.
    In a cluster, a step may run although its call fails. `earlier_send` keeps its answer, which a repeat cannot give.
    """

    verb: Literal["claim", "record", "finish", "write", "forget", "bar"]
    key: str
    target: str
    text: str = ""
    earlier_send: bytes = b""


class LedgerScript:
    """The script for the worker `owner`. Each call renews the lease of that worker."""

    def __init__(self, redis: Redis, owner: str) -> None:
        self._owner: Final = owner
        self._redis = redis
        constants = f"'{KEPT_SECONDS}', '{CANCELLED}', '{REPLACED}', '{STOPPED}', '{LEASE_SECONDS}'"
        self._script = PerKeyScript(redis, _APPLY.replace("@CONSTANTS@", constants))

    async def __call__(self, steps: Sequence[LedgerStep]) -> tuple[list[bytes], int]:
        """Apply the steps in their order.

        Returns the response to each step, and the number of calls that Redis remembers. The response is
        empty, unless a claim has met an earlier entry or a cancel.
        """
        *answers, calls = await self._run_steps(steps)
        # In a cluster, the script cannot see other leases, so it only names the owner of a claim.
        met = enumerate(answers) if any(answers) else ()
        if held := {index: one[5:].decode() for index, one in met if one.startswith(b"busy ")}:
            leases = await self._redis.mget([LEASES + owner for owner in held.values()])
            if again := [index for index, lease in zip(held, leases, strict=True) if lease is None]:
                dead = {held[index] for index in again}
                *found, _ = await self._run_steps([steps[index] for index in again], dead)
                for index, answer in zip(again, found, strict=True):
                    answers[index] = answer
        return answers, calls

    async def _run_steps(self, steps: Sequence[LedgerStep], dead: Collection[str] = ()) -> list[Any]:
        keys, own = [], list[str]()
        for step in steps:
            keys.append(step.key)
            own += step.verb, step.target, step.text
        own += "renew", "", ""
        lease, shared = LEASES + self._owner, [self._owner, " ".join(dead)]
        if type(self._redis) is not Cluster:
            return await self._script([*keys, lease], shared, own)
        keys = [*(with_hash_tag(self._redis, key, LEDGER_TAG) for key in keys), lease]
        answers: list[Any] = [None] * len(keys)
        try:
            return await self._script(keys, shared, own, answers)
        finally:
            for step, answer in zip(steps, answers, strict=False):
                if answer and answer.startswith((b"unsure ", b"abandoned ")):
                    step.earlier_send = answer
