"""Notifications that follow others wait briefly, so that they share a round trip to the broker."""

from dataclasses import replace
from datetime import timedelta

from gateway.queues import taking
from support.polling import eventually
from support.servers import open_schema
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.queues import topology, work_queue
from tidings.gateway.notifications.app import dispatch_jobs
from tidings.gateway.notifications.dispatch.dispatcher import NotificationDispatcher
from tidings.gateway.notifications.dispatch.store import Dispatch
from tidings.kit.broker import open_broker
from tidings.kit.ids import new_id, now
from tidings.kit.jobs import Jobs

NORMAL = work_queue(Channel.PUSH, Priority.NORMAL)
CRITICAL = work_queue(Channel.PUSH, Priority.CRITICAL)


async def test_only_later_normal_notifications_wait(settings, world):
    """The first notification and critical ones do not wait. A gateway that stops publishes the others."""
    async with (
        open_schema(settings.database_url, "gateway", pool_size=2) as database,
        open_broker(world.broker_url, topology()) as broker,
        taking(world.broker_url, NORMAL) as normal,
        taking(world.broker_url, CRITICAL) as critical,
    ):
        dispatcher = NotificationDispatcher(database, broker, bundled=False, window_size=0)

        def enqueue(queue):
            dispatch = Dispatch(new_id(), queue, b"{}", {}, now() + timedelta(hours=1))
            dispatcher.enqueue(dispatch)
            return str(dispatch.notification_id)

        lingering_long = [replace(job, linger=job.linger and 3600) for job in dispatch_jobs(dispatcher)]
        jobs = Jobs("gateway", lingering_long)

        async def is_idle():
            return not any(one.is_running for one in await jobs.read_states() if one.name.endswith(NORMAL))

        async with jobs.running():
            first = enqueue(NORMAL)
            await eventually(lambda: first in normal.ids)
            await eventually(is_idle)
            second = enqueue(NORMAL)
            for _ in range(3):
                urgent = enqueue(CRITICAL)
                await eventually(lambda urgent=urgent: urgent in critical.ids)
            assert second not in normal.ids
        await eventually(lambda: second in normal.ids)
