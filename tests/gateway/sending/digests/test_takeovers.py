"""Events that have waited for a digest since 1.x let an external id take over their user."""

import pytest

from support.world import mark_taken_over

pytestmark = pytest.mark.expensive


async def test_earlier_events_do_not_reach_the_new_id(comments, shared_world):
    """Events for devices are left out. Emails still go to the address."""
    messages, emails = await comments.send(2, channel="push"), await comments.send(2)
    await mark_taken_over(shared_world, comments.user_id)
    await comments.close(*messages, *emails)
    assert await comments.states(*messages) == [("suppressed", "user_taken_over")] * 2
    assert await comments.listed() == [emails]
