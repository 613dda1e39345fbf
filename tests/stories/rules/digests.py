"""Stories about digests."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, NAMED, NO, events, on_topics, story
from stories.steps.actions import (
    Cancel,
    Remove,
    Repeat,
    See,
)
from stories.steps.facts import (
    Every,
    Move,
    Mute,
    Publish,
    QuietHours,
    Store,
    Suppress,
)
from stories.steps.sending import Broadcast, Send
from stories.steps.step import Until
from stories.story import Story

DIGESTS = [
    *(
        Story(
            "events are sent immediately" if every == "now" else f"a digest each {every} at UTC{zone:+}",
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
    story("a later event joins the open digest", *events("m"), Until("outage"), *events("n")),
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
    *(
        story(f"an open digest by {by}", *events("m", "n", by=by), *events("o", "p"), Move("ada", ("new",)))
        for by in ("address", NAMED)
    ),
    story(
        "a single event stays open in quiet hours",
        *[QuietHours("ada", 13, 20), *events("m"), Until("afternoon"), *events("n")],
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
    story(
        "only the fallback waits for a digest",
        *[Until("outage"), NO, *events("m", "n", copy="reader", fallback="chat")],
    ),
    story(
        "a new frequency counts from the change",
        *[Every("ada", "week"), *events("m", "n"), Until("tuesday"), Every("ada", "day")],
    ),
    story(
        "an event for a suppressed number is held",
        Suppress("ada", "sms"),
        *events("m", channel="sms", fallback="inbox"),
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
