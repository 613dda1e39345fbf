"""Each push provider knows in advance whether it can send a whole text."""

import pytest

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
