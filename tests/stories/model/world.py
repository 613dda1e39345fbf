"""Everything that the model knows about one story at one time."""

from dataclasses import dataclass, field, replace
from typing import NamedTuple

from stories.model.consent import Consent
from stories.model.doubts import Doubts
from stories.model.people import Place, User
from stories.model.promise import Arrival, Message, State
from stories.timetable import ACTS, DOWN


class Written(NamedTuple):
    """When a request was written. The clock stands still in an act, so `position` orders its requests."""

    time: float
    position: int = 0


@dataclass
class KeyedRequest:
    """One recipient's part of a request with a `replace_key`."""

    key: str
    name: str
    named: set[Place]
    written: Written
    at: str | None
    """The act for `send_at`."""
    due: float
    messages: list[Message]
    is_latest: bool = True
    """After a merge, each id has a latest request, until the next request with the key."""


class KeyCancel(NamedTuple):
    """A cancel by a `replace_key`. Without the number of a user, it is for all."""

    key: str
    user: int | None
    written: Written


@dataclass
class World:
    now: float = ACTS["morning"]
    outage: bool = False
    users: list[User] = field(default_factory=list)
    consent: Consent = field(default_factory=Consent)
    troubles: dict[Place, str] = field(default_factory=dict)
    """How providers respond for some places: `defer`, `reject` or `bounce`."""
    fresh_bounces: set[Place] = field(default_factory=set)
    """The places that have bounced since Tidings last settled. A worker may not know that yet."""
    late_complaints: set[Place] = field(default_factory=set)
    version: int = 1
    """The newest version of all the story's templates."""
    digest_channels: tuple[str, ...] = ("email", "sms", "push", "chat")
    digest_valid: float | None = None
    """The hours after which the template for digests lets them expire."""
    messages: list[Message] = field(default_factory=list)
    broadcasts: dict = field(default_factory=dict)
    later: dict = field(default_factory=dict)
    """The outbox rows and schedules, which become messages later, by their names."""
    schedules: set[str] = field(default_factory=set)
    """The names of all schedules, also of those that have ended."""
    dedupe_keys: dict[tuple[str, int], float] = field(default_factory=dict)
    """Until when a user has had a key."""
    keyed: list[KeyedRequest] = field(default_factory=list)
    """The requests that are or were the latest with their `replace_key`."""
    key_cancels: list[KeyCancel] = field(default_factory=list)
    sent_with_key: dict = field(default_factory=dict)
    """The requests with a `replace_key` that the application can send again, by their names."""
    writes: int = 0
    sequences: list[list[str]] = field(default_factory=list)
    """The names of messages that must reach each place in this order."""
    arrivals: list[Arrival] = field(default_factory=list)
    """The arrivals since the judge last looked."""
    goodbyes: dict[Place, int] = field(default_factory=dict)
    """The number of the message for which the erasure of an address waits, or has waited."""
    confirmations: int = 0
    response: list[str] = field(default_factory=list)
    """What the last response that the judge checks must say, in any order."""
    doubts: Doubts = field(default_factory=Doubts, compare=False)

    @property
    def stored_users(self) -> list[User]:
        return [user for user in self.users if not user.erased and not user.merged_into]

    def last_user(self, person: str) -> User | None:
        return next((user for user in reversed(self.users) if user.person == person), None)

    def user(self, person: str) -> User | None:
        user = self.last_user(person)
        return None if user is None or user.erased else user.remaining

    def names_of(self, user: User) -> set[str]:
        """The names that lead to a user: its own, and those of merged users."""
        return {one.person for one in self.users if self.user(one.person) is user}

    def is_staying(self, person: str) -> bool:
        """Whether the person has a user, for whom no erasure waits."""
        user = self.user(person)
        return user is not None and user.goodbye is None

    def sharing_with(self, user: User) -> list[User]:
        """The other users who have this user's email address, unless it is unconfirmed for either."""
        others = (other for other in self.stored_users if other is not user)
        return [other for other in others if other.own_places & user.own_places & user.places_on("email")]

    def store(self, person: str, places: set[Place]) -> User:
        self.users.append(
            User(person, len(self.users), {*places, Place("inbox", person)}, everyone=self.users)
        )
        return self.users[-1]

    def write(self) -> Written:
        """The time of a request or a row that is written now."""
        self.writes += 1
        return Written(self.now, self.writes)

    def add(self, message: Message) -> Message:
        message.number = len(self.messages)
        message.created_for = message.user.number
        self.messages.append(message)
        return message

    def add_like(self, message: Message, **changes) -> Message:
        """A new message with the same content, which is due immediately and is never held."""
        fresh = {"state": State.WAITING, "accepted": self.now, "due": self.now, "may_be_held": False}
        unsent = {
            "attempts": 0,
            "attempted": None,
            "counts_for": None,
            "arrival": None,
            "is_parked": False,
            "has_waited": False,
            "reached": set(),
            "bounced": set(),
            "reports": set(),
            "read": False,
            "withdrawn": False,
        }
        return self.add(
            replace(
                message,
                **fresh
                | unsent
                | {"first": None, "seen": False, "has_dead_letter": False, "greets": None}
                | changes,
            )
        )

    def having(self, *states: State) -> list[Message]:
        return [message for message in self.messages if message.state in states]

    def of(self, user: User) -> list[Message]:
        return [message for message in self.messages if message.user is user]

    def inbox_of(self, user: User) -> list[Message]:
        """The messages that the user's bell shows."""
        arrived = (one for one in self.of(user) if one.channel == "inbox" and one.state is State.SENT)
        return [one for one in arrived if not one.withdrawn and not one.has_expired(self.now)]

    def is_due(self, message: Message) -> bool:
        return message.state is State.WAITING and message.due <= self.now

    def is_down(self, message: Message) -> bool:
        return self.outage and message.channel in DOWN

    def carrier(self, message: Message) -> Message:
        """The message whose outcome counts for an event that went into a digest. Others carry themselves."""
        carriers = (one for one in self.messages if message in one.events or one.stands_for is message)
        return max((one for one in carriers if not one.origin), key=lambda one: one.number, default=message)

    def cancel(self, messages: list[Message]) -> None:
        for message in messages:
            if message.is_open:
                message.state = State.CANCELLED

    def may_send_on(self, channel: str) -> bool:
        sources = [*self.later.values(), *self.broadcasts.values()]
        waits = any(message.is_open and message.channel == channel for message in self.messages)
        return waits or any(source.may_send_on(channel) for source in sources)
