"""A service starts although PostgreSQL responds too late at first."""

import asyncio

import asyncpg
import msgspec

from support.polling import eventually
from support.ports import free_port
from support.serving import service_process
from tidings.templates.settings import TemplatesSettings

BLOCKED = "select pid from pg_locks where relation = 'templates.installation'::regclass and not granted"


async def test_start_survives_slow_database(templates, templates_settings: TemplatesSettings) -> None:
    """If a statement of the start exceeds the time limit, the service starts again instead of ending."""
    del templates  # it has created the tables
    settings = msgspec.structs.replace(templates_settings, port=free_port(), database_seconds=1.0)
    connection = await asyncpg.connect(settings.database_url)
    attempts = set()

    async def has_tried_again() -> bool:
        attempts.update(row["pid"] for row in await connection.fetch(BLOCKED))
        return len(attempts) > 1

    async def start() -> None:
        async with service_process("templates", settings):
            pass

    try:
        await connection.execute("begin; lock table templates.installation")
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(start())
            await eventually(has_tried_again)
            await connection.execute("rollback")
    finally:
        await connection.close()
