"""New events are only announced while a gateway listens, because such commits take turns."""

from gateway.upkeep.retention.stored import storing
from support.announcements import overhearing
from support.migrated import create_migrated_database
from tidings.kit.ids import now


async def test_events_are_announced_only_to_gateways(postgres_admin_url: str) -> None:
    """A gateway of any release is recognised by the name of its connection, in this database only."""
    url, name = await create_migrated_database(postgres_admin_url), "tidings-gateway-events"
    async with storing(url) as stored, overhearing(url, "tidings_events") as count:
        async with overhearing(postgres_admin_url, "tidings_events", name):
            await stored.notification(now())
        assert await count() == 0
        async with overhearing(url, "tidings_events", name):
            await stored.notification(now())
        assert await count() == 1
