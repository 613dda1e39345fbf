"""Stories about fallbacks."""

from stories.model.people import CHANNELS
from stories.rules.parts import ACCEPT, BOTH, DEFER, NO, REJECT, events, story
from stories.steps.actions import Cancel, CancelFor, Replay, See
from stories.steps.facts import Every, QuietHours, Trouble, Turn
from stories.steps.reports import Report
from stories.steps.sending import Outbox, Schedule, Send
from stories.steps.step import Until

QUIET_DAY = QuietHours("ada", 8, 22)
"""These hours outlast a fallback's time, and end an hour before the next act."""
QUIET_PUSH = QuietHours("ada", 8, 22, "push")
LATE = Send("m", channel="inbox", at="dawn", fallback="email", unless="reached")
"""The clock jumps past its time, which moves its fallback from before the next act to after it."""
PUSH = {"channel": "push", "fallback": "email", "unless": "reached"}
UNREAD = Send("m", channel="inbox", fallback="email", unless="reached")
EMAIL = Send("m", fallback="sms", unless="reached")

FALLBACKS = [
    *(
        story(
            f"a fallback of {channel} without `unless`",
            Send("m", channel=channel, fallback="sms", unless=None),
        )
        for channel in ("push", "inbox")
    ),
    story("a fallback that is not needed", Send("m", channel="push", fallback="email")),
    story("a fallback after a suppression", NO, Send("m", fallback="sms")),
    story("a fallback after a failure", REJECT, Send("m", fallback="sms"), ACCEPT, Replay("ada")),
    story("a fallback during quiet hours", QuietHours("ada", 8, 20), Send("m", fallback="inbox")),
    story("a fallback counts from send_at", Send("m", at="afternoon", fallback="sms", unless="displayed")),
    story(
        "a fallback of what was seen",
        Send("m", BOTH, "inbox", fallback="email", unless="displayed"),
        See("ada"),
    ),
    *(
        story(
            f"a fallback unless {unless} after {channel}",
            Send("m", channel=channel, fallback="sms" if channel == "email" else "email", unless=unless),
        )
        for channel in CHANNELS
        for unless in ("reached", "delivered")
    ),
    *(
        story(f"a fallback after an email that is {event}", EMAIL, Report("m", event))
        for event in ("delivered", "bounced", "complained")
    ),
    story("an inbox message has reached the user who sees it", UNREAD, See("ada")),
    *(
        story(
            f"quiet hours hold {channel} and its fallback",
            QUIET_DAY,
            Send("m", channel=channel, fallback="sms" if channel == "email" else "email"),
        )
        for channel in ("email", "sms", "push", "chat")
    ),
    story(
        "a fallback's time begins when quiet hours end",
        *[QUIET_DAY, Send("m", fallback="sms", unless="displayed")],
    ),
    story(
        "a delivery after quiet hours is in time", QUIET_DAY, EMAIL, Until("night"), Report("m", "delivered")
    ),
    story("a failure after quiet hours", QUIET_DAY, Trouble("ada", "reject", "push"), Send("m", **PUSH)),
    story("an opt-out during quiet hours", QUIET_DAY, Send("m", **PUSH), Turn("ada", False, "push")),
    story("quiet hours cover only the first channel", QUIET_PUSH, Send("m", **PUSH)),
    story(
        "quiet hours hold no fallback of a critical or required message",
        *[QUIET_DAY, Send("m", fallback="sms", unless="displayed", critical=True)],
        Send("n", category="receipts", fallback="sms", unless="displayed"),
    ),
    story(
        "quiet hours hold fallbacks from every source",
        *[
            QUIET_DAY,
            Send("m", at="outage", **PUSH),
            Send("n", batch=True, **PUSH),
            Outbox(Send("o", **PUSH)),
        ],
        Schedule(Send("p", at="afternoon", **PUSH), "afternoon"),
    ),
    story(
        "quiet hours of one of two recipients", QUIET_DAY, Send("m", BOTH, fallback="sms", unless="reached")
    ),
    story("quiet hours hold a digest and its fallbacks", QUIET_DAY, *events("m", "n", **PUSH)),
    story(
        "quiet hours hold the retry of a digest and its fallbacks",
        *[QuietHours("ada", 22, 6), DEFER, *events("m", "n", fallback="sms"), Until("afternoon"), ACCEPT],
    ),
    story(
        "quiet hours hold a message whose fallback waits for a digest",
        *[QUIET_DAY, *events("m", "n", copy="reader", fallback="sms")],
    ),
    story(
        "a new frequency keeps the time to which quiet hours have moved a fallback",
        *[
            QUIET_DAY,
            *events("m", "n", copy="reader", fallback="sms"),
            Until("afternoon"),
            Every("ada", "hour"),
        ],
    ),
    story(
        "quiet hours move a fallback beyond its expiry",
        QUIET_DAY,
        Send("m", fallback="sms", unless="displayed", expires="dawn"),
    ),
    story("a fallback is seen during its quiet hours", QUIET_DAY, UNREAD, Until("afternoon"), See("ada")),
    story("a fallback is seen before its retry", DEFER, UNREAD, Until("afternoon"), See("ada"), ACCEPT),
    story(
        "a retry arrives while quiet hours hold the fallback",
        *[QuietHours("ada", 22, 8, "sms"), Until("afternoon"), DEFER, Send("m", fallback="sms")],
        *[Until("night"), ACCEPT],
    ),
    story(
        "a delivery is reported while quiet hours hold the fallback",
        *[QuietHours("ada", 12, 22), EMAIL, Until("afternoon"), Report("m", "delivered")],
    ),
    story(
        "a cancellation reaches a fallback that is due",
        *[QuietHours("ada", 12, 22), DEFER, EMAIL, Until("afternoon"), CancelFor("ada", "m"), ACCEPT],
    ),
    *(
        story(
            f"a sent fallback unless {unless} and a first message that waits",
            *[QUIET_PUSH, Send("m", channel="push", fallback="email", unless=unless)],
        )
        for unless in ("sent", "delivered")
    ),
    story("a sent fallback ends the retries", DEFER, EMAIL, Until("afternoon"), ACCEPT),
    story("a failed fallback leaves the first message", QUIET_PUSH, REJECT, Send("m", **PUSH)),
    story("a suppressed fallback leaves the first message", QUIET_PUSH, NO, Send("m", **PUSH)),
    story(
        "a bounce of the fallback does not bring the first message back",
        *[QUIET_PUSH, Send("m", **PUSH), Until("afternoon"), Report("m", "bounced")],
    ),
    story("a fallback counts from when a late message is queued", LATE),
    story(
        "a late attempt after quiet hours does not move the fallback again",
        *[QuietHours("ada", 22, 6), Until("night"), EMAIL],
    ),
    story("a late message is seen in time", LATE, Until("tuesday"), See("ada")),
    story("a late message that fails", REJECT, Send("m", at="dawn", fallback="sms")),
    story("a cancellation during quiet hours", QUIET_DAY, Send("m", **PUSH), Until("afternoon"), Cancel("m")),
]
