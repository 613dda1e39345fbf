"""Stories about quiet hours, expiry and frequency caps."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, NO, REJECT, YES, events, story
from stories.steps.actions import (
    Repeat,
    Replay,
)
from stories.steps.facts import (
    Cap,
    QuietHours,
    Store,
)
from stories.steps.sending import Send
from stories.steps.step import Until
from stories.story import Story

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
    story("a first cap starts at zero", Send("m"), Cap("ada", 1, "day"), Send("n"), Send("o")),
    story("a retry counts once for a cap", Cap("ada", 1, "day"), DEFER, Send("m"), ACCEPT),
    story("a stopped message does not count for a cap", Cap("ada", 1, "day"), NO, Send("m"), YES, Send("n")),
    story(
        "a message may count for a cap while it meets an outage",
        *[Cap("ada", 1, "day"), Until("outage"), Send("m", channel="push", also="inbox")],
    ),
    story(
        "a message that waits in an outage does not count for a cap",
        *[Cap("ada", 1, "day"), Until("outage"), Send("m", channel="push"), Send("n", channel="inbox")],
    ),
    story(
        "a digest counts once for a cap",
        Cap("ada", 2, "day"),
        *events("m", "n"),
        Send("o", at="night"),
        Send("p", at="dawn"),
    ),
]
