"""Whether and how a person can be reached, and what prevents it."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final, Literal

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.users import Category, Contact, SuppressionReason, User
from tidings.contracts.users.consent import ANY_REQUIRED, SECURITY, ObstacleReason, find_obstacle

MAX_SHOWN: Final = 3
"""How many categories are named before the others are only counted."""
ANY_SENDER: Final = ""
"""No sender has this id. Senders that are off are listed with the categories, because others still arrive."""

Why = Literal["absent", "refused", "off", "suppressed"]


@dataclass(frozen=True, slots=True)
class UnreachableChannel:
    """The reason why a person gets nothing on a channel. `since` is the day on which they opted out.

    `reason` is why their address is suppressed. `gets_security`: a security email would be sent anyway.
    `gets_required`: so would an email of any other required category.
    """

    why: Why
    since: datetime | None = None
    reason: SuppressionReason | None = None
    gets_security: bool = False
    gets_required: bool = False


@dataclass(frozen=True, slots=True)
class SwitchedOff:
    """A category that a person does not get on these channels. Without `channels`, on none."""

    name: str
    channels: tuple[Channel, ...]
    since: datetime | None


@dataclass(frozen=True, slots=True)
class Reach:
    """How a person can be reached. `more` counts further categories that are off, beyond those in `off`."""

    gets: list[Channel]
    lacks: dict[Channel, UnreachableChannel]
    off: list[SwitchedOff]
    more: int


def reach_of(
    user: User, contact: Contact | None, categories: Iterable[Category], channels: Sequence[Channel]
) -> Reach:
    """The result that a worker would get. Suppressed devices are missing in `contact`."""
    lacks = {channel: lack for channel in channels if (lack := _find_why_unreachable(user, contact, channel))}
    off = [*_switched_off(user, contact, categories, channels)]
    return Reach(
        gets=[channel for channel in channels if channel not in lacks],
        lacks=lacks,
        off=off[:MAX_SHOWN],
        more=len(off[MAX_SHOWN:]),
    )


def _find_why_unreachable(user: User, contact: Contact | None, channel: Channel) -> UnreachableChannel | None:
    if contact is None or not CHANNELS[channel].reaches(user):
        return UnreachableChannel("absent")
    obstacle = find_obstacle(contact, None, channel, ANY_SENDER)
    if obstacle is None:
        return None
    if obstacle.reason == ObstacleReason.CHANNEL_SWITCHED_OFF:
        since = _refused_since(user, None, channel)
        return UnreachableChannel("refused" if since else "off", since)
    gets_security = find_obstacle(contact, SECURITY, channel, ANY_SENDER) is None
    gets_required = find_obstacle(contact, ANY_REQUIRED, channel, ANY_SENDER) is None
    reason = contact.suppression_on(channel)
    return UnreachableChannel(
        "suppressed", reason=reason, gets_security=gets_security, gets_required=gets_required
    )


def _switched_off(
    user: User, contact: Contact | None, categories: Iterable[Category], present: Sequence[Channel]
) -> Iterator[SwitchedOff]:
    preferences = (contact or user).preferences  # a contact includes the opt-outs of its addresses
    for category in categories:
        choice = preferences.categories.get(category.id)
        if choice is None or category.required:
            continue
        if channels := tuple(channel for channel in present if getattr(choice, channel) is False):
            times = [since for one in channels if (since := _refused_since(user, category.id, one))]
            everywhere = len(channels) == len(present)
            yield SwitchedOff(category.name, () if everywhere else channels, min(times, default=None))


def _refused_since(user: User, category: str | None, channel: Channel) -> datetime | None:
    return next(
        (one.since for one in user.opt_outs if (one.category, one.channel) == (category, channel)), None
    )
