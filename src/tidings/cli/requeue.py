"""`tidings requeue`: publishes notifications again that the broker has lost."""

import os
from uuid import UUID

import click

from tidings.cli.migrate import MigrationSettings
from tidings.cli.output import counted
from tidings.gateway.outbox.dispatch_store import DispatchStore
from tidings.gateway.restore.store import leave_out_restored_steps
from tidings.kit.database import open_database
from tidings.kit.settings import load_settings
from tidings.kit.telemetry import configure_logging

STEP = 5_000


async def requeue() -> None:
    """Requeue all notifications that wait for a message on a queue, oldest first.

    Raises:
        SettingsError: the gateway's database URL is missing or invalid.
    """
    settings = load_settings(MigrationSettings, "gateway", os.environ)
    configure_logging("requeue", settings.log_level, settings.log_format)
    count, last = 0, UUID(int=0)
    url = settings.database_direct_url or settings.database_url
    async with open_database(url, schema="gateway", package="tidings.gateway", pool_size=1) as database:
        store = DispatchStore(database)
        while ids := await store.requeue(after=last, limit=STEP):
            count, last = count + len(ids), max(ids)
        await leave_out_restored_steps(database)
    click.echo(f"{counted(count, 'notification')} requeued. The gateway publishes them as soon as it runs.")
