"""Decides where a notification goes when it is repeated or replayed."""

import msgspec

from tidings.contracts.messages import DeliveryMessage
from tidings.kit.errors import invalid_field


def readdressed(message: DeliveryMessage, used: str | None, *, to_current_address: bool) -> DeliveryMessage:
    """The message to send again. `used` is the address of its last attempt, if that was recorded.

    Secrets stay with their address. Otherwise a person who may edit users could redirect a code.

    Raises:
        Unprocessable: `secret_address`.
    """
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
