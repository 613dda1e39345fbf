"""Messages that the broker has lost: the doctor's finding, and the job that requeues them."""

from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta
from uuid import UUID

import asyncpg
import msgspec
import pytest

from gateway.conftest import Gateway, step
from support.commands import run_command
from support.polling import eventually
from support.servers import PATIENCE, ValkeyNode, open_schema
from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.queues import FAILED_QUEUE, STATUS_QUEUE, topology
from tidings.contracts.worker_reports import HeldMessages, worker_reports_key
from tidings.gateway.front.diagnosis.lost import lost_messages_check
from tidings.gateway.notifications.dispatch.losses import QueueInspector
from tidings.gateway.notifications.dispatch.overdue_store import OverdueStore
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, Delay, Message, consuming
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.ids import new_id, now
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.report_exchange import ReportExchange

QUEUE = "email.queue"
ADD = """
insert into notifications (id, owner, request_id, channel, user_id, template_id, status, message, headers,
    accepted_at, queued_at, updated_at, expected_at)
values ($1, 'shop', $1::uuid::text, 'email', 'ada', 'welcome', $2, '{"priority": "normal"}', '{}',
    $3, $3, $3, $4)
"""


@dataclass
class Installation:
    gateway: Gateway
    table: asyncpg.Connection
    broker: Broker
    reports: ReportExchange
    check: DiagnosticCheck

    async def add(self, status="queued", minutes=-10):
        """Store a notification without a message, which is due so many minutes from now."""
        notification_id = new_id()
        due_at = now() + timedelta(minutes=minutes)
        expected_at = None if status == "queued" else due_at
        updated_at = min(due_at, now() - timedelta(minutes=10))
        await self.table.execute(ADD, notification_id, status, updated_at, expected_at)
        return notification_id

    @asynccontextmanager
    async def worker(self):
        """A worker that holds nothing, and delays each message."""

        async def delay(_delivery):
            return Delay(3600)

        async def has_consumers(count):
            return (await self.broker.counts(QUEUE)).consumers == count

        await self.report_held(None)
        async with consuming(self.broker, QUEUE, delay, concurrency=1, timeout=PATIENCE):
            await eventually(lambda: has_consumers(1))
            yield
        await eventually(lambda: has_consumers(0))

    async def report_held(self, lowest: UUID | None):
        await self.reports.put("worker", HeldMessages(lowest_ids={Priority.NORMAL: lowest and str(lowest)}))

    async def delay_a_message(self):
        await self.broker.publish(QUEUE, [Message("1", b"{}")])
        await eventually(lambda: self.broker.delayed(QUEUE))

    async def diagnose(self):
        (found,) = await self.check.examine()
        return found

    async def requeue(self, checks=2):
        """Run the job; returns the notifications that are due again."""
        await self.gateway.run(*["lost_messages"] * checks)
        rows = await self.table.fetch("select id from notifications where dispatch_at is not null")
        return {row["id"] for row in rows}

    async def judge(self):
        """The doctor's severity, and then the notifications that the job requeues."""
        return (await self.diagnose()).severity, await self.requeue()


@pytest.fixture(scope="module")
async def installation(open_gateway, settings, admin, request):
    node = ValkeyNode()
    request.addfinalizer(node.stop)  # noqa: PT021 - it also runs if the set-up fails
    async with (
        open_gateway(cache_url=node.url) as gateway,
        open_schema(settings.database_url, "gateway", pool_size=2) as database,
        open_broker(settings.broker_url, topology(), publish_timeout=PATIENCE) as broker,
        open_redis(node.url) as redis,
    ):
        await broker.depth(QUEUE)  # creates its table
        reports = ReportExchange(redis, worker_reports_key(Channel.EMAIL), HeldMessages, seconds=3600)
        check = lost_messages_check(OverdueStore(database), QueueInspector(broker, node.url))
        yield Installation(gateway, admin, broker, reports, check)


@pytest.fixture
async def tidings(installation):
    """An installation without notifications, messages, workers or an earlier check."""
    await installation.table.execute("delete from notifications; delete from broker.message")
    await installation.reports.withdraw("worker")
    await installation.requeue(checks=1)
    return installation


@pytest.mark.parametrize("status", ["queued", "retrying", "parked"])
async def test_lost_message_is_requeued_once(tidings, status):
    """The second check requeues an overdue notification, even while other messages are delayed."""
    lost = await tidings.add(status)
    await tidings.add("sent")
    async with tidings.worker():
        await tidings.delay_a_message()
        assert (await tidings.diagnose()).severity == "error"
        assert await tidings.requeue(checks=1) == set()
        assert await tidings.requeue(checks=1) == {lost}
        await tidings.gateway.drain()
        assert await tidings.judge() == ("ok", set())
    assert await tidings.table.fetchval("select count(*) from broker.message where id = $1", str(lost)) == 1


@pytest.mark.parametrize("status", ["retrying", "parked"])
async def test_later_attempt_is_not_requeued_early(tidings, status):
    """The doctor warns about it, unless the queue has delayed messages."""
    await tidings.add(status, minutes=60)
    async with tidings.worker():
        assert await tidings.judge() == ("warning", set())
        await tidings.delay_a_message()
        assert await tidings.judge() == ("ok", set())


async def test_messages_that_a_worker_holds_are_not_lost(tidings):
    """With a slow or paused provider, only notifications before the worker's oldest one are requeued."""
    lost, held, _ = sorted([await tidings.add() for _ in range(3)])
    async with tidings.worker():
        await tidings.report_held(held)
        assert await tidings.judge() == ("error", {lost})
        assert (await tidings.diagnose()).severity == "unknown"


@pytest.mark.parametrize("held_first", [True, False])
async def test_both_checks_must_find_the_loss(tidings, held_first):
    """A message that a worker has just received or finished is not requeued."""
    moving = await tidings.add()
    async with tidings.worker():
        for is_held in (held_first, not held_first):
            await tidings.report_held(moving if is_held else None)
            assert await tidings.requeue(checks=1) == set()


async def test_worker_without_a_report_may_hold_messages(tidings):
    """Nothing is requeued beside a worker of an earlier release, or one that cannot reach Redis."""
    await tidings.add()
    async with tidings.worker():
        await tidings.reports.put("worker", HeldMessages())
        assert await tidings.judge() == ("unknown", set())
        await tidings.reports.withdraw("worker")
        assert await tidings.judge() == ("unknown", set())


@pytest.mark.parametrize("queue", [STATUS_QUEUE, FAILED_QUEUE])
async def test_unread_reports_prevent_requeueing(tidings, queue):
    """The notification may be finished already."""
    await tidings.add()
    await tidings.broker.publish(queue, [Message("1", b"{}")])
    async with tidings.worker():
        assert await tidings.judge() == ("unknown", set())


async def test_nothing_is_requeued_without_workers(tidings):
    """The finding names the queue and `tidings requeue`. With a backlog, the doctor cannot tell."""
    await tidings.add()
    await tidings.add()
    found = await tidings.diagnose()
    assert "at least 2 for email.queue" in found.detail
    assert "tidings requeue" in found.remedy
    assert await tidings.judge() == ("error", set())
    await tidings.broker.publish(QUEUE, [Message("1", b"{}")])
    assert await tidings.judge() == ("unknown", set())


async def test_hold_of_the_previous_release(tidings):
    """The end of such a hold is unknown, so its message is only lost if none is delayed."""
    lost = await tidings.add("parked")
    await tidings.table.execute("update notifications set expected_at = null")
    async with tidings.worker():
        await tidings.delay_a_message()
        assert await tidings.judge() == ("unknown", set())
        await tidings.table.execute("delete from broker.message")
        assert await tidings.judge() == ("error", {lost})


@pytest.mark.parametrize("is_restored", [False, True])
async def test_old_and_restored_notifications_need_the_command(tidings, settings, is_restored):
    """They may have been sent without a trace in the ledger, so the operator decides."""
    environ = {"TIDINGS_GATEWAY_DATABASE_URL": settings.database_url}
    lost = await tidings.add(minutes=-10 if is_restored else -24 * 60)
    if is_restored:
        await run_command("after-restore", env=environ)
    async with tidings.worker():
        assert await tidings.judge() == ("error", set())
        assert (await tidings.diagnose()).remedy.startswith("Run `tidings requeue`")
        await run_command("requeue", env=environ)
        assert await tidings.judge() == ("ok", {lost})


async def test_each_hold_moves_the_expected_time(tidings, open_gateway, workers):
    """The timeline only has the first hold, but the latest one decides when the message is overdue."""
    parked = step(await tidings.add(), Status.PARKED, reason=Reason.PROVIDER_UNAVAILABLE)

    async def hold_until(end):
        await workers.report([msgspec.structs.replace(parked, next_attempt_at=end)])
        await eventually(lambda: tidings.table.fetchval("select expected_at = $1 from notifications", end))

    async with open_gateway(background=True):
        await hold_until(now() + timedelta(hours=1))
        await hold_until(now() + timedelta(hours=2))
