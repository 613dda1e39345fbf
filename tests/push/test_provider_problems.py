"""The push service when a provider has problems. Each test has its own service."""

from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Any
from uuid import uuid4

import pytest

from push.conftest import MAX_ATTEMPTS
from push.outside import end_of, misbehave, publish, pushes_to, tokens_of
from simulator.running import Simulator
from support.reports import Reports
from support.world import World
from tidings.contracts.codes import Reason, Status
from tidings.kit.broker.port import Broker
from tidings.push.app import open_app
from tidings.push.settings import PushSettings

pytestmark = pytest.mark.usefixtures("worker")


@pytest.fixture(autouse=True)
async def worker(settings: PushSettings, simulator: Simulator) -> AsyncIterator[None]:
    """A push service with closed breakers."""
    del simulator  # without faults before the service starts
    async with open_app(settings):
        yield


@pytest.mark.parametrize(
    ("fault", "then"),
    [
        ({"status": 403}, Status.RETRYING),
        ({"status": 401, "error": "THIRD_PARTY_AUTH_ERROR"}, Status.RETRYING),
        ({"status": 401}, Status.PARKED),
    ],
)
async def test_provider_errors_remove_no_device(
    *,
    broker: Broker,
    reports: Reports,
    world: World,
    simulator: Simulator,
    user_id: str,
    token: str,
    fault: dict[str, Any],
    then: Status,
) -> None:
    """Errors of one device are retried, and those of our key park the message. Every device stays."""
    await misbehave(simulator, {**fault, "match": token})
    message = await publish(broker, user_id)
    waiting = await reports.next_of(message.notification_id)
    assert (waiting.status, waiting.reason, waiting.attempt) == (then, Reason.CREDENTIAL_REFUSED, 1)
    assert await tokens_of(world, user_id) == [token]


async def test_delay_requested_by_google_is_used(
    broker: Broker, reports: Reports, simulator: Simulator, user_id: str, token: str
) -> None:
    """After a 503 with Retry-After, the next attempt comes no earlier, and succeeds."""
    await misbehave(simulator, {"status": 503, "retry_after": 1, "times": 1, "match": token})
    message = await publish(broker, user_id)
    end = await end_of(reports, message)
    waiting, *_ = reports.of(message.notification_id)
    assert (waiting.status, waiting.reason) == (Status.RETRYING, Reason.PROVIDER_UNAVAILABLE)
    assert waiting.next_attempt_at is not None
    assert waiting.next_attempt_at >= waiting.at + timedelta(seconds=1)
    assert (end.status, end.attempt) == (Status.SENT, 2)
    assert end.at >= waiting.next_attempt_at
    assert len(await pushes_to(simulator, token)) == 1


async def test_exhausted_retries_end_in_dead_letter(
    broker: Broker, reports: Reports, simulator: Simulator, user_id: str, token: str
) -> None:
    """If FCM keeps failing, it is called as often as configured."""
    await misbehave(simulator, {"status": 500, "match": token})
    message = await publish(broker, user_id)
    await end_of(reports, message)
    assert reports.steps(message.notification_id) == [
        *((Status.RETRYING, attempt) for attempt in range(1, MAX_ATTEMPTS)),
        (Status.DEAD_LETTERED, MAX_ATTEMPTS),
    ]


async def test_push_without_response_is_retried(
    broker: Broker, reports: Reports, simulator: Simulator, user_id: str, token: str
) -> None:
    """The retry has the same tag, so the device shows one notification."""
    await misbehave(simulator, {"drop_response": True, "times": 1, "match": token})
    message = await publish(broker, user_id)
    end = await end_of(reports, message)
    unknown, *_ = reports.of(message.notification_id)
    tags = {push["message"]["android"]["notification"]["tag"] for push in await pushes_to(simulator, token)}
    assert (unknown.status, unknown.reason) == (Status.RETRYING, Reason.OUTCOME_UNKNOWN)
    assert (end.status, end.attempt) == (Status.SENT, 2)
    assert tags == {str(message.notification_id)}


async def test_failed_device_does_not_repeat_push_to_others(
    *, broker: Broker, reports: Reports, world: World, simulator: Simulator, user_id: str, token: str
) -> None:
    """If one device has the notification, the retry for another one does not repeat it there."""
    other = f"other-{uuid4()}"
    await world.add_device(user_id, other)
    await misbehave(simulator, {"status": 503, "match": other})
    end = await end_of(reports, await publish(broker, user_id))
    assert end.status is Status.SENT
    assert len(await pushes_to(simulator, token)) == 1
