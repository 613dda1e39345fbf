"""Closed digests beside a gateway of the previous release."""

from functools import partial
from uuid import UUID, uuid4

import msgspec

from gateway.conftest import API_KEY, Gateway, step
from gateway.sending.digests.conftest import DIGEST, DIGESTED, WAITING, Site, new_comments
from gateway.sending.digests.test_outcomes import close_pushes
from gateway.upkeep.retention.stored import storing
from support.migrated import create_migrated_database
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, provision
from support.serving import service_process
from support.world import open_world
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message


async def have(comments, ids, state):
    return await comments.states(*ids) == [state] * len(ids)


async def has_replacement(comments):
    return len(await comments.digests()) == 2


async def test_earlier_gateway_loses_no_event(postgres_admin_url, service_token, process_of_then):
    """Either gateway can build the replacement of a digest. The earlier one closes that of the fallbacks."""
    database = await create_migrated_database(postgres_admin_url)
    async with open_world(postgres_admin_url, service_token) as world, storing(database) as stored:
        await world.add_template("comments-digest", DIGEST)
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
        async with open_app(settings, background=False) as app, Gateway(app) as ours:
            comments = await new_comments(Site(world, ours, ours, database, stored.connection, None, None))
            digest, events, fallbacks = await close_pushes(comments, "1", "2")
            report = StatusReport(events=[step(UUID(digest), Status.SUPPRESSED, reason=Reason.DIGESTED)])
            async with (
                service_process("gateway", settings, process_of_then),
                open_broker(settings.broker_url, topology((1.0,)), publish_timeout=PATIENCE) as broker,
            ):
                await broker.publish(STATUS_QUEUE, [Message(str(uuid4()), msgspec.json.encode(report))])
                await eventually(partial(have, comments, [digest], DIGESTED))
                assert await have(comments, fallbacks, WAITING)
                await ours.run("digest_changes")
                await eventually(partial(has_replacement, comments))
                assert [one["id"] for one in (await comments.digests())[1]["variables"]["events"]] == events
                await comments.make_due(*fallbacks)
                await eventually(partial(have, comments, fallbacks, DIGESTED))
