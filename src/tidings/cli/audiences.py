"""`tidings audiences`: groups of users, and who is in them."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import IO, Any

import click
import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.notifications.tables import show_warnings
from tidings.cli.options import json_option
from tidings.cli.output import counted, exit_unless, out, print_result, table
from tidings.cli.target import with_client
from tidings.cli.users import change_in_parts, file_option, user_argument, users_argument
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import Audience, FilterPreview, Membership, NewAudience

audience_argument = click.argument("audience_id", metavar="ID")


@click.group()
def audiences() -> None:
    """Manage groups of users, by conditions or as lists."""


@audiences.command("list")
@json_option
@with_client(Tidings)
async def list_(*, as_json: bool, client: Tidings) -> None:
    """List the audiences with their filters."""
    print_result([one async for one in client.audiences.find()], show_list, as_json=as_json)


@audiences.command()
@audience_argument
@json_option
@with_client(Tidings)
async def show(*, audience_id: str, as_json: bool, client: Tidings) -> None:
    """Show the number of users in an audience, and the newest."""
    preview = await client.audiences.preview({"field": "audience", "is": audience_id})
    print_result(preview, show_audience, as_json=as_json)


@audiences.command()
@audience_argument
@click.option("--name", required=True, help="Name of the audience, for lists.")
@click.option(
    "--filter",
    "conditions",
    metavar="JSON",
    help='Conditions, such as \'{"field": "locale", "is": "de"}\'. Without a filter, the audience is a list.',
)
@click.option(
    "--category",
    metavar="ID",
    help="Category that members subscribe to. For a newsletter, use the id of its list, which creates the "
    "category. An empty text clears it. [default: no change]",
)
@with_client(Tidings)
async def put(
    *, audience_id: str, name: str, conditions: str | None, category: str | None, client: Tidings
) -> None:
    """Add or replace an audience."""
    new = NewAudience(name=name, filter=None if conditions is None else _parse_filter(conditions))
    if category is not None:
        new = msgspec.structs.replace(new, category=category or None)
    show_list([await client.audiences.put(audience_id, new)])
    if new.filter is not None:
        # The audience is stored, even if the API key cannot read users.
        with suppress(RemoteProblem, RemoteUnavailable):
            show_warnings((await client.audiences.preview(new.filter)).warnings)


@audiences.command()
@audience_argument
@users_argument
@file_option
@with_client(Tidings)
async def add(*, audience_id: str, users: Sequence[str], listed: IO[bytes] | None, client: Tidings) -> None:
    """Add users to a list, by their id or external id.

    Exits with code 1 if an id belongs to no user. The other users are added anyway.
    """
    await change_in_parts(partial(client.audiences.change_members, audience_id), users, listed, "add")


@audiences.command()
@audience_argument
@users_argument
@file_option
@with_client(Tidings)
async def remove(
    *, audience_id: str, users: Sequence[str], listed: IO[bytes] | None, client: Tidings
) -> None:
    """Remove users from a list, by their id or external id."""
    await change_in_parts(partial(client.audiences.change_members, audience_id), users, listed, "remove")


@audiences.command()
@audience_argument
@user_argument
@json_option
@with_client(Tidings)
async def check(*, audience_id: str, user: str, as_json: bool, client: Tidings) -> None:
    """Show why a user is in an audience, or why not.

    Exits with code 1 if the user is not in it.
    """
    membership = await client.audiences.check_member(audience_id, user)
    print_result(membership, show_membership, as_json=as_json)
    exit_unless(membership.member)


@audiences.command()
@audience_argument
@with_client(Tidings)
async def delete(*, audience_id: str, client: Tidings) -> None:
    """Delete an audience, but not its users."""
    await client.audiences.delete(audience_id)
    out(f"{audience_id} is deleted")


def _parse_filter(text: str) -> dict[str, Any]:
    try:
        return msgspec.json.decode(text, type=dict[str, Any])
    except msgspec.DecodeError as error:
        advice = 'Write it in single quotes, such as --filter \'{"field": "locale", "is": "de"}\''
        raise CannotContinue(f"The filter is not a JSON object: {error}. {advice}") from error


def show_list(audiences: Sequence[Audience]) -> None:
    table([("ID", "NAME", "FILTER"), *((one.id, one.name, _describe_filter(one)) for one in audiences)])


def _describe_filter(audience: Audience) -> str:
    if audience.filter is not None:
        return _format_json(audience.filter)
    return f"- (a list in the category {audience.category})" if audience.category else "- (a list)"


def show_audience(preview: FilterPreview) -> None:
    out(("" if preview.exact else "at least ") + counted(preview.count, "user"))
    rows = [(str(one.id), one.external_id or "-", one.name or one.email or "-") for one in preview.sample]
    if rows:
        table([("NEWEST", "EXTERNAL ID", "NAME"), *rows])
    show_warnings(preview.warnings)


def show_membership(membership: Membership) -> None:
    out(f"{membership.user_id} is {'' if membership.member else 'not '}in the audience")
    for one in membership.conditions:
        out(f"  {'met    ' if one.met else 'not met'}  {one.path}  {_format_json(one.condition)}")


def _format_json(value: object) -> str:
    return msgspec.json.encode(value).decode()
