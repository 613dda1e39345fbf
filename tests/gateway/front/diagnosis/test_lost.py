"""Notifications that wait for a message which no queue holds."""

from datetime import timedelta

import msgspec
import pytest

from support.answering import answering, http
from support.polling import eventually
from support.servers import PATIENCE, open_schema
from tidings.client.http import ServiceHttp, open_session
from tidings.contracts.queues import topology
from tidings.gateway.front.diagnosis.lost import look_for_lost_messages
from tidings.gateway.front.diagnosis.store import ExpectedStore
from tidings.gateway.history.explain.outages import OutageFinder
from tidings.gateway.history.providers.client import ProviderReader
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Delay, Message, consuming
from tidings.kit.ids import new_id, now

ADD = """
with added as (
    insert into notifications (id, owner, request_id, channel, user_id, template_id, status, reason, message,
        headers, accepted_at, queued_at, updated_at)
    values ($1, 'shop', $1::uuid::text, 'email', 'ada', 'welcome', $2, $3,
        jsonb_build_object('priority', $5::text), '{}', $4, $4, $4)
)
insert into events (notification_id, attempt, status, at, next_attempt_at) values ($1, 1, $2, $4, $4)
"""
IDLE, SLOW, PAUSED = (0, None), (3, None), (0, "provider_unavailable")
"""Providers, each with its recent calls and the reason of its pause."""
CASES = {
    "queued": ([("queued", -10)], IDLE, "error"),
    "retry is overdue": ([("retrying", -10)], IDLE, "error"),
    "hold is over": ([("parked", -10)], IDLE, "error"),
    "retry is not due": ([("retrying", 60)], IDLE, "warning"),
    "hold is not over": ([("parked", 60)], PAUSED, "warning"),
    "provider is paused": ([("queued", -10)], PAUSED, "ok"),
    "workers are slow": ([("sent", -11), ("queued", -10)], SLOW, "ok"),
    "overtaken": ([("queued", -10), ("sent", -1)], SLOW, "error"),
}
"""Notifications with their minutes from now, the provider, and the severity."""


@pytest.fixture(scope="module")
async def installation(service_database):
    """An empty database of a gateway, and an empty broker."""
    async with (
        open_schema(await service_database("gateway"), "gateway", pool_size=2) as database,
        open_broker(await service_database("broker"), topology(), publish_limit=PATIENCE) as broker,
    ):
        yield database, broker


async def store_only(database, rows, priority):
    """Replace all notifications."""
    async with database.connection(limit=PATIENCE) as connection:
        await connection.execute("delete from notifications")
        for status, minutes in rows:
            reason = "provider_unavailable" if status in {"retrying", "parked"} else None
            await connection.execute(
                ADD, new_id(), status, reason, now() + timedelta(minutes=minutes), priority
            )


async def finding(database, broker, provider=IDLE):
    """The result of the check, with an email service that reports this provider."""
    calls, reason = provider
    state = {
        "channel": "email",
        "name": "relay",
        "kind": "smtp",
        "state": "open" if reason else "closed",
        "reason": reason,
        "since": now(),
        "workers": 1,
        "recent": {"seconds": 300, "calls": calls, "failures": 0},
    }
    body = msgspec.json.encode({"channel": "email", "workers": 1, "providers": [state]}).decode()
    async with answering(http(200, body)) as email, open_session() as session:
        providers = ProviderReader(
            {"email": ServiceHttp(session, email.url, lambda: "token", seconds=PATIENCE)}
        )
        look = look_for_lost_messages(ExpectedStore(database), broker, OutageFinder(providers, broker))
        (found,) = await look.examine()
    return found


async def _delay(_delivery):
    return Delay(3600)


@pytest.mark.parametrize(("rows", "provider", "severity"), CASES.values(), ids=CASES)
async def test_waiting_notifications_with_an_empty_queue(installation, rows, provider, severity):
    """They are lost, unless the workers have a reason to hold their messages."""
    database, broker = installation
    await store_only(database, rows, "normal")

    async def is_consumed():
        return (await broker.counts("email.queue")).consumers > 0

    async with consuming(broker, "email.queue", _delay, concurrency=1, limit=5):
        await eventually(is_consumed)
        found = await finding(database, broker, provider)
    assert found.severity == severity


async def test_overdue_notifications_without_consumers(installation):
    """The finding names the queue and `tidings requeue`, and ends when the queue has messages."""
    database, broker = installation
    await store_only(database, [("queued", -10)] * 2, "critical")
    found = await finding(database, broker, PAUSED)
    assert ("at least 2 for email.critical" in found.detail, "tidings requeue" in found.remedy) == (
        True,
        True,
    )
    await broker.publish("email.critical", [Message("1", b"{}")])
    assert (await finding(database, broker)).severity == "ok"


async def test_delayed_messages_are_not_lost(installation):
    """Notifications on hold and later retries are fine while their queue has delayed messages."""
    database, broker = installation
    await store_only(database, [("parked", -10), ("parked", 60), ("retrying", 60)], "bulk")
    await broker.publish("email.bulk", [Message("2", b"{}")])
    async with consuming(broker, "email.bulk", _delay, concurrency=1, limit=5):
        await eventually(lambda: broker.delayed("email.bulk"))
    assert (await finding(database, broker)).severity == "ok"
