"""An application's outbox tables, with a relay for each API key of the rules."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import asyncpg

from rules.system import System
from support.polling import eventually
from support.ports import free_port
from support.serving import SERVICE_PROCESSES, service_process
from tidings.outbox.settings import OutboxSettings
from tidings.outbox.table import table_sql


def table_of(key: str) -> str:
    """The table whose rows are sent with this key."""
    return f"shop.outbox_{key}"


async def through_outbox(system: System, key: str, request: str) -> asyncpg.Record:
    """Insert a request in JSON. Returns its row, and deletes it, as soon as the gateway has responded."""
    table, rows = table_of(key), []
    insert = f"insert into {table} (request) values ($1) returning id"  # noqa: S608 - our own name
    answered = f"delete from {table} where id = $1 and num_nonnulls(notification_id, reason) > 0 returning *"  # noqa: S608 - the same
    row_id = await system.database.fetchval(insert, request)

    async def is_answered() -> bool:
        rows.extend(await system.database.fetch(answered, row_id))
        return bool(rows)

    await eventually(is_answered)
    return rows[0]


@asynccontextmanager
async def relays(system: System) -> AsyncIterator[None]:
    """The relays run in the block. Their log is beside the others, so that rules read it."""

    def start(service: str, environment: dict[str, str], _log: Path):
        own = {name.replace("TIDINGS_", "TIDINGS_OUTBOX_"): value for name, value in environment.items()}
        return SERVICE_PROCESSES.start(service, own, system.stack.home / "logs" / "outbox.log")

    await system.database.execute("create schema shop")
    async with AsyncExitStack() as stack:
        for name, key in system.keys.items():
            await system.database.execute(table_sql(table_of(name)))
            settings = OutboxSettings(
                port=free_port(),
                database_url=system.stack.ready["database"],
                table=table_of(name),
                api_key=key,
                gateway_url=system.stack.gateway,
            )
            await stack.enter_async_context(service_process("outbox", settings, start))
        yield
