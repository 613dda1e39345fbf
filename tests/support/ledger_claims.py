"""Claims and releases single sends in the delivery ledger, as a worker does for its lists."""

from uuid import UUID

from tidings.delivery.ledger.entries import (
    ClaimRequest,
    ClaimResponse,
    EntryChange,
    UnconfirmedSend,
    entry_key_of,
)
from tidings.delivery.ledger.store import Ledger, LedgerUnavailable


async def claim_send(ledger: Ledger, notification_id: UUID, target: str, provider: str) -> ClaimResponse:
    """Request the right to send to one address or device. Raises `LedgerUnavailable` if Redis is down."""
    request = ClaimRequest(entry_key_of(notification_id, target), provider)
    (response,) = await ledger.record_and_claim((), [request])
    if isinstance(response, LedgerUnavailable):
        raise response
    return response


async def release_send(
    ledger: Ledger, notification_id: UUID, target: str, unconfirmed: UnconfirmedSend | None = None
) -> None:
    """Give up the right to send. If the message may have arrived anyway, pass `unconfirmed`."""
    await ledger.record_and_claim([EntryChange(entry_key_of(notification_id, target), unconfirmed)])
