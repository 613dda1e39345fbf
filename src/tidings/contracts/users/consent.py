"""Decides whether a user gets a category on a channel, and why not."""

from enum import StrEnum

from tidings.contracts.base import Outgoing
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.users.categories import Category
from tidings.contracts.users.people import Contact
from tidings.contracts.users.suppressions import SuppressionReason


class ObstacleReason(StrEnum):
    """The reasons for an obstacle, apart from those of the suppression list."""

    CHANNEL_SWITCHED_OFF = "channel_switched_off"
    SENDER_SWITCHED_OFF = "sender_switched_off"
    CATEGORY_SWITCHED_OFF = "category_switched_off"
    TOPIC_MUTED = "topic_muted"
    NO_ADDRESS = "no_address"
    ERASURE_PENDING = "erasure_pending"


class Obstacle(Outgoing, frozen=True, kw_only=True):
    """The reason why a user does not get a category on a channel."""

    reason: str
    message: str

    @property
    def is_suppression(self) -> bool:
        """Whether the address is on the suppression list. `reason` is then that of its entry."""
        return self.reason in tuple(SuppressionReason)


def find_obstacle(
    contact: Contact, category: Category | None, channel: Channel, sender: str, topic: str | None = None
) -> Obstacle | None:
    """The first obstacle to a sender's notifications; None if they arrive.

    Without a `category`, only obstacles to all optional categories count. Quiet hours and frequency caps are
    not obstacles, because they pass with time.
    """
    refusal = find_refusal(contact, category, channel, sender, topic)
    kind = CHANNELS[channel].address
    if refusal or kind is None or CHANNELS[channel].reaches(contact):
        return refusal
    return Obstacle(reason=ObstacleReason.NO_ADDRESS, message=f"The user has no {kind.noun}")


def find_refusal(
    contact: Contact, category: Category | None, channel: Channel, sender: str, topic: str | None = None
) -> Obstacle | None:
    """The first obstacle other than a missing address, which any request can bring.

    A required category ignores preferences, mutes and an unsubscription. A dead address or a complaint stops
    everything. So does the reply STOP, because providers and carriers then block the number anyway.
    """
    is_required = category is not None and category.required
    listed = contact.suppression_on(channel)
    if listed and not (is_required and listed is SuppressionReason.UNSUBSCRIBE):
        return Obstacle(reason=listed, message=f"The address is on the suppression list: {listed}")
    if is_required:
        return None
    if not getattr(contact.preferences, channel):
        reason = ObstacleReason.CHANNEL_SWITCHED_OFF
        message = f"The user has turned off {channel}"
    elif not contact.preferences.allow(sender, channel):
        reason = ObstacleReason.SENDER_SWITCHED_OFF
        message = f"The user has turned off {channel} from the sender {sender}"
    elif category and not category.wanted(contact.preferences, channel):
        reason = ObstacleReason.CATEGORY_SWITCHED_OFF
        message = f"The user has turned off {category.id} by {channel}"
    elif category and contact.has_muted(topic, category, channel):
        reason = ObstacleReason.TOPIC_MUTED
        message = "The user has muted the topic"
    else:
        return None
    return Obstacle(reason=reason, message=message)
