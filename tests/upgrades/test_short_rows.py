"""Short rows beside a gateway of the previous release."""

import httpx

from gateway.conftest import API_KEY, Gateway
from gateway.upkeep.retention.sent_broadcast import broadcast, short
from gateway.upkeep.retention.stored import storing
from support.migrated import create_migrated_database
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, provision
from support.serving import service_process
from support.timeouts import TIMEOUT
from support.world import open_world
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from upgrades.third_format import within


async def test_previous_gateway_reads_short_rows(postgres_admin_url, service_token, process_of_then):
    """It shows them as ours does, so going back needs no rewritten rows."""
    database = await create_migrated_database(postgres_admin_url)
    async with open_world(postgres_admin_url, service_token) as world, storing(database) as stored:
        settings = GatewaySettings(
            port=free_port(),
            environment="development",
            service_secret=SERVICE_SECRET,
            database_url=await provision(database, "gateway"),
            broker_url=await provision(database, "broker"),
            users_url=world.users.url,
            templates_url=world.templates.url,
            bootstrap_api_key=API_KEY,
            database_seconds=PATIENCE,
            look_up_seconds=PATIENCE,
        )
        async with open_app(settings, background=False) as app, Gateway(app) as gateway:
            sent = await broadcast(gateway, world, stored)
            await sent.report(settings.database_url)
            await stored.connection.execute("update broadcasts set due_at = null")
            assert await short(stored, sent) == (3, 2)
            seen, url = await sent.seen(gateway), f"http://127.0.0.1:{settings.port}"
            async with (
                service_process("gateway", settings, process_of_then),
                httpx.AsyncClient(base_url=url, headers=gateway.headers, timeout=TIMEOUT) as earlier,
            ):
                for path, theirs in (await sent.seen(earlier)).items():
                    assert theirs == within(seen[path], theirs)
            assert await short(stored, sent) == (3, 2)
