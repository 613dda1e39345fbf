"""The delivery ledger in Redis.

Each notification has a Redis hash with a field for each address or device. The field is `sending <owner>
<provider>` from just before the body is sent, then `sent <record>`, or `unsure <attempt> <provider>` if there
was no response. A claim is valid as long as its owner's lease. If the lease has expired, the owner has died,
and it is unknown whether the body arrived. Before there is such a field, the gateway may write `cancelled`,
which prevents all further claims. A worker writes `replaced` in the same way. If the outcome of every send is
unknown, the gateway may write `stopped`, which also prevents further claims.

Redis may lose its last writes, if it is killed while its disk is slow, or if a replica takes over. So each
process remembers its own entries. The lease contains the number of calls that the process has made. If that
number goes back, or a node of a cluster is replaced or emptied, the process writes its entries again. A
worker without claims renews no lease, and only raises that number.
"""

import asyncio
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from functools import partial
from itertools import chain, islice
from math import inf
from time import monotonic
from typing import Final, cast
from uuid import UUID

import structlog
from redis.asyncio import Redis
from redis.exceptions import ResponseError

from tidings.contracts.ledger import LEASES, LEDGER_TAG, REPLACED, ledger_key
from tidings.delivery.ledger.entries import (
    Claim,
    ClaimRequest,
    ClaimResponse,
    EntryChange,
    EntryKey,
    UnconfirmedSend,
    encode_entry,
    entry_key_of,
    parse_claim_response,
    parse_history,
    unconfirmed_send_in,
)
from tidings.delivery.ledger.local_entries import LocalEntries
from tidings.delivery.ledger.losses import LedgerLossDetector, primaries_by_presence_key
from tidings.delivery.ledger.outage import CONNECTION_ERRORS, RedisOutageTracker
from tidings.delivery.ledger.presence import announce_presence
from tidings.delivery.ledger.script import COUNTER_SECONDS, LEASE_SECONDS, LedgerScript, LedgerStep
from tidings.delivery.outcome import Cancelled, ProviderAccepted, Suppressed
from tidings.kit.concurrency.background import background
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.redis.cache import dedicated_connection, fails_over
from tidings.kit.redis.cluster import Cluster
from tidings.kit.redis.hash_slots import PerKeyScript, check_writes, with_hash_tag
from tidings.kit.redis.servers import UNREACHABLE, redis_reason
from tidings.kit.telemetry.outages import log_outage

RENEW_SECONDS = 1.5
FAST_RENEW_SECONDS = 0.1
"""The interval while Redis lacks entries or may lose some, because this process has the only safe copy."""
AT_RISK_SECONDS = 4.0
"""How long Redis can still lose an entry. Redis may write to the disk 2 s later, and replicas lag."""
CLAIM_RETRY_SECONDS = 0.1
"""How often a send that waits for its claim checks whether Redis is back."""
MAX_STEPS = 100
"""Steps in one call. More would block Redis for too long."""
_RENEW_CANARY = f"return {{redis.call('SET', KEYS[1], '1', 'EX', '{LEASE_SECONDS}', 'GET') and 1 or 0}}"


log = structlog.get_logger(__name__)


class LedgerUnavailable(ConnectionError):
    """Redis or the gateway is not responding, so the history of this message is unknown."""


class Ledger:
    """A worker's access to the ledger.

    Concurrent writes share a round trip, and keep their order. After a timeout, calls fail immediately until
    a background heartbeat reaches Redis again. With Sentinel or a cluster, a lost connection has the same
    effect, and requests to claim a send are retried while a replica takes over.
    """

    def __init__(
        self, redis: Redis, *, steps_redis: Redis | None = None, outage_timeout: float | None = None
    ) -> None:
        self._redis = redis
        self._outage = RedisOutageTracker(outage_timeout, can_fail_over=fails_over(redis))
        self._owner: Final = secrets.token_hex(8)
        self._script = LedgerScript(steps_redis or redis, self._owner)
        self._steps: Batcher[Sequence[LedgerStep], Sequence[bytes]] = Batcher(
            self._apply_batch, max_size=MAX_STEPS
        )
        self._histories: Batcher[UUID, dict[bytes, bytes]] = Batcher(self._read_hashes, max_size=MAX_STEPS)
        self._local = LocalEntries(self._owner)
        self._call_count = 0
        self._new_servers = 0
        self._changed_at = -inf
        self._announced_at = -inf
        self._is_announced = False
        self._rests_until = -inf
        """Until then, a worker without claims need not extend the expiry of its counter."""
        self._needs_restore = False
        self.losses = LedgerLossDetector(redis, self._owner)
        self.waited_at = -inf
        """When a claim last waited for Redis. Checks before that time may have had to do without it."""

    async def history(
        self, notification_id: UUID
    ) -> dict[str, ProviderAccepted | UnconfirmedSend] | Cancelled | Suppressed:
        """Read a notification's earlier sends from Redis, by address or device.

        If it was cancelled, or is a digest that was replaced by a new one, this returns that outcome instead.
        """
        return parse_history(await self.entries(notification_id))

    async def entries(self, notification_id: UUID) -> dict[str, bytes]:
        """Read the raw ledger entries of a notification from Redis, by address or device."""
        reply = await self._call_redis(lambda: self._histories.add(notification_id))
        return {field.decode(): entry for field, entry in reply.items()}

    async def last_lost_at(self) -> datetime:
        """The last time at which Redis may have lost records of sends permanently, such as in a crash.

        Losses that workers can repair from their memory do not count.
        """
        lost_at = await self._call_redis(self.losses.check_for_losses)
        if lost_at is None:
            raise LedgerUnavailable("Redis has restarted, and some workers have not found it yet")
        return lost_at

    async def mark_replaced(self, digest_id: UUID) -> bool:
        """Mark an outdated digest in Redis so that it is never sent, because a new one will replace it.

        Returns False if it is too late: sending has begun, or the digest was cancelled.

        Raises:
            LedgerUnavailable: Redis is not responding.
        """
        entry_key = entry_key_of(digest_id, REPLACED)
        entry = UnconfirmedSend(REPLACED)
        step = LedgerStep("bar", *entry_key, encode_entry(entry, self._owner))
        (is_late,) = await self._submit_steps((), [step])
        if not is_late:
            self._local.remember_entry(entry_key, entry)
        return not is_late

    async def _read_hashes(self, notification_ids: list[UUID]) -> Sequence[dict[bytes, bytes]]:
        """Read the ledger entries of several notifications in one round trip to Redis."""
        async with self._redis.pipeline(transaction=False) as pipe:
            for one in notification_ids:
                pipe.hgetall(with_hash_tag(self._redis, ledger_key(one), LEDGER_TAG))
            return cast("list[dict[bytes, bytes]]", await pipe.execute())

    async def record_and_claim(
        self, changes: Sequence[EntryChange], requests: Sequence[ClaimRequest] = ()
    ) -> Sequence[ClaimResponse | LedgerUnavailable]:
        """Change entries and claim sends, in one call. Returns the response to each claim.

        While Redis is not responding, the changes are only remembered.
        """
        steps = list(map(self._local.stage_change, changes))
        responses: list[ClaimResponse | LedgerUnavailable] = []
        pending: list[tuple[int, LedgerStep, UnconfirmedSend | None]] = []
        for request in requests:
            entry_key = request.entry_key
            known = self._local.entries.get(entry_key, request.before)
            if not isinstance(known, ProviderAccepted) and entry_key not in self._local.sending:
                self._local.sending.add(entry_key)
                unconfirmed = known if isinstance(known, UnconfirmedSend) else None
                claim = LedgerStep("claim", *entry_key, request.provider)
                pending.append((len(responses), claim, unconfirmed))
            responses.append(known if isinstance(known, ProviderAccepted) else Claim.BUSY)
        try:
            claims = [claim for _, claim, _ in pending]
            replies = await self._submit_steps(steps, claims) if steps or claims else ()
        except BaseException as error:
            # Perhaps only the response was lost. Other workers would wait for these claims.
            for _, claim, unconfirmed in pending:
                found = unconfirmed_send_in(parse_claim_response(claim.earlier_send))
                self._local.end_claim((claim.key, claim.target), found or unconfirmed)
                self._needs_restore = True
            if not isinstance(error, LedgerUnavailable):
                raise
            for index, _, _ in pending:
                responses[index] = error
        else:
            for (index, claim, unconfirmed), reply in zip(pending, replies, strict=True):
                responses[index] = self._local.resolve_claim(claim, reply, unconfirmed)
        return responses

    async def record(self, notification_id: UUID, target: str, accepted: ProviderAccepted) -> None:
        """Record that a provider accepted one message."""
        await self.record_and_claim([EntryChange(entry_key_of(notification_id, target), accepted)])

    async def _submit_steps(
        self, changes: Sequence[LedgerStep], claims: Sequence[LedgerStep]
    ) -> Sequence[bytes]:
        """Send outcomes of sends (`changes`) and new `claims` to Redis; returns the replies to the claims.

        During a short outage, the claims are retried. The changes need no retry, because they are restored
        from this worker's memory when Redis is back.
        """
        while True:
            try:
                replies = await self._call_redis(partial(self._steps.add, [*changes, *claims]))
            except LedgerUnavailable as error:
                log_outage("ledger_unavailable", error=str(error))
                if not claims or not self._outage.may_end_soon:
                    raise
                changes = ()
                self.waited_at = monotonic()
                await asyncio.sleep(CLAIM_RETRY_SECONDS)
            else:
                return replies[len(changes) :]

    def claim_locally(self, entry_key: EntryKey, provider: str) -> ClaimResponse:
        """Grant a claim that Redis could not decide, in this process. Redis gets it when it is back."""
        known = self._local.entries.get(entry_key)
        self._local.sending.add(entry_key)
        self._local.remember_entry(entry_key, provider)
        return known if isinstance(known, UnconfirmedSend) else Claim.GRANTED

    def abandon(self, entry_key: EntryKey, unconfirmed: UnconfirmedSend) -> None:
        """Give up the claim of an interrupted send, and note that the message may have arrived.

        This only changes the worker's memory. Redis is updated with the next call to it.
        """
        self._local.end_claim(entry_key, unconfirmed)
        # Redis still has the claim, which would make other workers wait.
        self._needs_restore = True

    async def _call_redis[T](self, call: Callable[[], Awaitable[T]]) -> T:
        """Run a call to Redis and track outages. Raises `LedgerUnavailable` if Redis is not responding."""
        if self._outage.is_unresponsive:
            self._needs_restore = True
            raise LedgerUnavailable("Redis did not respond, and has not since")
        try:
            reply = await call()
        except UNREACHABLE as error:
            self._needs_restore = True
            self._outage.record_failure(error)
            raise LedgerUnavailable(redis_reason(error)) from error
        self._outage.record_success()
        return reply

    async def _apply_batch(self, changes: list[Sequence[LedgerStep]]) -> Sequence[Sequence[bytes]]:
        """Run the steps of several callers in one script call, then restore entries that may be lost."""
        replies = iter(await self._run_script(list(chain.from_iterable(changes))))
        if any(changes):
            self._changed_at = monotonic()
        if self._needs_restore:
            self.losses.suspect_loss()
            with suppress(*UNREACHABLE):
                await self._restore_entries()
        return [list(islice(replies, len(steps))) for steps in changes]

    async def _run_script(self, steps: Sequence[LedgerStep]) -> list[bytes]:
        """Apply ledger operations in Redis with one Lua script, and return their replies.

        Redis counts this worker's calls. If the count has not risen, Redis has lost writes, and the worker's
        entries are marked to be written again.
        """
        try:
            replies, calls = await self._run_script_or_count(steps)
        except CONNECTION_ERRORS:
            # The idle connections of the pool are lost, too, but would fail at their next use.
            with suppress(*UNREACHABLE):
                await self._redis.connection_pool.disconnect(inuse_connections=False)
            raise
        self._needs_restore = self._needs_restore or calls <= self._call_count
        self._call_count = calls
        if type(self._redis) is Cluster and self._redis.new_servers != self._new_servers:
            self._needs_restore = True
            self._new_servers = self._redis.new_servers
        return replies

    async def _run_script_or_count(self, steps: Sequence[LedgerStep]) -> tuple[list[bytes], int]:
        """Apply the steps and renew the lease. Without steps and claims, only count the call."""
        rests_until = self._rests_until
        self._rests_until = -inf
        # In a cluster, a claim can succeed although the lease's node fails, so the lease must stay short.
        if steps or self._local.sending or self._needs_restore or type(self._redis) is Cluster:
            return await self._script(steps)
        try:
            if monotonic() > rests_until:
                calls = await self._script.release_lease()
                self._rests_until = monotonic() + COUNTER_SECONDS / 2
            elif (calls := await self._script.count_call()) > self._call_count:
                self._rests_until = rests_until  # otherwise the key may be new, and needs an expiry
        except UNREACHABLE:
            # The counter outlasts a restart of Redis, after which other workers wait for this one.
            self._needs_restore = True
            raise
        return [], calls

    async def _restore_entries(self) -> None:
        """Rewrite this worker's claims and sends from memory to Redis, which may have lost them.

        The newest go first. This runs inside a batch of writes, so no other write of this worker can change
        an entry before it is restored.
        """
        self._needs_restore = False
        self._announced_at = -inf
        self._is_announced = False
        entry_keys = list(reversed(self._local.entries))
        try:
            for chunk in in_chunks(entry_keys, MAX_STEPS):
                steps = self._local.restore_steps(chunk)
                await self._run_script(steps)
        except BaseException:
            self._needs_restore = True
            raise
        log.info("ledger_restored", entries=len(entry_keys))

    async def ping(self) -> None:
        """Raise unless Redis accepts writes, and has room for the ledger's own connection."""
        await check_writes(self._redis)
        await self._steps.submit([])

    async def renew_lease(self, *, announce_every: float = 0.0) -> None:
        """Renew this worker's lease, and restore entries that Redis lost.

        It also announces the ledger to gateways, unless it has done so in the last `announce_every` seconds.
        """
        with suppress(*UNREACHABLE):
            node_keys = None
            with suppress(ResponseError):  # a full Redis responds, so nothing waits for it
                await self._steps.submit([])
                node_keys = await self._check_primaries(self._redis) if type(self._redis) is Cluster else []
            self._outage.reset()
            # If Redis has lost all data, no notification can be cancelled before the entries are back.
            is_due = monotonic() >= self._announced_at + announce_every
            if is_due and node_keys is not None and not self._needs_restore:
                # While a worker rests, its counter shows that Redis still has the announcement.
                is_resting = monotonic() < self._rests_until
                if not (is_resting and self._is_announced) or self.losses.is_check_due:
                    self._is_announced = await announce_presence(self._redis, self.losses, node_keys)
                self._announced_at = monotonic()

    async def _check_primaries(self, cluster: Cluster) -> list[str]:
        """Detect data loss on each primary of a Redis cluster, and restore this worker's entries after it.

        The worker keeps a canary key on every primary, because its lease is stored on only one. Returns, for
        each primary, the marker key which tells gateways that it holds the ledger.
        """
        node_keys = list(await primaries_by_presence_key(cluster))
        canaries = [f"{key}:{self._owner}" for key in node_keys]
        found: list[int | None] = [None] * len(node_keys)
        try:
            await PerKeyScript(cluster, _RENEW_CANARY)(canaries, (), (), found)
        finally:
            self._needs_restore = self._needs_restore or 0 in found
        if self._needs_restore:
            await self._steps.submit([])
        return node_keys

    async def keep_lease(self) -> None:
        """Keep renewing this worker's lease, until the task is cancelled."""
        while True:
            is_at_risk = self._needs_restore or monotonic() - self._changed_at < AT_RISK_SECONDS
            is_urgent = is_at_risk or self._outage.is_unresponsive
            await asyncio.sleep(FAST_RENEW_SECONDS if is_urgent else RENEW_SECONDS)
            # Each call renews the lease and compares the count, so a busy worker needs few further ones.
            while not self._needs_restore:
                seconds = self._seconds_until_renewal()
                if seconds <= 0:
                    break
                await asyncio.sleep(seconds)
            await self.renew_lease(announce_every=RENEW_SECONDS / 2)

    def _seconds_until_renewal(self) -> float:
        """Seconds until this worker must renew its lease. Each write renews it too, and so postpones that."""
        return min(self._changed_at + FAST_RENEW_SECONDS, self._announced_at + RENEW_SECONDS) - monotonic()

    async def end_lease(self) -> None:
        """End the lease of this process, so that its claims are free immediately."""
        with suppress(*UNREACHABLE):
            await self._steps.join()  # each call renews the lease
            await self._redis.delete(LEASES + self._owner)
            if not self._needs_restore:
                await self.losses.deregister_worker()


@asynccontextmanager
async def open_ledger(redis: Redis, *, outage_timeout: float | None = None) -> AsyncIterator[Ledger]:
    """Open the ledger for a worker, and keep its claims alive while the `with` block runs.

    If Redis cannot be reached, a send waits for at most `outage_timeout` seconds; by default, as long as a
    restart or a failover takes.
    """
    async with dedicated_connection(redis) as steps_redis:
        ledger = Ledger(redis, steps_redis=steps_redis, outage_timeout=outage_timeout)
        await ledger.renew_lease()
        try:
            async with background(ledger.keep_lease()):
                yield ledger
        finally:
            await ledger.end_lease()
