"""Fixed stories: one for each fault that Tidings once had. A story that fails can be pasted here.

If the story needs a retry within seconds, add it to the list `HICCUPS`. If the manual allows two outcomes,
use `world.doubts` to let the model accept either. Use it sparingly, because accepting two outcomes can hide
a bug.
"""

from stories.steps.actions import Cancel, CancelFor, Correct, Erase, Remove, Repeat, Replay, Steer
from stories.steps.facts import (
    Cap,
    Every,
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
from stories.steps.hiccups import Burst, Hiccup, JoinMovedGroup
from stories.steps.people import Export, Identify, Leave, Merge, Subscribe
from stories.steps.sending import Broadcast, BroadcastTest, Outbox, Send
from stories.steps.step import Until
from stories.story import Story


def comments(**options) -> list[Send]:
    """Two events for a digest, about two pages of one workspace."""
    return [Send(name, category="comments", topic=f"acme/{name}", **options) for name in ("m", "n")]


ONE_NAMES_THE_ADDRESS = [Send("m", category="comments", by="address"), Send("n", category="comments")]
FAILED_BROADCAST = [Trouble("ada", "reject"), Broadcast("b"), Trouble("ada", None)]
CAPPED_AND_QUIET = [Store("ada"), Cap("ada", 1, "day"), QuietHours("ada", 8, 13)]

FAULTS = [
    Story(
        "the retry of a digest follows each event's address",
        [
            *[Store("ada"), Trouble("ada", "defer"), *ONE_NAMES_THE_ADDRESS],
            *[Until("afternoon"), Move("ada", ("new",)), Trouble("ada", None)],
        ],
    ),
    Story(
        "the replay of a digest follows each event's address",
        [
            *[Store("ada"), Trouble("ada", "reject"), *ONE_NAMES_THE_ADDRESS],
            *[Until("afternoon"), Move("ada", ("new",)), Trouble("ada", None), Replay("ada", False)],
        ],
    ),
    Story(
        "an unsubscribe after an erasure stays with the address",
        [Store("ada"), Send("m"), Erase("ada"), Unsubscribe("ada"), Store("ada"), Send("n")],
    ),
    Story(
        "an unsubscribe in an erased user's email reaches the new user",
        [Store("ada"), Send("m"), Erase("ada"), Store("ada"), Unsubscribe("ada"), Send("n")],
    ),
    Story(
        "an ended opt-out does not return with an old address",
        [
            *[Store("ada"), Turn("ada", on=False), Move("ada", ("new",)), Turn("ada", on=True)],
            *[Move("ada", ("ada",)), Send("m")],
        ],
    ),
    Story(
        "fallbacks follow a digest that fails",
        [Store("ada"), Trouble("ada", "reject", "push"), *comments(channel="push", fallback="email")],
    ),
    Story(
        "fallbacks follow a digest that a cap stops",
        [
            *[Store("ada"), Cap("ada", 1, "day", "push"), Send("first", channel="push")],
            *comments(channel="push", fallback="email"),
        ],
    ),
    Story(
        "fallbacks follow a digest for a suppressed number",
        [Store("ada"), Suppress("ada", "sms"), *comments(channel="sms", fallback="email")],
    ),
    Story(
        "the fallbacks of a muted channel form one digest",
        [Store("ada"), Mute("ada", "acme/", "push"), *comments(channel="push", fallback="email")],
    ),
    Story(
        "a send_at in the past is not held",
        [Store("ada"), Every("ada", "week"), Send("m", category="comments", at="morning")],
    ),
    Story(
        "a local time that has passed for one user is kept for the other",
        [
            *[Store("ada"), Store("bo", zone=-12), Send("m", ("bo",), category="comments")],
            Send("n", ("ada", "bo"), category="comments", at="morning", local=True),
        ],
    ),
    Story(
        "an outbox row with a send_at is not held",
        [Store("ada"), Every("ada", "week"), Outbox(Send("m", category="comments", at="afternoon"))],
    ),
    Story("the test of a broadcast is not held", [Store("ada"), BroadcastTest("b", category="comments")]),
    Story(
        "in development, a removal with a test key cancels events",
        [Store("ada"), *comments(), Remove("ada", "acme/", True)],
    ),
    Story(
        "a muted prefix stops the retry of a digest",
        [
            *[Store("ada"), Trouble("ada", "defer"), *comments()],
            *[Until("afternoon"), Mute("ada", "acme/"), Trouble("ada", None)],
        ],
    ),
    Story(
        "the replay of a digest leaves out a removed topic",
        [
            *[Store("ada"), Trouble("ada", "reject"), *comments()],
            *[Until("afternoon"), Remove("ada", "acme/m"), Trouble("ada", None), Replay("ada")],
        ],
    ),
    Story(
        "events go singly if the digest's template loses their channel",
        [Store("ada"), *comments(channel="sms"), Publish(("email",))],
    ),
    Story(
        "a replay sends a broadcast's correction",
        [Store("ada"), *FAILED_BROADCAST, Correct("b"), Replay("ada")],
    ),
    Story("a broadcast counts a replay", [Store("ada"), *FAILED_BROADCAST, Replay("ada")]),
    Story(
        "a stopped broadcast is not replayed",
        [
            *[Store("ada"), Store("bo"), QuietHours("bo", 8, 13), Trouble("ada", "reject")],
            *[Broadcast("b", ("ada", "bo")), Trouble("ada", None), Steer("b", "stop"), Replay("ada")],
        ],
    ),
    Story(
        "a message that a pause has cancelled is not repeated",
        [
            *[Store("ada"), QuietHours("ada", 8, 13), Broadcast("b"), Steer("b", "pause"), Correct("b")],
            *[Repeat("ada", "b"), Steer("b", "resume")],
        ],
    ),
    Story(
        "a message that was cancelled is not replaced after a pause",
        [
            *[Store("ada"), Store("bo"), QuietHours("ada", 8, 13), QuietHours("bo", 8, 13)],
            *[
                Broadcast("b", ("ada", "bo")),
                CancelFor("ada", "b"),
                Steer("b", "pause"),
                Steer("b", "resume"),
            ],
        ],
    ),
    Story(
        "a message that is cancelled during a pause is not replaced",
        [
            *[Store("ada"), QuietHours("ada", 8, 13), Broadcast("b"), Steer("b", "pause")],
            *[CancelFor("ada", "b"), Steer("b", "resume")],
        ],
    ),
    Story(
        "a broadcast's retry includes a corrected address",
        [Store("ada"), Trouble("ada", "bounce"), Broadcast("b"), Move("ada", ("new",)), Steer("b", "retry")],
    ),
    Story(
        "a shared chat room gets both messages while another room fails",
        [
            *[Store("ada"), Store("bo"), Move("ada", ("bo", "failing"), "chat")],
            *[Trouble("failing", "defer", "chat"), Send("m", ("bo", "ada"), "chat")],
            Trouble("failing", None, "chat"),
        ],
    ),
    Story(
        "a variable that is named sender does not split a digest",
        [Store("ada"), *(Send(name, category="comments", sender=name) for name in ("m", "n"))],
    ),
    Story(
        "an outbox row for the inbox stores an erased user again",
        [Store("ada"), Outbox(Send("m", channel="inbox", at="afternoon")), Erase("ada")],
    ),
    Story(
        "a cancelled message takes no place under a cap",
        [*CAPPED_AND_QUIET, Send("m", channel="push"), Cancel("m"), Send("n", channel="push")],
    ),
    Story(
        "a replaced message takes no place under a cap",
        [*CAPPED_AND_QUIET, Broadcast("m"), Steer("m", "pause"), Steer("m", "resume")],
    ),
    Story(
        "a merged user's second id does not take over a failed broadcast",
        [
            *[Store("ada"), Store("bo"), Trouble("ada", "reject"), Trouble("bo", "reject")],
            *[Broadcast("b", ("ada", "bo"), warm_up="day"), Merge("bo", "ada"), Trouble("bo", None)],
            *[Until("thursday"), Steer("b", "retry")],
        ],
    ),
    Story(
        "a retry reaches a merged user whose second id still waits",
        [
            *[Store("ada"), Store("bo"), Trouble("ada", "reject"), Trouble("bo", "reject")],
            *[Broadcast("b", ("ada", "bo"), warm_up="day"), Merge("ada", "bo"), Trouble("ada", None)],
            Steer("b", "retry"),
        ],
    ),
    Story(
        "a merged id only fills gaps",
        [
            *[Store("ada"), Store("bo"), Outbox(Send("m", by="id and address", at="afternoon"))],
            *[Merge("bo", "ada"), Identify("ada", "new", confirmed=True), Send("n")],
            *[Move("ada", ()), Until("night"), Send("o")],
        ],
    ),
    Story(
        "a confirmed address wins a merge",
        [Identify("ada", "typo"), Identify("bo", "bo", confirmed=True), Merge("ada", "bo"), Send("m")],
    ),
    Story(
        "the end of an opt-out restores the list that a merged user left",
        [
            *[Store("ada"), Store("bo"), Subscribe("ada"), Leave("ada"), Leave("ada"), Merge("bo", "ada")],
            *[Turn("bo", on=True, category="news"), Export("bo")],
        ],
    ),
]

READERS = [Store("ada"), Store("bo"), Store("cy")]
NEWSLETTER = Broadcast("b", ("ada", "bo", "cy"))

HICCUPS = [
    Story(
        "a chat room that fails does not delay the user's other room",
        [
            *[Store("ada"), Move("ada", ("busy", "failing"), "chat"), Hiccup("busy", ("throttle",), "chat")],
            *[
                Trouble("failing", "defer", "chat", 3600),
                Send("m", channel="chat"),
                Trouble("failing", None, "chat"),
            ],
        ],
    ),
    Story(
        "a chat retry keeps its place",
        [
            Store("ada"),
            Hiccup("ada", ("error",), "chat"),
            Burst((Send("down", channel="chat"), Send("up", channel="chat"))),
        ],
    ),
    Story(
        "a group with two ids gets a message once",
        [Store("ada"), JoinMovedGroup("ada"), Send("m", channel="chat")],
    ),
    # These two play in different acts, so that they share no batch.
    Story(
        "a batch keeps its key after a proxy's 502",
        [*READERS, Until("afternoon"), Hiccup("ada", ("bad gateway",)), NEWSLETTER],
    ),
    Story(
        "a batch keeps its key while its provider throttles",
        [*READERS, Until("night"), Hiccup("ada", ("lost response", *["throttle"] * 3)), NEWSLETTER],
    ),
]
"""These stories need a stage with short retries, and with a provider that takes batches."""
