"""`tidings requeue`, after the broker has lost its messages."""

from collections.abc import Collection

import asyncpg
import httpx
import pytest

from gateway.conftest import NewBody
from gateway.queues import taking
from support.commands import run_command
from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.world import World
from tidings.gateway.settings import GatewaySettings
from tidings.kit.ids import new_id

pytestmark = pytest.mark.background_jobs


async def test_requeueing_lost_messages(
    gateway: httpx.AsyncClient,
    world: World,
    new_body: NewBody,
    admin: asyncpg.Connection,
    settings: GatewaySettings,
) -> None:
    """A queued notification is published again, and a finished one is not."""
    lost, settled = [await accepted(gateway, new_body()) for _ in range(2)]
    await eventually(lambda: are_queued(admin, lost, settled))
    await take(world, lost, settled)
    await admin.execute("update notifications set status = 'sent' where id = $1", settled)

    environ = {"TIDINGS_GATEWAY_DATABASE_URL": settings.database_url}
    code, shown = await run_command("requeue", env=environ)
    assert (code, "requeued" in shown) == (0, True), shown
    assert settled not in await take(world, lost)


async def accepted(gateway: httpx.AsyncClient, body: dict[str, object]) -> str:
    answer = await gateway.post("/v1/notifications", json=body)
    assert answer.status_code == 202, answer.text
    return str(answer.json()["id"])


async def are_queued(admin: asyncpg.Connection, *ids: str) -> bool:
    """Whether the broker has confirmed them."""
    waiting = "select count(*) from notifications where id = any($1::uuid[]) and dispatch_at is not null"
    return not await admin.fetchval(waiting, ids)


async def take(world: World, *ids: str) -> Collection[str]:
    """Read the queue until these messages arrive; returns all that did."""
    async with taking(world.broker_url, "email.queue") as taken:
        await eventually(lambda: taken.ids.keys() >= set(ids))
    return taken.ids


async def test_requeueing_behind_a_pooler(settings: GatewaySettings) -> None:
    """If the database URL leads to PgBouncer, the direct URL is used, as by the gateway."""
    with pgbouncer(settings.database_url, ["tidings_gateway"]) as port:
        environ = {
            "TIDINGS_GATEWAY_DATABASE_URL": through(port, settings.database_url),
            "TIDINGS_GATEWAY_DATABASE_DIRECT_URL": settings.database_url,
        }
        code, shown = await run_command("requeue", env=environ)
    assert (code, "requeued" in shown) == (0, True), shown


async def test_restored_events_are_not_streamed(admin: asyncpg.Connection, settings: GatewaySettings) -> None:
    """Event streams leave out events with the transaction numbers of another server."""
    ids = [new_id() for _ in range(2)]
    add = """
        insert into events (notification_id, attempt, status, at, "transaction")
        values ($1, 1, 'sent', now(), pg_current_xact_id()::text::bigint + $2)
    """
    for step, ahead in zip(ids, (0, 1_000_000), strict=True):
        await admin.execute(add, step, ahead)
    code, shown = await run_command("requeue", env={"TIDINGS_GATEWAY_DATABASE_URL": settings.database_url})
    assert code == 0, shown
    in_order = (
        'select notification_id from events where notification_id = any($1) and "transaction" is not null'
    )
    assert [row["notification_id"] for row in await admin.fetch(in_order, ids)] == ids[:1]
