"""The steps of one delivery attempt: read the history, prepare, send, finish."""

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
from tidings.delivery.ledger.claims import NO_RESPONSE, SendClaim, retry_for_ledger_outage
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
from tidings.delivery.pipeline.copies import as_copy_outcome, remaining_copies, stop_remaining_sends
from tidings.delivery.pipeline.provider_outcomes import (
    REASONS,
    as_parked_retry,
    combine_outcomes,
    outcome_of_rejection,
)
from tidings.delivery.pipeline.target_waits import TargetWaits
from tidings.delivery.preparation.lookups import retry_for_service_outage
from tidings.delivery.preparation.preparer import MessagePreparer, PreparedSends
from tidings.delivery.receipts.memory import ReceiptMemory
from tidings.delivery.reporting.messages import DeliveryKind
from tidings.delivery.reporting.quoted_secrets import SecretRedactor
from tidings.delivery.routing.failover import FailoverRouter, SendStopped
from tidings.kit.ids import now

CANCELLED = "it was cancelled"
EXPIRED = "it has expired"
MAX_CONCURRENT_COPIES = 4
"""Copies with large files go one by one, because memory is reserved for only one encoded email."""

History = Mapping[str, ProviderAccepted | UnconfirmedSend]


@dataclass(eq=False, repr=False)
class Pipeline(Generic[Content, Target]):
    """Runs one channel's deliveries. Between messages, it stores nothing.

    For each priority, at most `slots` sends run at the same time, however many devices the users have.
    """

    channel: DeliveryChannel[Content, Target]
    preparation: MessagePreparer[Content, Target]
    router: FailoverRouter[Content, Target]
    arbiter: ClaimArbiter
    slots: Mapping[Priority, int]
    quotes: SecretRedactor
    receipts: ReceiptMemory
    waits: Callable[[UUID, int], TargetWaits]

    def __post_init__(self) -> None:
        # A send that has not started cannot time out while it waits for a connection. If this process dies,
        # its outcome is known.
        self._send_limits = {lane: ConcurrencyLimit(limit) for lane, limit in self.slots.items()}

    async def deliver(
        self,
        message: DeliveryMessage,
        contact: Contact | Failed | Retry,
        trace: Trace,
        *,
        attempt: int,
        kind: DeliveryKind,
    ) -> Attempt:
        """Make one delivery attempt: read earlier sends from the ledger, prepare the message, and send it.

        `contact` is the result of looking up the recipient.
        """
        history: History = {}
        if not kind.is_first:
            try:
                found = await self.arbiter.history(message.notification_id)
            except LedgerUnavailable as error:
                trace.note(Step.LEDGER, Verdict.WAITS, "it is not responding")
                return Attempt(retry_for_ledger_outage(error))
            if not isinstance(found, dict):
                trace.note(Step.LEDGER, Verdict.STOPPED, _describe_stop(found))
                return Attempt(found)
            is_stopped = found.pop(STOPPED, None)
            history = found
            _trace_history(trace, history)
            if is_stopped:
                return _merge_with_history(message, history, Attempt(STOPPED_IN_DOUBT))
        prepared = await self.preparation.prepare(
            message, trace, at=now(), looked_up=contact, is_begun=bool(history)
        )
        if isinstance(prepared, Suppressed) and prepared.reason is Reason.DIGESTED and not history:
            # Otherwise another delivery of this message could send it beside its replacement.
            try:
                if not await self.arbiter.ledger.mark_replaced(message.notification_id):
                    return await self.deliver(
                        message, contact, trace, attempt=attempt, kind=DeliveryKind.REDELIVERY
                    )
            except LedgerUnavailable as error:
                prepared = retry_for_ledger_outage(error)
        if isinstance(prepared, PreparedSends):
            await self.quotes.remember(message)
            await self.receipts.remember_copies(message, prepared.contact.email)
            is_single = self.channel.name in prepared.outbound_messages
            waits = None if is_single else self.waits(message.notification_id, attempt)
            outcomes = await self._send_to_targets(
                prepared, trace, history, waits, attempt=attempt, kind=kind
            )
            await self.channel.after_attempt(prepared.outbound_messages, outcomes)
            result = self._summarise_attempt(prepared, outcomes)
            counted_contact: Contact | None = prepared.contact
            must_release_caps = all(map(is_unsent, outcomes.values()))
        else:
            # A worker may have died after it had counted the message.
            result = Attempt(prepared)
            counted_contact = contact if isinstance(contact, Contact) else None
            must_release_caps = not kind.is_first and not history
        if must_release_caps:
            await self.preparation.release_frequency_caps(message, counted_contact)
        return _merge_with_history(message, history, result) if history else result

    async def send_again(self, message: DeliveryMessage, key: str, *, after: str) -> Outcome:
        """Send to the device `key` again, because its provider reports that an earlier send did not arrive.

        `after` is the provider's id for that earlier send.
        """
        prepared = await self.preparation.prepare(message, Trace(), at=now(), is_begun=True)
        if not isinstance(prepared, PreparedSends):
            return prepared
        if key not in prepared.outbound_messages:
            return Failed(self.channel.no_target, "The user does not have this device any more")
        resend_key = f"{key}:{after}"
        alone = replace(prepared, outbound_messages={resend_key: prepared.outbound_messages[key]})
        outcomes = await self._send_to_targets(alone, Trace(), {}, None, attempt=1, kind=DeliveryKind.REPEAT)
        return outcomes[resend_key]

    def _summarise_attempt(
        self, prepared: PreparedSends[Content, Target], outcomes: Mapping[str, Outcome]
    ) -> Attempt:
        """The result of an attempt, from the outcomes for its addresses or devices."""
        targets = {**prepared.left_out, **outcomes}
        if len(targets) == 1:
            ((key, only),) = outcomes.items()
            apart = prepared.outbound_messages[key].apart if key in prepared.outbound_messages else ()
            return Attempt(only, apart=apart)
        # The user's only address has the channel's name as its key. Its outcome is that of the notification.
        others = {key: outcome for key, outcome in targets.items() if key != self.channel.name}
        return Attempt(combine_outcomes(list(outcomes.values())), others)

    async def _send_to_targets(
        self,
        prepared: PreparedSends[Content, Target],
        trace: Trace,
        history: History,
        waits: TargetWaits | None,
        *,
        attempt: int,
        kind: DeliveryKind,
    ) -> dict[str, Outcome]:
        """Send to each address, device and copy that is due and was not sent before. Returns all outcomes."""

        # The annotations are quoted, because they would be evaluated for each message.
        def send(
            key: str, outbound: "OutboundMessage[Content, Target]", own_trace: Trace
        ) -> "Awaitable[Outcome]":
            """Send to one address or device, under its own claim in the ledger."""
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
            preferred = before.provider if before and not before.in_batch else None
            sending = self._send_to_target(outbound, claim, own_trace, preferred)
            return self._send_and_schedule_retry(sending, waits, key, outbound) if waits else sending

        sent = _confirmed_sends(history) if history else {}
        pending = prepared.outbound_messages
        read_at = trace.read_at
        skipped: Mapping[str, Outcome] = sent
        if waits and not kind.is_first:
            not_due = await waits.load()
            skipped = {**{key: one for key, one in not_due.items() if key in pending}, **sent}
        if skipped:
            pending = {key: one for key, one in pending.items() if key not in skipped}
        if len(pending) == 1:  # as for emails: this needs no further task
            ((key, outbound),) = pending.items()
            outcomes = {key: await send(key, outbound, trace), **skipped}
        else:
            outcomes = {**await _send_concurrently(send, pending, trace), **skipped}
        if waits:
            await waits.save(outcomes)
        for key, outbound in prepared.outbound_messages.items():
            outcome = outcomes[key]
            if outbound.copies and isinstance(outcome, Sent):
                outcomes |= await _send_copies(send, outbound, outcome, sent, trace)
        return outcomes

    async def _send_and_schedule_retry(
        self, sending: Awaitable[Outcome], waits: TargetWaits, key: str, to: OutboundMessage[Content, Target]
    ) -> Outcome:
        """Await the send to one device or destination, and schedule its own retry if it needs one.

        If the destination gets messages in order, as in a chat, later messages are made to wait for the
        retry. That happens immediately, without waiting for this message's sends to other destinations.
        """
        outcome = await sending
        if not isinstance(outcome, Retry):
            return outcome
        wait = waits.schedule_retry(key, outcome)
        if self.channel.pacer and not outcome.is_turn and not to.message.sandbox:
            await self.channel.pacer.keep_position(to, wait.after or 0)
        return wait

    async def _send_to_target(
        self,
        outbound: OutboundMessage[Content, Target],
        claim: SendClaim,
        trace: Trace,
        preferred: str | None,
    ) -> Outcome:
        """Send to one address or device, and tell the channel if the message has certainly not arrived."""
        outcome = await self._send_through_router(outbound, claim, trace, preferred)
        if is_unsent(outcome) and not claim.is_in_doubt:
            await self.channel.after_unsent(outbound, outcome)
        return outcome

    async def _send_through_router(
        self,
        outbound: OutboundMessage[Content, Target],
        claim: SendClaim,
        trace: Trace,
        preferred: str | None,
    ) -> Outcome:
        """Send to one address or device through the router, end its claim, and return the outcome."""
        limit = self._send_limits[outbound.message.priority]
        await limit.enter()
        try:
            response = await self.router.send(
                outbound, claim, trace=trace, when_ambiguous=claim.policy, prefer=preferred
            )
        except SendStopped as stopped:
            await claim.release()
            waits = isinstance(stopped.outcome, Retry)
            trace.note(
                Step.CLAIM, Verdict.WAITS if waits else Verdict.STOPPED, _describe_stop(stopped.outcome)
            )
            return stopped.outcome
        except BaseException:  # a bug, or this process is stopping
            claim.abandon()
            raise
        finally:
            limit.leave()
        if not isinstance(response, ProviderAccepted):  # otherwise the ledger has the record
            response = await claim.finish_unaccepted(response)
        if isinstance(response, ProviderAccepted):
            return Sent(response)
        if isinstance(response, Held):
            return as_parked_retry(response)
        if response.owner is ErrorOwner.RECIPIENT:
            try:
                await self.channel.recipient_refused(outbound, response)
            except RemoteUnavailable as error:
                # The provider will reject the address again, and then it can be stored.
                return retry_for_service_outage("users", error)
        if outbound.message.provider_under_test and response.owner is not ErrorOwner.THROTTLE:
            return Failed(REASONS[response.owner], response.detail, response.provider)
        waited = (now() - outbound.message.begins_at).total_seconds()
        return outcome_of_rejection(response, claim.policy, waited=waited)


async def _send_copies(
    send: Callable[[str, OutboundMessage[Content, Target], Trace], Awaitable[Outcome]],
    outbound: OutboundMessage[Content, Target],
    original: Sent,
    sent_before: Mapping[str, Sent],
    trace: Trace,
) -> dict[str, Outcome]:
    """Send the copies (cc, bcc) that did not go with the `original` email. Returns their outcomes."""
    copies = {key: one for key, one in remaining_copies(outbound, original) if key not in sent_before}
    due = [(key, one) for key, one in copies.items() if isinstance(one, OutboundMessage)]
    tried: dict[str, Outcome] = {}
    group_size = 1 if outbound.is_large else MAX_CONCURRENT_COPIES
    for start in range(0, len(due), group_size):
        tried |= await _send_concurrently(send, dict(due[start : start + group_size]), trace)
    return {
        key: as_copy_outcome(tried[key]) if isinstance(one, OutboundMessage) else one
        for key, one in copies.items()
    }


async def _send_concurrently(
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


def _merge_with_history(message: DeliveryMessage, history: History, result: Attempt) -> Attempt:
    """Correct the result of an attempt, if earlier attempts have sent the message or may have sent it."""
    sent = _confirmed_sends(history)
    if sent and not isinstance(result.outcome, Sent):
        return stop_remaining_sends(message, sent, history, result.outcome)
    unconfirmed = next((known for known in history.values() if isinstance(known, UnconfirmedSend)), None)
    if unconfirmed is not None and isinstance(result.outcome, Cancelled):
        return Attempt(STOPPED_IN_DOUBT, in_doubt=True)
    if unconfirmed is not None and isinstance(result.outcome, Expired | Suppressed):
        return Attempt(_fail_as_unknown(unconfirmed, result.outcome))
    return replace(result, in_doubt=unconfirmed is not None)


def _confirmed_sends(history: History) -> dict[str, Sent]:
    """The earlier sends that a provider has accepted, as outcomes by address or device."""
    return {
        key: Sent(one, repeated=True) for key, one in history.items() if isinstance(one, ProviderAccepted)
    }


def _fail_as_unknown(earlier: UnconfirmedSend, outcome: Expired | Suppressed) -> Failed:
    """Fail a message as `outcome_unknown`: an earlier send may have arrived, and no retry is allowed.

    The message has expired or been suppressed since. It is not reported as such, because a provider's later
    delivery report could not correct those states.
    """
    why = "it has expired since" if isinstance(outcome, Expired) else outcome.detail
    text = (
        f"It may have arrived: {NO_RESPONSE.format(provider=earlier.provider)}. It is not sent again: {why}"
    )
    return Failed(Reason.OUTCOME_UNKNOWN, text, earlier.provider)


def _trace_history(trace: Trace, history: History) -> None:
    """Add the earlier sends from the ledger to the trace that explains the delivery."""
    if not history:
        trace.note(Step.LEDGER, Verdict.PASSED, "nothing was sent before")
    for known in history.values():
        if isinstance(known, ProviderAccepted):
            trace.note(Step.LEDGER, Verdict.STOPPED, f"{known.provider} has already accepted it")
        else:
            trace.note(Step.LEDGER, Verdict.UNKNOWN, f"{known.provider} may have already accepted it")


def _describe_stop(outcome: Outcome) -> str | None:
    """The text for the trace that says why a message was not given to a provider."""
    if isinstance(outcome, Sent):
        return f"{outcome.taken.provider} has already accepted it"
    if isinstance(outcome, Expired):
        return EXPIRED
    return CANCELLED if isinstance(outcome, Cancelled) else getattr(outcome, "reason", None)
