"""Decides whether a user gets a category on a channel, and why not."""

from collections.abc import Iterable
from datetime import datetime
from enum import StrEnum
from typing import Final
from uuid import UUID

from tidings.contracts.base import Outgoing
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.stored_details import ADDRESS_OPTED_OUT, ON_SUPPRESSION_LIST
from tidings.contracts.users.categories import Category
from tidings.contracts.users.people import Contact
from tidings.contracts.users.preferences import Preferences
from tidings.contracts.users.suppressions import AllowedEmails, SuppressionReason, SuppressionTerms
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

SECURITY: Final = Category(id="security", name="Security", required=True)
"""The built-in category of codes and password resets, without which users are locked out."""
ANY_REQUIRED: Final = Category(id="transactional", name="Transactional", required=True)
"""Stands for every required category other than `security`, to ask whether receipts would arrive."""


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


class SecurityTryResult(Outgoing, frozen=True, kw_only=True):
    """The response to a `SecurityTry`. Without an obstacle, the email may be sent."""

    obstacle: Obstacle | None = None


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
    contact: Contact,
    category: Category | None,
    channel: Channel,
    sender: str,
    topic: str | None = None,
    *,
    at: datetime | None = None,
    notification_id: UUID | None = None,
) -> Obstacle | None:
    """The first obstacle other than a missing address, which any request can bring.

    A required category ignores preferences and mutes. The last two arguments are for `find_suppression`.
    """
    entries = contact.suppression_terms_on(channel)
    if listed := find_suppression(entries, category, at=at, notification_id=notification_id):
        return listed
    if category is not None and category.required:
        return None
    if switch := _find_switch_off(contact.preferences, category, channel, sender):
        own = contact.own_preferences
        is_own = not own or _find_switch_off(own, category, channel, sender) == switch
        return switch if is_own else Obstacle(reason=switch.reason, message=ADDRESS_OPTED_OUT)
    if category and contact.has_muted(topic, category, channel):
        return Obstacle(reason=ObstacleReason.TOPIC_MUTED, message="The user has muted the topic")
    return None


def _find_switch_off(
    preferences: Preferences, category: Category | None, channel: Channel, sender: str
) -> Obstacle | None:
    if not getattr(preferences, channel):
        reason = ObstacleReason.CHANNEL_SWITCHED_OFF
        message = f"The user has turned off {channel}"
    elif not preferences.allow(sender, channel):
        reason = ObstacleReason.SENDER_SWITCHED_OFF
        message = f"The user has turned off {channel} from the sender {sender}"
    elif category and not category.wanted(preferences, channel):
        reason = ObstacleReason.CATEGORY_SWITCHED_OFF
        message = f"The user has turned off {category.id} by {channel}"
    else:
        return None
    return Obstacle(reason=reason, message=message)


def find_suppression(
    entries: Iterable[SuppressionTerms],
    category: Category | None,
    *,
    at: datetime | None = None,
    notification_id: UUID | None = None,
) -> Obstacle | None:
    """The first of an address's entries that stops a notification `at` that time, by default now.

    An unsubscription, an imported bounce, or a reported or imported complaint does not stop required
    categories. The reply STOP does, because providers and carriers then block the number anyway. Without a
    `notification_id`, the answer is for a new notification.
    """
    is_required = category is not None and category.required
    is_security = category is not None and category.id == SECURITY.id
    for entry in entries:
        if is_required and entry.reason is SuppressionReason.UNSUBSCRIBE:
            continue
        if is_required and entry.allows is AllowedEmails.REQUIRED:
            continue
        message = f"{ON_SUPPRESSION_LIST}{entry.reason}"
        if is_security and entry.reason is SuppressionReason.COMPLAINT and not entry.allows:
            message += ". This entry also stops the category `security`"
        if not (is_security and entry.allows):
            return Obstacle(reason=entry.reason, message=message)
        if until := _find_end_of_other_try(entry, at or now(), notification_id):
            message += f". One security email a day is tried, the next from {format_time(until)}"
            return Obstacle(reason=entry.reason, message=message)
    return None


def _find_end_of_other_try(
    entry: SuppressionTerms, at: datetime, notification_id: UUID | None
) -> datetime | None:
    """The time until which another notification has the address's one try; None if none has."""
    is_own_try = notification_id is not None and entry.tried_by == notification_id
    if entry.allows is not AllowedEmails.ONE_SECURITY_A_DAY or is_own_try:
        return None
    return entry.next_try_at if entry.next_try_at and entry.next_try_at > at else None
