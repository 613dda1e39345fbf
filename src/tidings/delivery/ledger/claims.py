"""Claims a send in the delivery ledger before the body is sent, and records the outcome."""

from collections.abc import Awaitable, Callable
from math import inf
from time import monotonic
from typing import Any

import structlog
from msgspec import structs

from tidings.contracts.codes import ErrorOwner, Reason, WhenAmbiguous
from tidings.contracts.stored_details import SENT_AGAIN
from tidings.delivery.channel import OutboundMessage, Provider, Reservation
from tidings.delivery.ledger.arbiter import ClaimArbiter, SendClaimRequest
from tidings.delivery.ledger.entries import (
    FORGOTTEN,
    REPLACED_BEFORE,
    STOPPED_IN_DOUBT,
    AbandonedClaim,
    Claim,
    ClaimResponse,
    EntryChange,
    UnconfirmedSend,
    entry_key_of,
    provider_label,
)
from tidings.delivery.ledger.store import LedgerUnavailable
from tidings.delivery.outcome import (
    DETAIL_CHARS,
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
from tidings.delivery.reporting.messages import DeliveryKind
from tidings.kit.ids import now

LEDGER_DOWN_SECONDS = 2.0
BUSY_SECONDS = 2.0
FRESH_SECONDS = 0.5
"""How long the checks of a message stay valid. A send that is claimed later is checked again."""
RECEIPT_SECONDS = 900.0
"""How long a provider's receipt may take to tell the outcome of an email if it is unknown."""
FAIL_OVER_SECONDS = 5.0
"""How long a batch is repeated if one of its messages asks for the next provider after an unknown outcome."""
ALLOW_DUPLICATES = frozenset({WhenAmbiguous.RETRY, WhenAmbiguous.FAIL_OVER})
"""The policies that send a message again without waiting for a receipt."""
WORKER_DIED = "an earlier worker died while sending"
NO_RESPONSE = "{provider} never answered an earlier attempt"
_DENIED_CLAIM_OUTCOMES: dict[Claim, Outcome] = {
    Claim.BUSY: Retry(
        Reason.OUTCOME_UNKNOWN, "Another worker is sending it", after=BUSY_SECONDS, counted=False
    ),
    Claim.CANCELLED: Cancelled(),
    Claim.FORGOTTEN: FORGOTTEN,
    Claim.REPLACED: REPLACED_BEFORE,
    Claim.STOPPED: STOPPED_IN_DOUBT,
}

log = structlog.get_logger(__name__)


class SendClaim:
    """Tracks a worker's claim to send a message to one address or device.

    `before` is an earlier send of the message that may have arrived. `check` tests consent and limits again
    after a wait. `on_granted` is called once the claim is granted, before the message's body is sent.
    """

    def __init__(
        self,
        arbiter: ClaimArbiter,
        outbound: OutboundMessage[Any, Any],
        key: str,
        *,
        attempt: int,
        kind: DeliveryKind,
        before: UnconfirmedSend | None,
        when_ambiguous: WhenAmbiguous,
        check: Callable[[], Awaitable[Outcome | None]],
        checked_at: float,
        on_granted: Callable[[], None],
        reservation: Reservation | None,
    ) -> None:
        self._reservation = reservation
        self._on_granted = on_granted
        self._check = check
        self._checked_at = checked_at
        self._is_attempt_unconfirmed = False
        self._arbiter = arbiter
        self._id = outbound.message.notification_id
        self._key = key
        self._outbound = outbound
        self.entry_key = entry_key_of(self._id, key)
        self.policy = when_ambiguous
        self._expires_at = outbound.message.expires_at
        self._attempt = attempt
        self._kind = kind
        self._before = before
        self._unconfirmed: UnconfirmedSend | None = None
        self._provider: str | None = None
        self._in_batch: dict[str, bool] = {}
        self._claimed = False
        self._resend_reason: str | None = None

    @property
    def send_id(self) -> str:
        """Identifies the notification and its address or device, in every attempt."""
        return f"{self._id}:{self._key}"

    @property
    def is_in_doubt(self) -> bool:
        """Whether a request of this attempt or of an earlier one may have arrived."""
        return (self._unconfirmed or self._before) is not None

    @property
    def preferred_provider(self) -> str | None:
        """The provider of an earlier unconfirmed send, which may recognise its key. None after a batch."""
        return self._before.provider if self._before and not self._before.in_batch else None

    @property
    def may_join_batch(self) -> bool:
        """Whether the message may be sent to the provider in one request together with other messages.

        In such a batch, its own idempotency key does not prevent duplicates. So it goes alone if an earlier
        send may have arrived, even one in a batch, or if its policy forbids a retry after an unknown outcome.
        """
        return self.policy is not WhenAmbiguous.GIVE_UP and not self.is_in_doubt

    @property
    def retry_window(self) -> float:
        """For how many more seconds a request with an unknown outcome may be repeated.

        A repetition may be the first request that arrives, so the message's expiry applies.
        """
        left = inf if self._expires_at is None else (self._expires_at - now()).total_seconds()
        return min(left, FAIL_OVER_SECONDS) if self.policy is WhenAmbiguous.FAIL_OVER else left

    def was_unconfirmed_at(self, provider: str) -> bool:
        """Whether an earlier attempt got no response from this provider."""
        return self._before is not None and self._before.provider == provider

    def has_expired_for(self, provider: Provider[Any, Any]) -> bool:
        """Whether the message has expired while it waited for this provider."""
        if self._expires_at is None or self._provider == provider.name or self._expires_at > now():
            return False
        # With `fail_over`, the previous provider may have accepted the message.
        return self._provider is None or self.policy is not WhenAmbiguous.FAIL_OVER

    async def is_cancelled(self) -> bool:
        """Whether Redis contains a cancel for the notification, so that a claim would be denied."""
        try:
            return isinstance(await self._arbiter.ledger.history(self._id), Cancelled)
        except LedgerUnavailable:
            return False

    def plan_ledger_step(
        self, provider: Provider[Any, Any], *, in_batch: bool
    ) -> SendClaimRequest | EntryChange | Outcome | None:
        """Decide what to write to the ledger before `provider` gets the message.

        Returns a request for a new claim, a change of the claim's provider, or None if the entry is up to
        date. Returns an outcome if the provider must not get the message.
        """
        if self.has_expired_for(provider):
            return Expired()
        earlier = self._unconfirmed or self._before
        if provider.idempotent and earlier:
            # The new entry replaces the earlier one, and must not claim that the key covers that send.
            in_batch = in_batch or not earlier.had_key_at(provider.name)
        if self._provider == provider.name and self._in_batch[provider.name] == in_batch:
            return None
        self._in_batch[provider.name] = in_batch
        name = provider_label(provider.name, in_batch=in_batch)
        if self._provider is None:
            return SendClaimRequest(
                self.entry_key,
                name,
                self._before,
                message=self._outbound.message,
                kind=self._kind,
                at_most_once=self.policy is WhenAmbiguous.GIVE_UP,
            )
        if self._unconfirmed and self._provider != provider.name:
            why = f"{self._unconfirmed.provider} did not confirm an earlier request"
            if stopped := self._check_resend_policy(self._unconfirmed, why, provider):
                return stopped
        self._provider = provider.name
        return EntryChange(self.entry_key, name)

    def handle_response(
        self, response: ClaimResponse | LedgerUnavailable, provider: Provider[Any, Any]
    ) -> Outcome | None:
        """Apply the ledger's response to the claim. Returns None if the message may be sent.

        Returns an outcome if the message must not be sent: it was sent before, may have been, is being sent,
        or was cancelled. The claim then needs a `release`.
        """
        stopped = None
        match response:
            case Claim.GRANTED:
                pass
            case LedgerUnavailable():
                return retry_for_ledger_outage(response)
            case AbandonedClaim(earlier, in_batch):
                stopped = self._check_resend_policy(
                    UnconfirmedSend(earlier, self._attempt, in_batch), WORKER_DIED, provider
                )
                if self._resend_reason:
                    log.warning("sending_again_after_crash")
            case UnconfirmedSend(earlier):
                # The report of the earlier send may be lost with the broker, so this one repeats its detail.
                stopped = self._check_resend_policy(response, NO_RESPONSE.format(provider=earlier), provider)
            case ProviderAccepted():
                return Sent(response, repeated=True)
            case _:
                return _DENIED_CLAIM_OUTCOMES[response]
        self._provider = provider.name
        self._claimed = True
        self._on_granted()
        return stopped

    def needs_recheck(self) -> bool:
        """Whether consent and limits must be checked again before the message is sent.

        They must if the last check is too old, or if any claim has had to wait for Redis after that check.
        A send with a reservation is always checked.
        """
        if self._reservation is not None:
            return True
        return self._checked_at < max(monotonic() - FRESH_SECONDS, self._arbiter.ledger.waited_at)

    async def recheck(self) -> Outcome | None:
        """Check the recipient, limits and expiry again, and then make the reservation.

        Returns an outcome if the message must not be sent. The claim then needs a `release`.
        """
        stopped = await self._check()
        if stopped is None and self._reservation is not None:
            stopped = await self._reservation.make()
        if stopped and self._is_attempt_unconfirmed and self._unconfirmed:
            # This attempt may have arrived, so it counts, and the next one reads the history.
            return Retry(Reason.OUTCOME_UNKNOWN, NO_RESPONSE.format(provider=self._unconfirmed.provider))
        return stopped

    def note_provider_error(self, refused: Refused) -> None:
        """Remember the send as unconfirmed, if the message may have arrived despite this error."""
        if refused.may_have_arrived or (refused.owner is ErrorOwner.AMBIGUOUS and not refused.of_batch):
            self._unconfirmed = self._as_unconfirmed_send(refused.provider)
            self._is_attempt_unconfirmed = True

    def finish_accepted(self, response: ProviderAccepted) -> ProviderAccepted:
        """End the claim after a provider has accepted the message. Returns the record for the ledger.

        The record has additional details for the timeline.
        """
        self._claimed = False
        detail = response.detail
        if self._resend_reason:
            remark = f"{SENT_AGAIN}{self._resend_reason}, so it may have arrived before]"
            detail = f"{(detail or '')[: DETAIL_CHARS - len(remark) - 1]} {remark}".strip()
        return structs.replace(response, detail=detail, attempt=self._attempt, apart=self._outbound.apart)

    async def finish_unaccepted(self, response: Refused | Held) -> ProviderAccepted | Refused | Held:
        """Release the right to send a message that no provider has accepted, and return the final response.

        That is `response`, unless its outcome is unknown and a delivery receipt has since confirmed the send.
        An acceptance is then returned instead.
        """
        await self.release()
        if isinstance(response, Refused) and response.owner is ErrorOwner.AMBIGUOUS:
            return await self._find_confirmed_send() or response
        return response

    async def release(self) -> None:
        """Release the claim, if there is one. An unconfirmed send keeps its entry and its reservation."""
        if self._claimed:
            self._claimed = False
            try:
                if self._reservation is not None and not self.is_in_doubt:
                    await self._reservation.give_back()
            finally:
                await self._arbiter.record_and_claim([EntryChange(self.entry_key, self._unconfirmed)])

    async def release_until_next_request(self) -> None:
        """Release the claim of a rejected message before a long wait. Its next request claims it again.

        Meanwhile it can be cancelled, and is not in doubt if the worker stops. A message that may have
        arrived keeps its claim.
        """
        if self._claimed and self._unconfirmed is None:
            self._provider = None
            await self.release()

    def abandon(self) -> None:
        """Give up the right to send after an interrupted send, and note that the message may have arrived.

        Later attempts treat this like a send whose worker has crashed.
        """
        if self._claimed and self._provider is not None:
            self._arbiter.abandon(self.entry_key, self._as_unconfirmed_send(self._provider))

    def _as_unconfirmed_send(self, provider: str) -> UnconfirmedSend:
        """The ledger entry which says that this attempt may have reached `provider`."""
        return UnconfirmedSend(provider, self._attempt, self._in_batch.get(provider, False))

    async def _find_confirmed_send(self) -> ProviderAccepted | None:
        """Look up whether a delivery receipt has confirmed the send while the provider was not responding."""
        try:
            history = await self._arbiter.ledger.history(self._id)
        except LedgerUnavailable:
            return None
        known = history.get(self._key) if isinstance(history, dict) else None
        return known if isinstance(known, ProviderAccepted) else None

    def _check_resend_policy(
        self, earlier: UnconfirmedSend, why: str, provider: Provider[Any, Any]
    ) -> Outcome | None:
        """Decide whether to send again after an `earlier` send that may have arrived.

        Returns None to send, or the outcome if the template's `when_ambiguous` forbids it.
        """
        self._unconfirmed = earlier
        if provider.idempotent and earlier.had_key_at(provider.name):
            return None  # the provider itself ignores this send if the earlier one arrived
        # An earlier delivery of this same attempt has not waited for a receipt yet.
        has_waited = self.policy is WhenAmbiguous.WAIT and earlier.attempt < self._attempt
        if has_waited or self.policy in ALLOW_DUPLICATES:
            self._resend_reason = self._resend_reason or why
            return None
        return unknown_outcome(self.policy, f"It may have arrived: {why}", earlier.provider)


def unknown_outcome(policy: WhenAmbiguous, detail: str, provider: str | None) -> Outcome:
    """Decide the outcome of a send that got no response, and that `policy` forbids repeating immediately.

    With `WAIT`, it is retried after a delivery receipt has had time to arrive. Otherwise, it fails.
    """
    if policy is WhenAmbiguous.WAIT:
        return Retry(Reason.OUTCOME_UNKNOWN, detail, provider, after=RECEIPT_SECONDS)
    return Failed(Reason.OUTCOME_UNKNOWN, f"{detail}. Only a replay sends it again.", provider)


def retry_for_ledger_outage(error: LedgerUnavailable) -> Retry:
    """The retry for a message while Redis or the gateway is down. It uses up no attempt."""
    detail = f"The delivery ledger cannot tell whether this message may be sent: {error}"
    return Retry(Reason.SERVICE_UNAVAILABLE, detail, after=LEDGER_DOWN_SECONDS, counted=False)
