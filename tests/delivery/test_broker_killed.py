"""The email pipeline, when its broker is killed during a send."""

import asyncio
from collections.abc import AsyncIterator

import pytest
from msgspec.structs import replace

from delivery.conftest import RETRY_DELAYS, NewMessage, Ways
from delivery.handler import open_handler
from delivery.outside import publish, sendgrid
from support.answering import answering, http
from support.polling import eventually
from support.postgres import PostgresNode
from support.reports import collecting
from support.servers import provision
from tidings.contracts.codes import Status
from tidings.contracts.queues import topology, work_queue
from tidings.kit.broker import open_broker


@pytest.fixture
async def node() -> AsyncIterator[PostgresNode]:
    """A PostgreSQL server for the broker, which this test may kill."""
    node = PostgresNode()
    try:
        await asyncio.to_thread(node.start)
        yield node
    finally:
        await asyncio.to_thread(node.remove)


async def test_lost_report_of_unknown_outcome(
    node: PostgresNode, ways: Ways, new_message: NewMessage
) -> None:
    """If the broker is killed before an unknown outcome is reported, the second send still names it."""
    message, url = new_message(), await provision(node.admin_dsn, "broker")
    async with (
        answering(http(504)) as provider,
        open_handler(replace(ways(sendgrid("one", provider.url)), broker_url=url)) as handler,
        open_broker(url, topology(RETRY_DELAYS)) as broker,
    ):
        provider.speak.clear()
        await publish(broker, message)
        consumer = await handler.runtime.collaborators.broker.consume_lists(
            work_queue(message.channel, message.priority), handler.runtime.handler, concurrency=1
        )
        await eventually(lambda: bool(provider.requests))
        await asyncio.to_thread(node.kill)
        provider.speak.set()
        await eventually(lambda: not consumer.in_flight)
        provider.answer = http(202)
        await asyncio.to_thread(node.start)
        async with collecting(broker) as reports:
            sent = await reports.settled(message.notification_id)
        await consumer.stop(timeout=5)
    assert reports.steps(message.notification_id) == [(Status.SENT, 1)]
    assert "sent again: one never answered an earlier attempt" in (sent.detail or "")
    assert len(provider.requests) == 2
