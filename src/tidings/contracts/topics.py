"""Topics: free names of the things that notifications are about, which people follow and mute."""

from typing import Annotated, Final

from msgspec import Meta

from tidings.contracts.base import Incoming, Slug
from tidings.contracts.codes import Channel

_NAME: Final = r"[^\x00-\x1f\x7f]"
# No name ends with `/*`: it looks like a prefix, but a mute or a removal with it would cover nothing.

Topic = Annotated[
    str,
    Meta(
        pattern=rf"^{_NAME}{{1,200}}(?<!/)(?<!/\*)(?!\n)$",
        description="Your name for the thing that it is about. Up to 200 characters, no final `/` or `/*`",
        examples=["workspace:4/issue:17"],
    ),
]
TopicOrPrefix = Annotated[
    str,
    Meta(
        pattern=rf"^{_NAME}{{1,200}}(?<!/\*)(?!\n)$",
        description="A topic. With `/` at the end, also all topics below it",
        examples=["workspace:4/"],
    ),
]


def is_prefix(name: str) -> bool:
    """Whether a name stands for a topic and all topics below it."""
    return name.endswith("/")


def covers(name: str, topic: str) -> bool:
    """Whether a name stands for this topic. `acme/` covers both `acme` and `acme/page:17`."""
    if topic and is_prefix(name):
        return f"{topic.removesuffix('/')}/".startswith(name)
    return topic == name


def covers_sql(name: str, topic: str) -> str:
    """`covers` as an SQL condition, from two expressions."""
    return f"""({topic} = {name} or right({name}, 1) = '/'
        and ({topic} = left({name}, -1) or starts_with({topic}, {name})))"""


def names_covering(topic: str) -> list[str]:
    """All names that cover a topic."""
    return [topic, *prefixes_of(f"{topic}/")]


def prefixes_of(topic: str) -> list[str]:
    """The prefixes with which a topic begins, the shortest first."""
    return [topic[: at + 1] for at, character in enumerate(topic) if character == "/"]


def has_name(prefix: str) -> bool:
    """Whether a prefix means something to recipients. The first ones of a URL or a path do not."""
    return not prefix.endswith((":/", "//")) and prefix != "/"


class Mute(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A person's wish to get nothing about a topic. `category` and `channel` narrow it."""

    topic: TopicOrPrefix
    category: Slug | None = None
    channel: Channel | None = None

    def applies_to(self, topic: str, category: str, channel: Channel) -> bool:
        """Whether it stops such a notification, unless the category is required."""
        return (
            covers(self.topic, topic)
            and self.category in {None, category}
            and self.channel in {None, channel}
        )


class StoredMute(Mute, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=False):
    """A mute as readers take it."""

    topic: str
