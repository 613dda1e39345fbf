"""Delivers messages that arrive together, such as those of a broadcast, and shares steps between them.

They share the look-up of contacts, the calls to the ledger, and the report. This is for first attempts while
all is well. Each other message is handled alone (`consumer`), by the same rules.
"""

import asyncio
from collections.abc import Mapping, Sequence
from contextvars import copy_context
from functools import partial
from math import inf
from typing import Final, Generic, cast

import msgspec
import structlog
from structlog.contextvars import bind_contextvars, clear_contextvars

from tidings.contracts.codes import Priority, Step, Verdict
from tidings.contracts.decoding import decode
from tidings.contracts.email import EmailParts
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.users import Contact
from tidings.delivery.channel import BundleProvider, Content, Target
from tidings.delivery.claims import SendClaim
from tidings.delivery.concurrency import ConcurrencyLimit
from tidings.delivery.consumer import UNREPORTED, DeliveryConsumer, after_bug, note_first_attempt
from tidings.delivery.directory import Directory
from tidings.delivery.ledger import Ledger
from tidings.delivery.ledger_entries import UnconfirmedSend
from tidings.delivery.outcome import Answer, Attempt, Failed, Outcome, ProviderAccepted, Retry, Sent
from tidings.delivery.pipeline import Pipeline
from tidings.delivery.preparation import Preparation, Prepared
from tidings.delivery.reporter import Reporter
from tidings.delivery.rounds import FIRST, BundleMember, BundleSend, Rounds
from tidings.delivery.routing.backpressure import Backpressure
from tidings.delivery.routing.failover import FailoverRouter, short_result
from tidings.delivery.routing.routes import Route
from tidings.kit.broker.port import BrokerUnavailable, Delivery, Handler, Requeue, Settlement
from tidings.kit.ids import now
from tidings.kit.telemetry import continue_trace

AT_ONCE: Final = 3
"""While one bundle is sent, others are reported."""
SLOW_SECONDS: Final = 0.05
"""If preparing a message takes longer, that message and the following ones are handled alone."""

log = structlog.get_logger(__name__)


class BundleDelivery(Generic[Content, Target]):
    """The handler for bundles of messages of one priority. It sends at most `at_once` at the same time."""

    def __init__(
        self,
        lane: Priority,
        consumer: DeliveryConsumer,
        *,
        at_once: int,
        backpressure: Backpressure,
        directory: Directory,
        preparation: Preparation[Content, Target],
        router: FailoverRouter[Content, Target],
        pipeline: Pipeline[Content, Target],
        ledger: Ledger,
        reporter: Reporter,
    ) -> None:
        self._lane = lane
        self._at_once = at_once
        self._alone = consumer
        self._backpressure = backpressure
        self._directory = directory
        self._preparation = preparation
        self._router = router
        self._pipeline = pipeline
        self._ledger = ledger
        self._reporter = reporter
        self._places = ConcurrencyLimit(AT_ONCE)
        # A worker that dies between a send and its record leaves a duplicate. To prepare another bundle
        # meanwhile would make that more likely.
        self._one_by_one = asyncio.Lock()

    async def __call__(self, deliveries: Sequence[Delivery]) -> Sequence[Settlement | Handler]:
        """Deliver messages. Those that need decisions of their own are left to the consumer."""
        await self._places.enter()
        try:
            if self._backpressure.is_stopping:
                return [Requeue()] * len(deliveries)
            route = self._router.bundle_route(self._lane)
            if route is None:
                return [self._alone] * len(deliveries)
            return await self._deliver(deliveries, route)
        finally:
            self._places.leave()

    async def _deliver(
        self, deliveries: Sequence[Delivery], route: Route[Content, Target]
    ) -> Sequence[Settlement | Handler]:
        members = {index: found for index, one in enumerate(deliveries) if (found := _read(one))}
        async with self._one_by_one:
            contacts = await self._directory.contacts([member.message for member in members.values()])
            sends = await self._prepared(members, contacts, route)
            if sends:
                await self._send(list(sends.values()), route)
        results: dict[int, Settlement | Handler] = dict.fromkeys(range(len(deliveries)), self._alone)
        results |= await self._report(members)
        for index, send in sends.items():
            if send.late is not None:
                results[index] = partial(self._finish_late, send, send.late)
        # Messages that leave the bundle may wait or expire, so they must not use up a frequency cap.
        await asyncio.gather(
            *(
                self._preparation.release(member.message, contact)
                for (index, member), contact in zip(members.items(), contacts, strict=True)
                if results[index] is self._alone and isinstance(contact, Contact)
            )
        )
        return list(results.values())

    async def _prepared(
        self,
        members: Mapping[int, BundleMember],
        contacts: Sequence[Contact | Failed | Retry],
        route: Route[Content, Target],
    ) -> dict[int, BundleSend[Content, Target]]:
        """The messages to send. Those that must not be sent now have their outcome."""
        sends = {}
        for (index, member), contact in zip(members.items(), contacts, strict=True):
            try:
                async with asyncio.timeout(SLOW_SECONDS):
                    send = await self._prepare(member, contact, route)
            except TimeoutError:
                break
            if send is not None:
                sends[index] = send
            await asyncio.sleep(0)  # let more urgent messages pass
        return sends

    async def _prepare(
        self, member: BundleMember, contact: Contact | Failed | Retry, route: Route[Content, Target]
    ) -> BundleSend[Content, Target] | None:
        message = member.message
        clear_contextvars()
        continue_trace(member.delivery.message.headers)
        bind_contextvars(notification_id=str(message.notification_id), attempt=FIRST)
        member.context = copy_context()
        try:
            prepared = await self._preparation.prepare(message, member.trace, at=now(), looked_up=contact)
        except Exception:  # noqa: BLE001 - the message is handled alone, where this is logged
            return None
        if not isinstance(prepared, Prepared):
            member.attempt = Attempt(prepared)
            return None
        (key, outbound), *others = prepared.outbound_messages.items()
        own = None if others else self._router.route_in_bundle(route, outbound)
        if own is None:
            return None
        await self._pipeline.starting(message)
        return BundleSend(member, prepared, key, outbound, own)

    async def _send(
        self, sends: Sequence[BundleSend[Content, Target]], route: Route[Content, Target]
    ) -> None:
        permit = route.breaker.enter() if route.places() == inf else None
        if permit is None:
            return
        rounds = Rounds(
            sends,
            route.provider.name,
            permit=permit,
            router=self._router,
            ledger=self._ledger,
            backpressure=self._backpressure,
            at_once=self._at_once,
        )
        provider = cast("BundleProvider[Content, Target]", route.provider)
        try:
            await provider.send_together([send.outbound for send in sends], rounds)
        except BaseException:
            for send in sends:
                if send.is_claimed and send.answer is None:
                    self._abandon(send)
            raise
        for send in sends:
            if send.answer is not None:
                await self._conclude(send, send.answer)
            elif send.is_left_out and send.is_claimed:
                await self._ledger.release(*send.place)

    async def _conclude(self, send: BundleSend[Content, Target], answer: Answer) -> None:
        """Set the result that follows from the provider's answer."""
        try:
            outcome = await self._outcome(send, answer)
            send.member.attempt = await self._pipeline.finished(send.prepared, {send.key: outcome})
        except Exception as error:  # noqa: BLE001 - see `after_bug`
            send.member.attempt = send.member.context.run(after_bug, send.member.message, error)

    async def _outcome(self, send: BundleSend[Content, Target], answer: Answer) -> Outcome:
        trace = send.member.trace
        if send.is_claimed:
            trace.note(Step.CLAIM, Verdict.PASSED, send.route.provider.name)
        trace.note(Step.PROVIDER, Verdict.TRIED, short_result(answer))
        if isinstance(answer, ProviderAccepted):  # the ledger has it
            return Sent(answer)
        policy = send.prepared.when_ambiguous
        claim = SendClaim(
            self._ledger,
            send.outbound.message,
            send.key,
            attempt=FIRST,
            first=True,
            before=None,
            when_ambiguous=policy,
        )
        if send.is_claimed:
            claim.granted(send.route.provider.name)
        return await self._pipeline.settled(send.outbound, claim, answer, policy)

    async def _report(self, members: Mapping[int, BundleMember]) -> dict[int, Settlement]:
        """Report the messages that have an outcome. Returns their settlements."""
        events, settlements, at = [], {}, now()
        for index, member in members.items():
            if member.attempt is not None:
                note_first_attempt(member.message, at)
                own, settlements[index] = member.context.run(
                    self._alone.conclude, member.message, member.delivery, member.attempt, member.trace
                )
                events += own
        try:
            await self._reporter.report_together(events)
        except BrokerUnavailable:
            return dict.fromkeys(settlements, UNREPORTED)
        return settlements

    async def _finish_late(
        self, send: BundleSend[Content, Target], late: asyncio.Task[Answer], _delivery: Delivery
    ) -> Settlement:
        """Continue with a message whose answer took too long for its bundle."""
        try:
            answer = await late
        except BaseException:
            self._abandon(send)
            raise
        await self._conclude(send, answer)
        return (await self._report({0: send.member}))[0]

    def _abandon(self, send: BundleSend[Content, Target]) -> None:
        self._ledger.abandon(*send.place, UnconfirmedSend(send.route.provider.name, FIRST))


def _read(delivery: Delivery) -> BundleMember | None:
    """The message, unless it needs decisions of its own."""
    if delivery.attempt != FIRST or delivery.redelivered:
        return None
    try:
        message = decode(delivery.message.body, DeliveryMessage)
    except msgspec.DecodeError:
        return None
    parts = message.email or EmailParts()
    has_more = bool(parts.attachments or parts.cc or parts.bcc)
    return None if message.sandbox or has_more else BundleMember(delivery, message)
