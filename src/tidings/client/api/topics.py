"""Topics, their followers and users' mutes, through the public API."""

from collections.abc import Collection
from urllib.parse import quote

from tidings.client.api.users import UserName, name_of, path_of
from tidings.client.http import HttpClient
from tidings.client.paging import Listing, each
from tidings.contracts.audiences import MemberChanges
from tidings.contracts.followers import (
    ChangedFollowers,
    ChangedMutes,
    FollowedTopic,
    FollowedTopics,
    Follower,
    Followers,
    MuteChanges,
    Mutes,
)
from tidings.contracts.topics import Mute, StoredMute


class TopicsClient(HttpClient):
    """Followers and mutes. Every method may raise `RemoteProblem` and `RemoteUnavailable`.

    A name that ends with `/` is a prefix, which stands for a topic and all topics below it. A `user_id` may
    also be an `external_id`.
    """

    def followers(self, topic: str) -> Listing[Follower, Followers]:
        """The users who follow a topic."""
        return each(self._http, Followers, _followers_path(topic), lambda page: page.followers)

    async def change_followers(
        self, topic: str, *, add: Collection[UserName] = (), remove: Collection[UserName] = ()
    ) -> ChangedFollowers:
        """Add followers and remove others, up to 1,000 together, by `id` or `external_id`.

        Notifications about the topic that wait for a user in `remove` are cancelled. Mutes stay.
        """
        changes = MemberChanges(add=[name_of(one) for one in add], remove=[name_of(one) for one in remove])
        return await self._http.repeatable(ChangedFollowers, "POST", _followers_path(topic), body=changes)

    def followed(
        self, user_id: UserName, *, topic: str | None = None
    ) -> Listing[FollowedTopic, FollowedTopics]:
        """The topics that a user follows, by name. `topic` selects one, or those with a prefix."""
        path = path_of(user_id, "topics")
        return each(self._http, FollowedTopics, path, lambda page: page.topics, topic=topic)

    async def unfollow(self, user_id: UserName, topic: str) -> ChangedFollowers:
        """Remove a user from a topic or a prefix, and cancel its notifications that wait for the user."""
        path = path_of(user_id, "topics")
        return await self._http.repeatable(ChangedFollowers, "DELETE", path, params={"topic": topic})

    def mutes(self, user_id: UserName) -> Listing[StoredMute, Mutes]:
        """The topics and prefixes that a user has muted, by name."""
        return each(self._http, Mutes, path_of(user_id, "mutes"), lambda page: page.mutes)

    async def change_mutes(
        self, user_id: UserName, *, add: Collection[Mute] = (), remove: Collection[Mute] = ()
    ) -> ChangedMutes:
        """Add mutes for a user, and remove others."""
        changes = MuteChanges(add=list(add), remove=list(remove))
        return await self._http.repeatable(ChangedMutes, "POST", path_of(user_id, "mutes"), body=changes)


def _followers_path(topic: str) -> str:
    return f"/v1/topics/{quote(topic, safe='')}/followers"
