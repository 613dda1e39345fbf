"""Leaves out the phone numbers in `to` that get no text messages, so that they stop no other channel.

Only the user service can judge a number, and only the gateway knows the channels. So a recipient whose number
was refused is looked up again without it.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from tidings.client.internal.recipients import RecipientsClient
from tidings.contracts.codes import Channel
from tidings.contracts.profiles import find_phone_to_leave_out, warn_of_unusable_phone
from tidings.contracts.recipients import FoundRecipient, Recipient, WantedRecipient
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRecipient


async def find_without_unusable_phones(
    client: RecipientsClient,
    wanted: Sequence[WantedRecipient],
    found: Sequence[FoundRecipient],
    channels: Sequence[Channel],
    *,
    dry_run: bool,
) -> list[FoundRecipient]:
    """The results of one look-up, with new ones for recipients who can do without their refused number."""
    reasons: dict[int, str] = {}
    again = []
    for index, (one, result) in enumerate(zip(wanted, found, strict=True)):
        if isinstance(one.to, Recipient) and (
            why := find_phone_to_leave_out(one.to, result.errors, channels)
        ):
            reasons[index] = why
            again.append(replace(one, to=replace(one.to, phone=None)))
    results = list(found)
    if again:
        for index, result in zip(reasons, await client.find_all(again, dry_run=dry_run), strict=True):
            results[index] = replace(result, unusable_phone=reasons[index])
    return results


def phone_warnings(recipients: Sequence[ResolvedRecipient]) -> list[RequestWarning]:
    """Warn once if phone numbers were left out."""
    reasons = [(one.index, one.named.unusable_phone) for one in recipients if one.named.unusable_phone]
    if not reasons:
        return []
    index, why = reasons[0]
    field = "$.to.phone" if index is None else f"$.to[{index}].phone"
    return [warn_of_unusable_phone(field, why, count=len(reasons))]
