"""Lanes: priorities do not delay each other in the queue, in the worker or at the provider."""

import signal

from msgspec.structs import replace

from delivery.conftest import MAX_ATTEMPTS, NewMessage, Ways
from delivery.outside import emails_to, misbehave, publish, smtp, times_fired
from simulator.running import Simulator
from support.polling import eventually
from support.reports import Reports
from support.serving import service_process
from support.world import World, fresh_address
from tidings.contracts.codes import Channel, Priority, Status
from tidings.contracts.queues import work_queue
from tidings.email.app import open_app
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Broker

BULK_QUEUE = work_queue(Channel.EMAIL, Priority.BULK)
SMTP_CONNECTIONS = 20


async def test_bulk_emails_do_not_delay_other_lanes(
    *,
    ways: Ways,
    broker: Broker,
    world: World,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    address: str,
) -> None:
    """While bulk emails block all their places, normal and critical ones are sent."""
    settings = ways(smtp("patient", simulator, seconds=300))  # blocked emails must stay blocked
    settings = replace(settings, bulk_concurrency=12)
    slow = fresh_address()
    slow_user = await world.add_user(email=slow)
    bulk = [new_message(user_id=slow_user, priority=Priority.BULK) for _ in range(60)]
    others = [
        *(new_message(priority=Priority.NORMAL) for _ in range(10)),
        *(new_message(priority=Priority.CRITICAL) for _ in range(10)),
    ]
    await misbehave(simulator, {"hang": True, "match": slow})
    async with service_process("email", settings) as worker:
        await publish(broker, *bulk)
        # Beyond its places, a worker takes less than two lists.
        await eventually(lambda: _all_hang(broker, simulator, len(bulk) - 3 * settings.bulk_concurrency))
        await publish(broker, *others)
        ends = {(await reports.settled(one.notification_id)).status for one in others}
        assert ends == {Status.SENT}
        assert len(await emails_to(simulator, address)) == len(others)
        assert not any(reports.of(one.notification_id) for one in bulk)
        await misbehave(simulator)
        await worker.end(signal.SIGKILL)

    async with open_app(settings):
        assert {(await reports.settled(one.notification_id)).status for one in bulk} == {Status.SENT}
    assert len(await emails_to(simulator, slow)) == len(bulk)


async def test_retry_stays_in_its_lane(
    *,
    settings: EmailSettings,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    address: str,
) -> None:
    """On its last attempt, a critical message is still in the critical queue, as its dead letter shows."""
    message = new_message(priority=Priority.CRITICAL)
    identity = str(message.notification_id)
    await misbehave(simulator, {"smtp_code": 451, "match": address})
    async with open_app(settings):
        await publish(broker, message)
        await reports.settled(message.notification_id)
        await eventually(lambda: identity in reports.dead_letters)
    (letter,) = reports.dead_letters[identity]
    assert letter.headers["x-queue"] == work_queue(Channel.EMAIL, Priority.CRITICAL)
    assert reports.steps(message.notification_id)[-1] == (Status.DEAD_LETTERED, MAX_ATTEMPTS)


async def _all_hang(broker: Broker, simulator: Simulator, waiting: int) -> bool:
    """Whether bulk emails use all connections that they may use, and the others wait in the queue."""
    return await times_fired(simulator) == SMTP_CONNECTIONS // 2 and await broker.depth(BULK_QUEUE) > waiting
