"""Stories about templates with `expires_after`."""

from stories.model.people import CHANNELS
from stories.rules.parts import ACCEPT, BOTH, DEFER, REJECT, events, story
from stories.steps.actions import Repeat, Replay
from stories.steps.facts import Publish, QuietHours, Store
from stories.steps.sending import Broadcast, Outbox, Schedule, Send
from stories.steps.step import Until
from stories.story import Story


def short_and_long(short: float, long: float, **options) -> list[Send]:
    """A message that expires while it waits, and one that lasts just long enough."""
    return [Send("short", valid=short, **options), Send("long", valid=long, **options)]


EXPIRY = [
    *(
        story(
            f"a template's expiry in an outage of {one}",
            Until("outage"),
            *short_and_long(2.5, 3.5, channel=one),
        )
        for one in CHANNELS
    ),
    story(
        "a template's expiry before a retry", DEFER, *short_and_long(1.5, 2.5, category="security"), ACCEPT
    ),
    story("a template's expiry in quiet hours", QuietHours("ada", 8, 13), *short_and_long(3.5, 5.5)),
    story("a template's expiry in a batch", DEFER, *short_and_long(1.5, 2.5, to=BOTH, batch=True), ACCEPT),
    story(
        "expires_at wins over the template",
        *[DEFER, Send("m", valid=1.5, expires="night"), Send("n", valid=30.5, expires="outage"), ACCEPT],
    ),
    story("a template's expiry counts from send_at", *short_and_long(0.5, 1.5, at="night")),
    story("a template's expiry ignores a past send_at", Until("night"), Send("m", valid=0.5, at="morning")),
    Story(
        "a template's expiry counts from each local time",
        [
            Store("ada", zone=9),
            Store("bo", zone=-5),
            *short_and_long(1.5, 4.5, to=BOTH, at="night", local=True),
        ],
    ),
    story(
        "a template's expiry counts from written_at",
        *[Until("afternoon"), *short_and_long(4.5, 6.5, written="morning")],
    ),
    story("a template's expiry in the outbox", DEFER, *map(Outbox, short_and_long(1.5, 2.5)), ACCEPT),
    story("a template's expiry of a row for later", Outbox(Send("m", valid=1.5, at="night"))),
    story(
        "a template's expiry counts from each occurrence",
        *(Schedule(send, "night") for send in short_and_long(0.5, 1.5, at="afternoon")),
    ),
    story(
        "a template's expiry counts from each message of a broadcast",
        *[QuietHours("bo", 8, 13), Broadcast("b", BOTH, valid=1.5)],
        Broadcast("c", BOTH, at="afternoon", warm_up="day", valid=0.5),
    ),
    story("a template's expiry prevents a digest", *events("m", "n", valid=30.5)),
    *(
        story(
            f"a digest that expires after {hours} hours",
            *[Publish(digest_valid=hours), DEFER, *events("m", "n"), Until("afternoon"), ACCEPT],
        )
        for hours in (8.5, 9.5)
    ),
    story(
        "a fallback expires with its template", *short_and_long(2.5, 5.5, fallback="sms", unless="displayed")
    ),
    story("a failure comes before the template's expiry", REJECT, Send("m", valid=1.5, fallback="sms")),
    story(
        "a replay keeps the template's expiry",
        *[REJECT, *short_and_long(4.5, 5.5), ACCEPT, Until("afternoon"), Replay("ada")],
    ),
    story(
        "a repeat keeps the template's expiry",
        *[*short_and_long(4.5, 5.5), Until("afternoon"), Repeat("ada", "short"), Repeat("ada", "long")],
    ),
    story(
        "a repeat does not extend the template's expiry",
        *[Send("m", valid=5.5), Until("afternoon"), DEFER, Repeat("ada", "m"), ACCEPT],
    ),
]
