"""Users whom a command names by their id or external id: one, or a list of any length."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import IO, Literal
from uuid import UUID

import click

from tidings.cli.errors import CannotContinue
from tidings.cli.output import counted
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import MAX_CHANGES, ChangedMembers
from tidings.contracts.followers import ChangedFollowers
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.formats.text_files import decode_text

MAX_SHOWN = 10
"""How many unknown ids an error lists."""

user_argument = click.argument("user", metavar="USER")
users_argument = click.argument("users", metavar="USER...", nargs=-1)
file_option = click.option(
    "--file",
    "listed",
    type=click.File("rb"),
    help="File with one id on each line, or `-` for standard input.",
)


async def find_user_id(client: Tidings, user: str) -> UUID:
    """The id of the user with this id or external id. Your own ids may be UUIDs too."""
    with suppress(ValueError):
        async for found in client.users.find(ids=[UUID(user)]):
            return found.id
    async for found in client.users.find(external_id=user):
        return found.id
    raise CannotContinue(f"No user has the id or external id {user}.")


async def change_in_parts(
    change: Callable[..., Awaitable[ChangedMembers | ChangedFollowers]],
    named: Sequence[str],
    listed: IO[bytes] | None,
    verb: Literal["add", "remove"],
) -> None:
    """Add or remove users, in requests of 1,000, and print the progress after each one."""
    users = [*named, *_read_ids(listed)]
    done = 0
    cancelled = 0
    unknown = list[str]()
    for chunk in in_chunks(users, MAX_CHANGES):
        changed = await change(**{verb: chunk})
        done += changed.added + changed.removed
        cancelled += changed.cancelled if isinstance(changed, ChangedFollowers) else 0
        unknown += changed.unknown
        click.echo(f"{counted(done, 'user')} {'added' if verb == 'add' else 'removed'}", err=True)
    if cancelled:
        click.echo(f"{counted(cancelled, 'notification')} cancelled", err=True)
    if unknown:
        shown = ", ".join(unknown[:MAX_SHOWN]) + (", …" if len(unknown) > MAX_SHOWN else "")
        raise CannotContinue(f"No users found for {counted(len(unknown), 'id')}: {shown}")


def _read_ids(file: IO[bytes] | None) -> list[str]:
    try:
        text = decode_text(file.read()) if file else ""
    except UnicodeDecodeError as error:
        raise CannotContinue("The file is not text in UTF-8 or UTF-16. Save it as UTF-8") from error
    return [line for line in map(str.strip, text.split("\n")) if line]
