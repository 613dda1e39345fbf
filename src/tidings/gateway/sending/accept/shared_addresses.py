"""Warns if an address that several users share chooses the recipient on another channel."""

from collections.abc import Sequence

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRecipient


def shared_address_warnings(
    channels: Sequence[Channel], recipients: Sequence[ResolvedRecipient]
) -> list[RequestWarning]:
    """One warning for all such recipients. A message to an address that the request names needs none."""
    doubtful = [one for one in recipients if one.named.shares_address and _not_addressed(channels, one)]
    if not doubtful:
        return []
    first = doubtful[0]
    message = (
        "Several users have this address or phone number, so the notification by "
        f"{' and '.join(_not_addressed(channels, first))} may reach the wrong one. Name the user with "
        '{"external_id": …}'
    )
    if len(doubtful) > 1:
        message += f". This applies to {len(doubtful):,} entries"
    field = "$.to" if first.index is None else f"$.to[{first.index}]"
    return [RequestWarning(code="shared_address", field=field, message=message)]


def _not_addressed(channels: Sequence[Channel], recipient: ResolvedRecipient) -> list[Channel]:
    return [channel for channel in channels if not CHANNELS[channel].address_of(recipient.named)]
