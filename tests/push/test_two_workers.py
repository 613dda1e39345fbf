"""Two push services on one queue, with copies of the same message."""

from collections.abc import AsyncIterator
from uuid import uuid4

import msgspec
import pytest

from push.outside import pushes_to
from simulator.running import Simulator
from support.outbound_messages import new_message
from support.polling import eventually
from support.reports import Reports
from support.world import World
from tidings.contracts.codes import Channel, Status
from tidings.kit.broker.port import Broker, Message
from tidings.push.app import open_app
from tidings.push.settings import PushSettings

pytestmark = pytest.mark.usefixtures("workers")

MESSAGES = 20
COPIES = 4


@pytest.fixture(autouse=True)
async def workers(settings: PushSettings, simulator: Simulator) -> AsyncIterator[None]:
    """Two push services."""
    del simulator  # without faults before they start
    async with open_app(settings), open_app(settings):
        yield


async def test_simultaneous_copies_send_one_push(
    broker: Broker, reports: Reports, world: World, simulator: Simulator
) -> None:
    """With four copies in the queue, each device gets one push, and every report is the same."""
    tokens = [f"device-{uuid4()}" for _ in range(MESSAGES)]
    people = [await world.add_user() for _ in tokens]
    for user_id, token in zip(people, tokens, strict=True):
        await world.add_device(user_id, token)
    variables = {"name": "Ada", "link": "https://example.com/7"}
    messages = [new_message(Channel.PUSH, user_id=user_id, variables=variables) for user_id in people]
    copies = [Message(str(one.notification_id), msgspec.json.encode(one)) for one in messages] * COPIES
    await broker.publish("push.queue", copies)

    def all_ended() -> bool:
        steps = [reports.steps(message.notification_id) for message in messages]
        return all([status for status, _ in one].count(Status.SENT) >= COPIES for one in steps)

    await eventually(all_ended)
    for message in messages:
        ends = [event for event in reports.of(message.notification_id) if event.status.settled]
        assert len({(end.status, end.provider_ref, end.at) for end in ends}) == 1
    assert [len(await pushes_to(simulator, token)) for token in tokens] == [1] * MESSAGES
