"""The steps of one delivery attempt (`Pipeline.deliver`), and those of each of its sends (`_Sends`)."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace

from tidings.client.http import RemoteUnavailable
from tidings.contracts.codes import ErrorOwner, Priority, Reason, Step, Verdict, WhenAmbiguous
from tidings.contracts.ledger import STOPPED
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Contact
from tidings.delivery.channel import DeliveryChannel, OutboundMessage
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
    ProviderResponse,
    Refused,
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
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import now

CANCELLED = "it was cancelled"
EXPIRED = "it has expired"
MAX_CONCURRENT_COPIES = 4
"""Copies with large files go one by one, because memory is reserved for only one encoded email."""

History = Mapping[str, ProviderAccepted | UnconfirmedSend]


@dataclass(eq=False, repr=False)
class Pipeline[Content, Target]:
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
        self.send_limits = {priority: ConcurrencyLimit(limit) for priority, limit in self.slots.items()}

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
        history = {} if kind.is_first else await self._read_history(message, trace)
        if isinstance(history, Attempt):
            return history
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
        if not isinstance(prepared, PreparedSends):
            if not kind.is_first and not history:  # A worker may have died after it had counted the message.
                counted = contact if isinstance(contact, Contact) else None
                await self.preparation.release_frequency_caps(message, counted)
            return _merge_with_history(message, history, Attempt(prepared))
        await self.quotes.remember(message)
        await self.receipts.remember_copies(message, prepared.contact.email)
        is_single = self.channel.name in prepared.outbound_messages
        waits = None if is_single else self.waits(message.notification_id, attempt)
        sends = _Sends(self, prepared, trace, history, waits, attempt=attempt, kind=kind)
        outcomes = await sends.send_to_targets()
        await self.channel.after_attempt(prepared.outbound_messages, outcomes)
        result = self._summarise_attempt(prepared, outcomes)
        if all(map(is_unsent, outcomes.values())):
            await self.preparation.release_frequency_caps(message, prepared.contact)
        return _merge_with_history(message, history, result)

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
        sends = _Sends(self, alone, Trace(), history={}, waits=None, attempt=1, kind=DeliveryKind.REPEAT)
        outcomes = await sends.send_to_targets()
        return outcomes[resend_key]

    async def _read_history(self, message: DeliveryMessage, trace: Trace) -> History | Attempt:
        """Read the earlier sends from the ledger. If nothing may be sent now, return the attempt's result."""
        try:
            history = await self.arbiter.history(message.notification_id)
        except LedgerUnavailable as error:
            trace.note(Step.LEDGER, Verdict.WAITS, "it is not responding")
            return Attempt(retry_for_ledger_outage(error))
        if not isinstance(history, dict):
            trace.note(Step.LEDGER, Verdict.STOPPED, _describe_stop(history))
            return Attempt(history)
        is_stopped = history.pop(STOPPED, None)
        _trace_history(trace, history)
        return _merge_with_history(message, history, Attempt(STOPPED_IN_DOUBT)) if is_stopped else history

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


class _Sends[Content, Target](Struct):
    """The sends of one attempt: one to each address, device or copy. `waits` is None for a single address."""

    pipeline: Pipeline[Content, Target]
    prepared: PreparedSends[Content, Target]
    trace: Trace
    history: History
    waits: TargetWaits | None
    attempt: int
    kind: DeliveryKind

    async def send_to_targets(self) -> dict[str, Outcome]:
        """Send to each address, device and copy that is due and was not sent before. Returns all outcomes."""
        targets = self.prepared.outbound_messages
        sent = _confirmed_sends(self.history) if self.history else {}
        skipped: Mapping[str, Outcome] = sent
        if self.waits and not self.kind.is_first:
            not_due = await self.waits.load()
            skipped = {**{key: one for key, one in not_due.items() if key in targets}, **sent}
        due = {key: one for key, one in targets.items() if key not in skipped} if skipped else targets
        if len(due) == 1:  # as for emails: this needs no further task
            ((key, outbound),) = due.items()
            outcomes = {key: await self._send_to_target(key, outbound, self.trace), **skipped}
        else:
            outcomes = {**await self._send_concurrently(due), **skipped}
        if self.waits:
            await self.waits.save(outcomes)
        for key, outbound in targets.items():
            outcome = outcomes[key]
            if outbound.copies and isinstance(outcome, Sent):
                outcomes |= await self._send_copies(outbound, outcome, sent)
        return outcomes

    async def _send_to_target(
        self, key: str, outbound: OutboundMessage[Content, Target], trace: Trace
    ) -> Outcome:
        """Send to one address, device or copy, under its own claim in the ledger."""
        claim = self._create_claim(key, outbound)
        limit = self.pipeline.send_limits[outbound.message.priority]
        result: ProviderResponse | Held | Outcome
        await limit.enter()
        try:
            result = await self.pipeline.router.send(
                outbound, claim, trace=trace, when_ambiguous=claim.policy, prefer=claim.preferred_provider
            )
        except SendStopped as stopped:
            await claim.release()
            result = stopped.outcome
            verdict = Verdict.WAITS if isinstance(result, Retry) else Verdict.STOPPED
            trace.note(Step.CLAIM, verdict, _describe_stop(result))
        except BaseException:  # a bug, or this process is stopping
            claim.abandon()
            raise
        finally:
            limit.leave()
        # An accepted send is in the ledger already, and a stopped one has released its claim.
        if isinstance(result, (Refused, Held)):
            result = await claim.finish_unaccepted(result)
        outcome = await self._decide_outcome(outbound, result, claim.policy)
        if self.waits and isinstance(outcome, Retry):
            return await self._schedule_retry(self.waits, key, outbound, outcome)
        return outcome

    def _create_claim(self, key: str, outbound: OutboundMessage[Content, Target]) -> SendClaim:
        """Create the claim of a send. The ledger is only asked for it when a provider is ready to send."""
        known = self.history.get(key)
        return SendClaim(
            self.pipeline.arbiter,
            outbound,
            key,
            attempt=self.waits.attempt_of(key) if self.waits else self.attempt,
            kind=self.kind,
            before=known if isinstance(known, UnconfirmedSend) else None,
            when_ambiguous=self.prepared.when_ambiguous,
            check=partial(self.pipeline.preparation.recheck, self.prepared, outbound.message, key),
            checked_at=self.trace.read_at,
            on_granted=self.trace.note_claim,
            reservation=self.pipeline.channel.reservation_for(outbound),
        )

    async def _decide_outcome(
        self,
        outbound: OutboundMessage[Content, Target],
        result: ProviderResponse | Held | Outcome,
        when_ambiguous: WhenAmbiguous,
    ) -> Outcome:
        """Turn the result of a send into its outcome, and tell the channel if the recipient was rejected."""
        if isinstance(result, ProviderAccepted):
            return Sent(result)
        if isinstance(result, Held):
            return as_parked_retry(result)
        if not isinstance(result, Refused):  # The claim stopped the send, and has decided the outcome.
            return result
        if result.owner is ErrorOwner.RECIPIENT:
            try:
                await self.pipeline.channel.recipient_refused(outbound, result)
            except RemoteUnavailable as error:
                # The provider will reject the address again, and then it can be stored.
                return retry_for_service_outage("users", error)
        if outbound.message.provider_under_test and result.owner is not ErrorOwner.THROTTLE:
            return Failed(REASONS[result.owner], result.detail, result.provider)
        waited = (now() - outbound.message.begins_at).total_seconds()
        return outcome_of_rejection(result, when_ambiguous, waited=waited)

    async def _schedule_retry(
        self, waits: TargetWaits, key: str, outbound: OutboundMessage[Content, Target], retry: Retry
    ) -> Retry:
        """Schedule the retry of one device or destination, which has a wait of its own.

        If the destination gets messages in order, as in a chat, later messages are made to wait for the
        retry. That happens immediately, without waiting for this message's sends to other destinations.
        """
        scheduled = waits.schedule_retry(key, retry)
        pacer = self.pipeline.channel.pacer
        if pacer and not retry.is_turn and not outbound.message.sandbox:
            await pacer.keep_position(outbound, scheduled.after or 0)
        return scheduled

    async def _send_copies(
        self, outbound: OutboundMessage[Content, Target], original: Sent, sent_before: Mapping[str, Sent]
    ) -> dict[str, Outcome]:
        """Send the copies (cc, bcc) that did not go with the `original` email. Returns their outcomes."""
        copies = {key: one for key, one in remaining_copies(outbound, original) if key not in sent_before}
        due = [(key, one) for key, one in copies.items() if isinstance(one, OutboundMessage)]
        tried: dict[str, Outcome] = {}
        group_size = 1 if outbound.is_large else MAX_CONCURRENT_COPIES
        for chunk in in_chunks(due, group_size):
            tried |= await self._send_concurrently(dict(chunk))
        return {
            key: as_copy_outcome(tried[key]) if isinstance(one, OutboundMessage) else one
            for key, one in copies.items()
        }

    async def _send_concurrently(
        self, targets: Mapping[str, OutboundMessage[Content, Target]]
    ) -> dict[str, Outcome]:
        """Send to several devices or copies at the same time, and keep their steps apart in the trace."""
        traces = {key: Trace() for key in targets}
        sends = (self._send_to_target(key, targets[key], own) for key, own in traces.items())
        outcomes = await asyncio.gather(*sends)
        for own in traces.values():
            self.trace.take_in(own)
        return dict(zip(traces, outcomes, strict=True))


def _merge_with_history(message: DeliveryMessage, history: History, result: Attempt) -> Attempt:
    """Correct the result of an attempt, if earlier attempts have sent the message or may have sent it."""
    if not history:
        return result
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
