"""Decides where a notification goes when it is repeated or replayed."""

import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.sending.accept.recipients import RecipientFinder
from tidings.kit.errors import invalid_field


async def readdressed(
    finder: RecipientFinder, message: DeliveryMessage, used: str | None, *, to_current_address: bool
) -> DeliveryMessage:
    """The message to send again. `used` is the address of its last attempt, if that was recorded.

    Secrets stay with their address. Otherwise a person who may edit users could redirect a code.

    Raises:
        Unprocessable: `secret_address` or `user_taken_over`.
    """
    if not to_current_address and CHANNELS[message.channel].single_kind is None:
        contact = (await finder.contacts([message.user_id])).get(message.user_id)
        if contact and contact.was_taken_over_after(message.notification_id, message.channel):
            text = (
                "An external id has taken over the user since, and may belong to another person. To send "
                "the notification anyway, set `to_current_address`"
            )
            raise invalid_field("$.to_current_address", text, code="user_taken_over")
    if not message.secrets:
        return msgspec.structs.replace(message, address=None) if to_current_address else message
    address = message.address or used
    if address and to_current_address:
        text = (
            "This notification contains secret values, so it can only go to the same address again. To "
            "reach another address, send a new notification"
        )
        raise invalid_field("$.to_current_address", text, code="secret_address")
    return msgspec.structs.replace(message, address=address)
