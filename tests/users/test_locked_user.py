"""A caller that waits for a locked user holds up no other caller."""

import asyncio

from support.locks import until_waiting
from support.servers import SERVICE_SECRET
from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.postgres.urls import connected
from tidings.kit.security.auth import ServiceTokens


async def test_changes_of_a_locked_user_leave_connections_for_others(users, users_settings, add_user):
    """One API key has more waiting changes than the pool has connections."""
    locked, other, url = await add_user(), await add_user(), users_settings.database_url
    token = ServiceTokens("gateway", SERVICE_SECRET).sign("users", on_behalf_of="another key")
    request = {"json": {"name": "Ada"}, "headers": {"Authorization": f"Bearer {token}"}}
    async with connected(url) as holder, connected(url) as watcher:
        async with holder.transaction():
            await holder.execute("select from users.users where id = $1 for update", locked)
            changes = [asyncio.create_task(users.patch(f"/users/{locked}", **request)) for _ in range(12)]
            await until_waiting(watcher, "for no key update", sessions=7)
            assert (await users.get(f"/users/{other}")).is_success
        assert all(response.is_success for response in await asyncio.gather(*changes))


async def test_service_has_a_traffic_class_for_each_caller(users, users_settings, add_user):
    """The calls have the same service token, and differ only in their traffic classes."""
    locked, other, url = await add_user(), await add_user(), users_settings.database_url
    request = {"json": {"name": "Ada"}, "headers": TrafficClass(source="one key").headers()}
    async with connected(url) as holder, connected(url) as watcher:
        async with holder.transaction():
            await holder.execute("select from users.users where id = $1 for update", locked)
            changes = [asyncio.create_task(users.patch(f"/users/{locked}", **request)) for _ in range(12)]
            await until_waiting(watcher, "for no key update", sessions=7)
            assert (
                await users.get(f"/users/{other}", headers=TrafficClass(source="Zoë").headers())
            ).is_success
        assert all(response.is_success for response in await asyncio.gather(*changes))
