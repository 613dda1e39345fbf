"""Compares the events that arrived with the followers of their topics, and with the API's records."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.digests import MAX_LISTED
from tidings.contracts.notifications import Notification
from tidings.lab.prove.callers import AcceptedRequest
from tidings.lab.prove.events import Event
from tidings.lab.prove.relays import Arrival

LEFT_OUT: Final = "without a notification for a follower"
TO_ACTOR: Final = "sent to the actor"
TO_STRANGER: Final = "sent to a user who does not follow the topic"
SEVERAL: Final = "named more than once to the same user"
ELSEWHERE: Final = "in another message than the API says"
MISCOUNTED: Final = "with a wrong count of events"
UNFINISHED: Final = "whose message has no final state"

EventMailbox = tuple[int, str]
"""The number of an event, and a mailbox."""


class DigestFault(msgspec.Struct, frozen=True, kw_only=True):
    """A broken promise. `what` is the request id of an event, or the id of a message."""

    what: str
    mailbox: str
    fault: str


class Digests(msgspec.Struct, frozen=True, kw_only=True):
    """How the notifications of the `events` arrived: `digested` in one of the `digests`, or `alone`.

    `unlisted` of the digested ones were past the limit of the list, so their message only counts them.
    """

    events: int
    digests: int
    digested: int
    alone: int
    unlisted: int
    wrong: list[DigestFault]

    @property
    def faults(self) -> dict[str, int]:
        """The number of each fault, by its description."""
        return Counter(f"{{}} {one.fault}" for one in self.wrong)


class EventComparison:
    """The three records of a run with digests.

    `events` and `responses` are by request id, and `mailboxes` by user.
    """

    def __init__(
        self,
        events: Mapping[str, Event],
        responses: Mapping[str, AcceptedRequest],
        recorded: Mapping[UUID, Notification],
        mailboxes: Mapping[str, str],
        messages: Collection[Arrival],
    ) -> None:
        self._events = events
        self._responses = responses
        self._recorded = recorded
        self._messages = messages
        self._mailboxes = mailboxes
        self._notifications: dict[EventMailbox, Notification] = {
            (events[one.request_id].number, mailboxes.get(one.user_id, one.user_id)): one
            for one in recorded.values()
            if one.request_id in events
        }
        self._digested: defaultdict[str, list[int]] = defaultdict(list)
        for (number, _), one in self._notifications.items():
            if one.digest_id:
                self._digested[str(one.digest_id)].append(number)
        self._found: defaultdict[EventMailbox, list[Arrival]] = defaultdict(list)
        for message in messages:
            for number in (*message.events, *self._find_unlisted_events(message)):
                for mailbox in message.mailboxes:
                    self._found[number, mailbox].append(message)

    @property
    def accepted(self) -> dict[str, AcceptedRequest]:
        """A response for each notification. The repeats of a request count only once."""
        return {
            str(one.id): first if first.id == one.id else AcceptedRequest(one.id, first.at)
            for one in self._notifications.values()
            for first in [self._responses[one.request_id]]
        }

    @property
    def arrivals(self) -> dict[str, Sequence[float]]:
        """The time at which each notification's event first arrived in the mailbox of its user."""
        return {
            str(one.id): [self._found[place][0].at]
            for place, one in self._notifications.items()
            if place in self._found
        }

    def result(self) -> Digests:
        """The figures, and all faults except for missing notifications and repeated messages."""
        digests = [message for message in self._messages if message.id in self._digested]
        return Digests(
            events=len(self._events),
            digests=len(digests),
            digested=sum(message.count for message in digests),
            alone=len(self._messages) - len(digests),
            unlisted=sum(message.count - len(message.events) for message in digests),
            wrong=[*self._wrong_events(), *self._wrong_messages()],
        )

    def _find_unlisted_events(self, message: Arrival) -> set[int]:
        """The events that a full list has no room for. Only the API knows them, and the count confirms it."""
        if len(message.events) < MAX_LISTED:
            return set()
        return set(self._digested.get(message.id, ())) - set(message.events)

    def _wrong_events(self) -> Iterator[DigestFault]:
        reached: defaultdict[int, set[str]] = defaultdict(set)
        for number, mailbox in (*self._found, *self._notifications):
            reached[number].add(mailbox)
        for name, event in self._events.items():
            expected = {self._mailboxes[user] for user in event.recipients}
            for mailbox in sorted(expected | reached[event.number]):
                if mailbox not in expected:
                    fault: str | None = TO_ACTOR if mailbox == self._mailboxes[event.actor] else TO_STRANGER
                else:
                    fault = self._fault_at((event.number, mailbox))
                if fault:
                    yield DigestFault(what=name, mailbox=mailbox, fault=fault)

    def _fault_at(self, place: EventMailbox) -> str | None:
        one = self._notifications.get(place)
        messages = self._found.get(place, [])
        if one is None:
            return LEFT_OUT
        if len(messages) > 1:
            return SEVERAL
        return ELSEWHERE if messages and messages[0].id != str(one.digest_id or one.id) else None

    def _wrong_messages(self) -> Iterator[DigestFault]:
        for message in self._messages:
            mailbox = ", ".join(message.mailboxes)
            one = self._recorded.get(UUID(message.id))
            if not message.events or message.count != len(message.events) + len(
                self._find_unlisted_events(message)
            ):
                yield DigestFault(what=message.id, mailbox=mailbox, fault=MISCOUNTED)
            if message.id in self._digested and not (one and one.settled):
                yield DigestFault(what=message.id, mailbox=mailbox, fault=UNFINISHED)
