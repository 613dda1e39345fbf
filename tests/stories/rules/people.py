"""Stories about the rule for addresses in docs/users.md."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, NAMED, NO, QUIET, REJECT, YES, events, story
from stories.steps.actions import Erase, Remove, Replay, See, Steer
from stories.steps.facts import Cap, Every, Follow, Move, Mute, Store, Suppress, Trouble, Turn, Unsubscribe
from stories.steps.people import Export, Forget, Identify, Leave, Merge, Subscribe
from stories.steps.sending import Broadcast, Outbox, Schedule, Send
from stories.story import Story

GUEST = ("home@",)
ORDER = Send("order", GUEST, category="receipts")
REMINDER = Send("reminder", GUEST, at="afternoon")
NEWSLETTER = Broadcast("letter", audience="subscribers")
NEXT_LETTER = Broadcast("next", audience="subscribers")
SUBSCRIBE = Subscribe("home@")
MOVE = Identify("bo", "bo")
CONFIRM = Identify("ada", "home", confirmed=True)
CHANGE = Identify("ada", "new", confirmed=True)
MISTYPE = Identify("bo", "home")
UNCONFIRMED_HOME = Store("home", confirmed=False)
CONFIRM_HOME = Identify("bo", "home", confirmed=True)
CORRECT = Identify("bo", "bo", confirmed=True)
MERGE = Merge("ada", "bo")
GOODBYE = Forget("ada", ("home",), Send("goodbye", category="receipts"))

_NAMED_FIELDS = [
    story("a new name changes nothing else", QUIET[0], Identify("ada"), Send("m", also="sms")),
    story("an unchanged address stays confirmed", CONFIRM, Identify("ada", "home"), ORDER),
    story(
        "a send replaces no confirmed address",
        CONFIRM,
        CHANGE,
        Send("m", by=NAMED, mailbox="home"),
        Send("n"),
    ),
]
_UNCONFIRMED = [
    Story(
        "a stranger gets no data of a guest",
        [ORDER, SUBSCRIBE, REMINDER, MISTYPE, Export("bo"), CORRECT, NEWSLETTER],
    ),
    Story("an unconfirmed address alone means a guest", [MISTYPE, ORDER, Send("m", ("bo",))]),
    Story("a sign-up ends only the inbox part", [MISTYPE, Send("m", GUEST, "inbox", also="email")]),
    Story("a sign-up ends a waiting inbox message", [Send("m", GUEST, "inbox", at="afternoon"), MISTYPE]),
    story(
        "a stranger ends no opt-out", CONFIRM, NO, MISTYPE, Turn("bo", True), Subscribe("bo"), Send("m", BOTH)
    ),
    Story(
        "an account ends the opt-out from its link at an unconfirmed address",
        [Identify("ada", "home"), Send("m"), Unsubscribe("ada"), Subscribe("ada"), Send("n")],
    ),
    Story(
        "an unconfirmed account stops its guest until it subscribes again",
        [SUBSCRIBE, MISTYPE, Leave("bo"), NEWSLETTER, Turn("bo", True, category="news"), Send("m", GUEST)],
    ),
    Story(
        "a later opt-out does not follow to an unconfirmed address that the account has left",
        [SUBSCRIBE, MISTYPE, MOVE, Leave("bo"), NEWSLETTER],
    ),
    Story(
        "a merge moves the subscriber from a former address",
        [SUBSCRIBE, MISTYPE, Identify("bo", "bo"), Subscribe("bo"), Merge("bo", "home@"), NEWSLETTER],
    ),
    story("a stranger adds no opt-out", CONFIRM, MISTYPE, Turn("bo", False), Send("m", BOTH)),
    story("a stranger keeps no opt-out of the owner", CONFIRM, NO, MISTYPE, CORRECT, Send("m", BOTH)),
    Story("a PUT confirms no address", [ORDER, SUBSCRIBE, UNCONFIRMED_HOME, Export("home"), NEWSLETTER]),
    story("a PATCH confirms no address", ORDER, Move("ada", ("home",), confirmed=False), Export("ada")),
]
_GUESTS_OF_ACCOUNTS = [
    *(
        Story(f"{title} {effect}", steps)
        for title, no, yes in [
            ("an account's opt-out", Turn("bo", False), Turn("bo", True)),
            ("an account's switch", *(Turn("bo", on, by_recipient=False) for on in (False, True))),
        ]
        for effect, steps in {
            "stops a later guest": [MISTYPE, no, Send("m", GUEST), yes, Send("n", GUEST)],
            "follows it to a guest": [SUBSCRIBE, MOVE, no, MISTYPE, NEWSLETTER, yes, NEXT_LETTER],
            "ends for a guest who subscribes": [MISTYPE, no, SUBSCRIBE, Send("m", ("bo", "home@"))],
            "ends after a confirmation": [SUBSCRIBE, MISTYPE, no, CONFIRM_HOME, yes, NEWSLETTER],
        }.items()
    ),
    *(
        Story(f"an erasure with a guest: {erasure}", [REMINDER, MISTYPE, erasure, Send("m", ("bo",))])
        for erasure in [
            *(Forget("bo", addresses) for addresses in (None, (), ("home",))),
            *(Erase("bo", choice) for choice in (None, False, True)),
        ]
    ),
]
_CONFIRMED = [
    Story(
        "a confirmation merges the guest", [ORDER, SUBSCRIBE, REMINDER, CONFIRM, Export("ada"), NEWSLETTER]
    ),
    story("a guest's schedule follows the account", Schedule(REMINDER, "night"), CONFIRM, CHANGE),
    story(
        "a guest's link leads to the account",
        Send("m", GUEST),
        CONFIRM,
        Unsubscribe("ada"),
        CHANGE,
        Send("n"),
    ),
    story(
        "a confirmation can leave the guest",
        SUBSCRIBE,
        Identify("ada", "home", True, merge=False),
        NEWSLETTER,
    ),
    story("a guest whose address has bounced stays", Trouble("home", "bounce"), ORDER, CONFIRM),
    story(
        "a confirmation after a security email ends the bounce",
        *[Trouble("home", "bounce"), ORDER, Trouble("home", None)],
        *[Send("link", GUEST, category="security"), CONFIRM, Send("receipt", GUEST, category="receipts")],
    ),
    story("a former address means the account", CONFIRM, CHANGE, ORDER, Export("ada")),
    story(
        "a link to a former address spares the account",
        CONFIRM,
        CHANGE,
        Send("m", GUEST),
        Unsubscribe("ada"),
        Send("n"),
        REMINDER,
    ),
    story("a former address is typed again", CONFIRM, CHANGE, Identify("ada", "home"), ORDER),
    story("a subscription takes a former address", CONFIRM, CHANGE, SUBSCRIBE, ORDER),
    story("a confirmation takes a former address", CONFIRM, CHANGE, Identify("bo", "home", True), ORDER),
]
_MERGES = [
    story(
        "accounts with one address stay apart", Identify("bo", "home", True), CONFIRM, ORDER, Send("m", BOTH)
    ),
    story(
        "a merge unites devices and topics",
        Follow("bo", "a"),
        MERGE,
        MERGE,
        Send("m", (), "push", topic="a", also="chat"),
    ),
    story("a merge fills gaps", Move("ada", (), "sms"), QUIET[1], MERGE, Send("m", also="sms")),
    story(
        "a merge keeps what is off",
        Turn("bo", False, "sms", by_recipient=False),
        Mute("bo", "a", "email"),
        MERGE,
        Send("m", topic="a", also="sms"),
    ),
    story(
        "a merge moves the inbox",
        Send("m", ("bo",), "inbox", fallback="email", unless="displayed"),
        MERGE,
        See("ada"),
    ),
    story(
        "a merge keeps the count of a cap", Cap("ada", 2, "day"), Send("m", BOTH), MERGE, Send("n"), Send("o")
    ),
    story("open digests close separately", *events("m", "n", to=BOTH), MERGE),
    story(
        "a digest gets the remaining user's time", Every("ada", "day"), *events("m", "n", to=("bo",)), MERGE
    ),
    story("a dedupe key survives a merge", Send("m", ("bo",), key="k"), MERGE, Send("n", topic="a", key="k")),
    story("two ids of one user get one message", MERGE, Send("m", BOTH), Broadcast("n", BOTH)),
    story("a running broadcast skips the second id", Broadcast("m", BOTH, warm_up="hour"), MERGE),
    story("a removal covers merged users", Send("m", BOTH, topic="a", at="night"), MERGE, Remove("ada", "a")),
    story("a chain of merges", Store("cy"), Send("m", ("cy",), at="night"), Merge("bo", "cy"), MERGE),
    story("an older outbox row undoes no merge", Outbox(Send("m", ("bo",), by=NAMED, at="afternoon")), MERGE),
    story("a broadcast is replayed after a merge", REJECT, Broadcast("m"), Merge("bo", "ada"), Replay("bo")),
    story(
        "a broadcast is retried after a merge",
        REJECT,
        Broadcast("m"),
        Merge("bo", "ada"),
        Steer("m", "retry"),
    ),
    story("a merged id cannot be deleted", MERGE, Erase("bo"), Forget("bo"), Send("m")),
]
_OPT_OUTS = [
    story("a guest's opt-out survives the merge", SUBSCRIBE, Leave("home@"), CONFIRM, CHANGE, Send("m")),
    story(
        "an account's opt-out survives the merge", Turn("bo", False), YES, MERGE, Send("m"), YES, Send("n")
    ),
    Story("a guest subscribes again", [Send("m", GUEST), Unsubscribe("home@"), SUBSCRIBE, NEWSLETTER]),
    story(
        "a subscription turns on one category", NO, Subscribe("ada"), NEWSLETTER, Send("m", category="offers")
    ),
    story(
        "an opt-in does not join the list again",
        Subscribe("ada"),
        Leave("ada@"),
        Turn("ada", True, category="news"),
        NEWSLETTER,
    ),
    *(
        Story(
            f"a subscription after a suppression for {reason}",
            [Suppress("home", reason=reason), SUBSCRIBE, NEWSLETTER],
        )
        for reason in ("unsubscribe", "complaint")
    ),
]
_ONE_OFF = [
    story(
        "a broadcast can include one-off guests",
        ORDER,
        Broadcast("m", audience="everyone", skip_one_off=False),
    ),
    story(
        "a broadcast skips one-off guests",
        Send("m", ("home@", "other@")),
        SUBSCRIBE,
        Broadcast("n", audience="everyone"),
    ),
]
_ERASURES = [
    story(
        "an export and an erasure cover a chain",
        ORDER,
        REMINDER,
        CONFIRM,
        Merge("bo", "ada"),
        Export("bo"),
        Forget("bo"),
    ),
    story(
        "an erasure by address spares accounts",
        REMINDER,
        Send("m", at="night"),
        Forget(None, ("home", "ada")),
    ),
    story("an erasure follows its goodbye", REMINDER, GOODBYE),
    story(
        "nothing else is sent before a goodbye",
        DEFER,
        GOODBYE,
        ACCEPT,
        Send("m", category="receipts", also="sms"),
        ORDER,
    ),
]

PEOPLE = [
    *_NAMED_FIELDS,
    *_UNCONFIRMED,
    *_GUESTS_OF_ACCOUNTS,
    *_CONFIRMED,
    *_MERGES,
    *_OPT_OUTS,
    *_ONE_OFF,
    *_ERASURES,
]
