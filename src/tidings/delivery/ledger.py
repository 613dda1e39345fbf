"""The delivery ledger: current and past sends. It makes sure that a repeated message is sent only once.

Each notification has a Redis hash with a field for each address or device. The field is `sending <owner>
<provider>` from just before the body is sent, then `sent <record>`, or `unsure <attempt> <provider>` if there
was no response. A claim is valid as long as its owner's lease, a key that each process renews. If the lease
has expired, the owner has died, and it is unknown whether the body arrived. Before there is such a field, the
gateway may write `cancelled`, which prevents all further claims.

Redis may lose its last writes, if it is killed while its disk is slow, or if a replica takes over. So each
process remembers its own entries. The lease contains the number of calls that the process has made. If that
number goes back, the process writes its entries again.
"""

import asyncio
import secrets
from collections import OrderedDict
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from time import monotonic
from typing import Final, Literal, TypeVar, cast
from uuid import UUID

import structlog
from redis.asyncio import Redis
from redis.exceptions import ConnectionError as RedisConnectionError
from redis.exceptions import RedisError
from redis.exceptions import TimeoutError as RedisTimeoutError

from tidings.contracts.ledger import CANCELLED, WORKERS_HERE, ledger_key
from tidings.delivery.ledger_entries import (
    Abandoned,
    Claim,
    ClaimResponse,
    Entry,
    UnconfirmedSend,
    response_in,
    send_in,
    text_of,
)
from tidings.delivery.ledger_script import LedgerScript, Step, lease_key
from tidings.delivery.outcome import Cancelled, ProviderAccepted
from tidings.kit.background import background
from tidings.kit.batching import Batcher
from tidings.kit.cache import own_connection
from tidings.kit.redis_servers import redis_reason

RENEW_SECONDS = 1.5
LOOK_CLOSELY_SECONDS = 0.1
"""The interval while Redis lacks entries or may lose some, because this process has the only safe copy."""
AT_RISK_SECONDS = 4.0
"""How long Redis can still lose an entry. Redis may write to the disk 2 s later, and replicas lag."""
REDIS_TIMEOUT = 3.0
"""How long Redis may block, for example for a snapshot, or be down, before sends continue without it."""
LOOK_SECONDS = 0.1
"""How often a send that waits for its claim checks whether Redis is back."""
REMEMBERED = 10_000
"""Entries that a process remembers, which takes 5 MB. While Redis is down, sends exist only there."""
MOST_STEPS = 100
"""Steps in one call. More would block Redis for too long."""
_UNREACHABLE = (RedisError, OSError, TimeoutError)
_SILENT = (RedisTimeoutError, TimeoutError)
_AWAY = (RedisConnectionError, OSError)

T = TypeVar("T")

log = structlog.get_logger(__name__)


class LedgerUnavailable(ConnectionError):
    """Redis is not responding, so the history of this message is unknown."""


_Place = tuple[str, str]
"""The key of a notification's hash, and the field of an address or device."""


class Ledger:
    """The ledger, as one worker process uses it. Simultaneous steps share a call and keep their order.

    After a timeout, Redis is not called again until the lease could be renewed.
    """

    def __init__(
        self, redis: Redis, *, steps_redis: Redis | None = None, patience: float = REDIS_TIMEOUT
    ) -> None:
        self._redis = redis
        self._patience = patience
        self._owner: Final = secrets.token_hex(8)
        self._script = LedgerScript(steps_redis or redis, self._owner)
        self._steps: Batcher[Sequence[Step], Sequence[bytes]] = Batcher(self._apply, max_size=MOST_STEPS)
        self._sending: set[_Place] = set()
        self._own: OrderedDict[_Place, Entry] = OrderedDict()
        self._calls = 0
        self._changed_at = 0.0
        self._is_behind = False
        self._is_silent = False
        self._away_since: float | None = None

    async def history(
        self, notification_id: UUID
    ) -> dict[str, ProviderAccepted | UnconfirmedSend] | Cancelled:
        """All confirmed and unconfirmed sends, by the key of the address or device; or `Cancelled`."""
        answer = await self._ask(lambda: self._redis.hgetall(ledger_key(notification_id)))
        fields = {field.decode(): state for field, state in cast("dict[bytes, bytes]", answer).items()}
        cancelled = fields.pop(CANCELLED, None)
        # A send without a claim may have been missed by a cancel. In that case, the message was sent.
        return Cancelled() if cancelled and not fields else {key: send_in(one) for key, one in fields.items()}

    async def claim(
        self, notification_id: UUID, target: str, provider: str, before: UnconfirmedSend | None = None
    ) -> ClaimResponse:
        """Claim a send just before its body is sent. `before` is the entry in its `history`."""
        place = ledger_key(notification_id), target
        known = self._own.get(place, before)
        if isinstance(known, ProviderAccepted):
            return known
        if place in self._sending:
            return Claim.BUSY
        doubt = known if isinstance(known, UnconfirmedSend) else None
        self._sending.add(place)
        try:
            answer = await self._ask_for(Step("claim", *place, provider))
        except BaseException:
            # Perhaps only the response was lost. Release the claim, because other workers would wait for it.
            self._end(place, doubt)
            self._is_behind = True
            raise
        claim = response_in(answer)
        if claim is Claim.GRANTED and doubt and (answer == b"kept" or place in self._own):
            claim = doubt
        if claim is Claim.GRANTED or isinstance(claim, Abandoned | UnconfirmedSend):
            self._remember(place, provider)
        else:
            self._sending.discard(place)
        return claim

    async def exchange(
        self,
        taken: Mapping[tuple[UUID, str], ProviderAccepted],
        following: Sequence[tuple[UUID, str]],
        provider: str,
    ) -> set[tuple[UUID, str]]:
        """Record sends, and claim the `following` ones, in one call. All are first sends.

        Returns the claims that are granted. The others are not claimed, and `claim` tells why.

        Raises:
            LedgerUnavailable: Redis is not responding. Nothing is claimed, and the records are remembered.
        """
        steps = []
        for (notification_id, target), accepted in taken.items():
            place = ledger_key(notification_id), target
            self._end(place, accepted)
            steps.append(self._step(place, accepted, "record"))
        places = {(ledger_key(one[0]), one[1]): one for one in following}
        new = [place for place in places if place not in self._own and place not in self._sending]
        steps += [Step("claim", *place, provider) for place in new]
        self._sending.update(new)
        try:
            answers = await self._ask(lambda: self._steps.submit(steps))
        except BaseException:
            for place in new:  # as in `claim`
                self._end(place, None)
            self._is_behind = True
            raise
        granted = set()
        for place, answer in zip(new, answers[len(taken) :], strict=True):
            if answer == b"claimed":
                self._remember(place, provider)
                granted.add(places[place])
            elif isinstance(earlier := response_in(answer), Abandoned | UnconfirmedSend):
                doubt = UnconfirmedSend(earlier.provider, 1) if isinstance(earlier, Abandoned) else earlier
                await self.release(*places[place], doubt)
            else:
                self._sending.discard(place)
        return granted

    async def _ask_for(self, claim: Step) -> bytes:
        while True:
            try:
                (answer,) = await self._ask(lambda: self._steps.submit([claim]))
            except LedgerUnavailable:
                if not self._may_be_back_soon:
                    raise
                await asyncio.sleep(LOOK_SECONDS)
            else:
                return answer

    @property
    def _may_be_back_soon(self) -> bool:
        """Whether Redis has been down only for a moment, for example because it restarts."""
        return self._away_since is not None and monotonic() - self._away_since < self._patience

    def claim_later(self, notification_id: UUID, target: str, provider: str) -> None:
        """Note a send without a claim, because Redis is down. It is claimed when Redis is back."""
        place = ledger_key(notification_id), target
        self._sending.add(place)
        self._remember(place, provider)

    async def pass_on(self, notification_id: UUID, target: str, provider: str) -> None:
        """Move our claim to another provider: the previous one has certainly not accepted the message."""
        await self._note("pass_on", (ledger_key(notification_id), target), provider)

    async def record(self, notification_id: UUID, target: str, taken: ProviderAccepted) -> None:
        """Record that a provider accepted the message."""
        place = ledger_key(notification_id), target
        self._sending.discard(place)
        await self._note("record", place, taken)

    async def release(
        self, notification_id: UUID, target: str, unsure: UnconfirmedSend | None = None
    ) -> None:
        """Release a claim. The body has not arrived, except perhaps by the send `unsure`."""
        place = ledger_key(notification_id), target
        self._sending.discard(place)
        await self._note("release", place, unsure)

    def abandon(self, notification_id: UUID, target: str, unsure: UnconfirmedSend) -> None:
        """Leave a claim as a dead process would: the send was interrupted, and the body may have arrived."""
        self._end((ledger_key(notification_id), target), unsure)
        # Redis still has the claim, which would make other workers wait.
        self._is_behind = True

    async def _note(self, step: str, place: _Place, entry: Entry) -> None:
        """Change an entry. While Redis is not responding, the change is only remembered."""
        self._remember(place, entry)
        # Unlike an entry that is written again, a new record is the latest.
        change = self._step(place, entry, "record" if step == "record" else "write")
        try:
            await self._ask(lambda: self._steps.submit([change]))
        except LedgerUnavailable as error:
            log.warning("ledger_unavailable", step=step, error=str(error))

    def _end(self, place: _Place, entry: Entry) -> None:
        self._sending.discard(place)
        self._remember(place, entry)

    def _remember(self, place: _Place, entry: Entry) -> None:
        self._own[place] = entry
        self._own.move_to_end(place)
        if len(self._own) > REMEMBERED:
            self._own.popitem(last=False)

    async def _ask(self, call: Callable[[], Awaitable[T]]) -> T:
        if self._is_silent:
            self._is_behind = True
            raise LedgerUnavailable("Redis did not answer in time, and has not since")
        try:
            answer = await call()
        except _UNREACHABLE as error:
            self._is_behind = True
            self._is_silent = isinstance(error, _SILENT)
            # A full Redis rejects writes for a long time, but still responds to reads. Do not wait for it.
            is_away = isinstance(error, _AWAY) and not self._is_silent
            self._away_since = (self._away_since or monotonic()) if is_away else None
            raise LedgerUnavailable(redis_reason(error)) from error
        self._away_since = None
        return answer

    async def _apply(self, changes: list[Sequence[Step]]) -> Sequence[Sequence[bytes]]:
        answers = iter(await self._call([step for steps in changes for step in steps]))
        self._changed_at = monotonic() if any(changes) else self._changed_at
        if self._is_behind:
            with suppress(*_UNREACHABLE):
                await self._restore()
        return [[next(answers) for _ in steps] for steps in changes]

    async def _call(self, steps: Sequence[Step]) -> list[bytes]:
        try:
            answers, calls = await self._script(steps)
        except _AWAY:
            # The idle connections of the pool are lost, too, but would fail at their next use.
            with suppress(*_UNREACHABLE):
                await self._redis.connection_pool.disconnect(inuse_connections=False)
            raise
        self._is_behind = self._is_behind or calls <= self._calls
        self._calls = calls
        return answers

    async def _restore(self) -> None:
        """Write the entries of this process again, the newest first, because Redis may lack them.

        This happens during a call, so no other step of this process can change an entry before it is written.
        """
        self._is_behind = False
        places = list(reversed(self._own))
        try:
            for start in range(0, len(places), MOST_STEPS):
                some = places[start : start + MOST_STEPS]
                await self._call([self._step(one, self._own[one]) for one in some if self._is_known(one)])
        except BaseException:
            self._is_behind = True
            raise
        log.info("ledger_restored", entries=len(places))

    def _is_known(self, place: _Place) -> bool:
        """Whether the entry is known. While a claim waits for its response, only the one before it is."""
        return place in self._own and (place not in self._sending or isinstance(self._own[place], str))

    def _step(self, place: _Place, entry: Entry, verb: Literal["record", "write"] = "write") -> Step:
        if entry is None:
            return Step("forget", *place)
        return Step(verb, *place, text_of(entry, self._owner))

    async def ping(self) -> None:
        """Raise unless Redis responds."""
        await self._redis.ping()

    async def renew_lease(self) -> None:
        """Renew the lease of this process, and write entries again that Redis lacks."""
        with suppress(*_UNREACHABLE):
            await self._steps.submit([])
            self._is_silent, self._away_since = False, None
            # If Redis has lost all data, no notification can be cancelled before the entries are back.
            if not self._is_behind:
                await self._redis.set(WORKERS_HERE, b"1")

    async def keep_lease(self) -> None:
        """Renew the lease until this is cancelled."""
        while True:
            looks_closely = self._is_behind or monotonic() - self._changed_at < AT_RISK_SECONDS
            await asyncio.sleep(LOOK_CLOSELY_SECONDS if looks_closely else RENEW_SECONDS)
            await self.renew_lease()

    async def end_lease(self) -> None:
        """End the lease of this process, so that its claims are free immediately."""
        with suppress(*_UNREACHABLE):
            await self._steps.join()  # each call renews the lease
            await self._redis.delete(lease_key(self._owner))


@asynccontextmanager
async def open_ledger(redis: Redis, *, patience: float = REDIS_TIMEOUT) -> AsyncIterator[Ledger]:
    """A ledger whose lease is renewed for as long as the block runs.

    If Redis cannot be reached, a send waits for at most `patience` seconds.
    """
    async with own_connection(redis) as steps_redis:
        ledger = Ledger(redis, steps_redis=steps_redis, patience=patience)
        await ledger.renew_lease()
        try:
            async with background(ledger.keep_lease()):
                yield ledger
        finally:
            await ledger.end_lease()
