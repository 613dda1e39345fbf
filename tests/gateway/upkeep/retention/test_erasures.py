"""Users who are erased in the user service lose their history in the gateway."""

import asyncio
from datetime import timedelta

import httpx
import msgspec
import pytest

from gateway.conftest import Gateway, NewBody, OpenGateway
from gateway.upkeep.retention.stored import HABIT, Stored, days_ago, storing
from support.outbound_messages import new_message
from support.polling import eventually
from support.ports import free_port
from support.postgres import PostgresNode
from support.servers import PATIENCE, create_database, provision
from support.serving import serving
from support.world import World, fresh_address
from tidings.contracts.codes import Channel
from tidings.contracts.ledger import ledger_key
from tidings.contracts.queues import FAILED_QUEUE, topology
from tidings.delivery.ledger.store import open_ledger
from tidings.delivery.outcome import Cancelled
from tidings.gateway.upkeep.retention.erasures import BATCH
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.ids import now
from tidings.kit.postgres.migrations import migrate
from tidings.kit.redis.cache import open_redis


async def erased(stored: Stored, user_id: str) -> bool:
    """Whether the audit log contains the erasure of a user's history."""
    return user_id in await stored.actions("user_history.erased")


async def erase(world: World, user_id: str) -> None:
    answer = await world.users.http.delete(f"/users/{user_id}")
    assert answer.status_code == 204


async def apply_erasures(gateway: Gateway) -> None:
    await gateway.run("receive_erasures", "apply_erasures")


async def read(gateway: httpx.AsyncClient, notification_id: object) -> dict[str, object]:
    found: dict[str, object] = (await gateway.get(f"/v1/notifications/{notification_id}")).json()
    return found


async def test_erased_user_has_no_history(opened: OpenGateway, stored: Stored, world: World) -> None:
    """Finished notifications are redacted, and no longer found by the user's id."""
    user_id = await world.add_user(email=fresh_address())
    ids = [await stored.notification(days_ago(1), user_id=written) for written in (user_id, user_id.upper())]
    letter_id = await stored.dead_letter(days_ago(1), ids[0])
    other = await stored.notification(days_ago(1), user_id="another")
    async with opened() as gateway:
        await erase(world, user_id)
        await apply_erasures(gateway)
        assert await erased(stored, user_id)
        found = [await read(gateway, one) for one in (*ids, other)]
        listed = (await gateway.get("/v1/notifications", params={"user_id": user_id})).json()
        letter = (await gateway.get(f"/v1/dead-letters/{letter_id}")).json()
    assert [one["user_id"] for one in found] == ["erased", "erased", "another"]
    assert [one["metadata"] for one in found] == [{}, {}, {"order": "Gutenberg"}]
    assert listed["notifications"] == []
    assert (letter["user_id"], letter["message"]["user_id"], letter["cause"]) == ("erased", "erased", "")
    assert await stored.secrets() == {"notifications": 1, "events": 1, "attachments": 1}
    traces = await stored.connection.fetch(
        "select trace::text from events order by notification_id = $1", other
    )
    steps = '["quiet_hours", "passed"'
    assert [row["trace"] for row in traces] == [f"[{steps}]]"] * 2 + [f'[{steps}, "{HABIT}"]]']


async def test_erasure_cancels_scheduled_notifications(
    opened: OpenGateway, stored: Stored, world: World, new_body: NewBody
) -> None:
    """They are not sent, and contain the reason."""
    user_id = await world.add_user(email=fresh_address())
    later = (now() + timedelta(days=3)).isoformat()
    async with opened() as gateway:
        taken = await gateway.post("/v1/notifications", json=new_body(user_id=user_id, send_at=later))
        await erase(world, user_id)
        await apply_erasures(gateway)
        assert await erased(stored, user_id)
        found = await read(gateway, taken.json()["id"])
    assert (found["status"], found["reason"], found["user_id"]) == ("cancelled", "user_erased", "erased")
    assert not await stored.connection.fetchval(
        "select count(*) from notifications where dispatch_at > now()"
    )


@pytest.mark.expensive
async def test_erasure_counts_fallbacks_beyond_one_step(
    opened: OpenGateway, stored: Stored, world: World, new_body: NewBody
) -> None:
    """If the scheduled emails fill a step, their fallbacks are also cancelled, redacted and counted."""
    user_id = await world.add_user(email=fresh_address())
    later = (now() + timedelta(days=3)).isoformat()
    variables = {"name": "Ada", "link": "https://example.com"}
    fields = {"user_id": user_id, "send_at": later, "variables": variables, "fallback": {"channel": "push"}}
    async with opened() as gateway:
        batch = {"notifications": [new_body(**fields) for _ in range(BATCH)]}
        (await gateway.post("/v1/notifications/batch", json=batch)).raise_for_status()
        await erase(world, user_id)
        await apply_erasures(gateway)
    found = await stored.connection.fetch(
        "select status, reason, user_id, count(*) from notifications where send_at = $1::text::timestamptz"
        " or fallback_of is not null group by 1, 2, 3",
        later,
    )
    assert list(map(tuple, found)) == [("cancelled", "user_erased", "erased", 2 * BATCH)]
    counted = await stored.connection.fetchval("select cancelled from erasures where user_id = $1", user_id)
    assert counted == 2 * BATCH


async def test_erasure_cancels_notifications_at_the_broker(opened, stored, world):
    """It does not wait for their next attempt. Only a send that has begun is left to its worker."""
    user_id = await world.add_user(email=fresh_address())
    states = ("accepted", "queued", "retrying", "parked")
    *waiting, begun = [
        await stored.notification(days_ago(1), user_id=user_id, status=one) for one in (*states, "retrying")
    ]
    sent = await stored.notification(days_ago(1), user_id=user_id)
    of_another = await stored.notification(days_ago(1), status="queued")
    async with (
        open_redis(world.cache_url) as redis,
        open_ledger(redis) as ledger,
        opened(cache_url=world.cache_url) as gateway,
    ):
        await redis.hset(ledger_key(begun), "address", "unsure 1 smtp")
        await erase(world, user_id)
        await apply_erasures(gateway)
        for one in waiting:
            found = await read(gateway, one)
            assert (found["status"], found["reason"], found["user_id"]) == (
                "cancelled",
                "user_erased",
                "erased",
            )
            assert await ledger.history(one) == Cancelled()
        assert (await read(gateway, begun))["status"] == "retrying"
        assert (await read(gateway, of_another))["status"] == "queued"
        assert [await ledger.history(one) for one in (sent, of_another)] == [{}, {}]
    assert await stored.secrets() == {"notifications": 2, "events": 2, "attachments": 2}


async def test_erasure_of_unfinished_notifications(opened: OpenGateway, stored: Stored, world: World) -> None:
    """Without the ledger, they are redacted once they are finished, because a worker may be sending them."""
    user_id = await world.add_user(email=fresh_address())
    waiting = await stored.notification(days_ago(1), user_id=user_id, status="retrying")
    async with opened(erasure_seconds=0.05, background=True) as gateway:
        await erase(world, user_id)
        await eventually(lambda: erased(stored, user_id))
        before = await read(gateway, waiting)
        await stored.connection.execute("update notifications set status = 'failed' where id = $1", waiting)
        await eventually(lambda: _is_nobodys(gateway, waiting))
    assert (before["status"], before["user_id"]) == ("retrying", user_id)
    assert not await stored.secrets()


async def test_dead_letter_after_an_erasure_is_redacted(opened, stored, world, broker_url):
    """A dead letter that arrives after the erasure is redacted before the hourly check."""
    user_id = await world.add_user(email=fresh_address())
    message = new_message(Channel.EMAIL, user_id=user_id, variables={"name": "Ada Lovelace"})
    letter = Message(str(message.notification_id), msgspec.json.encode(message), {"x-reason": "unknown_user"})

    async def find_redacted():
        return await stored.connection.fetchval("select body from dead_letters where user_id = 'erased'")

    async with (
        opened(erasure_seconds=0.05, background=True),
        open_broker(broker_url, topology(), publish_timeout=PATIENCE) as broker,
    ):
        await erase(world, user_id)
        await eventually(lambda: erased(stored, user_id))
        await broker.publish(FAILED_QUEUE, [letter])
        await eventually(find_redacted)
    assert b"Lovelace" not in await find_redacted()


@pytest.mark.expensive
async def test_gateways_share_an_erasure(opened: OpenGateway, stored: Stored, world: World) -> None:
    """Two gateways share a long history, and log its erasure once."""
    user_id = await world.add_user(email=fresh_address())
    for _ in range(450):
        await stored.notification(days_ago(1), user_id=user_id)
    async with opened() as one, opened() as other:
        await erase(world, user_id)
        await asyncio.gather(apply_erasures(one), apply_erasures(other))
    assert (await stored.actions("user_history.erased")).count(user_id) == 1
    assert not await stored.secrets()


@pytest.mark.expensive
async def test_erasure_waits_for_user_service(opened: OpenGateway, stored: Stored, world: World) -> None:
    """The gateway works without the user service, and applies erasures as soon as it is back."""
    user_id = await world.add_user(email=fresh_address())
    await stored.notification(days_ago(1), user_id=user_id)
    await erase(world, user_id)
    port = free_port()
    async with opened(background=True, erasure_seconds=0.05, users_url=f"http://127.0.0.1:{port}") as gateway:
        assert (await gateway.get("/v1/notifications")).status_code == 200
        assert await stored.secrets()
        async with serving(world.users.app, port):
            await eventually(lambda: erased(stored, user_id))
    assert not await stored.secrets()


@pytest.mark.expensive
async def test_erasure_after_restart_of_postgresql(open_gateway: OpenGateway, world: World) -> None:
    """An erasure that happened while the gateway's database was down is applied later."""
    node = PostgresNode()
    node.start()
    try:
        database_url = await create_database(node.admin_dsn)
        url = await provision(database_url, "gateway")
        await migrate(url, schema="gateway", package="tidings.gateway")
        user_id = await world.add_user(email=fresh_address())
        async with storing(database_url) as stored:
            await stored.notification(days_ago(1), user_id=user_id)
        async with open_gateway(background=True, database_url=url, erasure_seconds=0.05):
            node.stop()
            await erase(world, user_id)
            node.start()
            async with storing(database_url) as stored:
                await eventually(lambda: erased(stored, user_id))
                assert not await stored.secrets()
    finally:
        node.remove()


async def _is_nobodys(gateway: httpx.AsyncClient, notification_id: object) -> bool:
    return (await read(gateway, notification_id))["user_id"] == "erased"
