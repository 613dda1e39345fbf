"""Stories about broadcasts."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, FAMILY, NO, QUIET, REJECT, story
from stories.steps.actions import (
    Correct,
    Repeat,
    Replay,
    Steer,
)
from stories.steps.facts import (
    Move,
    Publish,
    Suppress,
    Trouble,
    Turn,
)
from stories.steps.sending import Broadcast, BroadcastOfContent
from stories.steps.step import Until

BROADCASTS = [
    story(
        "a broadcast without a category is marketing",
        *[BroadcastOfContent("m"), Turn("ada", False, category="marketing"), BroadcastOfContent("n")],
    ),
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
    story(
        "a broadcast needs an address at its start and at the attempt",
        *[*QUIET, Move("ada", (), "sms"), Broadcast("m", BOTH, "sms")],
        *[Move("ada", ("new",), "sms"), Move("bo", (), "sms")],
    ),
    story("a broadcast warms up by the hour", Broadcast("m", BOTH, warm_up="hour")),
    story(
        "a broadcast warms up by the day",
        Broadcast("m", BOTH, warm_up="day"),
        Move("ada", ("new",)),
        Move("bo", ("other",)),
    ),
    story(
        "a message that fails without an attempt counts for the warm-up",
        Suppress("ada", "chat"),
        Broadcast("m", BOTH, "chat", warm_up="hour"),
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
        "a replay only works after a resume",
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
    story(
        "a stop ends a waiting extra copy",
        *[QUIET[1], Broadcast("m", BOTH), DEFER, Repeat("ada", "m"), Steer("m", "stop"), ACCEPT],
    ),
    story("a repeat has the correction", Broadcast("m"), Correct("m"), Repeat("ada", "m")),
]
