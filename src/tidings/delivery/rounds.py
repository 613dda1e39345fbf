"""Claims and records the messages of a bundle, while their provider sends them in rounds."""

import asyncio
from collections.abc import Mapping, Sequence
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from time import monotonic
from typing import Any, Final, Generic
from uuid import UUID

import msgspec
import structlog

from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.tracing import Trace
from tidings.delivery.channel import Content, OutboundMessage, Target
from tidings.delivery.ledger import Ledger, LedgerUnavailable
from tidings.delivery.outcome import Answer, Attempt, ProviderAccepted
from tidings.delivery.preparation import Prepared
from tidings.delivery.routing.backpressure import Backpressure
from tidings.delivery.routing.breaker import CallPermit
from tidings.delivery.routing.failover import FailoverRouter, with_hidden_secrets
from tidings.delivery.routing.routes import Route
from tidings.kit.broker.port import Delivery
from tidings.kit.ids import now

FIRST: Final = 1
"""Bundles only contain first attempts."""

log = structlog.get_logger(__name__)


@dataclass(slots=True, eq=False)
class BundleMember:
    """A message of a bundle. `context` contains the ids for its log lines."""

    delivery: Delivery
    message: DeliveryMessage
    context: Context = field(default_factory=copy_context)
    trace: Trace = field(default_factory=Trace)
    attempt: Attempt | None = None


@dataclass(slots=True, eq=False)
class BundleSend(Generic[Content, Target]):
    """A prepared message. `key` is that of its address, and `late` an answer that was not awaited."""

    member: BundleMember
    prepared: Prepared[Content, Target]
    key: str
    outbound: OutboundMessage[Content, Target]
    route: Route[Content, Target]
    is_claimed: bool = False
    is_left_out: bool = False
    answer: Answer | None = None
    late: asyncio.Task[Answer] | None = None

    @property
    def place(self) -> tuple[UUID, str]:
        """Its place in the ledger."""
        return self.outbound.message.notification_id, self.key


class Rounds(Generic[Content, Target]):
    """Claims and records the messages of a bundle while their provider sends them."""

    def __init__(
        self,
        sends: Sequence[BundleSend[Content, Target]],
        provider: str,
        *,
        permit: CallPermit,
        router: FailoverRouter[Content, Target],
        ledger: Ledger,
        backpressure: Backpressure,
        at_once: int,
    ) -> None:
        self.at_once = at_once
        self._sends = sends
        self._provider = provider
        self._permit = permit
        self._router = router
        self._ledger = ledger
        self._backpressure = backpressure
        self._since = monotonic()

    async def turn(self, answers: Mapping[int, Answer], following: Sequence[int]) -> Sequence[bool]:
        """Record the answers, and claim the following messages.

        None is claimed if this process stops, or if the provider or the ledger has trouble.
        """
        seconds = monotonic() - self._since
        taken, accepted = {}, []
        for index, given in answers.items():
            send = self._sends[index]
            answer = with_hidden_secrets(given, send.outbound)
            if isinstance(answer, ProviderAccepted):
                answer = taken[send.place] = msgspec.structs.replace(answer, attempt=FIRST)
                accepted.append(send)
            else:
                self._note_answer(send, answer, seconds)
            send.answer = answer
        ends = self._permit.lapsed or self._backpressure.is_stopping
        sends = [] if ends else [self._sends[index] for index in following]
        granted = await self._exchange(taken, [send.place for send in sends if _is_valid(send)])
        for send in accepted:  # the records could not wait for this
            self._note_answer(send, taken[send.place], seconds)
        for send in sends:
            send.is_claimed = send.place in granted
            granted.discard(send.place)  # if the bundle contains the notification twice, one is handled alone
        self._since = monotonic()
        return [self._sends[index].is_claimed for index in following]

    def leave(self, index: int, answer: "asyncio.Task[Answer]") -> None:
        """Continue without a message whose answer takes long. It is recorded as soon as it arrives."""
        send = self._sends[index]
        send.late = asyncio.create_task(self._record_late(send, answer, since=self._since))

    def leave_out(self, index: int) -> None:
        """Leave a message to be sent alone."""
        self._sends[index].is_left_out = True

    async def _record_late(
        self, send: BundleSend[Content, Target], late: asyncio.Task[Answer], *, since: float
    ) -> Answer:
        answer = with_hidden_secrets(await late, send.outbound)
        if isinstance(answer, ProviderAccepted):
            answer = msgspec.structs.replace(answer, attempt=FIRST)
            await self._ledger.record(*send.place, answer)
        self._note_answer(send, answer, monotonic() - since)
        return answer

    def _note_answer(self, send: BundleSend[Content, Target], answer: Answer, seconds: float) -> None:
        send.member.context.run(self._router.note_answer, send.route, send.outbound, answer, seconds)
        send.member.context.run(self._permit.end, answer)

    async def _exchange(
        self, taken: Mapping[tuple[UUID, str], ProviderAccepted], following: Sequence[tuple[UUID, str]]
    ) -> set[tuple[UUID, str]]:
        if not taken and not following:
            return set()
        try:
            return await self._ledger.exchange(taken, following, self._provider)
        except LedgerUnavailable as error:
            log.warning("ledger_unavailable", step="exchange", error=str(error))
            return set()


def _is_valid(send: BundleSend[Any, Any]) -> bool:
    expires_at = send.outbound.message.expires_at
    return expires_at is None or expires_at > now()
