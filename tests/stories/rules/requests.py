"""Stories about requests: addresses, keys, cancellations, repeats, schedules and the outbox."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, NAMED, NO, QUIET, REJECT, story
from stories.steps.actions import (
    Cancel,
    CancelFor,
    Erase,
    Repeat,
    Replay,
    ReplayInJob,
    SteerSchedule,
)
from stories.steps.facts import (
    Follow,
    Move,
    Mute,
    Publish,
    Store,
    Suppress,
)
from stories.steps.sending import Outbox, Schedule, Send, SendTwice
from stories.steps.step import Until

REQUESTS = [
    story(
        "only an address alone is kept",
        *[
            Send(f"m{index}", at="night", by=by, also="sms")
            for index, by in enumerate(["address", NAMED, "user id"])
        ],
        *[Move("ada", ("new",)), Move("ada", ("new",), "sms")],
    ),
    story(
        "a security email keeps its address",
        Send("m", at="night", by=NAMED, category="security"),
        Move("ada", ("new",)),
    ),
    story("a retry follows the account", DEFER, Send("m", by=NAMED), Move("ada", ("new",)), ACCEPT),
    story("quiet hours follow the account", *QUIET, Send("m", by=NAMED), Move("ada", ("new",))),
    story(
        "a repeat follows the address that was used",
        *[Send("m", at="afternoon", by=NAMED), Move("ada", ("new",)), Until("night"), Repeat("ada", "m")],
    ),
    story(
        "the named address is suppressed",
        Send("m", at="night", by="address"),
        Move("ada", ("new",)),
        Suppress("ada"),
    ),
    story(
        "another address is suppressed",
        Send("m", at="night", by="address"),
        Move("ada", ("new",)),
        Suppress("new"),
    ),
    story("an opt-out stops a named address", Send("m", at="night", by="address"), Move("ada", ("new",)), NO),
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
    story(
        "repeats and addresses",
        *[Send("m", by=NAMED), Send("n"), Move("ada", ("new",)), Repeat("ada", "m"), Repeat("ada", "n")],
        *[Repeat("ada", "m", to_current_address=choice) for choice in (False, True)],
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
    *(
        story(
            f"{step.__name__} needs a choice after a change of address",
            *[REJECT, Send("m", by=NAMED), ACCEPT, Move("ada", ("new",)), step("ada")],
            *[Until("afternoon"), step("ada", False)],
        )
        for step in (Replay, ReplayInJob)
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
