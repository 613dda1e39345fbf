"""Each push provider knows in advance whether it can send a whole text."""

import pytest
from msgspec import json

from push.outside import pushes_to
from push.ways import ALL, open_way
from support.outbound_messages import new_message
from tidings.contracts.codes import Channel
from tidings.contracts.push import RenderedPush
from tidings.delivery.channel import OutboundMessage


@pytest.mark.parametrize("kind", ALL)
async def test_provider_measures_the_whole_text(outside, kind):
    """A body that the provider would shorten does not fit."""
    async with open_way(kind, outside) as way:
        device = await way.device()
        for length, expected in ((1_000, True), (5_000, False)):
            content = RenderedPush(title="News", body="x" * length)
            assert (
                way.provider.fits(OutboundMessage(new_message(Channel.PUSH), None, device, content))
                is expected
            )


@pytest.mark.parametrize(("kind", "copies"), [("expo", 2), ("fcm", 1)])
@pytest.mark.parametrize("words", ["A comment. ", "Комментарий. ", '"Yes"\n'])
async def test_room_for_what_a_relay_adds(outside, simulator, kind, copies, words):
    """Expo and FCM add fields for Apple, and Expo gives Android the texts twice."""
    async with open_way(kind, outside) as way:
        device = await way.device()
        await way.send(RenderedPush(title="News", body=words * 1_000), to=device)
    (push,) = await pushes_to(simulator, device.token)
    body = push["message"].get("notification", push["message"])["body"]
    assert 3_000 < copies * len(json.encode(body)) < 4_096 - 256


@pytest.mark.parametrize("kind", ["expo", "fcm"])
async def test_large_data_needs_no_room_for_a_relay(outside, simulator, kind):
    """A push whose data nearly fills the limit is sent with its title, because it may well fit."""
    async with open_way(kind, outside) as way:
        device = await way.device()
        await way.send(RenderedPush(title="News", data={"x": "x" * 3_800}), to=device)
    (push,) = await pushes_to(simulator, device.token)
    assert push["message"].get("notification", push["message"])["title"] == "News"
