"""The push service: receipts, which Expo returns minutes after its tickets."""

from collections.abc import AsyncIterator
from datetime import timedelta
from functools import partial
from uuid import UUID, uuid4

import msgspec
import pytest

from push.expo import add_expo, asking_at_once, receipts
from push.outside import end_of, misbehave_as, publish, pushes_to, tokens_of
from push.ways import Outside
from simulator.running import Simulator
from support.metrics import sample
from support.polling import eventually
from support.reports import Reports
from support.world import World
from tidings.contracts.codes import Reason, Status
from tidings.contracts.push import PushTicket, TakenPush, TicketReport
from tidings.contracts.queues import TICKETS_QUEUE
from tidings.kit.broker.port import Broker, Message
from tidings.kit.ids import now
from tidings.push.app import open_app
from tidings.push.settings import PushSettings


@pytest.fixture(scope="module")
def asking(
    settings: PushSettings, outside: Outside, tmp_path_factory: pytest.TempPathFactory
) -> PushSettings:
    """A push service with FCM and Expo, which requests receipts immediately."""
    return asking_at_once(settings, outside, tmp_path_factory.mktemp("providers"))


@pytest.fixture(scope="module")
async def worker(asking: PushSettings) -> AsyncIterator[None]:
    """The push service that most of the tests share."""
    async with open_app(asking):
        yield


@pytest.mark.usefixtures("worker")
@pytest.mark.parametrize(
    ("inside", "status", "reason", "devices"),
    [
        ("x", Status.SENT, None, 1),
        ("later-dead", Status.BOUNCED, Reason.RECIPIENT_REFUSED, 0),
        ("later-mismatch", Status.BOUNCED, Reason.CREDENTIAL_REFUSED, 1),
    ],
)
async def test_receipt_determines_outcome(
    *,
    broker: Broker,
    reports: Reports,
    world: World,
    inside: str,
    status: Status,
    reason: Reason | None,
    devices: int,
) -> None:
    """A success leaves the push sent. An error makes it bounced, and a dead device is removed."""
    user_id = await world.add_user()
    await add_expo(world, user_id, inside)
    message = await publish(broker, user_id)
    end = await end_of(reports, message)
    (receipt,) = await receipts(reports, message)
    assert (end.status, receipt.status, receipt.reason) == (Status.SENT, status, reason)
    assert (receipt.provider, receipt.provider_ref, receipt.target) == ("expo", end.provider_ref, None)
    assert receipt.detail
    assert len(await tokens_of(world, user_id)) == devices


@pytest.mark.usefixtures("worker")
@pytest.mark.parametrize(
    ("inside", "fields", "status", "pushes"),
    [
        pytest.param("later-once-rate", {}, Status.SENT, 2, id="once"),
        pytest.param("later-rate", {}, Status.BOUNCED, 5, id="always"),
        pytest.param(
            "later-once-rate", {"secrets": [["variables", "name"]]}, Status.BOUNCED, 1, id="secrets"
        ),
    ],
)
async def test_throttled_push_is_retried(
    *, broker: Broker, reports: Reports, world: World, simulator: Simulator, inside, fields, status, pushes
) -> None:
    """Only the throttled device gets it again, with a step for each retry. Secrets are not kept for that."""
    user_id = await world.add_user()
    device, _ = await add_expo(world, user_id, inside), await add_expo(world, user_id, "x")
    message = await publish(broker, user_id, **fields)
    (receipt,) = [one for one in await receipts(reports, message, 2) if one.target == device]
    assert receipt.status is status
    tokens = sorted(await tokens_of(world, user_id))
    assert [len(await pushes_to(simulator, token)) for token in tokens] == [pushes, 1]
    retries = [one for one in reports.of(message.notification_id) if one.status is Status.RETRYING]
    assert {(one.attempt, one.target) for one in retries} == {(number, device) for number in range(1, pushes)}


@pytest.mark.usefixtures("worker")
async def test_throttled_push_is_not_retried_after_an_opt_out(
    broker: Broker, reports: Reports, world: World, simulator: Simulator
) -> None:
    """A retry passes the checks of a first send. If one stops it, the push bounces with both reasons."""
    user_id = await world.add_user()
    await add_expo(world, user_id, "later-once-rate")
    await misbehave_as(simulator, "expo_receipts", status=503, retry_after=1)
    message = await publish(broker, user_id)
    await end_of(reports, message)
    preferences = {"push": False}
    (await world.users.http.put(f"/users/{user_id}/preferences", json=preferences)).raise_for_status()
    (await simulator.http.delete("/api/faults")).raise_for_status()
    (receipt,) = await receipts(reports, message)
    assert (receipt.status, receipt.reason) == (Status.BOUNCED, Reason.PROVIDER_THROTTLED)
    assert "[no retry: " in receipt.detail
    assert len(await pushes_to(simulator, *await tokens_of(world, user_id))) == 1


@pytest.mark.usefixtures("worker")
async def test_late_receipt_is_requested_again(broker: Broker, reports: Reports, world: World) -> None:
    """Only missing receipts are requested again."""
    user_id = await world.add_user()
    late, early = await add_expo(world, user_id, "later-second"), await add_expo(world, user_id, "x")
    message = await publish(broker, user_id)
    first, second = await receipts(reports, message, 2)
    assert (first.target, second.target) == (early, late)
    assert (first.status, second.status) == (Status.SENT, Status.SENT)


@pytest.mark.usefixtures("worker")
async def test_bounce_on_one_of_two_devices(
    broker: Broker, reports: Reports, world: World, user_id: str
) -> None:
    """The step names the device. The notification stays sent, because another device has it."""
    dead = await add_expo(world, user_id, "later-dead")
    message = await publish(broker, user_id)
    assert (await end_of(reports, message)).status is Status.SENT
    (receipt,) = await receipts(reports, message)
    assert (receipt.status, receipt.target) == (Status.BOUNCED, dead)


@pytest.mark.usefixtures("worker")
async def test_bounce_on_every_device(broker: Broker, reports: Reports, world: World) -> None:
    """When no device has the notification, it bounces, even if the receipts arrive separately."""
    user_id = await world.add_user()
    devices = {await add_expo(world, user_id, inside) for inside in ("later-mismatch", "later-second-dead")}
    steps = await receipts(reports, await publish(broker, user_id), 3)
    assert {event.target for event in steps} == {*devices, None}
    assert {event.status for event in steps} == {Status.BOUNCED}


@pytest.mark.usefixtures("worker")
async def test_device_registered_after_push_stays(
    broker: Broker, reports: Reports, world: World, simulator: Simulator
) -> None:
    """A receipt is about the push, so a device that was registered again since then is kept."""
    user_id, token = await world.add_user(), f"ExponentPushToken[later-dead-{uuid4()}]"
    register = {"provider": "expo", "token": token}
    await world.users.add(f"/users/{user_id}/tokens", register)
    await misbehave_as(simulator, "expo_receipts", status=503, retry_after=1)
    message = await publish(broker, user_id)
    await end_of(reports, message)
    await world.users.add(f"/users/{user_id}/tokens", register)
    (await simulator.http.delete("/api/faults")).raise_for_status()
    (receipt,) = await receipts(reports, message)
    assert receipt.status is Status.BOUNCED
    assert await tokens_of(world, user_id) == [token]


@pytest.mark.usefixtures("worker")
async def test_missing_receipt_is_abandoned(broker: Broker) -> None:
    """After half a day, an unknown ticket is no longer requested, but counted."""
    missing = partial(sample, "tidings_push_receipts_total", outcome="missing", provider="expo")
    before = missing()
    ticket = PushTicket(id="unknown", provider="expo", device_id=uuid4(), at=now() - timedelta(hours=13))
    push = TakenPush(notification_id=uuid4(), user_id=UUID(int=1), tickets=[ticket], devices=1)
    body = msgspec.json.encode(TicketReport(ask_at=now(), pushes=[push]))
    await broker.publish(TICKETS_QUEUE, [Message(str(uuid4()), body)])
    await eventually(lambda: missing() == before + 1)


@pytest.mark.usefixtures("worker")
async def test_malformed_tickets_are_dead_lettered(broker: Broker, reports: Reports) -> None:
    """A message that cannot be read is kept in the failed queue, with the reason."""
    message_id = str(uuid4())
    await broker.publish(TICKETS_QUEUE, [Message(message_id, b'{"schema": 1}')])
    await eventually(lambda: bool(reports.dead_letters[message_id]))
    (letter,) = reports.dead_letters[message_id]
    assert letter.headers["x-reason"] == Reason.MALFORMED_MESSAGE
