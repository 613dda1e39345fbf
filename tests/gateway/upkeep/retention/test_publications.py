"""Tidings works in a database with a publication for all tables, as Debezium creates it."""

import pytest

from docs.schema_files import SERVICES
from gateway.conftest import OpenGateway
from gateway.upkeep.retention.stored import Stored, days_ago
from gateway.upkeep.retention.test_large_weeks import OLD, fill
from support.servers import open_schema, provision
from support.world import World, fresh_address

pytestmark = pytest.mark.expensive

WITHOUT_IDENTITY = """
select oid::regclass::text from pg_class
where relkind in ('r', 'p') and relnamespace::regnamespace::text = any($1) and relreplident <> 'f'
    and not exists (select from pg_index where indrelid = pg_class.oid and indisprimary and indimmediate)
"""


async def tables_without_identity(stored: Stored) -> list[str]:
    return [name for (name,) in await stored.connection.fetch(WITHOUT_IDENTITY, [*SERVICES, "broker"])]


async def test_each_table_has_a_replica_identity(database_url: str, stored: Stored) -> None:
    """Each table and each new partition has a primary key, or else `replica identity full`."""
    for service in SERVICES:
        async with open_schema(await provision(database_url, service), service, pool_size=1):
            pass
    assert await tables_without_identity(stored) == []


async def test_replaced_week_has_a_replica_identity(opened: OpenGateway, stored: Stored) -> None:
    """The partition that keeps the reminders of a dropped week has one too."""
    week = await stored.week(OLD)
    await fill(stored, 2_000)
    await stored.notification(OLD, status="scheduled")
    async with opened() as gateway:
        await gateway.run("retention")
    assert await stored.actions("partition.dropped") == [f"notifications_{week}"]
    assert await tables_without_identity(stored) == []


async def test_erasure_under_a_publication(opened: OpenGateway, stored: Stored, world: World) -> None:
    """A user's history is erased, also in an earlier week, and counts are added up."""
    await stored.week(days_ago(20))
    await stored.connection.execute("create publication changes for all tables")
    user_id = await world.add_user(email=fresh_address())
    for days in (0, 20):
        await stored.notification(days_ago(days), user_id=user_id)
    async with opened() as gateway:
        await gateway.run("retention")
        assert (await world.users.http.delete(f"/users/{user_id}")).status_code == 204
        await gateway.run("receive_erasures", "apply_erasures", "statistics", "results", "broadcast_counts")
    assert await stored.secrets() == {}
