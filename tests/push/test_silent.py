"""The push service: silent push notifications under quiet hours and frequency caps."""

from datetime import timedelta
from uuid import uuid4

import pytest

from push.outside import end_of, publish
from tidings.contracts.codes import Reason, Status
from tidings.contracts.contents import MessageContent
from tidings.contracts.push import InlinePush, PushManner
from tidings.kit.ids import now
from tidings.push.app import open_app

pytestmark = pytest.mark.usefixtures("worker")


@pytest.fixture(scope="module")
async def worker(settings):
    """A push service with only FCM."""
    async with open_app(settings):
        yield


@pytest.fixture(params=["content", "template"])
def send(request, world, broker, reports, user_id):
    """Sends a push notification that expires within an hour, and returns its state and reason."""

    async def send_push(*, silent):
        if request.param == "content":
            push = InlinePush(title="Sync", manner=PushManner(silent=silent)).rendered()
            fields = {"content": MessageContent(category="general", push=push)}
        else:
            form = {"push": {"title": "Sync", "manner": {"silent": silent}}}
            fields = {"template_id": await world.add_template(f"sync-{uuid4().hex}", form)}
        message = await publish(broker, user_id, expires_at=now() + timedelta(hours=1), **fields)
        end = await end_of(reports, message)
        return end.status, end.reason

    return send_push


async def choose(world, user_id, **preferences):
    (await world.users.http.put(f"/users/{user_id}/preferences", json=preferences)).raise_for_status()


async def test_silent_push_passes_quiet_hours(world, user_id, send):
    """It is sent immediately, while a visible one cannot be sent before it expires."""
    hours = {"start": f"{now() - timedelta(hours=1):%H:%M}", "end": f"{now() + timedelta(hours=5):%H:%M}"}
    (await world.users.http.patch(f"/users/{user_id}", json={"time_zone": "UTC"})).raise_for_status()
    await choose(world, user_id, quiet_hours=[hours])
    assert await send(silent=True) == (Status.SENT, None)
    assert (await send(silent=False))[0] is Status.EXPIRED


async def test_silent_push_is_outside_the_frequency_cap(world, user_id, send):
    """It does not use up the cap, and a full cap does not stop it."""
    await choose(world, user_id, frequency_caps=[{"most": 1, "per": "day"}])
    reasons = [(await send(silent=silent))[1] for silent in (True, False, True, False)]
    assert reasons == [None, None, None, Reason.FREQUENCY_CAPPED]


async def test_silent_push_to_a_browser_is_capped(world, user_id, send):
    """A browser shows it, so it counts like any other."""
    browser = {"provider": "fcm", "token": f"browser-{uuid4()}", "platform": "web"}
    await world.users.add(f"/users/{user_id}/tokens", browser)
    await choose(world, user_id, frequency_caps=[{"most": 0, "per": "day"}])
    assert await send(silent=True) == (Status.SUPPRESSED, Reason.FREQUENCY_CAPPED)


async def test_silent_push_respects_opt_outs(world, user_id, send):
    """A user who has turned push off does not get it."""
    await choose(world, user_id, push=False)
    assert await send(silent=True) == (Status.SUPPRESSED, Reason.CHANNEL_SWITCHED_OFF)
