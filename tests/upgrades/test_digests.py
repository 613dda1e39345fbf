"""The fourth format, with topics and digests, beside a gateway of the third."""

import httpx
import pytest

from gateway.conftest import API_KEY, Gateway
from gateway.sending.discussions.conftest import Discussion, add_comments
from gateway.upkeep.retention.stored import storing
from support.migrated import create_migrated_database
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, provision
from support.serving import service_process
from support.world import open_world
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from upgrades.conftest import THIRD_FORMAT
from upgrades.third_format import within


@pytest.mark.parametrize("release", [THIRD_FORMAT])
async def test_earlier_gateway_reads_events(postgres_admin_url, service_token, process_of_then):
    """It shows the new reasons as `suppressed`, counts like ours, and sends held events singly."""
    database = await create_migrated_database(postgres_admin_url)
    async with open_world(postgres_admin_url, service_token) as world, storing(database) as stored:
        await add_comments(world)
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
            ours = Discussion(gateway, stored.connection, world)
            ada, actor = await ours.person("1", "2"), await ours.person()
            events = [await ours.comment(topic, actor=actor) for topic in "0112"]
            await ours.call("POST", f"users/{ada}/mutes", {"add": [{"topic": f"{ours.prefix}2"}]})
            digest = await ours.close(*events[1:])
            held = await ours.comment("1")
            reasons = [(await ours.read(one))["reason"] for one in events]
            assert reasons == ["no_recipients", "digested", "digested", "topic_muted"]
            url = f"http://127.0.0.1:{settings.port}"
            async with (
                service_process("gateway", settings, process_of_then),
                httpx.AsyncClient(base_url=url, headers=gateway.headers, timeout=PATIENCE) as client,
            ):
                earlier = Discussion(client, stored.connection, world)
                assert await earlier.find() == await ours.find()
                for one in events:
                    theirs = await earlier.read(one)
                    assert (theirs["status"], theirs["reason"]) == ("suppressed", None)
                    assert (await earlier.read(one, "/explain"))["summary"].startswith("It was not sent")
                theirs = await earlier.read(held)
                assert within(await ours.read(held), theirs) == theirs
                assert (await earlier.read(digest))["template_id"] == "remarks"
                counts = (await earlier.call("GET", "statistics"))["counts"]
                assert counts == {"digested": 2, "suppressed": 2}
                await ours.make_due(held)
                await earlier.wait_for(held, "queued")
