"""The push service: devices without a provider of their kind."""

from collections.abc import AsyncIterator
from uuid import uuid4

import pytest

from push.outside import end_of, publish, pushes_to
from push.ways import Outside
from simulator.running import Simulator
from support.reports import Reports
from support.world import World
from tidings.contracts.codes import Reason, Status, Step, Verdict
from tidings.contracts.messages import Decision
from tidings.kit.broker.port import Broker
from tidings.push.app import open_app
from tidings.push.settings import PushSettings

pytestmark = pytest.mark.usefixtures("worker")


@pytest.fixture(scope="module")
async def worker(settings: PushSettings) -> AsyncIterator[None]:
    """A push service with only FCM."""
    async with open_app(settings):
        yield


async def add_iphone(world: World, user_id: str) -> str:
    device = {"provider": "apns", "token": f"a1{uuid4().hex}{uuid4().hex}"}
    return await world.users.add(f"/users/{user_id}/tokens", device)


async def test_device_without_provider_is_reported(
    *, broker: Broker, reports: Reports, world: World, simulator: Simulator, user_id: str, token: str
) -> None:
    """The push is sent to the other device. The step of this one names the missing setting."""
    iphone = await add_iphone(world, user_id)
    message = await publish(broker, user_id)
    end = await end_of(reports, message)
    assert end.status is Status.SENT
    assert len(await pushes_to(simulator, token)) == 1
    await reports.next_of(message.notification_id, after=2)
    (step,) = [event for event in reports.of(message.notification_id) if event.target == iphone]
    assert (step.status, step.reason, step.provider) == (Status.FAILED, Reason.NO_PUSH_PROVIDER, "apns")
    assert "No `apns` provider is set up" in (step.detail or "")
    assert "TIDINGS_PUSH_PROVIDERS" in (step.detail or "")
    assert Decision(Step.ADDRESS, Verdict.SKIPPED, step.detail) in end.trace


async def test_no_device_has_a_provider(
    broker: Broker, reports: Reports, world: World, outside: Outside
) -> None:
    """The notification fails, and the detail names each missing provider and its settings."""
    user_id = await world.add_user()
    for _ in range(2):
        await add_iphone(world, user_id)
    browser = (await outside.subscribe()).subscription
    await world.users.add(f"/users/{user_id}/tokens", {"provider": "webpush", "subscription": browser})
    end = await end_of(reports, await publish(broker, user_id))
    assert (end.status, end.reason, end.provider) == (Status.FAILED, Reason.NO_PUSH_PROVIDER, None)
    detail = end.detail or ""
    assert detail.count("`apns`") == detail.count("`webpush`") == 1
    assert "set TIDINGS_PUSH_VAPID_PRIVATE_KEY" in detail
    skipped = [one.detail for one in end.trace if one.verdict == Verdict.SKIPPED and one.step == Step.ADDRESS]
    assert sorted(message or "" for message in skipped) == sorted(detail.split("; "))


async def test_step_names_single_missing_provider(broker: Broker, reports: Reports, world: World) -> None:
    """If only one kind of provider is missing, the step names it as the provider."""
    user_id = await world.add_user()
    await add_iphone(world, user_id)
    end = await end_of(reports, await publish(broker, user_id))
    assert (end.status, end.reason, end.provider) == (Status.FAILED, Reason.NO_PUSH_PROVIDER, "apns")
