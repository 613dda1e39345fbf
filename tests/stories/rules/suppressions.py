"""Stories about the causes of suppressions, and the `security` emails that they let through."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, FAMILY, REJECT, events, story
from stories.steps.actions import Erase, Repeat, Replay
from stories.steps.facts import Move, Store, Suppress, Trouble
from stories.steps.people import Export, Identify, Merge
from stories.steps.reports import LateComplaint, Report
from stories.steps.sending import Broadcast, Outbox, Schedule, Send
from stories.steps.step import Until


def resets(*names: str, **options) -> list[Send]:
    return [Send(name, category="security", **options) for name in names]


BOUNCE = Trouble("ada", "bounce")
BOUNCED = [BOUNCE, Send("first"), ACCEPT]
COMPLAINED = [Send("first"), Report("first", "complained")]
RECEIPT = Send("receipt", category="receipts")
RECEIPT_REPORTED = [RECEIPT, Report("receipt", "complained")]
PROBES = [*resets("m", "n"), Send("order", category="transactional"), Send("news")]
"""The emails that show what an entry allows."""

SUPPRESSIONS = [
    story("a complaint about news allows required emails", *COMPLAINED, *PROBES),
    story("a complaint about a broadcast", Broadcast("b"), Report("b", "complained"), *PROBES),
    story(
        "a complaint about a digest",
        *events("a", "b"),
        Until("afternoon"),
        Report("digest", "complained"),
        *PROBES,
    ),
    story("a complaint about a receipt", *RECEIPT_REPORTED, *PROBES),
    story("a complaint about a security email", *resets("code"), Report("code", "complained"), *PROBES),
    story(
        "a delivered email does not end a complaint",
        *[*COMPLAINED, *resets("code"), Report("code", "delivered"), *PROBES],
    ),
    story(
        "a complaint outlasts an earlier bounce",
        *[RECEIPT, *BOUNCED, Report("receipt", "complained")],
        *[*resets("try"), Report("try", "delivered"), *PROBES],
    ),
    story("a complaint without its email", LateComplaint("ada"), *PROBES),
    story(
        "a late bounce does not count at an address that no user has",
        *[Send("first"), Identify("ada", "new"), Report("first", "bounced"), Export("ada")],
    ),
    story("a second complaint stops no more", RECEIPT, *COMPLAINED, Report("receipt", "complained"), *PROBES),
    *(
        story(
            f"an added entry with the reason {reason} stops security emails",
            Suppress("ada", reason=reason),
            *PROBES,
        )
        for reason in ("complaint", "hard_bounce", "manual")
    ),
    story("a complaint that is added again", *COMPLAINED, Suppress("ada", reason="complaint"), *PROBES),
    story("a bounce that is added again", *BOUNCED, Suppress("ada", reason="hard_bounce"), *PROBES),
    story(
        "every entry must allow an email",
        *[*COMPLAINED, Suppress("ada", until="afternoon"), *resets("early"), Until("afternoon"), *PROBES],
    ),
    story("a complaint and an unsubscribe", *COMPLAINED, Suppress("ada", reason="unsubscribe"), *PROBES),
    story("a complaint and a bounce", *COMPLAINED, BOUNCE, *resets("bounces"), ACCEPT, *PROBES),
    story("a cause outlives the user", *COMPLAINED, Erase("ada"), Store("ada"), *PROBES),
    story("a cause stays in a merge", *COMPLAINED, Move("bo", ()), Merge("bo", "ada"), *PROBES),
    *(
        story(
            f"a complaint at a confirmed address outlasts {name}",
            *[Identify("ada", "ada", confirmed=True), *COMPLAINED, change, *PROBES],
        )
        for name, change in (("a move", Move("ada", ("new",))), ("a merge", Merge("bo", "ada")))
    ),
    story(
        "a STOP at a confirmed number outlasts a move",
        Identify("ada", "ada", confirmed=True, channel="sms"),
        Suppress("ada", "sms", "stopped"),
        Move("ada", ("new",), "sms"),
        Send("news", channel="sms"),
        *resets("code", channel="sms"),
    ),
    story("a copy gets no exception", *COMPLAINED, *resets("m", to=("bo",), copy="ada")),
    story("a text message gets no exception", Suppress("ada", "sms", "invalid"), *resets("m", channel="sms")),
    story(
        "security emails pass a complaint from every source",
        *[*resets("m", at="afternoon"), *COMPLAINED, *resets("n", batch=True), *map(Outbox, resets("o"))],
        *[
            Schedule(*resets("p", at="night"), "night"),
            *resets("q", channel="inbox", fallback="email", unless="reached"),
        ],
        Broadcast("b", category="security"),
    ),
    story("a bounce allows one security email", *BOUNCED, *PROBES),
    story("a reported bounce allows one security email", Send("first"), Report("first", "bounced"), *PROBES),
    story(
        "the next try comes after 24 hours",
        *[*BOUNCED, Until("afternoon"), *resets("m"), Until("tuesday"), *resets("n")],
        *[Until("thursday"), *resets("o", "p")],
    ),
    story("only one of two emails that are due is tried", *BOUNCED, *resets("m", "n", at="afternoon")),
    story(
        "a try is shared by all users of the address",
        *FAMILY,
        Trouble("family", "bounce"),
        Send("first"),
        Trouble("family", None),
        *resets("m", to=BOTH),
    ),
    story("one of two deferred emails gets the try", *BOUNCED, DEFER, *resets("m", "n"), ACCEPT),
    story(
        "a deferred email leaves the try to a later one", *BOUNCED, DEFER, *resets("m"), ACCEPT, *resets("n")
    ),
    story("a rejected address uses the try up", *BOUNCED, BOUNCE, *resets("m"), ACCEPT, *resets("n")),
    story(
        "an email that expires in an outage uses no try",
        *[*BOUNCED, Until("outage"), *resets("m", valid=0.5), Until("afternoon"), *resets("n")],
    ),
    story(
        "the 24 hours begin when the try is accepted",
        *[*BOUNCED, DEFER, *resets("m"), ACCEPT, Until("tuesday"), *resets("n")],
    ),
    story(
        "a try outlasts an outage", *BOUNCED, Until("outage"), *resets("m"), Until("afternoon"), *resets("n")
    ),
    story("a repeat is not part of the try", *BOUNCED, *resets("m"), Repeat("ada", "m")),
    story("rejected content uses no try", *BOUNCED, REJECT, *resets("m"), ACCEPT, Replay("ada")),
    story(
        "an expired email uses no try",
        *BOUNCED,
        *resets("late", at="afternoon", valid=0.5),
        Until("afternoon"),
        *PROBES,
    ),
    story(
        "a try that is delivered ends the entry",
        *BOUNCED,
        *resets("try"),
        Report("try", "delivered"),
        *PROBES,
    ),
    story(
        "a try that bounces keeps its 24 hours",
        *[*BOUNCED, *resets("try"), Until("dawn"), Report("try", "bounced"), *resets("early")],
        *[Until("tuesday"), *PROBES],
    ),
    story(
        "a new entry has a new try",
        *[*BOUNCED, *resets("try"), Report("try", "delivered"), BOUNCE, Send("second"), ACCEPT, *PROBES],
    ),
    story(
        "a removed entry starts again",
        *[*BOUNCED, *resets("try"), Suppress("ada", reason=None), BOUNCE, Send("second"), ACCEPT, *PROBES],
    ),
]
