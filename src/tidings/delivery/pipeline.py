"""The steps from a message to an outcome: look up, prepare, claim, send, record."""

import asyncio
from collections.abc import Collection, Coroutine, Mapping
from dataclasses import replace
from typing import Any, Generic

from tidings.client.http import RemoteUnavailable
from tidings.contracts.codes import ErrorOwner, Priority, Reason, Step, Verdict, WhenAmbiguous
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.tracing import Trace
from tidings.delivery.channel import Content, DeliveryChannel, OutboundMessage, Provider, Target
from tidings.delivery.claims import NO_ANSWER, SendClaim, wait_for_ledger
from tidings.delivery.concurrency import ConcurrencyLimit
from tidings.delivery.deferred import copies_to_send, newly_deferred, stopped_after
from tidings.delivery.directory import service_down
from tidings.delivery.ledger import Ledger, LedgerUnavailable
from tidings.delivery.ledger_entries import UnconfirmedSend
from tidings.delivery.outcome import (
    Answer,
    Attempt,
    Cancelled,
    Expired,
    Failed,
    Held,
    Outcome,
    ProviderAccepted,
    Refused,
    Retry,
    Sent,
    Suppressed,
    is_unsent,
)
from tidings.delivery.preparation import Preparation, Prepared
from tidings.delivery.quoted_secrets import QuotedSecrets
from tidings.delivery.routing.failover import FailoverRouter
from tidings.delivery.verdicts import combine, outcome_of, parked
from tidings.kit.ids import now

CANCELLED = "it was cancelled"
EXPIRED = "it has expired"

History = Mapping[str, ProviderAccepted | UnconfirmedSend]


class _Stopped(Exception):
    """Stops a provider that is about to send a body. Only an exception gets out of the libraries it uses."""

    def __init__(self, outcome: Outcome) -> None:
        super().__init__(outcome)
        self.outcome = outcome


class Pipeline(Generic[Content, Target]):
    """Runs one channel's deliveries. Between messages, it stores nothing.

    For each priority, at most `at_once` sends run at the same time, for all its messages together.
    """

    def __init__(
        self,
        channel: DeliveryChannel[Content, Target],
        preparation: Preparation[Content, Target],
        router: FailoverRouter[Content, Target],
        ledger: Ledger,
        at_once: Mapping[Priority, int],
        *,
        quotes: QuotedSecrets,
    ) -> None:
        self._channel = channel
        self._preparation = preparation
        self._router = router
        self._ledger = ledger
        self._quotes = quotes
        # A send that has not started cannot time out while it waits for a connection. If this process dies,
        # its outcome is known.
        self._sending = {lane: ConcurrencyLimit(most) for lane, most in at_once.items()}

    async def deliver(self, message: DeliveryMessage, trace: Trace, *, attempt: int, first: bool) -> Attempt:
        """Make one attempt.

        Unless this is the `first` delivery, an earlier one may have stopped at any point.
        """
        history: History = {}
        if not first:
            try:
                found = await self._ledger.history(message.notification_id)
            except LedgerUnavailable as error:
                trace.note(Step.LEDGER, Verdict.WAITS, "it is not responding")
                return Attempt(wait_for_ledger(error))
            if isinstance(found, Cancelled):
                trace.note(Step.LEDGER, Verdict.STOPPED, CANCELLED)
                return Attempt(found)
            history = found
            _note_history(trace, history)
        made = await self._attempt(message, trace, history, attempt=attempt, first=first)
        if (sent := _sent_in(history)) and not isinstance(made.outcome, Sent):
            return stopped_after(sent, made.outcome)
        doubt = next((known for known in history.values() if isinstance(known, UnconfirmedSend)), None)
        if doubt is not None and isinstance(made.outcome, Expired | Suppressed):
            return Attempt(_maybe_sent(doubt, made.outcome))
        return made

    async def send_again(self, message: DeliveryMessage, key: str, *, after: str) -> Outcome:
        """Send to one device again, because the send with the provider's id `after` did not arrive."""
        prepared = await self._preparation.prepare(message, Trace(), at=now())
        if not isinstance(prepared, Prepared):
            return prepared
        if key not in prepared.outbound_messages:
            return Failed(self._channel.no_target, "The user does not have this device any more")
        own = f"{key}:{after}"
        alone = replace(prepared, outbound_messages={own: prepared.outbound_messages[key]})
        return (await self._send_all(alone, Trace(), {}, attempt=1, first=False))[own]

    async def _attempt(
        self, message: DeliveryMessage, trace: Trace, history: History, *, attempt: int, first: bool
    ) -> Attempt:
        prepared = await self._preparation.prepare(message, trace, at=now())
        if not isinstance(prepared, Prepared):
            if not first and not history:  # a worker may have died after it had counted the message
                await self._preparation.release(message)
            return Attempt(prepared)
        await self.starting(message)
        outcomes = await self._send_all(prepared, trace, history, attempt=attempt, first=first)
        return await self.finished(prepared, outcomes)

    async def starting(self, message: DeliveryMessage) -> None:
        """Take note of a message that is about to go to a provider."""
        await self._quotes.remember(message)

    async def finished(self, prepared: Prepared[Content, Target], outcomes: Mapping[str, Outcome]) -> Attempt:
        """The result of an attempt, from the outcomes of its messages."""
        await self._channel.taken(prepared.outbound_messages, outcomes)
        if all(map(is_unsent, outcomes.values())):
            outbound = next(iter(prepared.outbound_messages.values()))
            await self._preparation.release(outbound.message, outbound.contact)
        outcomes = {**outcomes, **newly_deferred(outcomes)}
        targets = {**prepared.left_out, **outcomes}
        # The user's only address has the channel's name as its key. Its outcome is that of the notification.
        others = {key: outcome for key, outcome in targets.items() if key != self._channel.name}
        return Attempt(combine(list(outcomes.values())), others if len(targets) > 1 else {})

    async def _send_all(
        self,
        prepared: Prepared[Content, Target],
        trace: Trace,
        history: History,
        *,
        attempt: int,
        first: bool,
    ) -> dict[str, Outcome]:
        async def send(key: str, outbound: OutboundMessage[Content, Target], trace: Trace) -> Outcome:
            known = history.get(key)
            before = known if isinstance(known, UnconfirmedSend) else None
            policy = prepared.when_ambiguous
            claim = SendClaim(
                self._ledger,
                outbound.message,
                key,
                attempt=attempt,
                first=first,
                before=before,
                when_ambiguous=policy,
            )
            place = self._sending[outbound.message.priority]
            await place.enter()
            try:
                return await self._send(outbound, claim, trace, policy, before.provider if before else None)
            finally:
                place.leave()

        sent = _sent_in(history)
        left = {key: outbound for key, outbound in prepared.outbound_messages.items() if key not in sent}
        left |= copies_to_send(prepared.outbound_messages, sent)
        # Devices are tried at the same time. Keep their steps apart in the trace.
        traces = [trace] if len(left) == 1 else [Trace() for _ in left]
        sends = [send(*item, own) for item, own in zip(left.items(), traces, strict=True)]
        outcomes = await _all_of(sends)
        if len(left) > 1:
            for own in traces:
                trace.take_in(own)
        return {**dict(zip(left, outcomes, strict=True)), **sent}

    async def _send(
        self,
        outbound: OutboundMessage[Content, Target],
        claim: SendClaim,
        trace: Trace,
        when_ambiguous: WhenAmbiguous,
        doubt: str | None,
    ) -> Outcome:
        async def take(provider: Provider[Any, Any]) -> None:
            if (outcome := await claim.take(provider)) is not None:
                raise _Stopped(outcome)
            trace.note(Step.CLAIM, Verdict.PASSED, provider.name)

        try:
            result = await self._router.send(
                outbound, take, trace=trace, when_ambiguous=when_ambiguous, prefer=doubt
            )
        except _Stopped as stopped:
            waits = isinstance(stopped.outcome, Retry)
            trace.note(Step.CLAIM, Verdict.WAITS if waits else Verdict.STOPPED, _handled(stopped.outcome))
            return stopped.outcome
        except BaseException:  # a bug, or this process is stopping
            claim.abandon()
            raise
        return await self.settled(outbound, claim, result, when_ambiguous)

    async def settled(
        self,
        outbound: OutboundMessage[Content, Target],
        claim: SendClaim,
        result: Answer | Held,
        when_ambiguous: WhenAmbiguous,
    ) -> Outcome:
        """The outcome of a message after the response of its provider."""
        answer = await claim.settle(result)
        if isinstance(answer, ProviderAccepted):
            return Sent(answer)
        if isinstance(answer, Refused) and answer.owner is ErrorOwner.RECIPIENT:
            try:
                await self._channel.recipient_refused(outbound, answer)
            except RemoteUnavailable as error:
                # The provider will reject the address again, and then it can be stored.
                return service_down("users", error)
        if isinstance(answer, Held):
            return parked(answer)
        waited = (now() - outbound.message.begins_at).total_seconds()
        return outcome_of(answer, when_ambiguous, waited=waited)


async def _all_of(sends: Collection[Coroutine[Any, Any, Outcome]]) -> list[Outcome]:
    """The results of all sends. A single one, as for emails, does not need its own task."""
    return [await send for send in sends] if len(sends) == 1 else await asyncio.gather(*sends)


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
