"""Stories about mutes, removals and followers."""

from stories.rules.parts import BOTH, of_each_kind, on_topics, story
from stories.steps.actions import (
    Erase,
    Remove,
)
from stories.steps.facts import (
    Follow,
    Move,
    Mute,
    Store,
    Unsubscribe,
)
from stories.steps.sending import Send

FROM_ACME = Send("first", topic="acme/a", from_name="Acme")

TOPICS = [
    story(
        "a mute of a topic", *on_topics("acme/a", "acme/ab", "acme/a/b", at="night"), Mute("ada", "acme/a")
    ),
    story(
        "a mute of a prefix",
        *on_topics("acme/a/b", "acme2/a", "acme", None, at="night"),
        Mute("ada", "acme/"),
    ),
    story("a mute of a long prefix", Mute("ada", "acme/a/"), *on_topics("acme/a/b/c", "acme/a", "acme/b/c")),
    story("a mute of one topic", Mute("ada", "acme/a"), *of_each_kind(topic="acme/a")),
    story("a mute of one channel", Mute("ada", "acme/a", "sms"), *of_each_kind(topic="acme/a")),
    story(
        "a mute ends",
        *on_topics("a", at="night"),
        Mute("ada", "a"),
        Send("n", topic="a", at="night"),
        Mute("ada", "a", undo=True),
    ),
    story(
        "one click stops one workspace",
        *[FROM_ACME, Unsubscribe("ada"), *on_topics("acme/b", "other/a", None)],
    ),
    story(
        "one click stops the category if the sender is not a workspace",
        *[Send("first", topic="carts/17"), Unsubscribe("ada"), *on_topics("carts/18", "other/a", None)],
    ),
    story(
        "one click stops a later user at the address",
        *[FROM_ACME, Unsubscribe("ada"), Move("bo", ("ada",)), Follow("bo", "acme/b")],
        *[*on_topics("acme/b", "other/a", to=("bo",)), Send("n", (), topic="acme/b")],
    ),
    story(
        "one click after an erasure stops every workspace",
        *[FROM_ACME, Erase("ada"), Unsubscribe("ada"), Store("ada"), Send("n", topic="b/a")],
    ),
    story(
        "one click outlives an erasure",
        *[FROM_ACME, Unsubscribe("ada"), Erase("ada")],
        *[Store("ada"), Send("n", topic="acme/a")],
    ),
    story(
        "a removal from a topic",
        *on_topics("acme/a", "acme/ab", "acme/a/b", at="night", to=BOTH),
        Remove("ada", "acme/a"),
    ),
    story(
        "a removal from a prefix",
        *on_topics("acme/a/b", "acme2/a", "acme", None, at="night"),
        Remove("ada", "acme/"),
    ),
    story(
        "a removal ends required ones",
        *of_each_kind(topic="a", at="night"),
        Remove("ada", "a"),
        Send("n", topic="a"),
    ),
    story(
        "followers, without the actor",
        *[Follow("ada", "acme/a"), Follow("bo", "acme/a"), Send("m", (), topic="acme/a", actor="bo")],
        *[Send("n", (), topic="acme/ab"), Remove("ada", "acme/"), Send("o", (), topic="acme/a")],
    ),
]
