"""Opens the database that a restore has replaced, and checks that it belongs to the restored one."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress

from tidings.cli.errors import CannotContinue
from tidings.cli.setup.roles import check_database_url, without_login
from tidings.gateway.upkeep.restore.access_store import read_key_ids
from tidings.kit.postgres.reader import DatabaseReader, UnreadableDatabase, open_reader
from tidings.users.restore.store import read_installation_mark


@asynccontextmanager
async def open_installation(url: str, option: str) -> AsyncIterator[DatabaseReader]:
    """Open a database of Tidings for reading. `option` names it in errors.

    Raises:
        CannotContinue: it cannot be read, or has no tables of Tidings.
    """
    check_database_url(url, option)
    async with AsyncExitStack() as stack:
        try:
            reader = await stack.enter_async_context(open_reader(url))
            tables = [await reader.has_table(name) for name in ("gateway.notifications", "users.opt_outs")]
        except UnreadableDatabase as error:
            raise CannotContinue(f"Cannot read {option} {without_login(url)}: {error}") from error
        if not any(tables):
            raise CannotContinue(f"{option} {without_login(url)} has no tables of Tidings.")
        yield reader


async def check_old_database(url: str, origin: str) -> None:
    """Check the old database before a restore changes anything. `origin` names the data in the backup.

    Raises:
        CannotContinue: it cannot be read, has no tables of Tidings, or has other data.
    """
    async with open_installation(url, "--old-database") as old:
        with suppress(UnreadableDatabase):  # `open_both` compares the API keys then.
            if await read_installation_mark(old) - {origin}:
                raise CannotContinue(
                    f"--old-database {without_login(url)} belongs to another installation. Nothing was "
                    "changed. Name the database that the backup was made of."
                )


@asynccontextmanager
async def open_both(
    admin_url: str, old_admin_url: str
) -> AsyncIterator[tuple[DatabaseReader, DatabaseReader]]:
    """Open the old and the restored database, in this order, for reading.

    Raises:
        CannotContinue: one cannot be read, or they are not two databases of one installation.
    """
    async with (
        open_installation(old_admin_url, "--old-database") as old,
        open_installation(admin_url, "--database") as new,
    ):
        named = f"--old-database {without_login(old_admin_url)}"
        try:
            is_same = await new.is_same_database(old)
        except UnreadableDatabase as error:
            raise CannotContinue(f"Cannot compare {named} with --database: {error}") from error
        if is_same:
            raise CannotContinue(f"{named} is the restored database itself. Name the one that it replaces.")
        await _check_same_installation(old, new, named)
        yield old, new


async def _check_same_installation(old: DatabaseReader, new: DatabaseReader, named: str) -> None:
    """Compare the first marks that both databases can show, because a table may be damaged."""
    for read_marks in (read_installation_mark, read_key_ids):
        with suppress(UnreadableDatabase):
            old_marks = await read_marks(old)
            new_marks = await read_marks(new)
            if old_marks & new_marks:
                return
            if old_marks and new_marks:
                raise CannotContinue(f"{named} belongs to another installation, so nothing was copied.")
    raise CannotContinue(
        f"Cannot tell whether {named} belongs to this installation, so nothing was copied. Check that both "
        "URLs have an administrator's login."
    )
