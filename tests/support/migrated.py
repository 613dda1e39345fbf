"""Databases whose tables exist already, because copying tables takes less time than creating them."""

import asyncpg
import httpx

from support.servers import create_database, open_schema, provision
from tidings.gateway.upkeep.retention.partitions import PartitionStore, Week
from tidings.gateway.upkeep.retention.worker import WEEKS_AHEAD
from tidings.kit.broker.postgres.schema import ensure_schema
from tidings.kit.ids import now

_templates: dict[str, str] = {}
"""The names of the databases to copy, by the URL of their server."""


async def create_migrated_database(admin_url: str) -> str:
    """Create a database for a gateway, a user service and a broker. Returns its superuser's DSN.

    Template services create their own tables, because these contain the random id of an installation.
    """
    if admin_url not in _templates:
        _templates[admin_url] = await _create_template(admin_url)
    return await create_database(admin_url, template=_templates[admin_url])


async def _create_template(admin_url: str) -> str:
    url = await create_database(admin_url)
    async with open_schema(await provision(url, "gateway"), "gateway", pool_size=1) as database:
        await PartitionStore(database).make([*Week.of(now()).following(WEEKS_AHEAD)])
    async with open_schema(await provision(url, "users"), "users", pool_size=1):
        pass
    broker = await asyncpg.connect(await provision(url, "broker"))
    await ensure_schema(broker)
    await broker.close()
    return httpx.URL(url).path.lstrip("/")
