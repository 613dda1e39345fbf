"""Invents random stories. Faults live where a message waits, so a story is made of scenes.

In a scene, messages are made to wait, something changes, and they are let go. Most changes are aimed at the
scene's person, channel, category and topic. The others miss narrowly, and must not stop anything.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import count
from random import Random

from stories.application import CATEGORIES
from stories.model.digests import DIGESTED_CATEGORIES
from stories.model.people import CHANNELS, mailbox_of
from stories.model.promise import OFF_BY_DEFAULT, REQUIRED
from stories.model.suppressions import SECURITY
from stories.steps.actions import (
    Cancel,
    CancelFor,
    Correct,
    Erase,
    Remove,
    Repeat,
    Replay,
    ReplayInJob,
    See,
    Steer,
    SteerSchedule,
)
from stories.steps.facts import (
    Cap,
    Every,
    Follow,
    Move,
    Mute,
    Publish,
    QuietHours,
    Store,
    Suppress,
    Trouble,
    Turn,
    Unsubscribe,
)
from stories.steps.inbox import MarkRead, Withdraw
from stories.steps.people import Export, Forget, Identify, Leave, Merge, Subscribe
from stories.steps.replacing import CancelKey, Race, SendAgain
from stories.steps.reports import LateComplaint, Report
from stories.steps.sending import Broadcast, Outbox, Schedule, Send, SendTwice
from stories.steps.step import Step, Until
from stories.story import Story
from stories.timetable import ACTS, FALLBACK_AFTER, just_before

TOPICS = ("acme/a", "acme/ab", "acme/b/c", "other/a")
PREFIXES = ("acme/", "acme/", "acme/b/", "other/")
WAYS = (
    "now",
    "later",
    "later",
    "schedule",
    "outbox",
    "broadcast",
    "broadcast",
    "retry",
    "dead letter",
    "outage",
)
FREQUENCIES = ("now", "hour", "day", "week", None)
QUIET_HOURS = ((8, 13), (8, 22), (22, 8), (13, 6), (9, 10))
VALID_HOURS = (0.5, 1.5, 2.5, 4.5, 5.5, 14.5, 30.5)
THEMES = ("quiet fallbacks", "reminders", "codes", "suppressions", "bells")
"""Features that need several steps which fit together. A story has each theme by chance."""
LAST_ACT = "thursday"
"""Each act with steps costs time, so the later ones only show what still arrives."""


def invent(seed: int) -> Story:
    return Story(f"seed {seed}", list(_Author(seed).write()))


class _Author:
    """Each story favours a few features, because features only meet if each of them is frequent."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)  # noqa: S311 - not a secret
        self.people = ("ada", "bo", "cy")[: self.one_of([1, 2, 2, 2, 3])]
        self.themes = [theme for theme in THEMES if self.chance(0.25)]
        self.channel = self.one_of([*CHANNELS, "email", "email", "email"])
        self.category = self.one_of([*CATEGORIES, "news", "news", "comments", "comments", "comments"])
        if "bells" in self.themes:
            self.channel = self.one_of(["inbox", "inbox", "email"])
        if "suppressions" in self.themes:
            self.channel = "email"
            self.category = self.mostly(SECURITY, [self.category])
        elif "quiet fallbacks" in self.themes and self.category in REQUIRED:
            self.category = "news"
        self.topic = self.one_of(TOPICS[:3])
        self.has_cap = "quiet fallbacks" not in self.themes and self.chance(0.25)
        options = ("topic", "topic", "address", "also", "fallback", "expires", "copy", "key", "several")
        self.favourites = self.random.sample(options, 3)
        by_theme = {
            "quiet fallbacks": "fallback",
            "reminders": "replaces",
            "codes": "valid",
            "bells": "topic",
        }
        self.favourites += [by_theme[theme] for theme in self.themes if theme in by_theme]
        self.confirms = self.chance(0.6)
        self.has_guests = self.chance(0.7 if self.channel == "email" else 0.25)
        self.act = "morning"
        self.numbers = count(1)
        self.bare_addresses: list[str] = []
        self.names: list[str] = []

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def one_of(self, options: Sequence):
        return self.random.choice(options)

    def mostly(self, usual, others: Sequence):
        return usual if self.chance(0.75) else self.one_of(others)

    def uses(self, option: str) -> bool:
        return self.chance(0.7 if option in self.favourites else 0.08)

    def later_act(self) -> str:
        later = [act for act, hour in ACTS.items() if hour > ACTS[self.act]]
        return self.one_of([later[0], *later[:3]])

    def past_act(self) -> str:
        return self.one_of([act for act, hour in ACTS.items() if hour <= ACTS[self.act]][-2:])

    def wait(self, act: str | None = None) -> Iterator[Step]:
        act = act or self.later_act()
        if ACTS[self.act] < ACTS[act] <= ACTS[LAST_ACT]:
            self.act = act
            yield Until(act)

    def write(self) -> Iterator[Step]:
        for person in self.people:
            yield from self.introduce(person)
        if "suppressions" in self.themes:
            yield from self.get_on_list()
        for _ in range(self.one_of([1, 1, 2])):
            yield from self.scene()
            yield from self.wait()
        yield Export(self.person())

    def introduce(self, person: str) -> Iterator[Step]:
        yield Store(person, zone=self.mostly(0, [9, -5]), confirmed=self.is_confirmed())
        if self.has_guests and self.chance(0.4):
            yield Subscribe(self.one_of([person, f"{self.mailbox()}@"]), self.optional_category())
        if self.chance(0.12):
            yield Move(person, ("family",), confirmed=self.is_confirmed())
        if self.channel in ("push", "chat") and self.chance(0.3):
            yield Move(person, (person, f"{person}2"), self.channel)
        if self.category == OFF_BY_DEFAULT and self.chance(0.8):
            yield Turn(person, True, self.channel, self.category, self.chance(0.5))
        if self.chance(0.4):
            yield Follow(person, self.topic)
        if self.chance(0.85 if "quiet fallbacks" in self.themes else 0.2):
            yield QuietHours(
                person,
                *self.one_of(QUIET_HOURS),
                self.mostly(None, [self.channel, *CHANNELS]),
                self.chance(0.2),
            )
        if self.has_cap and (person == "ada" or self.chance(0.2)):
            channel = self.mostly(None, [self.channel, *CHANNELS])
            yield Cap(person, self.one_of([1, 1, 2]), self.one_of(["hour", "day", "week"]), channel)
        if self.category in DIGESTED_CATEGORIES and self.chance(0.4):
            yield Every(person, self.one_of(FREQUENCIES), self.category)

    def scene(self) -> Iterator[Step]:
        way = self.one_of(WAYS)
        cause = self.one_of(["retry", "dead letter", "outage", None, None]) if way == "broadcast" else way
        trouble = self.trouble(cause)
        if self.chance(0.35):
            yield from self.change()
        if cause == "outage":
            yield from self.wait("outage")
        if trouble:
            yield trouble
        for _ in range(1 if way == "broadcast" else self.one_of([1, 2, 2, 3])):
            yield self.request(way)
        if self.chance(0.7 if trouble and self.category in DIGESTED_CATEGORIES else 0.2):
            yield from self.wait()
        for _ in range(self.one_of([1, 1, 2, 3])):
            yield from self.steer() if way == "broadcast" and self.chance(0.5) else self.change()
        yield from self.follow_themes()
        if trouble:
            yield from self.wait() if self.chance(0.2) else ()
            yield replace(trouble, kind=None)
        if cause == "dead letter" or self.chance(0.1):
            retries = way == "broadcast" and self.chance(0.5)
            yield (
                Steer(self.names[-1], "retry")
                if retries
                else self.mostly(Replay("ada", self.address_choice()), [ReplayInJob("ada")])
            )
        if self.chance(0.4):
            yield self.request("now")

    def get_on_list(self) -> Iterator[Step]:
        """An email causes an entry for Ada's address."""
        send = Send(f"m{next(self.numbers)}", category=self.mostly("news", REQUIRED))
        if self.chance(0.3):
            yield from [Trouble("ada", "bounce"), send, Trouble("ada", None)]
        else:
            yield from [send, Report(send.name, self.one_of(["bounced", "complained", "complained"]))]

    def follow_themes(self) -> Iterator[Step]:
        """The steps that follow a scene's requests, now or in a later act."""
        if self.themes and self.chance(0.4):
            yield from self.wait()
        if "quiet fallbacks" in self.themes and self.chance(0.6):
            yield See("ada") if self.channel == "inbox" else Report(self.recent_name(), "delivered")
        if "bells" in self.themes:
            yield from [MarkRead(self.person(), self.topic_or_prefix())] * self.chance(0.7)
            yield from self.withdraw(self.person(), self.channel) if self.chance(0.7) else ()
        if "reminders" in self.themes:
            for _ in range(self.one_of([1, 2])):
                yield self.move_reminder()
        if "suppressions" in self.themes and self.chance(0.7):
            yield from self.report("ada", "email")
            yield self.request("now")

    def move_reminder(self) -> Step:
        again = SendAgain(self.recent_name(), self.chance(0.5), self.mostly(None, [self.past_act()]))
        match self.one_of(["again", "again", "again", "move", "move", "race", "cancel"]):
            case "move":
                return self.request(self.one_of(["now", "later", "later", "outbox"]))
            case "race":
                plain = Send("", channel=self.channel, category=self.category, replaces="table")
                return Race(
                    tuple(replace(plain, name=self.new_name(), at=self.later_act()) for _ in range(2))
                )
            case "cancel":
                return CancelKey("table", self.one_of([None, self.person()]))
        return replace(again, at_once=again.new_id and self.chance(0.3))

    def new_name(self) -> str:
        self.names.append(f"m{next(self.numbers)}")
        return self.names[-1]

    def trouble(self, cause: str | None) -> Trouble | None:
        if cause == "retry" and self.channel == "email" and self.act != "outage":
            return Trouble("ada", "defer")
        if cause == "dead letter" and self.channel != "inbox":
            bounces = self.channel == "email" and self.chance(0.2)
            return Trouble("ada", "bounce" if bounces else "reject", self.channel)
        return None

    def request(self, way: str) -> Step:
        send = self.send(self.new_name())
        match way:
            case "later":
                return replace(send, at=self.later_act(), local=self.chance(0.2), expires=None)
            case "outbox":
                if "inbox" in send.channels:  # A guest's inbox can only be read once its id is known.
                    send = replace(send, to=tuple("ada" if mailbox_of(one) else one for one in send.to))
                by = "id and address" if "address" in send.by else "id"
                return Outbox(
                    replace(
                        send,
                        at=self.mostly(self.later_act(), [None]),
                        key=None,
                        batch=False,
                        expires=None,
                        by=by,
                        written=None,
                    ),
                    time_in_request=bool(send.replaces) and self.chance(0.6),
                )
            case "schedule":
                first, last = sorted([self.later_act(), self.later_act()], key=ACTS.get)
                send = replace(send, actor=None, expires=None, key=None, replaces=None, written=None)
                return Schedule(replace(send, to=(self.recipient("ada"),), at=first), last)
            case "broadcast":
                once_per_address = self.channel == "email" and self.chance(0.3)
                at, warm_up = (
                    self.mostly(None, [self.later_act()]),
                    self.mostly(None, ["hour", "hour", "day"]),
                )
                audience = self.one_of([None, "subscribers", "everyone"]) if self.has_guests else None
                return Broadcast(
                    send.name,
                    self.people,
                    send.channel,
                    send.category,
                    send.topic,
                    at,
                    warm_up,
                    once_per_address,
                    audience,
                    skip_one_off=None if audience is None or self.chance(0.5) else False,
                    valid=send.valid,
                )
        return send

    def send(self, name: str) -> Send:
        channel = self.channel if self.chance(0.9) else self.one_of(CHANNELS)
        other = self.one_of([one for one in (*CHANNELS, "email", "email") if one != channel])
        send = Send(
            name,
            (self.recipient(self.person()),),
            channel,
            self.category if self.chance(0.85) else self.one_of(CATEGORIES),
        )
        send = replace(
            send,
            by=self.one_of(
                ["address", "id and address"] if self.uses("address") else ["id", "id", "user id"]
            ),
            critical=self.chance(0.07),
        )
        if self.uses("topic"):
            topic = self.mostly(self.topic, TOPICS)
            send = replace(send, topic=topic, from_name="Acme" if topic.startswith("acme/") else None)
        if self.uses("several"):
            to = () if send.topic and self.chance(0.4) else self.people
            send = replace(
                send, to=to, actor=self.mostly(None, self.people), batch=bool(to) and self.chance(0.25)
            )
        if self.uses("also"):
            send = replace(send, also=other)
        elif self.uses("fallback") and not self.has_cap:
            usual = self.one_of([None, "displayed" if channel == "inbox" else "sent"])
            unless = self.mostly(usual, ["delivered", "displayed"])
            send = replace(send, fallback=other, unless=unless)
        if self.uses("expires"):
            expires = self.later_act()
            # A request is rejected if it expires before its fallback is due.
            if not send.fallback or just_before(expires) > ACTS[self.act] + FALLBACK_AFTER:
                send = replace(send, expires=expires)
        if channel == "email" and self.uses("copy"):
            send = replace(send, copy="reader")
        if self.uses("valid"):
            send = replace(send, valid=self.one_of(VALID_HOURS))
        if self.uses("replaces"):
            written = self.mostly(None, [self.past_act()])
            return replace(send, replaces=self.mostly("table", ["table", "room"]), written=written)
        return replace(send, key="key") if self.uses("key") and not send.batch else send

    def address_choice(self) -> bool | None:
        """The `to_current_address` of a repeat or a replay."""
        return self.one_of([None, False, True])

    def is_confirmed(self) -> bool:
        """Whether a call confirms its addresses. Most calls of a story agree."""
        return self.mostly(self.confirms, [True, False])

    def person(self) -> str:
        return self.mostly("ada", self.people)

    def mailbox(self) -> str:
        return self.mostly("home", ["ada", "ada", "ada2", "bo", "family"])

    def recipient(self, person: str) -> str:
        if not self.has_guests or self.chance(0.55):
            return person
        self.bare_addresses.append(self.mailbox())
        return f"{self.bare_addresses[-1]}@"

    def optional_category(self) -> str:
        return "news" if self.category in REQUIRED else self.mostly(self.category, ["news", "offers"])

    def change(self) -> Iterator[Step]:
        who, channel = self.person(), self.mostly(self.channel, CHANNELS)
        facts = [self.move, self.turn, self.turn, self.suppress, self.mute, self.mute, self.report]
        actions = [self.cancel, self.withdraw, self.remove, self.erase, self.again, self.other]
        people = [self.sign_up, self.mistype, self.change_address, self.subscribe, self.forget, self.merge]
        if self.chance(0.55):
            yield from self.one_of([*facts, *actions, *actions])(who, channel)
        else:
            yield from self.one_of([*people, self.merge, *[self.sign_up] * 2 * self.has_guests])(who)

    def sign_up(self, who: str) -> Iterator[Step]:
        mailbox = self.one_of(self.bare_addresses or [self.mailbox()])
        if self.chance(0.5):
            yield Identify(who, mailbox)
            yield from self.change() if self.chance(0.4) else ()
        yield Identify(who, mailbox, confirmed=True)

    def mistype(self, who: str) -> Iterator[Step]:
        """A stranger types the address of another person, makes a choice, and may correct the address."""
        stranger = self.one_of(["eve", self.people[-1]])
        yield Identify(stranger, self.one_of([who, self.mailbox()]))
        category = self.optional_category()
        switch = Turn(stranger, self.chance(0.5), self.channel, self.one_of([None, category]))
        yield self.one_of([switch, switch, Subscribe(stranger, category), Leave(stranger, category)])
        if self.chance(0.7):
            yield self.mostly(
                Identify(stranger, stranger, self.chance(0.7)), [Forget(stranger), Forget(stranger, ())]
            )
        if self.chance(0.5):
            yield Send(f"m{next(self.numbers)}", (stranger,), category=category)

    def change_address(self, who: str) -> Iterator[Step]:
        yield Identify(who, f"{who}2", self.chance(0.8), "sms" if self.channel == "sms" else "email")
        notice = Send(f"m{next(self.numbers)}", (f"{who}@",), category=self.mostly("receipts", ["news"]))
        yield self.one_of([notice, replace(notice, to=(who,), by="id and address", mailbox=who)])

    def subscribe(self, who: str) -> Iterator[Step]:
        category = self.optional_category()
        steps = [Leave(self.recipient(who), category), Subscribe(self.recipient(who), category)]
        if self.chance(0.3):
            yield self.one_of([Turn(who, False), Unsubscribe(self.recipient(who))])
        yield from self.there_and_back(*self.random.sample(steps, 2))

    def forget(self, who: str) -> Iterator[Step]:
        addresses = self.mostly((self.mailbox(),), [None, (), (who,)])
        goodbye = Send(f"m{next(self.numbers)}", (who,), category="receipts")
        by_address = Forget(None, (self.mailbox(),))
        yield self.one_of([Forget(who, addresses), Forget(who, addresses, goodbye), by_address])
        if self.chance(0.6):
            yield self.one_of([Store(who), Identify(who, who, self.chance(0.7))])

    def merge(self, who: str) -> Iterator[Step]:
        """Merge in either direction. A second merge can form a chain."""
        others = [person for person in ("ada", "bo", "cy") if person != who]
        for other in others[: self.one_of([1, 1, 2])]:
            if other not in self.people:
                yield self.one_of([Store(other), Identify(other, other, self.chance(0.7))])
            yield self.one_of([Merge(other, who), Merge(who, self.recipient(other))])

    def there_and_back(self, there: Step, back: Step) -> Iterator[Step]:
        yield there
        if self.chance(0.35):
            yield from self.wait() if self.chance(0.4) else ()
            yield back

    def move(self, who: str, channel: str) -> Iterator[Step]:
        channel = channel.replace("inbox", "email")
        to = self.mostly((f"{who}2",), [("family",)] if channel == "email" else [()])
        move = Move(who, to, channel, self.is_confirmed())
        yield from self.there_and_back(move, replace(move, to=(who,)))

    def turn(self, who: str, channel: str) -> Iterator[Step]:
        category = self.one_of([None, self.mostly(self.category, CATEGORIES)])
        off = Turn(who, False, channel, None if category in REQUIRED else category, self.chance(0.7))
        yield from self.there_and_back(off, replace(off, on=True, by_recipient=self.chance(0.7)))

    def suppress(self, who: str, channel: str) -> Iterator[Step]:
        channel = channel.replace("inbox", "email")
        place = self.mostly(who, [f"{who}2", "reader"])
        reasons = {"email": ["unsubscribe", "complaint", "hard_bounce"], "sms": ["stopped"]}.get(
            channel, ["manual"]
        )
        entry = Suppress(
            place, channel, self.mostly("manual", reasons), self.mostly(None, [self.later_act()])
        )
        yield from self.there_and_back(entry, Suppress(place, channel, None))

    def report(self, who: str, _channel: str) -> Iterator[Step]:
        event = self.one_of(["delivered", "delivered", "bounced", "complained"])
        yield Report(self.recent_name(), event, who) if self.chance(0.9) else LateComplaint(who)

    def mute(self, who: str, channel: str) -> Iterator[Step]:
        category = self.mostly(None, [self.category, self.category, "offers"])
        mute = Mute(
            who,
            self.topic_or_prefix(),
            self.one_of([None, channel]),
            None if category in REQUIRED else category,
        )
        yield from self.there_and_back(mute, replace(mute, undo=True))

    def topic_or_prefix(self) -> str:
        return self.one_of([self.mostly(self.topic, TOPICS), self.one_of(PREFIXES)])

    def recent_name(self) -> str:
        return self.one_of(self.names[-3:] or ["m1"])

    def cancel(self, who: str, channel: str) -> Iterator[Step]:
        name = self.recent_name()
        one = CancelFor(who, self.mostly(name, ["digest"]), channel)
        yield self.one_of(
            [
                Cancel(name),
                Cancel(name),
                one,
                one,
                SteerSchedule(name, self.one_of(["pause", "resume", "end"])),
            ]
        )

    def withdraw(self, who: str, _channel: str) -> Iterator[Step]:
        filters = {"name": self.recent_name(), "topic": self.topic_or_prefix(), "who": who}
        chosen = self.random.sample(list(filters), self.one_of([1, 1, 2, 2, 3]))
        yield Withdraw(**{name: filters[name] for name in chosen})

    def remove(self, who: str, _channel: str) -> Iterator[Step]:
        yield Remove(who, self.topic_or_prefix())

    def erase(self, who: str, _channel: str) -> Iterator[Step]:
        yield Erase(who, self.one_of([None, False, True]))
        if self.chance(0.2):
            yield Unsubscribe(who)
        if self.chance(0.7):
            yield Store(who, confirmed=self.is_confirmed())

    def again(self, who: str, channel: str) -> Iterator[Step]:
        repeat = Repeat(who, self.mostly(self.recent_name(), ["digest"]), channel, self.address_choice())
        yield self.one_of([repeat, repeat, SendTwice(self.recent_name())])

    def other(self, who: str, _channel: str) -> Iterator[Step]:
        steps = [Unsubscribe(who), Publish(), *[See(who)] * 3 * (self.channel == "inbox")]
        if self.category in DIGESTED_CATEGORIES:
            steps += [Every(who, self.one_of(FREQUENCIES), self.category)] * 2
        yield self.one_of(steps)

    def steer(self) -> Iterator[Step]:
        name = self.names[-1]
        if self.chance(0.3):
            yield Steer(name, "stop")
            return
        yield Steer(name, "pause")
        yield from self.change() if self.chance(0.4) else ()
        if self.chance(0.6):
            yield from [Publish(), Correct(name)] if self.chance(0.3) else [Correct(name)]
        yield from self.wait() if self.chance(0.3) else ()
        yield Steer(name, "resume")
