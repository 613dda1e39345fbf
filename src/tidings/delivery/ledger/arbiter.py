"""Decides whether a send may begin. Redis decides, and PostgreSQL does when Redis cannot.

A first delivery is claimed in one of the two, and a doubtful one in both (docs/design/delivery.md).
A cancel needs both, so it meets every claim. For the same reason, two claims of a `give_up` message meet.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from uuid import UUID

from tidings.client.http import RemoteUnavailable, ServiceHttp
from tidings.contracts.claims import NewClaim
from tidings.contracts.codes import Priority
from tidings.contracts.ledger import CANCELLED
from tidings.contracts.messages import DeliveryMessage
from tidings.delivery.ledger.entries import (
    Claim,
    ClaimRequest,
    ClaimResponse,
    EntryChange,
    EntryKey,
    UnconfirmedSend,
    is_granted,
    parse_history,
    unconfirmed_send_in,
)
from tidings.delivery.ledger.gateway_claims import GatewayClaims
from tidings.delivery.ledger.halted_broadcasts import HaltedBroadcasts
from tidings.delivery.ledger.store import Ledger, LedgerUnavailable
from tidings.delivery.outcome import Cancelled, ProviderAccepted, Suppressed
from tidings.delivery.reporting.messages import DeliveryKind
from tidings.kit.jobs import Jobs
from tidings.kit.telemetry.outages import log_outage


class SendClaimRequest(ClaimRequest, frozen=True, kw_only=True):
    """A request to claim a send, with the facts that decide whether Redis, PostgreSQL or both grant it."""

    message: DeliveryMessage
    kind: DeliveryKind
    at_most_once: bool

    @property
    def may_go_without_redis(self) -> bool:
        """Whether the message may be sent while Redis is down, and so cannot rule out a duplicate.

        That is only safe on its first delivery by the broker. If a duplicate is worse than a loss
        (`at_most_once`), the gateway must also have published it only once.
        """
        return self.kind is DeliveryKind.FIRST if self.at_most_once else self.kind.is_first

    @property
    def may_have_begun(self) -> bool:
        """Whether an earlier attempt may already have sent the message to this address or device.

        That is true after a redelivery by the broker. For a retry, it is only true if the message can have
        several recipients: this one may have succeeded while another caused the retry.
        """
        if self.kind is DeliveryKind.RETRY:
            _, target = self.entry_key
            return target != self.message.channel or bool(self.message.email and self.message.email.copies)
        return self.kind is DeliveryKind.REDELIVERY


class ClaimArbiter:
    """Decides whether a worker may send: in Redis, and in PostgreSQL if Redis is down or has lost data."""

    def __init__(self, ledger: Ledger, gateway: GatewayClaims, halted: HaltedBroadcasts) -> None:
        self.ledger = ledger
        self.halted = halted
        self._gateway = gateway

    async def history(
        self, notification_id: UUID
    ) -> dict[str, ProviderAccepted | UnconfirmedSend] | Cancelled | Suppressed:
        """Read a notification's earlier sends from Redis, and from PostgreSQL if the gateway responds."""
        entries = await self.ledger.entries(notification_id)
        try:
            stored = await self._gateway.entries(notification_id)
        except RemoteUnavailable as error:
            if CANCELLED in entries:  # a claim in PostgreSQL may have been first
                raise LedgerUnavailable(str(error)) from error
            stored = {}
        for target, entry in stored.items():
            if target not in entries or entry.startswith(b"sent "):
                entries[target] = entry
        return parse_history(entries)

    async def record_and_claim(
        self, changes: Sequence[EntryChange], requests: Sequence[SendClaimRequest] = ()
    ) -> Sequence[ClaimResponse | LedgerUnavailable]:
        """Record finished sends and claim new ones, also in PostgreSQL where Redis cannot decide alone.

        Returns the response to each claim.
        """
        has_ended = self._gateway.queue_ended_claims(changes)
        responses = list(await self.ledger.record_and_claim(changes, requests))
        if any(send.message.priority is Priority.BULK for send in requests):
            await self.halted.refresh()
        confirming = {}
        for index, (send, response) in enumerate(zip(requests, responses, strict=True)):
            if isinstance(response, LedgerUnavailable):
                if send.may_go_without_redis:
                    granted = self.ledger.claim_locally(send.entry_key, send.provider)
                    confirming[index] = self._confirm_claim(send, granted, outage=response)
            elif (send.before or self._needs_database(send)) and is_granted(response):
                confirming[index] = self._confirm_claim(send, response, outage=None)
        if confirming:
            confirmed = await asyncio.gather(*confirming.values())
            for index, response in zip(confirming, confirmed, strict=True):
                responses[index] = response
        elif has_ended:
            await self._gateway.try_saving_ended_claims()
        return responses

    def abandon(self, entry_key: EntryKey, unconfirmed: UnconfirmedSend) -> None:
        """Give up the claim of an interrupted send in both stores, and note that it may have arrived."""
        self.ledger.abandon(entry_key, unconfirmed)
        self._gateway.queue_ended_claims([EntryChange(entry_key, unconfirmed)])

    def _needs_database(self, send: SendClaimRequest) -> bool:
        """Whether PostgreSQL must confirm a claim, because Redis may lack a cancel or an earlier send."""
        if send.kind is DeliveryKind.REPEAT:
            return False
        if send.at_most_once and send.kind is not DeliveryKind.FIRST:
            return True
        if send.message.request_id in self.halted.request_ids:
            return True
        return send.message.begins_at < self.ledger.losses.suspected_at

    async def _confirm_claim(
        self, send: SendClaimRequest, granted: ClaimResponse, *, outage: LedgerUnavailable | None
    ) -> ClaimResponse | LedgerUnavailable:
        """Claim a send in PostgreSQL, too. If that fails, release the claim that the ledger has `granted`."""
        response: ClaimResponse | LedgerUnavailable
        try:
            may_be_forgotten = await self._may_have_lost_claim(send)
            in_doubt = may_be_forgotten or send.before is not None or granted is not Claim.GRANTED
            response = await self._claim_in_database(send, granted, outage, in_doubt=in_doubt)
            if response is Claim.GRANTED and may_be_forgotten:
                response = Claim.FORGOTTEN
        except LedgerUnavailable as error:
            response = error
        if isinstance(response, LedgerUnavailable) or not is_granted(response):
            entry = response if isinstance(response, ProviderAccepted) else unconfirmed_send_in(granted)
            await self.record_and_claim([EntryChange(send.entry_key, entry)])
        return response

    async def _claim_in_database(
        self,
        send: SendClaimRequest,
        granted: ClaimResponse,
        outage: LedgerUnavailable | None,
        *,
        in_doubt: bool,
    ) -> ClaimResponse:
        """Claim a send in PostgreSQL through the gateway, and merge the response with that of Redis."""
        notification_id = send.message.notification_id
        _, target = send.entry_key
        try:
            stored = await self._gateway.claim(NewClaim(notification_id, target, send.provider, in_doubt))
        except RemoteUnavailable as error:
            if outage or self._needs_database(send):
                raise LedgerUnavailable(f"Redis cannot decide alone, and {error}") from error
            stored = send.before
        if stored is None and outage:
            if send.at_most_once:
                raise LedgerUnavailable(f"{outage}. TIDINGS_GATEWAY_URL names no gateway that can decide")
            log_outage("sending_unclaimed", error=str(outage))
        # If both know of an earlier send, Redis has more details.
        if stored is None or (is_granted(stored) and granted is not Claim.GRANTED):
            return granted
        return stored

    async def _may_have_lost_claim(self, send: SendClaimRequest) -> bool:
        """Whether Redis may have lost an earlier claim of a message that must not be sent twice."""
        if not send.at_most_once or not send.may_have_begun:
            return False
        return send.message.begins_at < await self.ledger.last_lost_at()


@asynccontextmanager
async def open_claim_arbiter(
    channel: str, ledger: Ledger, gateway: ServiceHttp | None
) -> AsyncIterator[ClaimArbiter]:
    """Open the `ClaimArbiter`, which decides whether this worker may send a message.

    While the block runs, background jobs report ended claims to the gateway, and poll it for paused and
    stopped broadcasts. Without a `gateway`, only Redis decides.
    """
    claims = GatewayClaims(gateway)
    halted = HaltedBroadcasts(gateway)
    async with Jobs(channel, [claims.job(), halted.job()]).running():
        yield ClaimArbiter(ledger, claims, halted)
