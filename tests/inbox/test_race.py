"""Messages that are read at the moment when their fallback is due."""

import asyncio
from uuid import uuid4

import msgspec
import pytest

from support.ledger_claims import claim_send
from support.polling import eventually
from support.servers import PATIENCE, open_schema
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.queues import topology, work_queue
from tidings.delivery.ledger.entries import Claim
from tidings.delivery.ledger.store import open_ledger
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Acknowledge
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

EACH = 50
DUE = "update notifications set send_at = $2, dispatch_at = $2 where id = $1 and status = 'scheduled'"
OUTCOMES = "select id, status, reason from notifications where id = any($1)"


@pytest.mark.parametrize("people", [2, pytest.param(20, marks=pytest.mark.long)])
async def test_reading_at_the_moment_of_the_fallback(installation, gateway_settings, people):
    """Each fallback is either not needed or sent, never both and never neither."""
    emailed = set()

    async def take(delivery):
        # As in a worker, only the claim decides: a published fallback can still be cancelled.
        if await claim_send(ledger, delivery.message.id, "email", "smtp") is not Claim.CANCELLED:
            emailed.add(delivery.message.id)
        return Acknowledge()

    async def read_all(person, newest):
        async with installation.browser(await installation.token_for(person)) as browser:
            await eventually(lambda: has_all(browser))
            await browser.post("/v1/inbox/mark", json={"read": True, "up_to": newest})

    async with (
        open_schema(gateway_settings.database_url, "gateway") as database,
        open_broker(gateway_settings.broker_url, topology(), publish_timeout=PATIENCE) as broker,
        open_redis(gateway_settings.cache_url, seconds=PATIENCE) as redis,
        open_ledger(redis) as ledger,
    ):
        consumer = await broker.consume(work_queue(Channel.EMAIL, Priority.NORMAL), take, concurrency=10)
        people = [f"reader-{uuid4()}" for _ in range(people)]
        sent = [await send(installation, person) for person in people]
        fallbacks = [fallback for _, found in sent for fallback in found]

        async def make_due():
            async with database.connection() as connection:
                for fallback in fallbacks:  # one by one, because the gateway locks them in another order
                    await connection.execute(DUE, fallback, now())

        newest = [message for message, _ in sent]
        await asyncio.gather(*map(read_all, people, newest, strict=False), make_due())

        async def are_decided():
            async with database.connection() as connection:
                rows = await connection.fetch(OUTCOMES, fallbacks)
            spared = {str(row["id"]) for row in rows if row["reason"] == "not_needed"}
            ours = emailed & set(map(str, fallbacks))
            assert not spared & ours
            return len(spared) + len(ours) == len(fallbacks)

        await eventually(are_decided)
        await consumer.stop(timeout=5)
        assert await are_decided()


async def has_all(browser):
    return (await browser.get("/v1/inbox/counts")).json()["unread"] == EACH


async def send(installation, person):
    """Send messages with a fallback each. Returns the id of the last message, and those of the fallbacks."""
    request = {
        "channel": "inbox",
        "to": {"external_id": person, "email": f"{person}@example.com"},
        "category": "general",
        "content": {"inbox": {"title": "News"}, "email": {"subject": "News", "text": "News"}},
        "fallback": {"channel": "email", "after_seconds": 3600, "unless": "displayed"},
    }
    many = [{**request, "request_id": str(uuid4())} for _ in range(EACH)]
    answer = await installation.api.post("/v1/notifications/batch", json={"notifications": many})
    items = msgspec.json.decode(answer.content)["items"]
    return items[-1]["id"], [other["id"] for item in items for other in item["others"]]
