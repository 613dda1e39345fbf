"""Warns if an address in `to` without `confirmed` takes over a guest, or is not stored."""

from collections.abc import Iterator, Sequence
from typing import Final

from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRecipient

_TAKEOVER: Final = (
    "The new `external_id` takes over the guest at this address, with their history, inbox and devices. "
    "Add `confirmed` to such requests: true if the account's owner has confirmed the address, otherwise false"
)
_NOT_STORED: Final = (
    "The notification goes to this address, but the account keeps its confirmed one. To store the new "
    "address, set `confirmed` to true. If its owner has not confirmed it yet, set `confirmed` to false"
)


def unstated_address_warnings(recipients: Sequence[ResolvedRecipient]) -> Iterator[RequestWarning]:
    """One warning of each kind for all such recipients."""
    if taking := [one for one in recipients if one.named.takes_over_guest]:
        yield _warning_for(taking, "guest_taken_over", _TAKEOVER)
    if keeping := [one for one in recipients if one.named.keeps_address]:
        yield _warning_for(keeping, "address_not_stored", _NOT_STORED)


def _warning_for(recipients: Sequence[ResolvedRecipient], code: str, message: str) -> RequestWarning:
    if len(recipients) > 1:
        message += f". This applies to {len(recipients):,} entries"
    index = recipients[0].index
    path = "$.to" if index is None else f"$.to[{index}]"
    return RequestWarning(code=code, field=f"{path}.confirmed", message=message)
