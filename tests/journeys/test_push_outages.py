"""During outages of push providers, no push notification is lost or finished twice."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import httpx
import pytest

from journeys.devices import devices_of, person_with, phone, tablet
from journeys.ledger_of_all import Counts, accept_many, accept_steadily, counted, ends_of, pushes
from journeys.test_email_outages import API_DOWN, RELAY_DOWN, TWO_WAYS
from support.polling import eventually
from support.stack import Stack

pytestmark = pytest.mark.journey

MANY = 30

FCM_DOWN = {"provider": "fcm", "status": 503}


@pytest.fixture
def world(real_world: Stack) -> Stack:
    """The system on real servers."""
    return real_world


@pytest.fixture
async def new_worker_afterwards(world: Stack) -> AsyncIterator[None]:
    """The next test gets a new worker, which has paused no provider."""
    yield
    await world.restart("push")


@pytest.fixture
async def owner(world: Stack) -> str:
    """A user with one phone."""
    return await person_with(world, phone())


def assert_all_arrived(counts: Counts, *, duplicates: int = 0) -> None:
    """Check that each was sent and has one final state, and that no other copies arrived."""
    assert counts.settled == {"sent": counts.accepted}
    assert (counts.settled_twice, counts.missing) == (0, 0)
    assert counts.duplicates <= duplicates


async def test_one_of_two_firebase_projects_down(world: Stack, owner: str) -> None:
    """Every push notification is sent once, through the other project."""
    ids = await accept_many(world, MANY, channel="push", user_id=owner, priority="critical")
    assert_all_arrived(await counted(world, ids, arrivals=pushes))
    (end,) = ends_of(await world.notification(ids[-1]))
    assert end["provider"] == "firebase"


@pytest.mark.usefixtures("new_worker_afterwards")
async def test_push_providers_with_rate_limit(world: Stack, owner: str) -> None:
    """After a 429, with or without `Retry-After`, providers are paused. Then everything is sent."""
    traveller = await person_with(world, tablet())
    await world.faults(
        {"provider": "fcm", "status": 429, "retry_after": 2, "times": 1},
        {"provider": "expo", "status": 429, "times": 1},
    )
    both = await asyncio.gather(
        accept_many(world, MANY, channel="push", user_id=owner),
        accept_many(world, MANY, channel="push", user_id=traveller),
    )
    assert_all_arrived(await counted(world, [*both[0], *both[1]], arrivals=pushes))
    assert await fired(world) == [1, 1]


@pytest.mark.usefixtures("new_worker_afterwards")
async def test_unreadable_responses(world: Stack, owner: str) -> None:
    """After malformed JSON or a response that is too slow, only those notifications are sent again."""
    await world.faults(
        {"provider": "fcm", "malformed_answer": True, "times": 3},
        {"provider": "fcm", "slow_answer_s": 60, "times": 3},
    )
    ids = await accept_many(world, MANY, channel="push", user_id=owner)
    assert_all_arrived(await counted(world, ids, arrivals=pushes), duplicates=6)
    assert await fired(world) == [3, 3]


@pytest.mark.usefixtures("new_worker_afterwards")
async def test_token_endpoint_down(world: Stack, owner: str) -> None:
    """Without an access token, nothing is sent. Afterwards, every push notification is sent once."""
    await world.faults({"provider": "google_token", "status": 503})
    world.kill("push")  # the next worker starts without a token
    ids = await accept_many(world, MANY, channel="push", user_id=owner)
    await eventually(lambda: has_fired(world))
    assert await world.pushes() == []
    await world.faults()
    assert_all_arrived(await counted(world, ids, arrivals=pushes))


@pytest.mark.parametrize("devices", [100, pytest.param(500, marks=pytest.mark.long)])
async def test_none_one_and_many_devices(world: Stack, devices: int) -> None:
    """If half of the devices are unregistered, they are reported and removed; the others get one message."""
    alive = [phone() for _ in range(devices // 2)]
    dead = [phone("unregistered") for _ in range(devices // 2)]
    single = phone()
    nobody, one = await person_with(world), await person_with(world, single)
    many = await person_with(world, *alive, *dead)
    assert len(await devices_of(world, many)) == devices
    ids = [await world.accept("push", user_id=user_id) for user_id in (nobody, one, many)]
    counts = await counted(world, ids, arrivals=pushes)
    assert counts.settled == {"failed": 1, "sent": 2}
    assert (counts.settled_twice, counts.missing, counts.duplicates) == (0, 1, 0)
    unreached = await world.notification(ids[0])
    assert unreached["reason"] == "no_push_token"
    ends = {("sent", None): len(alive), ("failed", "recipient_refused"): len(dead)}

    async def all_are_reported() -> bool:
        return ends_by_device(await world.notification(ids[2])) == ends

    await eventually(all_are_reported)  # a report contains up to 100 steps, so there are several
    arrived = [push["token"] for push in await world.pushes()]
    left = [device["token"] for device in await devices_of(world, many)]
    assert sorted(left) == sorted(device["token"] for device in alive)
    assert sorted(arrived) == sorted([*left, single["token"]])


def ends_by_device(notification: dict[str, Any]) -> Counter[tuple[str, str | None]]:
    """The number of devices by outcome and reason."""
    return Counter(
        (step["status"], step["reason"]) for step in notification["timeline"] if step["target"] is not None
    )


async def test_sandbox_devices(world: Stack, owner: str) -> None:
    """A test key's push reaches no provider. Sandbox devices behave as they are named."""
    magic = {"provider": "fcm", "token": "tidings-sandbox-dead"}
    trial = {"Authorization": f"Bearer {world.ready['test_api_key']}"}
    tried = await world.http.post(
        f"{world.gateway}/v1/notifications", json=world.request("push", user_id=owner), headers=trial
    )
    assert tried.status_code == httpx.codes.ACCEPTED, tried.text
    magician = await person_with(world, magic)
    refused = await world.wait_settled(await world.accept("push", user_id=magician))
    url = f"{world.gateway}/v1/notifications/{tried.json()['id']}"

    async def settled() -> bool:
        return bool((await world.http.get(url, headers=trial)).json()["settled"])

    await eventually(settled)
    (end,) = ends_of((await world.http.get(url, headers=trial)).json())
    assert (end["status"], end["provider"]) == ("sent", "sandbox")
    assert (refused["status"], refused["reason"]) == ("failed", "recipient_refused")
    assert await devices_of(world, magician) == []
    assert await world.pushes() == []


@pytest.mark.usefixtures("new_worker_afterwards")
async def test_outage_of_fcm(world: Stack, owner: str) -> None:
    """While new push notifications arrive, all wait and are sent once afterwards."""
    await world.faults(FCM_DOWN)
    ids = await accept_steadily(world, channel="push", user_id=owner)
    await world.faults()
    assert_all_arrived(await counted(world, ids, arrivals=pushes))


@pytest.mark.long
@pytest.mark.usefixtures("new_worker_afterwards")
async def test_outage_of_fcm_and_email_for_a_minute(world: Stack, owner: str) -> None:
    """While new notifications arrive on both channels, hundreds wait and are sent once afterwards."""
    await world.faults(FCM_DOWN, API_DOWN, RELAY_DOWN)
    steadily = partial(accept_steadily, world, seconds=60)
    pushed, emailed = await asyncio.gather(
        steadily(channel="push", user_id=owner), steadily(priority=TWO_WAYS)
    )
    await world.faults()
    assert_all_arrived(await counted(world, pushed, arrivals=pushes))
    assert_all_arrived(await counted(world, emailed))
    await world.restart("email")


async def fired(world: Stack) -> list[int]:
    """How often each active fault has occurred."""
    report = (await world.http.get(f"{world.simulator}/api/faults")).json()
    return [entry["fired"] for entry in report["faults"]]


async def has_fired(world: Stack) -> bool:
    """Whether any fault has occurred."""
    return any(await fired(world))
