"""Prints followers, followed topics and mutes for people."""

from collections.abc import Sequence

from tidings.cli.output import moment, table
from tidings.contracts.followers import FollowedTopic, Follower
from tidings.contracts.topics import StoredMute


def show_followers(followers: Sequence[Follower]) -> None:
    rows = [(str(one.user_id), one.external_id or "-", one.name or "-", *_state(one)) for one in followers]
    table([("ID", "EXTERNAL ID", "NAME", "SINCE", "MUTED"), *rows])


def show_followed(topics: Sequence[FollowedTopic]) -> None:
    table([("TOPIC", "SINCE", "MUTED"), *((one.topic, *_state(one)) for one in topics)])


def show_mutes(mutes: Sequence[StoredMute]) -> None:
    rows = [(one.topic, one.category or "all", one.channel or "all") for one in mutes]
    table([("MUTED", "CATEGORY", "CHANNEL"), *rows])


def _state(one: Follower | FollowedTopic) -> tuple[str, str]:
    return moment(one.since), "yes" if one.muted else "no"
