"""Stories about opt-outs, preferences and suppressions."""

from stories.rules.parts import ACCEPT, BOTH, FAMILY, NO, QUIET, YES, of_each_kind, story
from stories.steps.actions import (
    Erase,
)
from stories.steps.facts import (
    Follow,
    Move,
    Mute,
    Store,
    Suppress,
    Trouble,
    Turn,
    Unsubscribe,
)
from stories.steps.sending import Send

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
    story(
        "an unsubscribe on the list spares required copies",
        Suppress("reader", reason="unsubscribe"),
        Send("m", category="receipts", copy="reader"),
        Send("n", copy="reader"),
    ),
    story("a copy is only sent with its email", NO, Send("m", copy="reader")),
]
