"""`tidings after-restore`: pauses and lists the work that a restored backup would do again."""

import os
from functools import partial

import click

from tidings.cli import schedules
from tidings.cli.broadcasts import tables as broadcasts
from tidings.cli.errors import CannotContinue
from tidings.cli.installation_ids import renew_ids_of_snapshot
from tidings.cli.migrate import MigrationSettings
from tidings.cli.options import run_async
from tidings.cli.output import counted, moment, out
from tidings.cli.processes.entry_point import exit_on_wrong_settings
from tidings.gateway.upkeep.restore.store import HeldWork, hold_work
from tidings.kit.errors import Unavailable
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

STEP_TIMEOUT = 600.0
"""Seconds for each step. A restored database has no statistics and an empty cache."""


@click.command()
@exit_on_wrong_settings()
@run_async
async def after_restore() -> None:
    """Pause the work that a restored backup would repeat.

    Run this after you have restored the database, and before you start the services. It pauses and lists all
    broadcasts that have not ended, and all overdue schedules, because they may have been sent or stopped
    after the backup. You can run it again. Reads TIDINGS_GATEWAY_DATABASE_URL.
    """
    settings = load_settings(MigrationSettings, "gateway", os.environ)
    configure_logging("after-restore", settings.log_level, settings.log_format)
    url = settings.database_direct_url or settings.database_url
    setting = DIRECT_URL_SETTING if settings.database_direct_url else URL_SETTING
    # This comes first, because opening the database would create the tables.
    if not await retry_until_available(partial(_has_tables, url), url, "gateway", setting):
        raise CannotContinue(
            "The schema gateway has no tables of Tidings, so the backup has not been restored. Nothing was "
            "changed. Do not start the services. Check the errors of pg_restore and "
            f"TIDINGS_GATEWAY_{setting}, then restore again. The steps are in docs/backup.md."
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
    if not held.gateway_runs:
        await renew_ids_of_snapshot()
    _show(held)


async def _has_tables(url: str) -> bool:
    async with connected(url, timeout=CONNECT_TIMEOUT) as connection:
        return await connection.fetchval("select to_regclass('gateway.notifications')") is not None


def _show(held: HeldWork) -> None:
    out(f"{counted(len(held.broadcasts), 'broadcast')} paused.")
    if held.broadcasts:
        broadcasts.show_list(held.broadcasts)
        out(
            "These may have been sent or stopped after the backup. If you resume one, users may get it twice."
        )
        out("When the services run, decide for each: `tidings broadcasts resume ID` or `stop ID`.\n")
    out(f"{counted(len(held.schedules), 'overdue schedule')} paused.")
    if held.schedules:
        schedules.show_list(held.schedules)
        out("`tidings schedules resume ID` continues a schedule from its next date. `end ID` ends it.\n")
    if held.overdue:
        out(
            f"Not paused: {counted(held.overdue, 'scheduled notification')} whose time has passed. Workers "
            "send these when they start, even if they were sent or cancelled after the backup."
        )
    if held.gateway_runs:
        out("A gateway is connected to this database, so some broadcasts may have continued.", style="yellow")
        out("If no gateway runs, run this command again before you start the services.", style="yellow")
    if held.newest_accepted_at:
        out(f"The newest notification in the database was accepted at {moment(held.newest_accepted_at)}.")
    else:
        out("The database has no notifications. If the backup has some, the restore failed.", style="yellow")
    out("Next, copy the opt-outs from the old database if you can still read it, and start the services.")
    out("Repeat the other changes since the backup, such as erasures and key revocations.")
    out("Then run `tidings requeue`. The steps are in docs/backup.md.")
