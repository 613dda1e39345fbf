"""The Python client follows notifications live, even if connections are lost."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing
from itertools import count
from uuid import UUID, uuid4

import pytest

from gateway.conftest import API_KEY, Workers, step
from support.ports import free_port
from support.relay import Relay, relay_to
from support.serving import serving
from support.world import World, fresh_address
from tidings.client import RemoteProblem, RemoteUnavailable, Tidings
from tidings.client.event_stream import LiveStep
from tidings.contracts.codes import Status
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings

pytestmark = [pytest.mark.background_jobs, pytest.mark.expensive]


@pytest.fixture(scope="module")
async def relayed(settings: GatewaySettings) -> AsyncIterator[tuple[str, Relay]]:
    """The URL of a gateway, and the relay in front of it."""
    port = free_port()
    async with open_app(settings) as app, serving(app, port), relay_to(port) as relayed:
        yield relayed


@pytest.fixture(scope="module")
async def tidings(relayed: tuple[str, Relay]) -> AsyncIterator[Tidings]:
    url, _ = relayed
    async with Tidings(url, API_KEY) as tidings:
        yield tidings


@pytest.fixture(scope="module")
def relay(relayed: tuple[str, Relay]) -> Relay:
    return relayed[1]


async def take(steps: AsyncGenerator[LiveStep], count: int) -> list[tuple[Status, int]]:
    found = [await anext(steps) for _ in range(count)]
    return [(one.status, one.attempt) for one in found]


async def test_following_one_over_lost_connections(tidings: Tidings, relay: Relay, workers: Workers) -> None:
    """However often the connection is lost, each event arrives once, and the last one ends the stream."""
    one, before = await workers.accept(), relay.connections
    steps = tidings.notifications.events(one)
    assert await take(steps, 2) == [(Status.ACCEPTED, 0), (Status.QUEUED, 0)]
    relay.cut()
    await workers.report([step(one, Status.RETRYING, 1)])
    assert await take(steps, 1) == [(Status.RETRYING, 1)]
    relay.cut()
    await workers.report([step(one, Status.RETRYING, 2), step(one, Status.SENT, 3)])
    assert [(found.status, found.attempt) async for found in steps] == [
        (Status.RETRYING, 2),
        (Status.SENT, 3),
    ]
    assert relay.connections - before >= 3


async def test_events_of_finished_notification(tidings: Tidings, workers: Workers) -> None:
    """Past events are returned from the start or after a given one; `follow` waits for more."""
    one = await workers.accept()
    await workers.report([step(one, Status.SENT)])
    events = [found async for found in tidings.notifications.events(one)]
    assert [found.status for found in events] == [Status.ACCEPTED, Status.QUEUED, Status.SENT]
    assert {(found.notification_id, found.template_id) for found in events} == {(one, "welcome")}
    rest = tidings.notifications.events(one, after=events[1].event_id)
    assert [found.status async for found in rest] == [Status.SENT]
    async with aclosing(tidings.notifications.events(one, follow=True, after=events[-1].event_id)) as steps:
        await workers.report([step(one, Status.DELIVERED, 0)])
        assert await take(steps, 1) == [(Status.DELIVERED, 0)]


async def test_feed_over_lost_connections(
    tidings: Tidings, relay: Relay, workers: Workers, world: World
) -> None:
    """The feed continues after the last event, without gaps, and with the same filter."""
    person = await world.add_user(email=fresh_address())
    probe, one, two = [await workers.accept(user_id=person) for _ in range(3)]
    other = await workers.accept()
    wanted = {Status.RETRYING, Status.SENT, Status.FAILED}
    async with aclosing(tidings.notifications.feed(user_id=person, status=wanted)) as steps:
        await opened(steps, workers, probe)
        relay.cut()
        await workers.report([step(other, Status.SENT), step(one, Status.PARKED), step(one, Status.SENT)])
        first = await next_but(steps, probe)
        await workers.report([step(two, Status.FAILED)])
        second = await next_but(steps, probe)
    assert [(found.notification_id, found.status) for found in (first, second)] == [
        (one, Status.SENT),
        (two, Status.FAILED),
    ]
    async with aclosing(tidings.notifications.feed(user_id=person, after=first.event_id)) as steps:
        assert (await next_but(steps, probe)).event_id == second.event_id


async def opened(steps: AsyncGenerator[LiveStep], workers: Workers, probe: UUID) -> None:
    """Report events until one arrives, because nothing else shows that the feed is open."""
    first, attempts = asyncio.ensure_future(anext(steps)), count(1)
    while not first.done():
        await workers.report([step(probe, Status.RETRYING, next(attempts))])
        await asyncio.wait([first], timeout=0.1)
    assert (await first).notification_id == probe


async def next_but(steps: AsyncGenerator[LiveStep], probe: UUID) -> LiveStep:
    while (found := await anext(steps)).notification_id == probe:
        pass
    return found


async def test_following_unknown_notification(tidings: Tidings) -> None:
    """The client raises the error and does not retry."""
    with pytest.raises(RemoteProblem) as caught:
        await anext(tidings.notifications.events(uuid4()))
    assert caught.value.code == "unknown_notification"


async def test_feed_without_gateway() -> None:
    """Without a gateway, the feed raises an error once `patience` is over."""
    async with Tidings(f"http://127.0.0.1:{free_port()}", API_KEY) as tidings:
        with pytest.raises(RemoteUnavailable):
            await anext(tidings.notifications.feed(patience=0.2))
