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
    as_parked_retry,
    combine_outcomes,
    outcome_of_rejection,
)
from tidings.delivery.pipeline.target_waits import TargetWaits
from tidings.delivery.preparation.lookups import retry_for_service_outage
from tidings.delivery.preparation.preparer import MessagePreparer, PreparedSends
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
    waits: Callable[[UUID, int], TargetWaits]

    def __post_init__(self) -> None:
        # A send that has not started cannot time out while it waits for a connection. If this process dies,
        # its outcome is known.
        self._send_limits = {lane: ConcurrencyLimit(most) for lane, most in self.slots.items()}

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
                return Attempt(retry_for_ledger_outage(error))
            if not isinstance(found, dict):
                trace.note(Step.LEDGER, Verdict.STOPPED, _describe_stop(found))
                return Attempt(found)
            is_stopped, history = found.pop(STOPPED, None), found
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
            is_single = self.channel.name in prepared.outbound_messages
            waits = None if is_single else self.waits(message.notification_id, attempt)
            outcomes = await self._send_to_targets(
                prepared, trace, history, waits, attempt=attempt, kind=kind
            )
            await self.channel.after_attempt(prepared.outbound_messages, outcomes)
            made, counted = self._summarise_attempt(prepared, outcomes), prepared.contact
            is_counted_in_vain = all(map(is_unsent, outcomes.values()))
        else:
            # A worker may have died after it had counted the message.
            made, counted, is_counted_in_vain = Attempt(prepared), None, not kind.is_first and not history
        if is_counted_in_vain:
            await self.preparation.release_frequency_caps(message, counted)
        return _merge_with_history(message, history, made) if history else made

    async def send_again(self, message: DeliveryMessage, key: str, *, after: str) -> Outcome:
        """Send to one device again, because the send with the provider's id `after` did not arrive."""
        prepared = await self.preparation.prepare(message, Trace(), at=now(), is_begun=True)
        if not isinstance(prepared, PreparedSends):
            return prepared
        if key not in prepared.outbound_messages:
            return Failed(self.channel.no_target, "The user does not have this device any more")
        own = f"{key}:{after}"
        alone = replace(prepared, outbound_messages={own: prepared.outbound_messages[key]})
        return (await self._send_to_targets(alone, Trace(), {}, None, attempt=1, kind=DeliveryKind.REPEAT))[
            own
        ]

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
            sending = self._send_to_target(outbound, claim, own_trace, doubt)
            return self._send_and_schedule_retry(sending, waits, key, outbound) if waits else sending

        sent, left, read_at = (
            _confirmed_sends(history) if history else {},
            prepared.outbound_messages,
            trace.read_at,
        )
        skipped: Mapping[str, Outcome] = sent
        if waits and not kind.is_first:
            skipped = {**{key: one for key, one in (await waits.load()).items() if key in left}, **sent}
        if skipped:
            left = {key: one for key, one in left.items() if key not in skipped}
        if len(left) == 1:  # as for emails: this needs no further task
            ((key, outbound),) = left.items()
            outcomes = {key: await send(key, outbound, trace), **skipped}
        else:
            outcomes = {**await _send_concurrently(send, left, trace), **skipped}
        if waits:
            await waits.save(outcomes)
        for key, outbound in prepared.outbound_messages.items():
            if outbound.copies and isinstance(outcome := outcomes[key], Sent):
                copies = {copy: one for copy, one in remaining_copies(outbound, outcome) if copy not in sent}
                due = [(copy, one) for copy, one in copies.items() if isinstance(one, OutboundMessage)]
                tried: dict[str, Outcome] = {}
                step = 1 if outbound.is_large else MAX_CONCURRENT_COPIES
                for start in range(0, len(due), step):
                    tried |= await _send_concurrently(send, dict(due[start : start + step]), trace)
                for copy, one in copies.items():
                    outcomes[copy] = as_copy_outcome(tried[copy]) if isinstance(one, OutboundMessage) else one
        return outcomes

    async def _send_and_schedule_retry(
        self, sending: Awaitable[Outcome], waits: TargetWaits, key: str, to: OutboundMessage[Content, Target]
    ) -> Outcome:
        """The outcome for one target, with its own wait. Its place is kept before the other sends end."""
        if not isinstance(outcome := await sending, Retry):
            return outcome
        wait = waits.schedule_retry(key, outcome)
        if self.channel.pacer and not outcome.is_turn and not to.message.sandbox:
            await self.channel.pacer.keep_position(to, wait.after or 0)
        return wait

    async def _send_to_target(
        self, outbound: OutboundMessage[Content, Target], claim: SendClaim, trace: Trace, doubt: str | None
    ) -> Outcome:
        place = self._send_limits[outbound.message.priority]
        await place.enter()
        try:
            answer = await self.router.send(
                outbound, claim, trace=trace, when_ambiguous=claim.policy, prefer=doubt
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
            place.leave()
        if not isinstance(answer, ProviderAccepted):  # otherwise the ledger has the record
            answer = await claim.finish_unaccepted(answer)
        if isinstance(answer, ProviderAccepted):
            return Sent(answer)
        if isinstance(answer, Held):
            return as_parked_retry(answer)
        if answer.owner is ErrorOwner.RECIPIENT:
            try:
                await self.channel.recipient_refused(outbound, answer)
            except RemoteUnavailable as error:
                # The provider will reject the address again, and then it can be stored.
                return retry_for_service_outage("users", error)
        waited = (now() - outbound.message.begins_at).total_seconds()
        return outcome_of_rejection(answer, claim.policy, waited=waited)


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


def _merge_with_history(message: DeliveryMessage, history: History, made: Attempt) -> Attempt:
    """The result of an attempt, given the sends of earlier ones."""
    if (sent := _confirmed_sends(history)) and not isinstance(made.outcome, Sent):
        return stop_remaining_sends(message, sent, history, made.outcome)
    doubt = next((known for known in history.values() if isinstance(known, UnconfirmedSend)), None)
    if doubt is not None and isinstance(made.outcome, Cancelled):
        return Attempt(STOPPED_IN_DOUBT, in_doubt=True)
    if doubt is not None and isinstance(made.outcome, Expired | Suppressed):
        return Attempt(_fail_as_unknown(doubt, made.outcome))
    return replace(made, in_doubt=doubt is not None)


def _confirmed_sends(history: History) -> dict[str, Sent]:
    return {
        key: Sent(one, repeated=True) for key, one in history.items() if isinstance(one, ProviderAccepted)
    }


def _fail_as_unknown(doubt: UnconfirmedSend, outcome: Expired | Suppressed) -> Failed:
    """The outcome of a message that must not be sent again, although an earlier send may have arrived.

    Unlike the other outcomes, a later receipt can still correct this one.
    """
    why = "it has expired since" if isinstance(outcome, Expired) else outcome.detail
    text = f"It may have arrived: {NO_RESPONSE.format(provider=doubt.provider)}. It is not sent again: {why}"
    return Failed(Reason.OUTCOME_UNKNOWN, text, doubt.provider)


def _trace_history(trace: Trace, history: History) -> None:
    if not history:
        trace.note(Step.LEDGER, Verdict.PASSED, "nothing was sent before")
    for known in history.values():
        if isinstance(known, ProviderAccepted):
            trace.note(Step.LEDGER, Verdict.STOPPED, f"{known.provider} has already accepted it")
        else:
            trace.note(Step.LEDGER, Verdict.UNKNOWN, f"{known.provider} may have already accepted it")


def _describe_stop(outcome: Outcome) -> str | None:
    if isinstance(outcome, Sent):
        return f"{outcome.taken.provider} has already accepted it"
    if isinstance(outcome, Expired):
        return EXPIRED
    return CANCELLED if isinstance(outcome, Cancelled) else getattr(outcome, "reason", None)
