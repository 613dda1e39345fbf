"""Fixed stories for the rules around the table, each with the cases that the rule must not touch.

Random stories meet each of these cases only now and then. The model says what must arrive.
"""

from collections.abc import Iterator

from stories.model.people import CHANNELS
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
from stories.steps.sending import Broadcast, Outbox, Schedule, Send, SendTwice
from stories.steps.step import Step, Until
from stories.story import Story

BOTH = ("ada", "bo")
NAMED = "id and address"
REJECT, DEFER, ACCEPT = (Trouble("ada", kind) for kind in ("reject", "defer", None))
FAMILY = [Move("ada", ("family",)), Move("bo", ("family",))]
QUIET = [QuietHours("ada", 8, 13), QuietHours("bo", 8, 13)]
NO, YES = Turn("ada", on=False), Turn("ada", on=True)


def story(title: str, *steps: Step) -> Story:
    """A story about Ada, and about Bo if a step names him."""
    return Story(title, [Store("ada"), *[Store("bo")] * ("'bo'" in str(steps)), *steps])


def events(*names: str, **options) -> list[Send]:
    return [Send(name, **{"category": "comments"} | options) for name in names]


def on_topics(*topics: str, **options) -> list[Send]:
    return [Send(f"m{index}", topic=topic, **options) for index, topic in enumerate(topics)]


def of_each_kind(channel: str = "email", **options) -> list[Send]:
    """A message that a rule may stop, and its neighbours: another category, channel, person and so on."""
    other = "sms" if channel == "email" else "email"
    return [
        Send("plain", BOTH, channel, also=other, **options),
        Send("offer", channel=channel, category="offers", **options),
        Send("receipt", channel=channel, category="receipts", **options),
        Send("critical", channel=channel, critical=True, **options),
    ]


def on_channel(channel: str) -> Iterator[Story]:
    later = of_each_kind(channel, at="afternoon", topic="acme/a")
    yield story(f"opt-out of {channel}", *later, Turn("ada", False, channel))
    yield story(f"category turned off on {channel}", *later, Turn("ada", False, channel, "news", False))
    yield story(f"mute on {channel}", *later, Mute("ada", "acme/", channel, "news"))
    yield story(f"quiet hours and {channel}", QUIET[0], *of_each_kind(channel))
    yield story(f"cap on {channel}", Cap("ada", 1, "day", channel), *of_each_kind(channel))
    if channel != "inbox":
        yield story(f"suppression on {channel}", *later, Suppress("ada", channel))
        yield story(
            f"new place on {channel}", later[0], Move("ada", ("new",), channel), Suppress("ada", channel)
        )
        yield story(
            f"no place on {channel}", Move("ada", (), channel), Send("m", channel=channel, fallback="inbox")
        )
        yield story(
            f"digest and replay on {channel}",
            *[Trouble("ada", "reject", channel), *events("m", "n", channel=channel), Until("afternoon")],
            *[Trouble("ada", None, channel), Replay("ada"), Replay("ada")],
        )
    if channel in ("push", "chat"):
        two = Move("ada", ("ada", "second"), channel)
        yield story(
            f"two places on {channel}", two, Send("m", channel=channel), Suppress("ada", channel), later[1]
        )


CONSENT = [
    story(
        "only the recipient ends an opt-out",
        NO,
        Turn("ada", True, by_recipient=False),
        Send("m"),
        YES,
        Send("n"),
    ),
    story("a yes to a category leaves the channel off", NO, Turn("ada", True, category="news"), Send("m")),
    story("a yes to the channel leaves a category off", Turn("ada", False, category="news"), YES, Send("m")),
    story(
        "a category that is off by default",
        *[
            Send("m", category="deals"),
            Turn("ada", True, category="deals"),
            Send("n", category="deals", also="sms"),
        ],
    ),
    story("built-in required categories", NO, QUIET[0], Send("m", category="transactional")),
    story("a link turns off one category on one channel", Send("m"), Unsubscribe("ada"), *of_each_kind()),
    story(
        "a link also counts for the address that got it",
        *[Send("m"), Move("ada", ("new",)), Unsubscribe("ada"), Move("bo", ("ada",)), Send("n", BOTH)],
    ),
    story(
        "an opt-out stays with both addresses",
        NO,
        Move("ada", ("new",)),
        Move("bo", ("ada",)),
        Send("m", BOTH),
    ),
    story(
        "an opt-out moves to the new address",
        NO,
        Move("ada", ("new",)),
        Erase("ada"),
        Store("ada"),
        Send("m"),
    ),
    story(
        "an erasure keeps an opt-out",
        Turn("ada", False, "sms"),
        Erase("ada"),
        Store("ada"),
        Send("m", also="sms"),
    ),
    story(
        "an erasure forgets preferences and mutes",
        *[
            Turn("ada", False, by_recipient=False),
            Mute("ada", "acme/"),
            Follow("ada", "acme/a"),
            Erase("ada"),
        ],
        *[Store("ada"), Send("m", topic="acme/a"), Send("n", (), topic="acme/a")],
    ),
    story("a shared address shares opt-outs", *FAMILY, Turn("bo", False, "sms"), Send("m", BOTH, also="sms")),
    story("preferences are not shared", *FAMILY, Turn("bo", False, by_recipient=False), Send("m", BOTH)),
    story("each user of an address can opt in", *FAMILY, NO, Turn("bo", True), Send("m", BOTH)),
    story(
        "a yes leaves the opt-out of another person",
        *[NO, Move("ada", ("new",)), Move("bo", ("ada",)), Turn("bo", False), YES, Send("m", BOTH)],
    ),
    story(
        "an unsubscribe on the list spares required ones",
        Suppress("ada", reason="unsubscribe"),
        *of_each_kind(),
    ),
    story("STOP holds for required ones", Suppress("ada", "sms", "stopped"), *of_each_kind("sms")),
    story(
        "a complaint holds for required ones",
        Suppress("ada", reason="complaint"),
        Send("m", category="receipts"),
    ),
    story(
        "a suppression expires",
        Suppress("ada", until="afternoon"),
        Send("m", at="outage"),
        Send("n", at="night"),
    ),
    story(
        "a suppression ends", Suppress("ada"), Send("m"), Send("n", at="night"), Suppress("ada", reason=None)
    ),
    story("a suppression outlives the user", Suppress("ada"), Erase("ada"), Store("ada"), Send("m")),
    story("a bounce suppresses the address", Trouble("ada", "bounce"), Send("m"), ACCEPT, Send("n")),
    story(
        "copies have their own consent",
        *[Turn("bo", False, category="news"), Send("m", copy="bo"), Send("n", category="offers", copy="bo")],
        *[
            Send("o", category="receipts", copy="bo"),
            Suppress("bo"),
            Send("p", category="receipts", copy="bo"),
        ],
    ),
    story("a copy is only sent with its email", NO, Send("m", copy="reader")),
]

TOPICS = [
    story(
        "a mute of a topic", *on_topics("acme/a", "acme/ab", "acme/a/b", at="night"), Mute("ada", "acme/a")
    ),
    story(
        "a mute of a prefix",
        *on_topics("acme/a/b", "acme2/a", "acme", None, at="night"),
        Mute("ada", "acme/"),
    ),
    story("a mute of a long prefix", Mute("ada", "acme/a/"), *on_topics("acme/a/b/c", "acme/a", "acme/b/c")),
    story("a mute leaves users out", Mute("ada", "acme/a"), *of_each_kind(topic="acme/a")),
    story("a mute of one channel", Mute("ada", "acme/a", "sms"), *of_each_kind(topic="acme/a")),
    story(
        "a mute ends",
        *on_topics("a", at="night"),
        Mute("ada", "a"),
        Send("n", topic="a", at="night"),
        Mute("ada", "a", undo=True),
    ),
    story(
        "a removal from a topic",
        *on_topics("acme/a", "acme/ab", "acme/a/b", at="night", to=BOTH),
        Remove("ada", "acme/a"),
    ),
    story(
        "a removal from a prefix",
        *on_topics("acme/a/b", "acme2/a", "acme", None, at="night"),
        Remove("ada", "acme/"),
    ),
    story(
        "a removal ends required ones",
        *of_each_kind(topic="a", at="night"),
        Remove("ada", "a"),
        Send("n", topic="a"),
    ),
    story(
        "followers, without the actor",
        *[Follow("ada", "acme/a"), Follow("bo", "acme/a"), Send("m", (), topic="acme/a", actor="bo")],
        *[Send("n", (), topic="acme/ab"), Remove("ada", "acme/"), Send("o", (), topic="acme/a")],
    ),
]

TIMES = [
    Story("quiet hours on the user's clock", [Store("ada", zone=9), QuietHours("ada", 17, 7), Send("m")]),
    story("the edges of quiet hours", QuietHours("ada", 9, 14), Send("m"), Send("n", at="afternoon")),
    story(
        "quiet hours across midnight",
        QuietHours("ada", 22, 8),
        Send("m"),
        Send("n", at="night"),
        Send("o", at="dawn"),
    ),
    story("quiet hours on one channel", QuietHours("ada", 8, 13, "sms"), Send("m", also="sms")),
    story(
        "quiet hours on one day",
        QuietHours("ada", 8, 13, only_mondays=True),
        Send("m"),
        Send("n", at="tuesday"),
    ),
    story(
        "quiet hours and expiry",
        QuietHours("ada", 8, 13),
        Send("m", expires="outage"),
        Send("n", expires="night"),
    ),
    story(
        "expiry before a retry", DEFER, Send("m", expires="outage"), Send("n", expires="afternoon"), ACCEPT
    ),
    story(
        "expiry in an outage",
        Until("outage"),
        Send("m", expires="afternoon", category="receipts"),
        Send("n", expires="night"),
    ),
    story(
        "expiry before a replay",
        REJECT,
        Send("m", expires="outage"),
        Send("n", expires="night"),
        ACCEPT,
        Until("afternoon"),
        Replay("ada"),
    ),
    story("expiry before a repeat", Send("m", expires="outage"), Until("afternoon"), Repeat("ada", "m")),
    story("the last attempt", DEFER, Send("m"), Until("outage"), Send("n"), Until("afternoon"), ACCEPT),
    Story("a local time", [Store("ada", zone=9), Store("bo"), Send("m", BOTH, at="night", local=True)]),
    *(
        story(
            f"a cap for each {per}",
            *[Cap("ada", 2, per), Send("m", BOTH), Send("n", channel="push"), Send("o", BOTH, "inbox")],
            *[
                Send(f"later{index}", at=act)
                for index, act in enumerate(["afternoon", "tuesday", "next week"])
            ],
        )
        for per in ("hour", "day", "week")
    ),
    story("a retry counts once for a cap", Cap("ada", 1, "day"), DEFER, Send("m"), ACCEPT),
    story("a stopped message does not count for a cap", Cap("ada", 1, "day"), NO, Send("m"), YES, Send("n")),
    story(
        "a digest counts once for a cap",
        Cap("ada", 2, "day"),
        *events("m", "n"),
        Send("o", at="night"),
        Send("p", at="dawn"),
    ),
]

REQUESTS = [
    story(
        "a named address is kept",
        *[
            Send(f"m{index}", at="night", by=by, also="sms")
            for index, by in enumerate(["address", NAMED, "user id"])
        ],
        *[Move("ada", ("new",)), Move("ada", ("new",), "sms")],
    ),
    story(
        "the named address is suppressed",
        Send("m", at="night", by=NAMED),
        Move("ada", ("new",)),
        Suppress("ada"),
    ),
    story(
        "another address is suppressed",
        Send("m", at="night", by=NAMED),
        Move("ada", ("new",)),
        Suppress("new"),
    ),
    story("an opt-out stops a named address", Send("m", at="night", by=NAMED), Move("ada", ("new",)), NO),
    story(
        "an erasure stops a named address", Send("m", BOTH, at="night", by=NAMED), Erase("ada"), Store("ada")
    ),
    story("the same request again", Send("m"), SendTwice("m"), Send("n", BOTH, batch=True), SendTwice("n")),
    story(
        "a dedupe key",
        *[Send("m", key="k"), Send("n", ("bo",), key="k"), Send("o", key="other"), Until("afternoon")],
        *[Send("p", key="k"), Until("night"), Send("q", key="k")],
    ),
    story("a dedupe key in a list", Send("m", key="k", at="night"), Cancel("m"), Send("n", BOTH, key="k")),
    story(
        "a cancellation of a request",
        Send("m", BOTH, also="sms", at="night"),
        Send("n", at="night"),
        Cancel("m"),
    ),
    story(
        "a cancellation by id",
        Send("m", BOTH, also="sms", fallback="inbox", at="night"),
        CancelFor("ada", "m"),
    ),
    story("a cancellation of a repeat", Send("m"), DEFER, Repeat("ada", "m"), Cancel("m"), ACCEPT),
    story("a fallback that is not needed", Send("m", channel="push", fallback="email")),
    story("a fallback after a suppression", NO, Send("m", fallback="sms")),
    story("a fallback after a failure", REJECT, Send("m", fallback="sms"), ACCEPT, Replay("ada")),
    story("a fallback after quiet hours", QuietHours("ada", 8, 20), Send("m", fallback="inbox")),
    story("a fallback counts from send_at", Send("m", at="afternoon", fallback="sms", unless="displayed")),
    story(
        "a fallback of what was seen",
        Send("m", BOTH, "inbox", fallback="email", unless="displayed"),
        See("ada"),
    ),
    story(
        "repeats and addresses",
        *[Send("m", by=NAMED), Send("n"), Move("ada", ("new",)), Repeat("ada", "m"), Repeat("ada", "n")],
        Repeat("ada", "m", to_current_address=True),
    ),
    story(
        "a repeat keeps its version",
        Send("m"),
        REJECT,
        Send("n"),
        ACCEPT,
        Publish(),
        Repeat("ada", "m"),
        Repeat("ada", "n"),
    ),
    story("a repeat keeps its topic", Send("m", topic="a"), Mute("ada", "a"), Repeat("ada", "m")),
    story(
        "a replay keeps a named address",
        REJECT,
        Send("m", by=NAMED),
        ACCEPT,
        Move("ada", ("new",)),
        Replay("ada"),
    ),
    story(
        "a replay to the current address",
        REJECT,
        Send("m", by=NAMED),
        Move("ada", ("new",)),
        Replay("ada", True),
    ),
    story("a replay in a job", REJECT, Send("m"), Send("n"), ACCEPT, ReplayInJob("ada"), ReplayInJob("ada")),
    story(
        "a schedule is paused and resumed",
        *[Schedule(Send("m", at="outage", by=NAMED), "dawn"), Move("ada", ("new",)), Until("outage")],
        *[SteerSchedule("m", "pause"), Until("afternoon"), SteerSchedule("m", "resume")],
    ),
    story(
        "a schedule ends",
        Schedule(Send("m", at="outage"), "dawn"),
        Until("afternoon"),
        SteerSchedule("m", "end"),
    ),
    story(
        "an outbox row undoes no new address",
        Outbox(Send("m", at="afternoon", by=NAMED)),
        Move("ada", ("new",)),
        Send("n", at="night"),
    ),
    story("an outbox row with an erased id", Outbox(Send("m", at="afternoon")), Erase("ada")),
    story(
        "an outbox row for followers", Outbox(Send("m", (), topic="a", at="afternoon")), Follow("ada", "a")
    ),
]

DIGESTS = [
    *(
        Story(
            f"a digest each {every}",
            [
                Store("ada", zone=zone),
                Every("ada", every),
                *events("m", "n"),
                Until("afternoon"),
                *events("o"),
            ],
        )
        for every, zone in [("now", 0), ("hour", 0), ("day", 0), ("day", 9), ("week", 0), ("week", -5)]
    ),
    story("a digest is due after its first event", *events("m"), Until("outage"), *events("n")),
    story("a digest becomes weekly", *events("m", "n"), Every("ada", "week")),
    story("a digest is wanted now", Every("ada", "week"), *events("m", "n"), Every("ada", "now")),
    story(
        "digests of users, channels and categories",
        *events("m", "n", to=BOTH, also="sms"),
        Send("o", category="reviews"),
    ),
    story("a digest for each topic", *on_topics("a", "b", "a", category="reviews")),
    story(
        "messages that are never held",
        *[*events("m", "n", also="inbox"), *events("o", critical=True), *events("p", expires="night")],
        *[*events("q", copy="reader"), Broadcast("r", category="comments"), Repeat("ada", "o")],
    ),
    story(
        "a digest stays open in quiet hours",
        QuietHours("ada", 13, 20),
        *events("m", "n"),
        Until("afternoon"),
        Cancel("m"),
        *events("o"),
    ),
    story(
        "an open digest and addresses", *events("m", "n", by=NAMED), *events("o", "p"), Move("ada", ("new",))
    ),
    story("one address, one digest", *events("m", by="address"), *events("n")),
    story(
        "an open digest and topics",
        *on_topics("a", "b", "c", "d", category="comments"),
        Mute("ada", "a"),
        Remove("ada", "b"),
    ),
    *(
        story(
            f"a closed digest and {change}",
            DEFER,
            *on_topics("a", "b", "c", category="comments"),
            Until("afternoon"),
            change,
            ACCEPT,
        )
        for change in (Mute("ada", "a"), Remove("ada", "a"), Cancel("m0"))
    ),
    story("a single event keeps its version", *events("m"), Publish()),
    story(
        "a digest leaves out what was seen",
        *events("m", also="inbox"),
        See("ada"),
        *events("n", "o", also="inbox"),
    ),
    story(
        "a digest of what is unread",
        *events("m", "n", to=BOTH, channel="inbox", fallback="email", unless="displayed"),
        See("bo"),
    ),
    story("a digest that is sent needs no fallbacks", *events("m", "n", channel="push", fallback="email")),
    story(
        "the repeat of a digest",
        *on_topics("a", "b", category="comments"),
        Until("afternoon"),
        Remove("ada", "a"),
        Repeat("ada", "digest"),
    ),
]

BROADCASTS = [
    story(
        "a broadcast and consent",
        NO,
        Broadcast("m", BOTH),
        Broadcast("n", BOTH, category="receipts"),
        Broadcast("o", BOTH, "push"),
    ),
    story(
        "a broadcast to a shared address",
        *FAMILY,
        Broadcast("m", BOTH, once_per_address=True),
        Broadcast("n", BOTH),
    ),
    story(
        "the next user of an address",
        *FAMILY,
        Turn("ada", False, by_recipient=False),
        Broadcast("m", BOTH, once_per_address=True),
    ),
    story("a broadcast warms up by the hour", Broadcast("m", BOTH, warm_up="hour")),
    story(
        "a broadcast warms up by the day",
        Broadcast("m", BOTH, warm_up="day"),
        Move("ada", ("new",)),
        Move("bo", ("other",)),
    ),
    story(
        "a warming broadcast is stopped",
        Broadcast("m", BOTH, warm_up="hour"),
        Steer("m", "stop"),
        Steer("m", "resume"),
    ),
    story(
        "a pause holds queued messages",
        QUIET[0],
        Broadcast("m", BOTH),
        Steer("m", "pause"),
        Until("night"),
        Steer("m", "resume"),
    ),
    story(
        "a correction takes the newest version",
        QUIET[0],
        Broadcast("m", BOTH),
        Publish(),
        Steer("m", "pause"),
        Correct("m"),
        Steer("m", "resume"),
    ),
    story(
        "a broadcast is retried once",
        REJECT,
        Broadcast("m", BOTH),
        ACCEPT,
        Correct("m"),
        Steer("m", "retry"),
        Steer("m", "retry"),
        Replay("ada"),
    ),
    story(
        "a retry leaves out a bounce",
        Trouble("ada", "bounce"),
        Broadcast("m"),
        ACCEPT,
        Suppress("ada", reason=None),
        Steer("m", "retry"),
    ),
    story("a retry leaves out a replay", REJECT, Broadcast("m"), ACCEPT, Replay("ada"), Steer("m", "retry")),
    story(
        "a replay waits for a resume",
        QUIET[1],
        REJECT,
        Broadcast("m", BOTH),
        ACCEPT,
        Steer("m", "pause"),
        Replay("ada"),
        Until("night"),
        Steer("m", "resume"),
        Replay("ada"),
    ),
    story("a repeat has the correction", Broadcast("m"), Correct("m"), Repeat("ada", "m")),
]

RULES = [
    *(one for channel in CHANNELS for one in on_channel(channel)),
    *[*CONSENT, *TOPICS, *TIMES, *REQUESTS, *DIGESTS, *BROADCASTS],
]
