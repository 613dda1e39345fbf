"""Digests that are too long for a chat service."""

from uuid import uuid4

import msgspec
import pytest

from support.outbound_messages import new_message
from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.messages import EventFacts
from tidings.contracts.queues import work_queue
from tidings.kit.broker.port import Message

pytestmark = [pytest.mark.usefixtures("service"), pytest.mark.expensive]

LISTING = "{% for one in events %}{{ one.variables.text }} {% endfor %}"


async def post_digest(posting, provider, length, title="{{ count }}", chat=None, **fields):
    """Post three events; returns the digest's outcome and the arrivals as text."""
    template_id, address = f"digest-{uuid4()}", posting.address(provider)
    await posting.world.add_template(template_id, {"chat": {"title": title, **(chat or {"body": LISTING})}})
    events = [{"variables": {"text": one * length}} for one in "xyz"]
    digest = {"template_id": template_id, "variables": {"count": 3, "events": events}, **fields}
    message = new_message(
        Channel.CHAT, user_id=await posting.user(provider, address), is_digest=True, **digest
    )
    queued = Message(str(message.notification_id), msgspec.json.encode(message))
    await posting.broker.publish(work_queue(Channel.CHAT, Priority.NORMAL), [queued])
    return await posting.reports.settled(message.notification_id), str(await posting.arrivals(address))


@pytest.mark.parametrize(
    ("provider", "length", "listed"),
    [
        ("slack", 1_200, "yz"),
        ("discord", 1_500, "yz"),
        ("telegram", 1_500, "yz"),
        ("teams", 5_000, "yz"),
        ("google_chat", 12_000, "yz"),
        ("webhook", 5_000, "xyz"),
    ],
)
async def test_long_digest_lists_its_newest_events(posting, provider, length, listed):
    """A title that is cut is not a reason to leave out events."""
    end, arrived = await post_digest(posting, provider, length, title="T" * 600, of_events=EventFacts())
    assert end.status is Status.SENT
    assert [one for one in "xyz" if one * length in arrived] == list(listed)


async def test_digest_in_a_field(posting):
    """A field is not cut either, so the digest lists as many events as fit into it."""
    chat = {"fields": [{"name": "Events", "value": LISTING}]}
    _, arrived = await post_digest(posting, "discord", 400, chat=chat, of_events=EventFacts())
    assert [one for one in "xyz" if one * 400 in arrived] == ["y", "z"]


async def test_digest_is_replaced_if_no_event_fits(posting):
    """If even one event is too long, nothing is posted, and the gateway sends the events singly."""
    end, arrived = await post_digest(posting, "slack", 4_000, of_events=EventFacts())
    assert (end.reason, "z" * 100 in arrived) == (Reason.DIGESTED, False)


async def test_digest_that_cannot_be_replaced_is_cut(posting):
    """The digest of an earlier release cannot be built again, so the provider shortens its text."""
    end, arrived = await post_digest(posting, "slack", 4_000)
    assert (end.status, "z" * 100 in arrived) == (Status.SENT, True)
