"""A crash of PostgreSQL soon after the user service has created its tables."""

import asyncio

import msgspec

from support.postgres import PostgresNode
from support.servers import client_of, provision
from tidings.users.app import open_app


async def test_audiences_can_be_created_after_a_crash(users_settings, service_token):
    """A sequence that a migration has used does not repeat its values."""
    node = PostgresNode()
    try:
        for name in ("before", "after"):
            await asyncio.to_thread(node.start)
            url = await provision(node.admin_dsn, "users")
            settings = msgspec.structs.replace(users_settings, database_url=url)
            async with (
                open_app(settings, background=False) as app,
                client_of(app, service_token("users")) as users,
            ):
                assert (await users.put(f"/audiences/{name}", json={"name": name})).status_code == 201
            await asyncio.to_thread(node.kill)
    finally:
        node.remove()
