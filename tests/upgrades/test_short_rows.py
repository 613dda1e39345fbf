"""Short rows are only stored while no gateway of an earlier release runs."""

import httpx
import pytest

from gateway.conftest import API_KEY, Gateway
from gateway.upkeep.retention.sent_broadcast import broadcast, short
from gateway.upkeep.retention.stored import storing
from support.migrated import create_migrated_database
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, open_schema, provision
from support.serving import service_process
from support.world import open_world
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from upgrades.test_rolling_upgrade import THIRD_FORMAT

MAY_RUN = "select until > now() from earlier_release"


@pytest.mark.parametrize("release", [THIRD_FORMAT])
async def test_earlier_gateway_starts_later(postgres_admin_url, service_token, process_of_then):
    """Rows become whole when it starts, and it reads them. Once it has gone, new rows are short again."""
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
            await gateway.run("old_callbacks")
            sent = await broadcast(gateway, world, stored)
            await sent.report(settings.database_url)
            await stored.connection.execute("update broadcasts set due_at = null")
            assert await short(stored, sent) == (3, 2)
            seen, url = await sent.seen(gateway), f"http://127.0.0.1:{settings.port}"
            async with (
                service_process("gateway", settings, process_of_then),
                httpx.AsyncClient(base_url=url, headers=gateway.headers, timeout=PATIENCE) as earlier,
            ):
                await eventually(lambda: stored.connection.fetchval(MAY_RUN))
                await gateway.drain()
                for path, theirs in (await sent.seen(earlier)).items():
                    assert theirs == _fields_of(theirs, seen[path])
            assert await short(stored, await broadcast(gateway, world, stored)) == (0, 0)
            await stored.connection.execute("update earlier_release set until = until - interval '3 minutes'")
            assert await short(stored, await broadcast(gateway, world, stored)) == (3, 0)


def _fields_of(earlier, value):
    """A response without the fields that the earlier release lacks."""
    if isinstance(value, list):
        return [_fields_of(*pair) for pair in zip(earlier, value, strict=True)]
    if isinstance(value, dict):
        return {name: _fields_of(earlier[name], value[name]) for name in earlier}
    return value


async def test_upgraded_database_expects_earlier_gateways(database):
    """After the migration, earlier gateways get the time to show that they run."""
    async with open_schema(await provision(database, "gateway"), "gateway") as opened:
        since = "select until - run_at from earlier_release, migrations where number = '0044'"
        assert (await opened.fetchval(since)).total_seconds() >= 180
