"""The promise: the result of one attempt to send one message (docs/preferences.md)."""

from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from stories.model.consent import Consent
from stories.model.people import Place, Switch, User
from stories.model.suppressions import SECURITY

BUILT_IN = ("transactional", SECURITY)
REQUIRED = (*BUILT_IN, "receipts")
OFF_BY_DEFAULT = "deals"
"""A category that users only get if they turn it on."""


class State(Enum):
    STANDBY = auto()
    """A fallback that waits for the first message."""
    HELD = auto()
    """An event in an open digest."""
    WAITING = auto()
    DIGESTED = auto()
    SENT = auto()
    STOPPED = auto()
    """Suppressed or expired."""
    FAILED = auto()
    CANCELLED = auto()
    REPLACED = auto()
    """Its broadcast or digest has sent another message in its place, or will."""


class Arrival(NamedTuple):
    """A text that has reached a place, and the person for whom it was written."""

    place: Place
    person: str
    text: str


@dataclass
class Message:
    """One notification for one user on one channel. A digest is a message with `events`."""

    name: str
    user: User
    channel: str
    category: str
    version: int
    accepted: float
    due: float
    number: int = 0
    created_for: int = 0
    """The number of its user before any later merge."""
    greets: str | None = None
    """The person whom its broadcast read at the start. Other messages read the user at each attempt."""
    arrival: Arrival | None = None
    link_is_for_user: bool = True
    """Otherwise its unsubscribe link only covers the address, because the user had confirmed another."""
    state: State = State.WAITING
    topic: str | None = None
    from_name: str | None = None
    named: Place | None = None
    """The address in the request."""
    follows_account: bool = False
    """Whether the account's present address replaces `named`, once the message has waited."""
    has_waited: bool = False
    copy: Place | None = None
    critical: bool = False
    expires: float | None = None
    revision: int = 0
    """The revision of its broadcast, if it belongs to one."""
    may_be_held: bool = False
    events: list[Message] = field(default_factory=list)
    stands_for: Message | None = None
    """The event that this message sends alone, because the event's digest was replaced."""
    first: Message | None = None
    """The message whose fallback this is."""
    unless: str | None = None
    earliest: float = 0
    """The time to which quiet hours have moved this fallback, because they hold its first message."""
    awaits_queue: bool = False
    """Whether the time of this fallback begins when its first message, which has a send time, is queued."""
    follows_digest: bool = False
    """Whether it is the fallback of an event whose digest has closed. It then only joins others like it."""
    origin: Message | None = None
    """The message that this one repeats or replays."""
    is_extra: bool = False
    """Whether it repeats a broadcast for a user who has got it."""
    attempts: int = 0
    attempted: float | None = None
    """When a provider last got it."""
    counts_for: int | None = None
    """The number of the user whose frequency cap counts that attempt."""
    handled: float | None = None
    """When a worker last handled the message, which can fail without an attempt."""
    is_parked: bool = False
    """Whether it already waits for the end of an outage."""
    reached: set[Place] = field(default_factory=set)
    bounced: set[Place] = field(default_factory=set)
    reports: set[str] = field(default_factory=set)
    """The events that the email provider has reported."""
    has_dead_letter: bool = False
    """Whether it has failed, and has not been sent again."""
    seen: bool = False
    read: bool = False
    withdrawn: bool = False
    """Whether it was taken out of the inbox after it had arrived."""
    removed: bool = False
    """It was withdrawn, or its user was removed from its topic, after it went into a digest."""

    @property
    def required(self) -> bool:
        return self.category in REQUIRED

    @property
    def is_security_email(self) -> bool:
        return self.category == SECURITY and self.channel == "email"

    @property
    def is_open(self) -> bool:
        return self.state in (State.STANDBY, State.HELD, State.WAITING)

    @property
    def workspace(self) -> str | None:
        """The first prefix of the topic, if the email has a From name. A digest's events must share both."""
        names = {one.from_name for one in self.events or [self]}
        if len(names) > 1 or None in names:
            return None
        topics = [one.topic or "" for one in self.events or [self]]
        prefixes = {topic[: topic.find("/") + 1] for topic in topics}
        return (prefixes.pop() or None) if len(prefixes) == 1 else None

    @property
    def is_muted(self) -> bool:
        mutes = [] if self.required else self.user.mutes_at(self.places)
        return any(mute.covers(self.topic, self.channel, self.category) for mute in mutes)

    @property
    def places(self) -> set[Place]:
        is_fixed = self.named and not (self.follows_account and self.has_waited)
        return {self.named} if is_fixed else self.user.places_on(self.channel)

    @property
    def text(self) -> str:
        if self.events:
            names = " ".join(event.name for event in self.events)
            return f"digest v{self.version} of {len(self.events)} {names}"
        return f"{self.name} r{self.revision} v{self.version}"

    def has_expired(self, time: float) -> bool:
        return self.expires is not None and self.expires <= time

    def quiet_until(self, now: float) -> float | None:
        return None if self.required or self.critical else self.user.quiet_until(now, self.channel)


def open_places(message: Message, consent: Consent, now: float) -> set[Place]:
    def is_open(place: Place) -> bool:
        entries = consent.suppressions.stopping(place, now, required=message.required)
        return all(
            one.lets_through(now, required=message.required, is_security=message.is_security_email)
            for one in entries
        )

    return set(filter(is_open, message.places))


def is_turned_off(message: Message, consent: Consent) -> bool:
    user, channel, category = message.user, message.channel, message.category
    channel_is_on = user.switches.get(Switch(channel, None), True)
    category_is_on = user.switches.get(Switch(channel, category), category != OFF_BY_DEFAULT)
    has_refused = consent.has_refused(message.places, channel, category, user)
    return not message.required and (has_refused or not channel_is_on or not category_is_on)


def verdict(message: Message, consent: Consent, now: float) -> State:
    """The state after an attempt, if no frequency cap applies and the provider accepts the message."""
    places, quiet_until = open_places(message, consent, now), message.quiet_until(now)
    if message.has_expired(now) or message.user.goodbye not in (None, message.number):
        return State.STOPPED
    if message.places and not places and message.channel in ("email", "sms"):
        return State.STOPPED  # A suppressed device or room is only left out.
    if is_turned_off(message, consent) or message.is_muted:
        return State.STOPPED
    if message.channel == "inbox" and message.user.stands_beside_account:
        return State.STOPPED
    if quiet_until:
        return State.STOPPED if message.has_expired(quiet_until) else State.WAITING
    return State.SENT if places else State.FAILED


def copy_is_sent(message: Message, consent: Consent, now: float) -> bool:
    """Whether the copy of an email that is sent arrives too (docs/sending.md, "Email options")."""
    if message.copy is None or consent.suppressions.stopping(message.copy, now, required=message.required):
        return False
    return message.required or not consent.has_refused({message.copy}, "email", message.category)
