"""Claims a send in the delivery ledger before the body is sent, and records the outcome."""

import structlog
from msgspec import structs

from tidings.contracts.codes import ErrorOwner, Reason, WhenAmbiguous
from tidings.contracts.messages import SENT_AGAIN, DeliveryMessage
from tidings.delivery.channel import Provider
from tidings.delivery.ledger import Ledger, LedgerUnavailable
from tidings.delivery.ledger_entries import Abandoned, Claim, UnconfirmedSend
from tidings.delivery.outcome import (
    Answer,
    Cancelled,
    Expired,
    Failed,
    Held,
    Outcome,
    ProviderAccepted,
    Refused,
    Retry,
    Sent,
)
from tidings.kit.ids import now

LEDGER_DOWN_SECONDS = 2.0
BUSY_SECONDS = 2.0
RECEIPT_SECONDS = 900.0
"""How long a provider's receipt may take to tell the outcome of an email if it is unknown."""
WORKER_DIED = "an earlier worker died while sending"
NO_ANSWER = "{provider} never answered an earlier attempt"

log = structlog.get_logger(__name__)


class SendClaim:
    """The claim of one address or device during one attempt.

    `first`: no earlier delivery can have sent the message, so it may be sent without Redis. `before` is an
    earlier send with an unknown outcome, from the history of the message.
    """

    def __init__(
        self,
        ledger: Ledger,
        message: DeliveryMessage,
        key: str,
        *,
        attempt: int,
        first: bool,
        before: UnconfirmedSend | None,
        when_ambiguous: WhenAmbiguous,
    ) -> None:
        self._ledger = ledger
        self._place = (message.notification_id, key)
        self._expires_at = message.expires_at
        self._attempt = attempt
        self._first = first
        self._before = before
        self._policy = when_ambiguous
        self._doubt: UnconfirmedSend | None = None
        self._provider: str | None = None
        self._claimed = False
        self._sent_again: str | None = None

    def granted(self, provider: str) -> None:
        """Take note that the ledger has granted this claim for a provider."""
        self._provider, self._claimed = provider, True

    async def take(self, provider: Provider[object, object]) -> Outcome | None:
        """Claim the send for `provider`, or move an earlier claim to it.

        Returns an outcome if the message must not be sent: it was sent before, is being sent, was cancelled,
        or expired while it waited for the provider.
        """
        if self._provider is None:
            stopped = Expired() if self._is_expired else await self._claim(provider)
            if stopped is not None:
                return stopped
        elif self._provider != provider.name:
            # With `fail_over`, the previous provider may have accepted the message.
            if self._is_expired and self._policy is not WhenAmbiguous.FAIL_OVER:
                await self._release()
                return Expired()
            if self._claimed:
                await self._ledger.pass_on(*self._place, provider.name)
        self._provider = provider.name
        return None

    async def settle(self, answer: Answer | Held) -> Answer | Held:
        """Record the outcome. Returns the response, with additional details for the timeline."""
        if isinstance(answer, ProviderAccepted):
            detail = answer.detail
            if self._sent_again:
                remark = f"{SENT_AGAIN}{self._sent_again}, so it may have arrived before]"
                detail = f"{detail or ''} {remark}".strip()
            answer = structs.replace(answer, detail=detail, attempt=self._attempt)
            await self._ledger.record(*self._place, answer)
            return answer
        if isinstance(answer, Refused) and answer.owner is ErrorOwner.AMBIGUOUS:
            self._doubt = UnconfirmedSend(answer.provider, self._attempt)
            await self._release()
            return await self._proof() or answer
        await self._release()
        return answer

    def abandon(self) -> None:
        """Leave the claim as a dead process would: the send broke off, and the body may have arrived."""
        if self._claimed and self._provider is not None:
            self._ledger.abandon(*self._place, UnconfirmedSend(self._provider, self._attempt))

    @property
    def _is_expired(self) -> bool:
        return self._expires_at is not None and self._expires_at <= now()

    async def _release(self) -> None:
        if self._claimed:
            await self._ledger.release(*self._place, self._doubt)

    async def _proof(self) -> ProviderAccepted | None:
        """The send, if a receipt has proven it while the provider was not responding."""
        notification_id, key = self._place
        try:
            history = await self._ledger.history(notification_id)
        except LedgerUnavailable:
            return None
        known = None if isinstance(history, Cancelled) else history.get(key)
        return known if isinstance(known, ProviderAccepted) else None

    async def _claim(self, provider: Provider[object, object]) -> Outcome | None:
        try:
            claim = await self._ledger.claim(*self._place, provider.name, self._before)
        except LedgerUnavailable as error:
            if not self._first:
                return wait_for_ledger(error)
            log.warning("sending_unclaimed", error=str(error))
            self._ledger.claim_later(*self._place, provider.name)
            self._claimed = True
            return None
        match claim:
            case Abandoned(earlier):
                stopped = await self._repeat(UnconfirmedSend(earlier, self._attempt), WORKER_DIED, provider)
                if self._sent_again:
                    log.warning("sending_again_after_crash")
            case UnconfirmedSend(earlier):
                # The report of the earlier send may be lost with the broker, so this one repeats its detail.
                stopped = await self._repeat(claim, NO_ANSWER.format(provider=earlier), provider)
            case _:
                stopped = _not_granted(claim)
        self._claimed = stopped is None
        return stopped

    async def _repeat(
        self, earlier: UnconfirmedSend, why: str, provider: Provider[object, object]
    ) -> Outcome | None:
        """Allow a send after an `earlier` one that may have arrived, unless the template forbids it."""
        self._doubt = earlier
        if provider.idempotent and provider.name == earlier.provider:
            return None  # the provider itself ignores this send if the earlier one arrived
        # An earlier delivery of this same attempt has not waited for a receipt yet.
        has_waited = self._policy is WhenAmbiguous.WAIT and earlier.attempt < self._attempt
        if has_waited or self._policy in {WhenAmbiguous.RETRY, WhenAmbiguous.FAIL_OVER}:
            self._sent_again = why
            return None
        await self._ledger.release(*self._place, earlier)
        return unknown_outcome(self._policy, f"It may have arrived: {why}", earlier.provider)


def _not_granted(claim: Claim | ProviderAccepted) -> Outcome | None:
    """The outcome of a claim that was not granted."""
    match claim:
        case ProviderAccepted():
            return Sent(claim, repeated=True)
        case Claim.CANCELLED:
            return Cancelled()
        case Claim.BUSY:
            detail = "Another worker is sending it"
            return Retry(Reason.OUTCOME_UNKNOWN, detail, after=BUSY_SECONDS, counted=False)
        case Claim.GRANTED:
            return None


def unknown_outcome(policy: WhenAmbiguous, detail: str, provider: str | None) -> Outcome:
    """The outcome of a send without a response, if the policy does not allow sending again immediately."""
    if policy is WhenAmbiguous.WAIT:
        return Retry(Reason.OUTCOME_UNKNOWN, detail, provider, after=RECEIPT_SECONDS)
    return Failed(Reason.OUTCOME_UNKNOWN, f"{detail}. It is never sent twice.", provider)


def wait_for_ledger(error: LedgerUnavailable) -> Retry:
    """Wait for Redis without using up an attempt."""
    detail = f"The delivery ledger does not answer, and this message was handed out before: {error}"
    return Retry(Reason.SERVICE_UNAVAILABLE, detail, after=LEDGER_DOWN_SECONDS, counted=False)
