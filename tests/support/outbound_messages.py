"""Rendered messages, ready for a provider."""

from uuid import UUID, uuid4

from tidings.contracts.codes import Channel
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.users import Contact, Preferences
from tidings.delivery.channel import OutboundMessage
from tidings.kit.ids import now


def new_message(channel: Channel, **fields: object) -> DeliveryMessage:
    """A message to a user, with the given fields."""
    known = {
        "notification_id": uuid4(),
        "request_id": "request",
        "channel": channel,
        "user_id": "user",
        "template_id": "welcome",
        "accepted_at": now(),
    }
    return DeliveryMessage(**{**known, **fields})


def parcel_of[Content, Target](
    message: DeliveryMessage, content: Content, target: Target
) -> OutboundMessage[Content, Target]:
    """The message for one address or device of a user named Ada."""
    contact = Contact(user_id=UUID(int=7), name="Ada", preferences=Preferences())
    return OutboundMessage(message, contact, target, content)


async def ready() -> None:
    """A claim that is granted."""
