"""People, and the facts about them that decide what they get (docs/users.md)."""

from dataclasses import dataclass, field
from typing import NamedTuple

from stories.timetable import DAY, WEEK

CHANNELS = ("email", "sms", "push", "chat", "inbox")


class Place(NamedTuple):
    """A mailbox, a phone number, a device, a chat room or an inbox."""

    channel: str
    name: str


def mailbox_of(name: str) -> Place | None:
    """A name such as `ada@` is an address alone, or the guest who was stored with it."""
    return Place("email", name.removesuffix("@")) if name.endswith("@") else None


class Switch(NamedTuple):
    """A category on a channel. Without a category, it is the whole channel."""

    channel: str
    category: str | None

    def covers(self, channel: str, category: str) -> bool:
        return self.channel == channel and self.category in (None, category)


def topic_covers(name: str, topic: str | None) -> bool:
    """Whether `name` is the topic, or a prefix of it. `acme/` also covers `acme`."""
    return topic is not None and (f"{topic}/".startswith(name) if name.endswith("/") else topic == name)


class Muting(NamedTuple):
    topic: str
    channel: str | None
    category: str | None

    def covers(self, topic: str | None, channel: str, category: str) -> bool:
        applies = self.channel in (None, channel) and self.category in (None, category)
        return applies and topic_covers(self.topic, topic)


class FrequencyCap(NamedTuple):
    most: int
    hours: int
    channel: str | None


class Quiet(NamedTuple):
    """Quiet hours, which begin on every day or only on Mondays."""

    start: int
    end: int
    channel: str | None
    only_mondays: bool


@dataclass
class User:
    """The stored details of a person. After an erasure, the same person can get a new user."""

    person: str
    number: int
    places: set[Place]
    erased: bool = False
    zone: int = 0
    has_zone: bool = False
    """Without one, the default applies, and a merge fills the gap."""
    """The hours by which the user's clock is ahead of UTC."""
    switches: dict[Switch, bool] = field(default_factory=dict)
    """The preferences. If the recipient turns a switch off, that is an opt-out instead."""
    mutes: dict[Muting, Place | None] = field(default_factory=dict)
    """Each has the address whose mail program asked for it, if one did."""
    follows: set[str] = field(default_factory=set)
    quiet: Quiet | None = None
    cap: FrequencyCap | None = None
    every: dict[str, str | None] = field(default_factory=dict)
    """How often the user wants the digest of each category."""
    confirmed: dict[Place, int] = field(default_factory=dict)
    """The confirmed addresses, each with its position among the story's confirmations."""
    former: set[Place] = field(default_factory=set)
    """The confirmed addresses that the user has left, and that still lead to the user."""
    had: set[Place] = field(default_factory=set)
    """All places that the user has left."""
    merged_into: User | None = None
    is_subscriber: bool = False
    left_with: set[Switch] = field(default_factory=set)
    """The opt-outs with which the user left the list. Ending one brings the user back."""
    is_one_off: bool = False
    goodbye: int | None = None
    """The number of the message for which the user's erasure waits."""
    everyone: list[User] = field(default_factory=list, repr=False, compare=False)
    """All users of the story."""

    @property
    def is_guest(self) -> bool:
        return mailbox_of(self.person) is not None

    @property
    def remaining(self) -> User:
        """The user to whom this user's ids lead."""
        return self.merged_into or self

    @property
    def unconfirmed(self) -> set[Place]:
        return set() if self.is_guest else self.places_on("email", "sms") - self.confirmed.keys()

    @property
    def stands_beside_account(self) -> bool:
        """Whether this is a guest whose address accounts have, although none of them has confirmed it."""
        accounts = [one for one in self.everyone if not (one.is_guest or one.erased or one.merged_into)]
        addresses = self.places_on("email")
        is_confirmed = any(addresses & one.confirmed.keys() for one in accounts)
        return self.is_guest and not is_confirmed and any(addresses & one.unconfirmed for one in accounts)

    @property
    def own_places(self) -> set[Place]:
        """The places whose choices the user shares."""
        return self.places - self.unconfirmed

    @property
    def has_confirmed_email(self) -> bool:
        return any(place.channel == "email" for place in self.confirmed)

    def places_on(self, *channels: str) -> set[Place]:
        return {place for place in self.places if place.channel in channels}

    def addresses_for(self, switch: Switch) -> set[Place]:
        """The addresses with which an opt-out stays. A phone number only keeps those of text messages."""
        channels = ("email", "sms") if switch.channel == "sms" else ("email",)
        return self.places_on(*channels) - self.unconfirmed

    def mutes_at(self, places: set[Place]) -> list[Muting]:
        """The user's mutes, and those from one click at one of these places, if their user still has it."""
        others = [one for one in self.everyone if not one.erased and not one.merged_into]
        clicked = [mute for one in others for mute, at in one.mutes.items() if at in places & one.places]
        return [*self.mutes, *clicked]

    def next_time(self, now: float, hour: int, period: int = DAY) -> float:
        """When the user's clock next shows this hour of the day, or of the week."""
        return now + ((hour - now - self.zone) % period or period)

    def quiet_until(self, now: float, channel: str) -> float | None:
        quiet = self.quiet
        if quiet is None or channel == "inbox" or quiet.channel not in (None, channel):
            return None
        period = WEEK if quiet.only_mondays else DAY
        last_start = self.next_time(now, quiet.start, period) - period
        end = last_start + (quiet.end - quiet.start) % DAY
        return end if now < end else None
