"""The steps from one message of a list to its outcome: history, prepare, send, finish."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Generic
from uuid import UUID

from msgspec.structs import replace

from tidings.client.http import RemoteUnavailable
from tidings.contracts.codes import ErrorOwner, Priority, Reason, Step, Verdict
from tidings.contracts.ledger import STOPPED
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Contact
from tidings.delivery.channel import Content, DeliveryChannel, OutboundMessage, Target
from tidings.delivery.concurrency import ConcurrencyLimit
from tidings.delivery.ledger.arbiter import ClaimArbiter
from tidings.delivery.ledger.claims import NO_ANSWER, SendClaim, wait_for_ledger
from tidings.delivery.ledger.entries import STOPPED_IN_DOUBT, UnconfirmedSend
from tidings.delivery.ledger.store import LedgerUnavailable
from tidings.delivery.outcome import (
    Attempt,
    Cancelled,
    Expired,
    Failed,
    Held,
    Outcome,
    ProviderAccepted,
    Retry,
    Sent,
    Suppressed,
    is_unsent,
)
from tidings.delivery.pipeline.copies import as_copy, open_copies, stopped_after
from tidings.delivery.pipeline.provider_outcomes import combine, outcome_of, parked
from tidings.delivery.pipeline.target_waits import TargetWaits
from tidings.delivery.preparation.lookups import service_down
from tidings.delivery.preparation.preparer import Preparation, Prepared
from tidings.delivery.reporting.messages import DeliveryKind
from tidings.delivery.reporting.quoted_secrets import QuotedSecrets
from tidings.delivery.routing.failover import FailoverRouter, Stopped
from tidings.kit.ids import now

CANCELLED = "it was cancelled"
EXPIRED = "it has expired"
COPIES_AT_ONCE = 4
"""Copies with large files go one by one, because memory is reserved for only one encoded email."""

History = Mapping[str, ProviderAccepted | UnconfirmedSend]


@dataclass(eq=False, repr=False)
class Pipeline(Generic[Content, Target]):
    """Runs one channel's deliveries. Between messages, it stores nothing.

    For each priority, at most `at_once` sends run at the same time, however many devices the users have.
    """

    channel: DeliveryChannel[Content, Target]
    preparation: Preparation[Content, Target]
    router: FailoverRouter[Content, Target]
    arbiter: ClaimArbiter
    at_once: Mapping[Priority, int]
    quotes: QuotedSecrets
    waits: Callable[[UUID, int], TargetWaits]

    def __post_init__(self) -> None:
        # A send that has not started cannot time out while it waits for a connection. If this process dies,
        # its outcome is known.
        self._sending = {lane: ConcurrencyLimit(most) for lane, most in self.at_once.items()}

    async def deliver(
        self,
        message: DeliveryMessage,
        contact: Contact | Failed | Retry,
        trace: Trace,
        *,
        attempt: int,
        kind: DeliveryKind,
    ) -> Attempt:
        """Make one attempt, with the result of looking up the `contact`."""
        history: History = {}
        if not kind.is_first:
            try:
                found = await self.arbiter.history(message.notification_id)
            except LedgerUnavailable as error:
                trace.note(Step.LEDGER, Verdict.WAITS, "it is not responding")
                return Attempt(wait_for_ledger(error))
            if not isinstance(found, dict):
                trace.note(Step.LEDGER, Verdict.STOPPED, _handled(found))
                return Attempt(found)
            is_stopped, history = found.pop(STOPPED, None), found
            _note_history(trace, history)
            if is_stopped:
                return _after(message, history, Attempt(STOPPED_IN_DOUBT))
        prepared = await self.preparation.prepare(
            message, trace, at=now(), looked_up=contact, is_begun=bool(history)
        )
        if isinstance(prepared, Suppressed) and prepared.reason is Reason.DIGESTED and not history:
            # Otherwise another delivery of this message could send it beside its replacement.
            try:
                if not await self.arbiter.ledger.bar_replaced(message.notification_id):
                    return await self.deliver(
                        message, contact, trace, attempt=attempt, kind=DeliveryKind.REDELIVERY
                    )
            except LedgerUnavailable as error:
                prepared = wait_for_ledger(error)
        if isinstance(prepared, Prepared):
            await self.quotes.remember(message)
            is_single = self.channel.name in prepared.outbound_messages
            waits = None if is_single else self.waits(message.notification_id, attempt)
            outcomes = await self._send_all(prepared, trace, history, waits, attempt=attempt, kind=kind)
            await self.channel.taken(prepared.outbound_messages, outcomes)
            made, counted = self._result(prepared, outcomes), prepared.contact
            is_counted_in_vain = all(map(is_unsent, outcomes.values()))
        else:
            # A worker may have died after it had counted the message.
            made, counted, is_counted_in_vain = Attempt(prepared), None, not kind.is_first and not history
        if is_counted_in_vain:
            await self.preparation.release(message, counted)
        return _after(message, history, made) if history else made

    async def send_again(self, message: DeliveryMessage, key: str, *, after: str) -> Outcome:
        """Send to one device again, because the send with the provider's id `after` did not arrive."""
        prepared = await self.preparation.prepare(message, Trace(), at=now(), is_begun=True)
        if not isinstance(prepared, Prepared):
            return prepared
        if key not in prepared.outbound_messages:
            return Failed(self.channel.no_target, "The user does not have this device any more")
        own = f"{key}:{after}"
        alone = replace(prepared, outbound_messages={own: prepared.outbound_messages[key]})
        return (await self._send_all(alone, Trace(), {}, None, attempt=1, kind=DeliveryKind.REPEAT))[own]

    def _result(self, prepared: Prepared[Content, Target], outcomes: Mapping[str, Outcome]) -> Attempt:
        """The result of an attempt, from the outcomes for its addresses or devices."""
        targets = {**prepared.left_out, **outcomes}
        if len(targets) == 1:
            ((key, only),) = outcomes.items()
            apart = prepared.outbound_messages[key].apart if key in prepared.outbound_messages else ()
            return Attempt(only, apart=apart)
        # The user's only address has the channel's name as its key. Its outcome is that of the notification.
        others = {key: outcome for key, outcome in targets.items() if key != self.channel.name}
        return Attempt(combine(list(outcomes.values())), others)

    async def _send_all(
        self,
        prepared: Prepared[Content, Target],
        trace: Trace,
        history: History,
        waits: TargetWaits | None,
        *,
        attempt: int,
        kind: DeliveryKind,
    ) -> dict[str, Outcome]:
        # The annotations are quoted, because they would be evaluated for each message.
        def send(
            key: str, outbound: "OutboundMessage[Content, Target]", own_trace: Trace
        ) -> "Awaitable[Outcome]":
            known = history.get(key)
            before = known if isinstance(known, UnconfirmedSend) else None
            claim = SendClaim(
                self.arbiter,
                outbound,
                key,
                attempt=waits.attempt_of(key) if waits else attempt,
                kind=kind,
                before=before,
                when_ambiguous=prepared.when_ambiguous,
                check=partial(self.preparation.recheck, prepared, outbound.message, key),
                checked_at=read_at,
                on_granted=trace.note_claim,
            )
            doubt = before.provider if before and not before.in_batch else None
            sending = self._send(outbound, claim, own_trace, doubt)
            return self._with_own_wait(sending, waits, key, outbound) if waits else sending

        sent, left, read_at = _sent_in(history) if history else {}, prepared.outbound_messages, trace.read_at
        skipped: Mapping[str, Outcome] = sent
        if waits and not kind.is_first:
            skipped = {**{key: one for key, one in (await waits.load()).items() if key in left}, **sent}
        if skipped:
            left = {key: one for key, one in left.items() if key not in skipped}
        if len(left) == 1:  # as for emails: this needs no further task
            ((key, outbound),) = left.items()
            outcomes = {key: await send(key, outbound, trace), **skipped}
        else:
            outcomes = {**await _side_by_side(send, left, trace), **skipped}
        if waits:
            await waits.save(outcomes)
        for key, outbound in prepared.outbound_messages.items():
            if outbound.copies and isinstance(outcome := outcomes[key], Sent):
                copies = {copy: one for copy, one in open_copies(outbound, outcome) if copy not in sent}
                due = [(copy, one) for copy, one in copies.items() if isinstance(one, OutboundMessage)]
                tried: dict[str, Outcome] = {}
                step = 1 if outbound.is_large else COPIES_AT_ONCE
                for start in range(0, len(due), step):
                    tried |= await _side_by_side(send, dict(due[start : start + step]), trace)
                for copy, one in copies.items():
                    outcomes[copy] = as_copy(tried[copy]) if isinstance(one, OutboundMessage) else one
        return outcomes

    async def _with_own_wait(
        self, sending: Awaitable[Outcome], waits: TargetWaits, key: str, to: OutboundMessage[Content, Target]
    ) -> Outcome:
        """The outcome for one target, with its own wait. Its place is kept before the other sends end."""
        if not isinstance(outcome := await sending, Retry):
            return outcome
        wait = waits.begin(key, outcome)
        if self.channel.pacer and not outcome.is_turn and not to.message.sandbox:
            await self.channel.pacer.keep_place(to, wait.after or 0)
        return wait

    async def _send(
        self, outbound: OutboundMessage[Content, Target], claim: SendClaim, trace: Trace, doubt: str | None
    ) -> Outcome:
        place = self._sending[outbound.message.priority]
        await place.enter()
        try:
            answer = await self.router.send(
                outbound, claim, trace=trace, when_ambiguous=claim.policy, prefer=doubt
            )
        except Stopped as stopped:
            await claim.release()
            waits = isinstance(stopped.outcome, Retry)
            trace.note(Step.CLAIM, Verdict.WAITS if waits else Verdict.STOPPED, _handled(stopped.outcome))
            return stopped.outcome
        except BaseException:  # a bug, or this process is stopping
            claim.abandon()
            raise
        finally:
            place.leave()
        if not isinstance(answer, ProviderAccepted):  # otherwise the ledger has the record
            answer = await claim.settle(answer)
        if isinstance(answer, ProviderAccepted):
            return Sent(answer)
        if isinstance(answer, Held):
            return parked(answer)
        if answer.owner is ErrorOwner.RECIPIENT:
            try:
                await self.channel.recipient_refused(outbound, answer)
            except RemoteUnavailable as error:
                # The provider will reject the address again, and then it can be stored.
                return service_down("users", error)
        waited = (now() - outbound.message.begins_at).total_seconds()
        return outcome_of(answer, claim.policy, waited=waited)


async def _side_by_side(
    send: Callable[[str, OutboundMessage[Content, Target], Trace], Awaitable[Outcome]],
    outbound_messages: Mapping[str, OutboundMessage[Content, Target]],
    trace: Trace,
) -> dict[str, Outcome]:
    """Send to several devices or copies at the same time, and keep their steps apart in the trace."""
    traces = {key: Trace() for key in outbound_messages}
    outcomes = await asyncio.gather(*(send(key, outbound_messages[key], own) for key, own in traces.items()))
    for own in traces.values():
        trace.take_in(own)
    return dict(zip(traces, outcomes, strict=True))


def _after(message: DeliveryMessage, history: History, made: Attempt) -> Attempt:
    """The result of an attempt, given the sends of earlier ones."""
    if (sent := _sent_in(history)) and not isinstance(made.outcome, Sent):
        return stopped_after(message, sent, history, made.outcome)
    doubt = next((known for known in history.values() if isinstance(known, UnconfirmedSend)), None)
    if doubt is not None and isinstance(made.outcome, Cancelled):
        return Attempt(STOPPED_IN_DOUBT, in_doubt=True)
    if doubt is not None and isinstance(made.outcome, Expired | Suppressed):
        return Attempt(_maybe_sent(doubt, made.outcome))
    return replace(made, in_doubt=doubt is not None)


def _sent_in(history: History) -> dict[str, Sent]:
    return {
        key: Sent(one, repeated=True) for key, one in history.items() if isinstance(one, ProviderAccepted)
    }


def _maybe_sent(doubt: UnconfirmedSend, outcome: Expired | Suppressed) -> Failed:
    """The outcome of a message that must not be sent again, although an earlier send may have arrived.

    Unlike the other outcomes, a later receipt can still correct this one.
    """
    why = "it has expired since" if isinstance(outcome, Expired) else outcome.detail
    text = f"It may have arrived: {NO_ANSWER.format(provider=doubt.provider)}. It is not sent again: {why}"
    return Failed(Reason.OUTCOME_UNKNOWN, text, doubt.provider)


def _note_history(trace: Trace, history: History) -> None:
    if not history:
        trace.note(Step.LEDGER, Verdict.PASSED, "nothing was sent before")
    for known in history.values():
        if isinstance(known, ProviderAccepted):
            trace.note(Step.LEDGER, Verdict.STOPPED, f"{known.provider} has already accepted it")
        else:
            trace.note(Step.LEDGER, Verdict.UNKNOWN, f"{known.provider} may have already accepted it")


def _handled(outcome: Outcome) -> str | None:
    if isinstance(outcome, Sent):
        return f"{outcome.taken.provider} has already accepted it"
    if isinstance(outcome, Expired):
        return EXPIRED
    return CANCELLED if isinstance(outcome, Cancelled) else getattr(outcome, "reason", None)
