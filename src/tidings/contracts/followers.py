"""The followers of topics."""

from datetime import datetime
from typing import Annotated, Final
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.topics import Mute, StoredMute, Topic

MAX_FOLLOWERS: Final = 20_000
"""A limit for each topic, because all notifications of an event are committed together."""
MAX_MUTES: Final = 2_000
"""A limit for each user, because every look-up of a contact returns all mutes."""


class Follower(Outgoing, frozen=True, kw_only=True):
    """A user who follows a topic. With `muted`, they have muted it, or a prefix of it, altogether."""

    user_id: UUID
    external_id: str | None = None
    name: str | None = None
    since: datetime
    muted: bool = False


class Followers(Outgoing, frozen=True, kw_only=True):
    """A page of followers. `next_cursor` leads to the next page, if there is one."""

    followers: list[Follower]
    next_cursor: str | None = None


class ChangedFollowers(Outgoing, frozen=True, kw_only=True):
    """How many users were added and removed. `unknown` lists the ids that no user has.

    `user_ids` are the users whom the request removes from `topic`, even if they did not follow it.
    `cancelled` counts the notifications that were waiting for them.
    """

    added: int = 0
    removed: int
    unknown: list[str] = []
    topic: str = ""
    user_ids: list[UUID] = []
    cancelled: int = 0


class FollowedTopic(Outgoing, frozen=True, kw_only=True):
    """A topic that a user follows. With `muted`, they have muted it, or a prefix of it, altogether."""

    topic: str
    since: datetime
    muted: bool = False


class FollowedTopics(Outgoing, frozen=True, kw_only=True):
    """A page of topics, sorted by name. `next_cursor` leads to the next page, if there is one."""

    topics: list[FollowedTopic]
    next_cursor: str | None = None


class MuteChanges(Incoming, frozen=True, kw_only=True):
    """Mutes to add for a user, and to remove."""

    add: Annotated[list[Mute], Meta(max_length=MAX_MUTES)] = []
    remove: Annotated[list[Mute], Meta(max_length=MAX_MUTES)] = []


class ChangedMutes(Outgoing, frozen=True, kw_only=True):
    """How many mutes were added and removed."""

    added: int
    removed: int


class Mutes(Outgoing, frozen=True, kw_only=True):
    """A page of a user's mutes, sorted by topic. `next_cursor` leads to the next page, if there is one."""

    mutes: list[StoredMute]
    next_cursor: str | None = None


class ParticipantQuery(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """The gateway's request for the user who is an event's `actor`, and for the followers of its `topic`.

    `names` are further texts that may be the `id` or the `external_id` of a user.
    """

    actor: str | None = None
    topic: Topic | None = None
    names: list[str] = []


class Participants(Outgoing, frozen=True, kw_only=True):
    """The actor, unless no user has that id, and all followers at one moment, whatever they have muted.

    `muting` are the followers with a mute that covers the topic, for any category or channel. `named` lists
    the `names` that belong to a user.
    """

    actor_id: UUID | None = None
    merged_actor_ids: list[UUID] = []
    followers: list[UUID] = []
    muting: list[UUID] = []
    named: dict[str, UUID] = {}
