"""Stories in which the application withdraws messages, or marks them as read."""

from stories.rules.parts import ACCEPT, BOTH, DEFER, events, on_topics, story
from stories.steps.inbox import MarkRead, Withdraw
from stories.steps.sending import Send
from stories.steps.step import Until

_NEIGHBOURS = on_topics("acme/a", "acme/ab", "acme-2/a", "acme", None, to=BOTH, channel="inbox")
_WITH_FALLBACKS = on_topics("a", "b", to=BOTH, channel="inbox", fallback="email", unless="displayed")
_WITH_DIGESTS = [
    *events("m", to=BOTH, topic="a", channel="inbox", also="email"),
    *events("n", "o", to=BOTH, topic="b", channel="inbox", also="email"),
]

INBOX = [
    story("a topic is withdrawn", *_NEIGHBOURS, Withdraw(topic="acme/a")),
    story("a prefix is withdrawn for one user", *_NEIGHBOURS, Withdraw(topic="acme/", who="ada")),
    story("a request is withdrawn", *_NEIGHBOURS, Withdraw("m1"), Withdraw("m1"), Withdraw("m2", "acme/")),
    story("all of a user is withdrawn", *_WITH_DIGESTS, Withdraw(who="ada"), Send("p", channel="inbox")),
    story("a withdrawal ends a fallback", *_WITH_FALLBACKS, Withdraw(topic="a")),
    story("a withdrawal from an open digest", *_WITH_DIGESTS, Withdraw(topic="a")),
    *[
        story(f"{step} and a closed digest", DEFER, *_WITH_DIGESTS, Until("afternoon"), step, ACCEPT)
        for step in (Withdraw(topic="a"), Withdraw("m"), Withdraw("n", who="ada"), Withdraw(who="ada"))
    ],
    story("a topic is read", *_NEIGHBOURS, MarkRead("ada", "acme/a"), MarkRead("bo", "acme/")),
    story("a mark ends a fallback", *_WITH_FALLBACKS, MarkRead("ada", "a")),
    story("a mark ends an event in a digest", *_WITH_DIGESTS, MarkRead("ada", "a")),
]
