"""Reports of providers while processes of the previous release also read them."""

import asyncio
from typing import Literal
from uuid import UUID, uuid4

import msgspec

from support.servers import PATIENCE, create_database, provision
from tidings.contracts.codes import Channel
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.contracts.queues import RECEIPTS_QUEUES, topology
from tidings.delivery.receipts.publisher import receipts_publisher
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Acknowledge
from tidings.kit.ids import now


class PreviousReceipt(msgspec.Struct):
    """A receipt as commit e590bf7 reads it."""

    notification_id: UUID
    kind: Literal["delivered", "deferred", "soft_bounce", "hard_bounce", "complaint"]


class PreviousReport(msgspec.Struct):
    """A report as the same commit reads it."""

    schema: Literal[1]
    receipts: list[PreviousReceipt]


async def test_new_kind_of_receipt_is_ignored(postgres_admin_url):
    """The previous release applies all other receipts, and rejects no report."""
    url = await provision(await create_database(postgres_admin_url), "broker")
    accepted, delivered = (
        Receipt(event_id=kind, kind=kind, notification_id=uuid4(), at=now(), provider="sendgrid")
        for kind in (ReceiptKind.ACCEPTED, ReceiptKind.DELIVERED)
    )
    reports = asyncio.Queue()

    async def read(delivery):
        reports.put_nowait(msgspec.json.decode(delivery.message.body, type=PreviousReport))
        return Acknowledge()

    async with open_broker(url, topology(), publish_limit=PATIENCE) as broker:
        consumer = await broker.consume(RECEIPTS_QUEUES[Channel.EMAIL], read, concurrency=1)
        await receipts_publisher(broker, Channel.EMAIL)([accepted, delivered])
        found = [await reports.get() for _ in range(2)]
        await consumer.stop(limit=5)
    ids = [receipt.notification_id for report in found for receipt in report.receipts]
    assert ids == [delivered.notification_id]
