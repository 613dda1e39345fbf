"""`tidings after-restore`: pauses and lists the work that a restored backup would do again."""

import os
from functools import partial

import click

from tidings.cli.backup.catch_up import STEP_TIMEOUT, catch_up_later
from tidings.cli.backup.changes import print_changes
from tidings.cli.backup.held_work import show_held_work
from tidings.cli.errors import CannotContinue
from tidings.cli.installation.serve_defaults import with_serve_defaults
from tidings.cli.migrate import MigrationSettings
from tidings.cli.options import DatabaseOption, SecretOption, run_async
from tidings.cli.output import out
from tidings.cli.processes.entry_point import exit_on_wrong_settings
from tidings.gateway.upkeep.restore.store import hold_work
from tidings.kit.errors import Unavailable
from tidings.kit.formats.logins import address_without_login
from tidings.kit.postgres.database import open_database
from tidings.kit.postgres.migrations import (
    CONNECT_TIMEOUT,
    DIRECT_URL_SETTING,
    URL_SETTING,
    retry_until_available,
)
from tidings.kit.postgres.urls import connected
from tidings.kit.settings import load_settings
from tidings.kit.telemetry.logs import configure_logging


@click.command()
@click.option(
    "--old-database",
    cls=SecretOption,
    envvar="TIDINGS_OLD_DATABASE_URL",
    metavar="URL",
    help="Administrator's address of the database that was replaced. It is only read. You can also set "
    "TIDINGS_OLD_DATABASE_URL or TIDINGS_OLD_DATABASE_URL_FILE.",
)
@click.option(
    "--database",
    cls=DatabaseOption,
    envvar="TIDINGS_ADMIN_DATABASE_URL",
    metavar="URL",
    help="With --old-database: administrator's address of the restored database. You can also set "
    "TIDINGS_ADMIN_DATABASE_URL or TIDINGS_ADMIN_DATABASE_URL_FILE. [default: that of `tidings serve`]",
)
@click.option(
    "--list-changes",
    is_flag=True,
    help="With --old-database: only print the audit entries that the restored database lacks, as JSON lines.",
)
@exit_on_wrong_settings()
@run_async
async def after_restore(*, old_database: str | None, database: str | None, list_changes: bool) -> None:
    """Pause the work that a restored backup would repeat.

    Run this after a snapshot or a point-in-time recovery, before you start the services. It pauses and lists
    all broadcasts that have not ended, and all overdue schedules, because they may have been sent or stopped
    after the backup. It also cancels running replay jobs. You can run it again. Reads the variables of
    `tidings serve`, or TIDINGS_GATEWAY_DATABASE_URL.

    With --old-database, it uses --database instead. It also copies later opt-outs, suppressions, erasures,
    changes of API keys and outcomes, and requeues the notifications that still wait. If the old server comes
    back later, you can do this while the services run.
    """
    if old_database is None:
        if list_changes:
            raise click.UsageError("--list-changes needs --old-database.")
        await _hold_until_requeue()
    elif database is None:
        raise click.UsageError("--old-database needs --database, or TIDINGS_ADMIN_DATABASE_URL.")
    elif list_changes:
        await print_changes(database, old_database)
    else:
        configure_logging("after-restore", "warning", "console")
        await catch_up_later(database, old_database)


async def _hold_until_requeue() -> None:
    settings = load_settings(MigrationSettings, "gateway", with_serve_defaults(os.environ))
    configure_logging("after-restore", settings.log_level, settings.log_format)
    url = settings.database_direct_url or settings.database_url
    setting = DIRECT_URL_SETTING if settings.database_direct_url else URL_SETTING
    click.echo(f"Using the database at {address_without_login(url)}.", err=True)
    # This comes first, because opening the database would create the tables.
    if not await retry_until_available(partial(_has_tables, url), url, "gateway", setting):
        raise CannotContinue(
            "The schema gateway has no tables of Tidings, so the backup has not been restored. Nothing was "
            "changed. Do not start the services. Check the errors of pg_restore and the database's URL, then "
            "restore again. The steps are in docs/backup.md."
        )
    try:
        async with open_database(
            url, schema="gateway", package="tidings.gateway", pool_size=1, min_timeout=STEP_TIMEOUT
        ) as database:
            held = await hold_work(database)
    except Unavailable as error:
        raise CannotContinue(
            "PostgreSQL stopped responding. Run this command again before you start the services."
        ) from error
    show_held_work(held)
    out("If you can still read the old database, run this command with --old-database. Otherwise start the")
    out("services, and repeat the changes since the backup, such as opt-outs, erasures and key revocations.")
    out("Then run `tidings requeue`. The steps are in docs/backup.md.")


async def _has_tables(url: str) -> bool:
    async with connected(url, timeout=CONNECT_TIMEOUT) as connection:
        return await connection.fetchval("select to_regclass('gateway.notifications')") is not None
