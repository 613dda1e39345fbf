"""Stories about requests with a `replace_key`."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, NAMED, QUIET, REJECT, story
from stories.steps.actions import Cancel, CancelFor, Erase, Repeat, Replay
from stories.steps.facts import Follow, Mute, QuietHours, Store
from stories.steps.people import Merge
from stories.steps.replacing import CancelKey, Race, SendAgain
from stories.steps.sending import Outbox, Send
from stories.steps.step import Until


def reminder(name: str, at: str | None = "night", **options) -> Send:
    return Send(name, at=at, **{"replaces": "table"} | options)


FIRST, MOVED = reminder("m"), reminder("n", "dawn")
NOW = reminder("m", None)
OLD = reminder("m", written="morning")
AT_ONCE = SendAgain("m", new_id=True, at_once=True)
BO = ("bo",)

REPLACING = [
    story("a reminder moves", FIRST, MOVED),
    story("a reminder moves forward", MOVED, NOW),
    story(
        "other keys and requests stay", FIRST, Send("o", at="night"), reminder("p", replaces="other"), MOVED
    ),
    story(
        "a late retry reaches no one twice",
        reminder("m", None, to=BOTH),
        MOVED,
        Until("night"),
        SendAgain("m"),
    ),
    story("a key applies to each recipient", reminder("m", to=BOTH), MOVED),
    story(
        "a key applies however the user is named", reminder("m", by="address"), reminder("n", by="user id")
    ),
    story("a key applies to a guest", reminder("m", to=("home@",)), reminder("n", to=("home@",))),
    story(
        "a key applies to followers",
        Follow("ada", "a"),
        reminder("m", to=BOTH),
        reminder("n", to=(), topic="a"),
    ),
    story(
        "users who are left out keep their reminder",
        *[reminder("m", to=BOTH), Mute("ada", "a"), reminder("n", to=BOTH, topic="a", actor="bo")],
    ),
    story("a key applies to merged users", FIRST, reminder("o", to=BO), Merge("ada", "bo"), MOVED),
    story(
        "the latest request of each merged id is not sent again",
        *[NOW, reminder("o", to=BO), Merge("ada", "bo"), SendAgain("m", new_id=True)],
    ),
    story("a key ends with its user", NOW, Erase("ada"), Store("ada"), reminder("n", written="morning")),
    story("a key in a batch", reminder("m", to=BOTH, batch=True), reminder("n", batch=True), SendAgain("m")),
    story(
        "a key replaces all channels",
        reminder("m", also="push", fallback="sms"),
        reminder("n", channel="chat"),
    ),
    story("a key replaces a fallback", reminder("m", None, fallback="sms", unless="displayed"), MOVED),
    story("a key replaces in quiet hours", QUIET[0], NOW, MOVED),
    story("a key replaces a retry", DEFER, NOW, MOVED, ACCEPT),
    story("a key replaces in an outage", Until("outage"), NOW, reminder("n", None)),
    story(
        "a key replaces an item of an open digest",
        *[
            Send("o", category="comments"),
            *(reminder(name, None, category="comments") for name in ("m", "n")),
        ],
    ),
    story(
        "a key is too late for a closed digest",
        *[DEFER, Send("o", category="comments"), reminder("m", None, category="comments")],
        *[Until("afternoon"), MOVED, ACCEPT],
    ),
    story("a repeat has no key", NOW, DEFER, Repeat("ada", "m"), MOVED, ACCEPT),
    story("a replay has no key", REJECT, NOW, DEFER, Replay("ada"), MOVED, ACCEPT),
    *(
        one
        for new_id, how in ((False, "its request_id"), (True, "a new request_id"))
        for again in [SendAgain("m", new_id)]
        for one in (
            story(f"a job runs twice with {how}", FIRST, again),
            story(f"a booking moves back with {how}", FIRST, MOVED, again, again),
            story(f"a booking moves back for one of two with {how}", reminder("m", to=BOTH), MOVED, again),
            story(f"a cancelled reminder returns with {how}", FIRST, Cancel("m"), again),
            story(
                f"a partly cancelled reminder stays with {how}",
                reminder("m", also="sms"),
                CancelFor("ada", "m"),
                again,
            ),
            story(f"a sent reminder is not sent again with {how}", FIRST, Until("thursday"), again),
            story(f"a failed request is not sent again with {how}", REJECT, NOW, ACCEPT, again),
            story(
                f"a request without a time is a duplicate for hours with {how}",
                NOW,
                Until("afternoon"),
                again,
            ),
            story(
                f"a request from before a cancel stays cancelled with {how}",
                *[reminder("m", written="morning"), CancelKey("table"), SendAgain("m", new_id, "morning")],
            ),
            story(
                f"a request from after a cancel returns with {how}",
                *[FIRST, CancelKey("table"), Until("afternoon"), SendAgain("m", new_id, "afternoon")],
            ),
            story(f"a stopped request returns without written_at with {how}", CancelKey("table"), OLD, again),
            story(
                f"a request whose fallback was sent is not sent again with {how}",
                *[QuietHours("ada", 8, 22, "email"), reminder("m", None, fallback="sms", unless="reached")],
                *[Until("afternoon"), again],
            ),
            story(
                f"a request without a time comes again on later days with {how}",
                NOW,
                Until("dawn"),
                again,
                Until("thursday"),
                again,
            ),
            story(f"a late retry loses with {how}", FIRST, MOVED, SendAgain("m", new_id, "morning")),
            story(
                f"a later written_at moves a booking back with {how}",
                *[
                    reminder("m", written="morning"),
                    MOVED,
                    Until("afternoon"),
                    SendAgain("m", new_id, "afternoon"),
                ],
            ),
        )
    ),
    story("an older request is cancelled", MOVED, reminder("m", None, written="morning")),
    story("a future written_at counts as now", reminder("m", written="thursday"), MOVED),
    story(
        "the same request moves the time forward",
        *[FIRST, Until("afternoon"), SendAgain("m", new_id=True), reminder("n", written="outage")],
    ),
    story("requests race", FIRST, Race((MOVED, reminder("o", "tuesday"), reminder("p", by=NAMED)))),
    story(
        "a key is cancelled for all",
        reminder("m", to=BOTH),
        reminder("n", replaces="other"),
        CancelKey("table"),
    ),
    story("a key is cancelled for one user", reminder("m", to=BOTH, also="sms"), CancelKey("table", "bo")),
    story("a cancel stops an older request", CancelKey("table"), reminder("m", to=BOTH, written="morning")),
    story(
        "a cancel for one user stops only that user's older request",
        *[CancelKey("table", "bo"), reminder("m", to=BOTH, written="morning")],
    ),
    story("a cancel follows a merged user", CancelKey("table", "bo"), Merge("ada", "bo"), OLD),
    story("a cancel stops no other key", CancelKey("other"), OLD),
    story("a cancel stops a row that waits", Outbox(FIRST), CancelKey("table")),
    story("a cancel stops no later row", CancelKey("table"), Outbox(FIRST)),
    story("a waiting reminder is sent at once", FIRST, AT_ONCE),
    story("a sent reminder is not sent again at once", FIRST, Until("dawn"), AT_ONCE),
    story("a sent reminder is sent again after twelve hours", FIRST, Until("thursday"), AT_ONCE),
    story("a failed reminder is sent at once", REJECT, FIRST, Until("dawn"), ACCEPT, AT_ONCE),
    story("a row moves a reminder", *(Outbox(one, time_in_request=True) for one in (FIRST, MOVED))),
    story("a row replaces a request", FIRST, Outbox(MOVED, time_in_request=True)),
    story("a row for later replaces nothing yet", FIRST, Outbox(MOVED)),
    story("a row for later replaces when it is due", MOVED, Outbox(FIRST)),
    story("a row gives way to a newer row", Outbox(FIRST), Outbox(MOVED)),
    story("a row gives way to a newer request", Outbox(FIRST), MOVED),
    story("a row for another user stays", Outbox(FIRST), Outbox(reminder("n", "dawn", to=BO))),
    story(
        "a row for the followers of another topic stays",
        *[Follow("ada", "a"), Follow("bo", "b"), Outbox(reminder("m", to=(), topic="a"))],
        Outbox(reminder("n", "dawn", to=(), topic="b")),
    ),
]
