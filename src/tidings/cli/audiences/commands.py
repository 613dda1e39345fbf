"""`tidings audiences …`: the commands and their options."""

import asyncio
from collections.abc import Sequence
from typing import IO, TYPE_CHECKING

import click

from tidings.cli.options import json_option, target_options

if TYPE_CHECKING:
    from tidings.cli.target import Target

# What a command needs is imported when it runs, so that --help does not wait for it.
# ruff: noqa: PLC0415

audience_argument = click.argument("audience_id", metavar="ID")
users_argument = click.argument("users", metavar="USER...", nargs=-1)
file_option = click.option(
    "--file",
    "listed",
    type=click.File("rb"),
    help="File with one id on each line, or `-` for standard input.",
)


@click.group()
def audiences() -> None:
    """Manage groups of users, by conditions or as lists."""


@audiences.command("list")
@json_option
@target_options
def list_(*, as_json: bool, target: "Target") -> None:
    """List the audiences with their filters."""
    from tidings.cli.audiences import client

    asyncio.run(client.list_all(target, as_json=as_json))


@audiences.command()
@audience_argument
@json_option
@target_options
def show(*, audience_id: str, as_json: bool, target: "Target") -> None:
    """Show the number of users in an audience, and the newest."""
    from tidings.cli.audiences import client

    asyncio.run(client.show(target, audience_id, as_json=as_json))


@audiences.command()
@audience_argument
@click.option("--name", required=True, help="Name of the audience, for lists.")
@click.option(
    "--filter",
    "said",
    metavar="JSON",
    help='Conditions, such as \'{"field": "locale", "is": "de"}\'. Without a filter, the audience is a list.',
)
@target_options
def put(*, audience_id: str, name: str, said: str | None, target: "Target") -> None:
    """Add or replace an audience."""
    from tidings.cli.audiences import client

    asyncio.run(client.put(target, audience_id, name, said))


@audiences.command()
@audience_argument
@users_argument
@file_option
@target_options
def add(*, audience_id: str, users: Sequence[str], listed: IO[bytes] | None, target: "Target") -> None:
    """Add users to a list, by their id or external id.

    Exits with code 1 if an id belongs to no user. The other users are added anyway.
    """
    from tidings.cli.audiences import client

    asyncio.run(client.change(target, audience_id, users, listed, removing=False))


@audiences.command()
@audience_argument
@users_argument
@file_option
@target_options
def remove(*, audience_id: str, users: Sequence[str], listed: IO[bytes] | None, target: "Target") -> None:
    """Remove users from a list, by their id or external id."""
    from tidings.cli.audiences import client

    asyncio.run(client.change(target, audience_id, users, listed, removing=True))


@audiences.command()
@audience_argument
@click.argument("user", metavar="USER")
@json_option
@target_options
def check(*, audience_id: str, user: str, as_json: bool, target: "Target") -> None:
    """Show why a user is in an audience, or why not.

    Exits with code 1 if the user is not in it.
    """
    from tidings.cli.audiences import client

    asyncio.run(client.check(target, audience_id, user, as_json=as_json))


@audiences.command()
@audience_argument
@target_options
def delete(*, audience_id: str, target: "Target") -> None:
    """Delete an audience, but not its users."""
    from tidings.cli.audiences import client

    asyncio.run(client.delete(target, audience_id))
