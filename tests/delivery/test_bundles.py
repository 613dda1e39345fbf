"""The email service, when several notifications share a message of RabbitMQ."""

import asyncio
import os
import signal
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from functools import partial
from uuid import UUID, uuid4

import msgspec
import pytest

from delivery.conftest import RETRY_DELAYS, NewMessage
from delivery.outside import emails_to, fault_fired, misbehave, publish
from delivery.situations import SITUATIONS
from simulator.running import Simulator
from support.polling import eventually
from support.ports import free_port
from support.rabbitmq import RabbitNode, rabbitmq_is_installed
from support.reports import Reports, collecting
from support.servers import PATIENCE, ValkeyNode
from support.serving import service_process
from support.world import World, fresh_address
from tidings.contracts.codes import Channel, Reason, Status, Verdict
from tidings.contracts.messages import DeliveryMessage, StatusEvent
from tidings.contracts.queues import topology
from tidings.contracts.users import FrequencyCap
from tidings.delivery.frequency import FrequencyCaps
from tidings.email.app import open_app
from tidings.email.settings import EmailSettings
from tidings.gateway.cancel.ledger import CancelLedger
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker
from tidings.kit.cache import open_redis

pytestmark = pytest.mark.rabbitmq

WarmUp = Callable[[], Awaitable[None]]


@pytest.fixture(scope="module")
async def rabbit() -> AsyncIterator[RabbitNode]:
    """A RabbitMQ node for these tests."""
    if not rabbitmq_is_installed():
        (pytest.fail if "CI" in os.environ else pytest.skip)("RabbitMQ is not installed")
    node = RabbitNode()
    try:
        await asyncio.to_thread(node.start)
        yield node
    finally:
        await asyncio.to_thread(node.remove)


@pytest.fixture
def settings(settings: EmailSettings, rabbit: RabbitNode) -> EmailSettings:
    """The settings of an email service on that node."""
    return msgspec.structs.replace(settings, broker_url=rabbit.url, port=free_port())


@pytest.fixture(scope="module")
async def broker(rabbit: RabbitNode) -> AsyncIterator[Broker]:
    """The queues on that node."""
    async with open_broker(rabbit.url, topology(RETRY_DELAYS), publish_limit=PATIENCE) as broker:
        yield broker


@pytest.fixture(scope="module")
async def reports(broker: Broker) -> AsyncIterator[Reports]:
    """The status events on that node."""
    async with collecting(broker) as reports:
        yield reports


@pytest.fixture
async def warm_up(broker: Broker, world: World, reports: Reports, new_message: NewMessage) -> WarmUp:
    """Shows a worker that the mail server replies quickly. It then sends the emails of a bundle together."""

    async def send_some() -> None:
        user_id = await world.add_user(email=fresh_address())
        for _ in range(3):
            message = new_message(user_id=user_id)
            await publish(broker, message)
            await reports.settled(message.notification_id)

    return send_some


@pytest.mark.usefixtures("templates")
async def test_each_notification_of_a_bundle_has_its_own_outcome(
    *,
    settings: EmailSettings,
    broker: Broker,
    world: World,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
) -> None:
    """One that is cancelled, rejected, expired, slow or impossible to render does not affect the others."""
    rejected, slow = fresh_address(), fresh_address()
    cancelled = new_message()
    expected = [
        (cancelled, (Status.CANCELLED, None)),
        (
            new_message(user_id=await world.add_user(email=rejected)),
            (Status.FAILED, Reason.RECIPIENT_REFUSED),
        ),
        (new_message(user_id=await world.add_user(email=slow)), (Status.SENT, None)),
    ]
    for situation in SITUATIONS.values():
        user_id = await world.add_user(email=fresh_address())
        if situation.arrange is not None:
            await situation.arrange(world, user_id)
        expected.append((new_message(**{"user_id": user_id, **situation.changed}), situation.ends))
    async with open_app(settings), open_redis(settings.cache_url) as redis:
        await warm_up()
        await misbehave(
            simulator, {"smtp_code": 550, "match": rejected}, {"latency_s": 2, "match": slow, "stage": "data"}
        )
        await CancelLedger(redis).bar([cancelled.notification_id])
        await publish(broker, *(message for message, _ in expected), bundled=True)
        for message, ends in expected:
            await eventually(partial(_has_ended, reports, message, ends))
    steps = {message.notification_id: reports.steps(message.notification_id) for message, _ in expected}
    assert {key: found for key, found in steps.items() if len(found) > len(set(found))} == {}


async def test_worker_killed_during_a_bundle(
    *,
    settings: EmailSettings,
    own_valkey: ValkeyNode,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
    address: str,
) -> None:
    """Another worker finishes the bundle. Only an email without a reply may be sent again, and says so."""
    # The killed worker would be missed by tests that use the same Valkey.
    settings = msgspec.structs.replace(settings, cache_url=own_valkey.url)
    messages = _with_own_names(new_message, 40)
    async with service_process("email", settings) as worker:
        await warm_up()
        hangs = {"drop_connection": True, "stage": "data", "latency_s": 600}
        await misbehave(simulator, {**hangs, "times": 1, "match": address})
        await publish(broker, *messages, bundled=True)
        await eventually(lambda: fault_fired(simulator))
        await worker.end(signal.SIGKILL)
    async with open_app(settings):
        ends = await _ends(reports, messages)
    assert {(end.status, end.attempt) for end in ends} == {(Status.SENT, 1)}
    again = [end for end in ends if "sent again" in (end.detail or "")]
    names = await _subjects(simulator, address)
    assert len(names) == 40
    assert names.total() <= 40 + len(again)


async def test_worker_stopped_during_a_bundle(
    *,
    settings: EmailSettings,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
    address: str,
) -> None:
    """It finishes the emails that it has begun, and another worker sends the others. None is sent twice."""
    messages = _with_own_names(new_message, 40)
    async with service_process("email", msgspec.structs.replace(settings, concurrency=8)) as worker:
        await warm_up()
        await misbehave(simulator, {"latency_s": 0.2, "stage": "data"})
        await publish(broker, *messages, bundled=True)
        await eventually(partial(_has_received, simulator, address, 5))
        await worker.end(signal.SIGTERM)
    assert len(await emails_to(simulator, address)) < 40
    async with open_app(settings):
        ends = await _ends(reports, messages)
    assert {(end.status, end.attempt) for end in ends} == {(Status.SENT, 1)}
    names = await _subjects(simulator, address)
    assert (len(names), names.total()) == (40, 40)


async def test_server_with_trouble_during_a_bundle(
    *,
    settings: EmailSettings,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
    address: str,
) -> None:
    """Every email is sent in the end. Only an email without a reply may be sent again."""
    messages = _with_own_names(new_message, 80)
    async with open_app(settings):
        await warm_up()
        await misbehave(
            simulator,
            {"smtp_code": 451, "stage": "data", "times": 2},
            {"smtp_code": 451, "stage": "rcpt", "times": 2},
            {"drop_after": True, "stage": "data", "times": 2},
            {"drop_connection": True, "stage": "rcpt", "times": 2},
            {"drop_response": True, "times": 1},
        )
        await publish(broker, *messages, bundled=True)
        ends = await _ends(reports, messages)
    assert {end.status for end in ends} == {Status.SENT}
    again = [end for end in ends if "sent again" in (end.detail or "")]
    names = await _subjects(simulator, address)
    assert (len(names), names.total(), len(again)) == (80, 81, 1)


async def test_email_without_an_answer_does_not_delay_its_bundle(
    *,
    settings: EmailSettings,
    own_valkey: ValkeyNode,
    broker: Broker,
    world: World,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
) -> None:
    """The others are reported while the mail server still works on one email."""
    slow = fresh_address()
    messages = [new_message() for _ in range(40)]
    held = messages[20] = new_message(user_id=await world.add_user(email=slow))
    # The killed worker would be missed by tests that use the same Valkey.
    changed = msgspec.structs.replace(settings, cache_url=own_valkey.url)
    async with service_process("email", changed) as worker:
        await warm_up()
        await misbehave(simulator, {"latency_s": 30, "match": slow, "stage": "data"})
        await publish(broker, *messages, bundled=True)
        for message in messages:
            if message is not held:
                await reports.settled(message.notification_id)
        assert reports.of(held.notification_id) == []
        await worker.end(signal.SIGKILL)


async def test_ledger_down_during_a_bundle(
    *,
    settings: EmailSettings,
    lasting_valkey: ValkeyNode,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
    address: str,
) -> None:
    """If Valkey is down for a while, every email is sent once."""
    messages = _with_own_names(new_message, 80)
    changed = msgspec.structs.replace(settings, cache_url=lasting_valkey.url, concurrency=4)
    async with open_app(changed):
        await warm_up()
        await misbehave(simulator, {"latency_s": 0.03, "stage": "data"})
        await publish(broker, *messages, bundled=True)
        await eventually(partial(_has_received, simulator, address, 5))
        await asyncio.to_thread(lasting_valkey.stop)
        await eventually(partial(_has_received, simulator, address, 50))
        await asyncio.to_thread(lasting_valkey.start)
        ends = await _ends(reports, messages)
    assert {end.status for end in ends} == {Status.SENT}
    names = await _subjects(simulator, address)
    assert (len(names), names.total()) == (80, 80)


async def test_server_that_allows_few_connections(
    *,
    settings: EmailSettings,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
    address: str,
) -> None:
    """The emails of a bundle use fewer connections then. None fails, and none is sent twice."""
    messages = _with_own_names(new_message, 80)
    limit = {"smtp_code": 451, "text": "4.7.0 Too many concurrent connections", "connections": 2}
    async with open_app(settings):
        await warm_up()
        await misbehave(simulator, {"stage": "rcpt", **limit})
        await publish(broker, *messages, bundled=True)
        ends = await _ends(reports, messages)
    assert {(end.status, end.attempt) for end in ends} == {(Status.SENT, 1)}
    names = await _subjects(simulator, address)
    assert (len(names), names.total()) == (80, 80)


async def test_worker_killed_while_the_server_is_slow(
    *,
    settings: EmailSettings,
    own_valkey: ValkeyNode,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
    address: str,
) -> None:
    """Replies are recorded as soon as they come, so another worker does not repeat those emails."""
    # The killed worker would be missed by tests that use the same Valkey.
    settings = msgspec.structs.replace(settings, cache_url=own_valkey.url)
    messages = _with_own_names(new_message, 40)
    async with service_process("email", msgspec.structs.replace(settings, concurrency=4)) as worker:
        await warm_up()
        await misbehave(simulator, {"latency_s": 0.4, "stage": "data"})
        await publish(broker, *messages, bundled=True)
        await eventually(partial(_has_received, simulator, address, 20))
        await worker.end(signal.SIGKILL)
    async with open_app(settings):
        ends = await _ends(reports, messages)
    assert {end.status for end in ends} == {Status.SENT}
    names = await _subjects(simulator, address)
    assert len(names) == 40
    assert names.total() <= 40 + 2 * 4


async def test_emails_that_leave_a_bundle_use_no_cap(
    *,
    settings: EmailSettings,
    own_valkey: ValkeyNode,
    broker: Broker,
    world: World,
    simulator: Simulator,
    new_message: NewMessage,
    warm_up: WarmUp,
) -> None:
    """If the mail server asks for a pause, the emails that wait do not count towards frequency caps."""
    # The paused provider would be seen by tests that use the same Valkey.
    settings = msgspec.structs.replace(settings, cache_url=own_valkey.url, concurrency=2)
    cap = FrequencyCap(most=1, per="day")
    users = [await world.add_user(email=fresh_address()) for _ in range(20)]
    for user_id in users:
        wishes = {"frequency_caps": [msgspec.to_builtins(cap)]}
        (await world.users.http.put(f"/users/{user_id}/preferences", json=wishes)).raise_for_status()
    messages = [new_message(user_id=user_id) for user_id in users]
    pause = {"smtp_code": 451, "stage": "data", "text": "4.7.0 Rate limit exceeded, try again in 600 seconds"}
    async with open_app(settings), open_redis(settings.cache_url) as redis:
        await warm_up()
        await misbehave(simulator, pause)
        await publish(broker, *messages, bundled=True)
        await eventually(lambda: fault_fired(simulator))

        async def has_room(user_id: str) -> bool:
            caps = FrequencyCaps(redis)
            verdict = await caps.verdict(UUID(user_id), Channel.EMAIL, uuid4(), [cap], counts=False)
            return verdict is Verdict.PASSED

        for user_id in users:
            await eventually(partial(has_room, user_id))
        for user_id in users:  # so that the workers of other tests send nothing
            (await world.users.http.delete(f"/users/{user_id}")).raise_for_status()


async def test_notification_in_two_bundles(
    *,
    settings: EmailSettings,
    broker: Broker,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    warm_up: WarmUp,
    address: str,
) -> None:
    """If the gateway publishes notifications twice, each is sent once."""
    messages = _with_own_names(new_message, 40)
    async with open_app(settings):
        await warm_up()
        await publish(broker, *messages, bundled=True)
        await publish(broker, *reversed(messages), bundled=True)
        for message in messages:
            await eventually(partial(_is_reported_twice, reports, message))
    names = await _subjects(simulator, address)
    assert (len(names), names.total()) == (40, 40)


def _is_reported_twice(reports: Reports, message: DeliveryMessage) -> bool:
    return [status for status, _ in reports.steps(message.notification_id)].count(Status.SENT) == 2


def _with_own_names(new_message: NewMessage, count: int) -> list[DeliveryMessage]:
    """Messages to the same user, each with a name of its own in the subject."""
    return [new_message(variables={"name": str(uuid4())}) for _ in range(count)]


async def _ends(reports: Reports, messages: Sequence[DeliveryMessage]) -> list[StatusEvent]:
    """The final event of each message, as soon as it has arrived."""
    return [await reports.settled(one.notification_id) for one in messages]


async def _subjects(simulator: Simulator, address: str) -> Counter[str]:
    """How often each subject has arrived at an address."""
    return Counter(email["subject"] for email in await emails_to(simulator, address))


async def _has_received(simulator: Simulator, address: str, emails: int) -> bool:
    return len(await emails_to(simulator, address)) >= emails


def _has_ended(reports: Reports, message: DeliveryMessage, ends: tuple[Status, Reason | None]) -> bool:
    return ends in [(event.status, event.reason) for event in reports.of(message.notification_id)]
