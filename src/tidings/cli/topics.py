"""`tidings topics`: followers and mutes."""

from collections.abc import Sequence
from functools import partial
from typing import IO, Any

import click

from tidings.cli.notifications.options import CHANNELS
from tidings.cli.options import json_option
from tidings.cli.output import counted, moment, out, print_result, table
from tidings.cli.target import with_client
from tidings.cli.users import change_in_parts, file_option, user_argument, users_argument
from tidings.client.sdk import Tidings
from tidings.contracts.followers import FollowedTopic, Follower
from tidings.contracts.topics import Mute, StoredMute

topic_argument = click.argument("topic", metavar="TOPIC")
category_option = click.option("--category", metavar="ID", help="Only this category.")
channel_option = click.option("--channel", type=CHANNELS, help="Only this channel.")


@click.group()
def topics() -> None:
    """Manage the followers of topics, and users' mutes.

    USER is an id or an external id. A prefix, such as workspace:4/, means that topic and all below it.
    """


@topics.command()
@topic_argument
@json_option
@with_client(Tidings)
async def followers(*, topic: str, as_json: bool, client: Tidings) -> None:
    """List the followers of a topic."""
    print_result([one async for one in client.topics.followers(topic)], show_followers, as_json=as_json)


@topics.command()
@topic_argument
@users_argument
@file_option
@with_client(Tidings)
async def add(*, topic: str, users: Sequence[str], listed: IO[bytes] | None, client: Tidings) -> None:
    """Add followers to a topic. Their mutes stay.

    Exits with code 1 if an id belongs to no user. The other users are added anyway.
    """
    await change_in_parts(partial(client.topics.change_followers, topic), users, listed, "add")


@topics.command()
@topic_argument
@users_argument
@file_option
@with_client(Tidings)
async def remove(*, topic: str, users: Sequence[str], listed: IO[bytes] | None, client: Tidings) -> None:
    """Remove followers from a topic, and cancel what waits for them."""
    await change_in_parts(partial(client.topics.change_followers, topic), users, listed, "remove")


@topics.command()
@user_argument
@click.option("--topic", metavar="TOPIC", help="Only this topic or prefix.")
@json_option
@with_client(Tidings)
async def followed(*, user: str, topic: str | None, as_json: bool, client: Tidings) -> None:
    """List the topics that a user follows."""
    print_result(
        [one async for one in client.topics.followed(user, topic=topic)], show_followed, as_json=as_json
    )


@topics.command()
@topic_argument
@user_argument
@with_client(Tidings)
async def unfollow(*, topic: str, user: str, client: Tidings) -> None:
    """Remove a user from a topic or a prefix, and cancel what waits."""
    changed = await client.topics.unfollow(user, topic)
    out(f"Removed from {counted(changed.removed, 'topic')}")
    out(f"{counted(changed.cancelled, 'notification')} cancelled")


@topics.command()
@topic_argument
@user_argument
@category_option
@channel_option
@with_client(Tidings)
async def mute(*, user: str, client: Tidings, **muted: Any) -> None:  # noqa: ANN401 - click's options
    """Mute a topic or a prefix for a user, and list their mutes."""
    await client.topics.change_mutes(user, add=[Mute(**muted)])
    show_mutes([one async for one in client.topics.mutes(user)])


@topics.command()
@topic_argument
@user_argument
@category_option
@channel_option
@with_client(Tidings)
async def unmute(*, user: str, client: Tidings, **muted: Any) -> None:  # noqa: ANN401 - click's options
    """Remove the mute with these options, and list the others."""
    await client.topics.change_mutes(user, remove=[Mute(**muted)])
    show_mutes([one async for one in client.topics.mutes(user)])


@topics.command()
@user_argument
@json_option
@with_client(Tidings)
async def mutes(*, user: str, as_json: bool, client: Tidings) -> None:
    """List the mutes of a user."""
    print_result([one async for one in client.topics.mutes(user)], show_mutes, as_json=as_json)


def show_followers(followers: Sequence[Follower]) -> None:
    rows = [
        (str(one.user_id), one.external_id or "-", one.name or "-", *_format_follow_state(one))
        for one in followers
    ]
    table([("ID", "EXTERNAL ID", "NAME", "SINCE", "MUTED"), *rows])


def show_followed(topics: Sequence[FollowedTopic]) -> None:
    table([("TOPIC", "SINCE", "MUTED"), *((one.topic, *_format_follow_state(one)) for one in topics)])


def show_mutes(mutes: Sequence[StoredMute]) -> None:
    rows = [(one.topic, one.category or "all", one.channel or "all") for one in mutes]
    table([("MUTED", "CATEGORY", "CHANNEL"), *rows])


def _format_follow_state(one: Follower | FollowedTopic) -> tuple[str, str]:
    return moment(one.since), "yes" if one.muted else "no"
