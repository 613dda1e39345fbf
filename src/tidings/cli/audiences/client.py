"""The requests of `tidings audiences` to the gateway."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import IO, Any

import click
import msgspec

from tidings.cli.audiences.tables import show_audience, show_list, show_membership
from tidings.cli.errors import CannotContinue
from tidings.cli.notifications.tables import show_warnings
from tidings.cli.output import answer, counted, out
from tidings.cli.target import Target
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.contracts.audiences import MAX_CHANGES, NewAudience
from tidings.kit.text_files import decode_text

MAX_SHOWN = 10
"""How many unknown ids an error lists."""


async def list_all(target: Target, *, as_json: bool) -> None:
    async with target.open() as tidings:
        found = [one async for one in tidings.audiences.find()]
    answer(found, show_list, as_json=as_json)


async def show(target: Target, audience_id: str, *, as_json: bool) -> None:
    """Print the count and the newest users. Counting ends after two seconds."""
    async with target.open() as tidings:
        preview = await tidings.audiences.preview({"field": "audience", "is": audience_id})
    answer(preview, show_audience, as_json=as_json)


async def put(target: Target, audience_id: str, name: str, said: str | None) -> None:
    new = NewAudience(name=name, filter=None if said is None else _filter(said))
    async with target.open() as tidings:
        show_list([await tidings.audiences.put(audience_id, new)])
        if new.filter is not None:
            # The audience is stored, even if the API key cannot read users.
            with suppress(RemoteProblem, RemoteUnavailable):
                show_warnings((await tidings.audiences.preview(new.filter)).warnings)


async def change(
    target: Target, audience_id: str, users: Sequence[str], listed: IO[bytes] | None, *, removing: bool
) -> None:
    """Add or remove users, in requests of 1,000, and print the progress after each one.

    Raises:
        CannotContinue: the file cannot be read, or some ids belong to no user.
    """
    try:
        text = decode_text(listed.read()) if listed else ""
    except UnicodeDecodeError as error:
        raise CannotContinue("The file is not text in UTF-8 or UTF-16. Save it as UTF-8") from error
    lines = map(str.strip, text.split("\n"))
    waiting = iter([*users, *(line for line in lines if line)])
    done, unknown = 0, list[str]()
    async with target.open() as tidings:
        for part in _parts(waiting):
            changes = {"remove" if removing else "add": part}
            changed = await tidings.audiences.change_members(audience_id, **changes)
            done += changed.removed if removing else changed.added
            unknown += changed.unknown
            click.echo(f"{counted(done, 'user')} {'removed' if removing else 'added'}", err=True)
    if unknown:
        named = ", ".join(unknown[:MAX_SHOWN]) + (", …" if len(unknown) > MAX_SHOWN else "")
        raise CannotContinue(f"No users found for {counted(len(unknown), 'id')}: {named}")


async def check(target: Target, audience_id: str, user: str, *, as_json: bool) -> None:
    """Print whether a user is in an audience, and which conditions they meet."""
    async with target.open() as tidings:
        membership = await tidings.audiences.check_member(audience_id, user)
    answer(membership, show_membership, as_json=as_json)
    if not membership.member:
        raise SystemExit(1)


async def delete(target: Target, audience_id: str) -> None:
    async with target.open() as tidings:
        await tidings.audiences.delete(audience_id)
    out(f"{audience_id} is deleted")


def _parts(users: Iterator[str]) -> Iterator[list[str]]:
    while part := list(islice(users, MAX_CHANGES)):
        yield part


def _filter(said: str) -> dict[str, Any]:
    try:
        return msgspec.json.decode(said, type=dict[str, Any])
    except msgspec.DecodeError as error:
        message = 'Write it in single quotes, such as --filter \'{"field": "locale", "is": "de"}\''
        raise CannotContinue(f"The filter is not a JSON object: {error}. {message}") from error
