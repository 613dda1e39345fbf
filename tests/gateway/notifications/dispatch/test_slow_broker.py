"""While the broker is slow, the fast path and the sweepers do not publish the same notifications."""

import asyncio
from datetime import timedelta
from uuid import UUID

import asyncpg

from gateway.conftest import NewBody, OpenGateway
from gateway.queues import taking
from support.polling import eventually
from support.servers import open_schema
from support.world import World
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.queues import topology, work_queue
from tidings.gateway.notifications.app import dispatch_jobs
from tidings.gateway.notifications.dispatch.dispatcher import NotificationDispatcher
from tidings.gateway.notifications.dispatch.marks import MANY, QueuedStatusWriter
from tidings.gateway.notifications.dispatch.store import Dispatch
from tidings.gateway.settings import GatewaySettings
from tidings.kit.broker import open_broker
from tidings.kit.ids import new_id, now
from tidings.kit.jobs import Jobs

QUEUE = work_queue(Channel.PUSH, Priority.BULK)


def published(notification_id: UUID, *, seconds: float) -> Dispatch:
    """A notification with a source of its own, which a sweeper finds in so many seconds."""
    return Dispatch(
        notification_id, QUEUE, b"{}", {}, now() + timedelta(seconds=seconds), str(notification_id)
    )


async def test_old_backlog_needs_a_lease(settings: GatewaySettings, world: World) -> None:
    """If a sweeper could find a notification before its confirm, it is not published from memory."""
    old, new = new_id(), new_id()
    async with (
        open_schema(settings.database_url, "gateway", pool_size=2) as database,
        open_broker(world.broker_url, topology()) as broker,
        taking(world.broker_url, QUEUE) as taken,
    ):
        dispatcher = NotificationDispatcher(database, broker, bundled=False, window_size=0)
        dispatcher.enqueue(published(old, seconds=1))
        dispatcher.enqueue(published(new, seconds=60))
        await Jobs("gateway", dispatch_jobs(dispatcher)).run(f"publish.{QUEUE}")
        await eventually(lambda: str(new) in taken.ids)
        assert str(old) not in taken.ids


async def test_late_confirms_are_marked_first(
    open_gateway: OpenGateway, new_body: NewBody, admin: asyncpg.Connection, settings: GatewaySettings
) -> None:
    """Under load, notifications are marked as queued before a sweeper would publish them again."""
    async with open_gateway() as gateway:
        answers = await asyncio.gather(
            *(gateway.post("/v1/notifications", json=new_body()) for _ in range(MANY + 2))
        )
    *others, late = [UUID(answer.json()["id"]) for answer in answers]
    # No other gateway publishes them.
    await admin.execute(
        "update notifications set dispatch_at = now() + interval '1 day' where id = any($1::uuid[])",
        [*others, late],
    )

    async def are_marked(ids: list[UUID]) -> bool:
        query = "select bool_and(dispatch_at is null) from notifications where id = any($1::uuid[])"
        return bool(await admin.fetchval(query, ids))

    async with open_schema(settings.database_url, "gateway", pool_size=2) as database:
        marks = QueuedStatusWriter(database)
        marks.add([published(one, seconds=60) for one in others], at=now())
        marks.add([published(late, seconds=1)], at=now())
        await marks.write_due()
        assert await are_marked([late])
        await marks.write_all()
    assert await are_marked(others)
    rows = await admin.fetch(
        "select id, xmin::text::bigint as transaction from notifications where id = any($1::uuid[])",
        [*others, late],
    )
    transactions = {row["id"]: row["transaction"] for row in rows}
    assert all(transactions[late] < transactions[one] for one in others)
