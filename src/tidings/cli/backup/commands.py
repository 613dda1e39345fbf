"""The commands `tidings backup` and `tidings restore`."""

import asyncio
import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import asyncpg
import click
from click.core import ParameterSource

from tidings.cli.backup.archive import open_backup
from tidings.cli.backup.restoring import restore_backup
from tidings.cli.backup.saving import save_backup
from tidings.cli.backup.target import check_name
from tidings.cli.backup.trial import try_backup
from tidings.cli.errors import CannotContinue
from tidings.cli.init.folder import folder_option
from tidings.cli.options import DatabaseOption, SecretOption, run_async
from tidings.cli.setup.roles import check_database_url
from tidings.kit.telemetry.logs import configure_logging

_FILE = click.Path(path_type=Path, dir_okay=False, readable=False)
_database_option = click.option(
    "--database",
    cls=DatabaseOption,
    envvar="TIDINGS_ADMIN_DATABASE_URL",
    metavar="URL",
    required=True,
    help="Address of the database, postgresql://…, with an administrator's login. Set "
    "TIDINGS_ADMIN_DATABASE_URL or TIDINGS_ADMIN_DATABASE_URL_FILE instead to keep it out of process lists. "
    "With the variables of `tidings serve` and one role, you can leave it out.",
)


@click.command()
@click.argument("file", type=_FILE)
@_database_option
@folder_option
@click.option(
    "--secrets",
    "secrets_file",
    type=_FILE,
    help="Save the secrets and settings in this second file, so that you can store them apart from the data.",
)
@click.option("--without-secrets", is_flag=True, help="Save only the data. You keep the secrets elsewhere.")
@run_async
async def backup(
    *, file: Path, database: str, root: Path, secrets_file: Path | None, without_secrets: bool
) -> None:
    """Save the database and the secrets in one file.

    The services keep running. FILE also gets tidings.env and .env, if they are beside the folder. Only its
    owner can read it. An earlier backup of the same data in FILE is replaced when the new one is complete.
    This needs PostgreSQL's pg_dump.
    """
    _check_options(database, secrets_file, without_secrets=without_secrets)
    with _ending_cleanly(f"No backup was made: {file} was not written."):
        await save_backup(file, database, root, secrets_file=secrets_file, without_secrets=without_secrets)


@click.command()
@click.argument("file", type=_FILE)
@_database_option
@folder_option
@click.option(
    "--test",
    is_flag=True,
    help="Only restore into a temporary database on the server of --database, and show what the backup "
    "contains. This changes nothing else, and sends nothing.",
)
@click.option(
    "--old-database",
    cls=SecretOption,
    envvar="TIDINGS_OLD_DATABASE_URL",
    metavar="URL",
    help="The database that the backup was made of, if it can still be read. Later opt-outs are copied from "
    "it. You can also set TIDINGS_OLD_DATABASE_URL or TIDINGS_OLD_DATABASE_URL_FILE.",
)
@click.option(
    "--old-database-lost",
    is_flag=True,
    help="Let the folder lead to the new database, although its present one cannot be reached.",
)
@click.option(
    "--secrets",
    "secrets_file",
    type=_FILE,
    help="The file with the secrets, if they were saved apart. [default: for a file of pg_dump, secrets.tar "
    "beside it]",
)
@click.option(
    "--without-secrets", is_flag=True, help="Restore only the data. You keep the secrets elsewhere."
)
@click.option("--required-name", hidden=True)  # for compose.small.yaml, whose database has a fixed name
@run_async
async def restore(
    *,
    file: Path,
    database: str,
    root: Path,
    test: bool,
    old_database: str | None,
    old_database_lost: bool,
    secrets_file: Path | None,
    without_secrets: bool,
    required_name: str | None,
) -> None:
    """Restore a backup into an empty database, or test it.

    Run this before you start the services. It checks everything first, restores the data and the secrets, and
    pauses the work that would be repeated. It creates a role for each service, unless the installation had
    only one, or the user of --database may not. If it fails, fix the cause and run the same command again.
    This needs PostgreSQL's pg_restore.
    """
    _check_options(database, secrets_file, without_secrets=without_secrets)
    if (
        test
        and click.get_current_context().get_parameter_source("old_database") is ParameterSource.COMMANDLINE
    ):
        raise click.UsageError("--test copies nothing, so it cannot be used with --old-database.")
    if old_database:
        check_database_url(old_database, "--old-database")
    if required_name and not test:
        check_name(database, required_name)
    configure_logging("restore", "error", "console")
    consequence = "The test failed." if test else "Do not start the services until a restore has succeeded."
    with (
        _ending_cleanly(consequence),
        open_backup(file, secrets_file, without_secrets=without_secrets) as saved,
    ):
        if test:
            await try_backup(saved, database, root)
        else:
            await restore_backup(saved, database, root, old_url=old_database, is_old_lost=old_database_lost)


def _check_options(database: str, secrets_file: Path | None, *, without_secrets: bool) -> None:
    if secrets_file and without_secrets:
        raise click.UsageError("Use either --secrets or --without-secrets.")
    check_database_url(database, "--database")


@contextmanager
def _ending_cleanly(consequence: str) -> Iterator[None]:
    """Let signals cancel the block, so that it removes its temporary things, and explain what ended it."""
    if task := asyncio.current_task():
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if number != signal.SIGHUP or signal.getsignal(number) is signal.SIG_DFL:  # `nohup` ignores it
                with suppress(RuntimeError):  # only the main thread gets signals
                    asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    try:
        yield
    except asyncio.CancelledError:
        raise CannotContinue(f"Interrupted. {consequence}") from None
    except (asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError) as error:
        # The details of an error can quote a row, with personal data.
        reason = str(error).partition("\n")[0]
        raise CannotContinue(f"PostgreSQL failed: {reason}. {consequence}") from error
    except OSError as error:
        place = f"{error.filename}: " if error.filename else ""
        raise CannotContinue(f"{place}{error.strerror or type(error).__name__}. {consequence}") from error
