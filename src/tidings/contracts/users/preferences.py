"""Preferences: what users want to receive, on which channels and when."""

from collections.abc import Iterable
from datetime import datetime
from enum import StrEnum
from typing import Annotated, Literal

from msgspec import UNSET, Meta, UnsetType

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.channels import CHANNELS, ChannelChoice, ChannelChoicePatch, ChannelSwitches
from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency

DAY_MINUTES = 24 * 60
QUIET_CHANNELS = tuple(channel for channel in Channel if CHANNELS[channel].has_quiet_hours)

_SENDER = "sender:"

ChoiceKey = Annotated[
    str,
    Meta(
        pattern=r"^(sender:)?[a-z0-9][a-z0-9_.-]{0,99}(?!\n)$",
        description="Id of a category, or `sender:` and the id of a sender, for everything from that sender",
        examples=["marketing"],
    ),
]


def sender_key(sender_id: str) -> str:
    """The key of a choice about everything from a sender. No category can have such an id."""
    return f"{_SENDER}{sender_id}"


def is_sender_key(key: str) -> bool:
    """Whether a choice is about a sender, and not about a category."""
    return key.startswith(_SENDER)


class Weekday(StrEnum):
    """A day on which quiet hours begin."""

    MON = "mon"
    TUE = "tue"
    WED = "wed"
    THU = "thu"
    FRI = "fri"
    SAT = "sat"
    SUN = "sun"


LocalTime = Annotated[
    str,
    Meta(
        pattern=r"^([01][0-9]|2[0-3]):[0-5][0-9](?!\n)$",
        description="Local time in the user's time zone",
        examples=["22:00"],
    ),
]


class QuietHours(Incoming, frozen=True, kw_only=True):
    """Hours in the user's time zone in which only required notifications are sent.

    They begin at `start` on each of the `days`, and end at the next `end`: 22:00 to 07:00 ends the next
    morning, and 00:00 to 00:00 is the whole day. Without `channels`, they apply to every channel. The inbox
    makes no sound, so it has none.
    """

    days: Annotated[tuple[Weekday, ...], Meta(min_length=1, max_length=7)] = tuple(Weekday)
    start: LocalTime
    end: LocalTime
    channels: Annotated[tuple[Channel, ...], Meta(min_length=1)] = QUIET_CHANNELS

    def apply_to(self, channel: Channel) -> bool:
        """Whether notifications on this channel wait for the end of these hours."""
        return channel in self.channels and channel in QUIET_CHANNELS


def never_end(hours: Iterable[QuietHours]) -> bool:
    """Whether quiet hours follow one another all week, so that nothing could ever be sent."""
    spans = []
    for one in hours:
        start, end = _parse_minute_of_day(one.start), _parse_minute_of_day(one.end)
        lasting = (end - start) % DAY_MINUTES or DAY_MINUTES
        begins = [number * DAY_MINUTES + start for number, day in enumerate(Weekday) if day in one.days]
        # The last night of a week reaches into the next one.
        spans += [(begin - week, begin - week + lasting) for begin in begins for week in (0, 7 * DAY_MINUTES)]
    quiet_until = 0
    for begin, end in sorted(spans):
        if begin > quiet_until:
            return False
        quiet_until = max(quiet_until, end)
    return quiet_until >= 7 * DAY_MINUTES


def _parse_minute_of_day(time_of_day: str) -> int:
    return int(time_of_day[:2]) * 60 + int(time_of_day[3:])


class FrequencyCap(Incoming, frozen=True, kw_only=True):
    """At most `most` notifications in any `per`. Without a `channel`, all channels count together."""

    most: Annotated[int, Meta(ge=0, le=1_000)]
    per: Literal["hour", "day", "week"]
    channel: Channel | None = None


class CategoryChoice(ChannelChoice, frozen=True, kw_only=True):
    """A choice for each channel, and how often the category's digest comes. `null` selects the default."""

    every: Frequency | None = None


class CategoryChoicePatch(ChannelChoicePatch, frozen=True, kw_only=True):
    """Changes to the choice about a category. Fields that you leave out do not change."""

    every: Frequency | UnsetType | None = UNSET


class NewPreferences(Incoming, ChannelSwitches, frozen=True, kw_only=True):
    """A user's preferences. Fields that you leave out have their defaults."""

    categories: Annotated[dict[ChoiceKey, CategoryChoice], Meta(max_length=300)] = {}
    quiet_hours: Annotated[list[QuietHours], Meta(max_length=20)] = []
    frequency_caps: Annotated[list[FrequencyCap], Meta(max_length=10)] = []

    def allow(self, sender_id: str, channel: Channel) -> bool:
        """Whether the channel is on, and the user has not turned off this sender on it."""
        choice = self.categories.get(sender_key(sender_id))
        return bool(getattr(self, channel)) and (choice is None or getattr(choice, channel) is not False)


class PreferencesPatch(ChannelChoicePatch, frozen=True, kw_only=True):
    """Changes to preferences (RFC 7396).

    Fields that you leave out do not change. `null` restores the default. Lists are replaced.
    """

    categories: (
        Annotated[dict[ChoiceKey, CategoryChoicePatch | None], Meta(max_length=300)] | UnsetType | None
    ) = UNSET
    quiet_hours: Annotated[list[QuietHours], Meta(max_length=20)] | UnsetType | None = UNSET
    frequency_caps: Annotated[list[FrequencyCap], Meta(max_length=10)] | UnsetType | None = UNSET


class StoredQuietHours(QuietHours, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """Quiet hours as readers take them: what a newer service adds is ignored."""


class StoredCap(FrequencyCap, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A cap as readers take it."""


class StoredChoice(CategoryChoice, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A choice as readers take it."""


class Preferences(NewPreferences, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """Preferences as readers take them."""

    categories: dict[str, StoredChoice] = {}  # type: ignore[assignment] # narrower, and read only
    quiet_hours: list[StoredQuietHours] = []  # type: ignore[assignment] # the same
    frequency_caps: list[StoredCap] = []  # type: ignore[assignment] # the same


class OptOut(Outgoing, frozen=True, kw_only=True):
    """A recipient's opt-out from a category, or from a whole channel. Callers cannot remove it."""

    channel: Channel
    category: str | None = None
    since: datetime
