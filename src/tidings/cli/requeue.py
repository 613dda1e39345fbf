"""`tidings requeue`: publishes notifications again that the broker has lost."""

import os

import click

from tidings.cli.installation.serve_defaults import with_serve_defaults
from tidings.cli.migrate import MigrationSettings
from tidings.cli.options import run_async
from tidings.cli.output import counted
from tidings.cli.processes.entry_point import exit_on_wrong_settings
from tidings.gateway.upkeep.restore.store import leave_out_restored_steps, requeue_all
from tidings.kit.postgres.database import open_database
from tidings.kit.settings import load_settings
from tidings.kit.telemetry.logs import configure_logging


@click.command()
@exit_on_wrong_settings()
@run_async
async def requeue() -> None:
    """Requeue notifications that the broker has lost.

    Run this if `tidings after-restore` or `tidings doctor` asks for it. Other losses are
    requeued automatically. It queues every notification again that is queued or waiting for a retry.
    Notifications that were sent in the meantime may arrive twice if Redis has also lost its data. Reads
    the variables of `tidings serve`, or TIDINGS_GATEWAY_DATABASE_URL.
    """
    settings = load_settings(MigrationSettings, "gateway", with_serve_defaults(os.environ))
    configure_logging("requeue", settings.log_level, settings.log_format)
    url = settings.database_direct_url or settings.database_url
    async with open_database(url, schema="gateway", package="tidings.gateway", pool_size=1) as database:
        count = await requeue_all(database)
        await leave_out_restored_steps(database)
    click.echo(f"{counted(count, 'notification')} requeued. The gateway publishes them as soon as it runs.")
