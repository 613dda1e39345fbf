"""Workers report the messages that they hold, so that gateways do not take them for lost."""

import msgspec

from delivery.outside import misbehave, publish
from support.polling import eventually
from support.servers import PATIENCE
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.queues import topology
from tidings.contracts.worker_reports import HeldMessages, worker_reports_key
from tidings.email.app import open_app
from tidings.kit.broker import open_broker
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.report_exchange import ReportExchange


async def test_worker_reports_its_lowest_id(settings, service_database, simulator, several):
    """While the mail server hangs, the report names the oldest email, and none for the other priorities."""
    url = await service_database("broker")
    held = several(3, priority=Priority.BULK)
    lowest_ids = {**dict.fromkeys(Priority), Priority.BULK: str(min(one.notification_id for one in held))}
    await misbehave(simulator, {"hang": True})
    async with (
        open_app(msgspec.structs.replace(settings, broker_url=url, shutdown_seconds=0)),
        open_broker(url, topology(), publish_timeout=PATIENCE) as broker,
        open_redis(settings.cache_url) as redis,
    ):
        reports = ReportExchange(redis, worker_reports_key(Channel.EMAIL), HeldMessages, seconds=1)

        async def is_reported():
            return HeldMessages(lowest_ids=lowest_ids) in await reports.read()

        await publish(broker, *held)
        await eventually(is_reported)
