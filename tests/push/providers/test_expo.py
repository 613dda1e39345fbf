"""The Expo provider: its requests, and the errors in tickets."""

from collections.abc import AsyncIterator
from datetime import timedelta

import pytest
from aiohttp import web

from push.answers import answering
from push.outside import pushes_to
from push.ways import Outside, Way, device, open_way
from simulator.running import Simulator
from support.outbound_messages import new_message
from tidings.contracts.codes import Channel, ErrorOwner
from tidings.contracts.push import RenderedPush, StoredManner
from tidings.delivery.outcome import ProviderAccepted, Refused
from tidings.kit.ids import now
from tidings.push.outbound_message import MAX_TTL_SECONDS


@pytest.fixture
async def way(outside: Outside) -> AsyncIterator[Way]:
    async with open_way("expo", outside) as way:
        yield way


async def test_expo_request_matches_documentation(way: Way, simulator: Simulator) -> None:
    """Each field has the documented name."""
    target, message = await way.device(), new_message(Channel.PUSH)
    content = RenderedPush(
        title="Grüße",
        body="Da",
        image="https://e.example/i.png",
        badge=3,
        data={"order": "7"},
        manner=StoredManner(sound="default", urgency="high", android_channel="orders"),
    )
    assert isinstance(await way.send(content, to=target, message=message), ProviderAccepted)
    (push,) = await pushes_to(simulator, target.token)
    assert push["message"].pop("data")["order"] == "7"
    assert push["message"] == {
        "to": target.token,
        "title": "Grüße",
        "body": "Da",
        "sound": "default",
        "channelId": "orders",
        "badge": 3,
        "ttl": MAX_TTL_SECONDS,
        "priority": "high",
        "interruptionLevel": "time-sensitive",
        "richContent": {"image": "https://e.example/i.png"},
        "mutableContent": True,
        "tag": str(message.notification_id),
    }


async def test_expo_collapse_key_replaces_notification(way: Way, simulator: Simulator) -> None:
    """It works on every platform. Without one, a repeated push is still shown once on Android."""
    target = await way.device()
    for key in ("orders", None):
        await way.send(RenderedPush(title="Hi", collapse_key=key), to=target)
    alone, keyed = [push["message"] for push in await pushes_to(simulator, target.token)]
    assert (keyed["tag"], keyed["collapseId"]) == ("orders", "orders")
    assert alone["tag"] == alone["data"]["notification_id"]
    assert "collapseId" not in alone


async def test_expo_time_to_live(way: Way, simulator: Simulator) -> None:
    """It is the time until `expires_at`. Without one, Expo would store nothing for Apple's devices."""
    target = await way.device()
    await way.send(to=target, message=new_message(Channel.PUSH, expires_at=now() + timedelta(hours=1)))
    (push,) = await pushes_to(simulator, target.token)
    assert 3_500 < push["message"]["ttl"] <= 3_600


@pytest.mark.parametrize(
    ("inside", "owner", "dead", "wide"),
    [
        ("dead", ErrorOwner.RECIPIENT, True, True),
        ("rate", ErrorOwner.THROTTLE, False, False),
        ("mismatch", ErrorOwner.CREDENTIAL, False, False),
        ("credentials", ErrorOwner.CREDENTIAL, False, False),
    ],
)
async def test_expo_ticket_errors_have_an_owner(
    way: Way, inside: str, owner: ErrorOwner, *, dead: bool, wide: bool
) -> None:
    """The error determines the owner, and whether it is about one device."""
    answer = await way.send(to=device("expo", f"ExponentPushToken[{inside}-0000]"))
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead, answer.provider_wide) == (owner, dead, wide)


@pytest.mark.parametrize(
    ("body", "owner"),
    [
        ({"data": {"status": "error", "message": "?", "details": {"error": "New"}}}, ErrorOwner.CONTENT),
        ({"data": {"status": "error", "message": "?"}}, ErrorOwner.CONTENT),
        ({"data": {"status": "perhaps"}}, ErrorOwner.AMBIGUOUS),
        ({"data": []}, ErrorOwner.AMBIGUOUS),
        ({}, ErrorOwner.AMBIGUOUS),
        ({"errors": [{"code": "PUSH_TOO_MANY_EXPERIENCE_IDS", "message": "?"}]}, ErrorOwner.CONTENT),
        ({"errors": [{"code": "TOO_MANY_REQUESTS", "message": "?"}]}, ErrorOwner.THROTTLE),
        ({"errors": [{"code": "UNAUTHORIZED", "message": "?"}]}, ErrorOwner.CREDENTIAL),
    ],
    ids=str,
)
async def test_other_expo_responses(outside: Outside, body: object, owner: ErrorOwner) -> None:
    """Errors of the whole request, and unexpected responses."""
    async with answering(web.json_response(body)) as url, open_way("expo", outside, url=url) as way:
        answer = await way.send()
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead) == (owner, False)


async def test_wrong_expo_access_token(outside: Outside) -> None:
    """An unknown access token is a problem for the operator."""
    async with open_way("expo", outside, access_token="another") as way:
        answer = await way.send()
    assert isinstance(answer, Refused)
    assert answer.owner is ErrorOwner.CREDENTIAL


async def test_expo_without_access_token(outside: Outside) -> None:
    """A project without enhanced security needs no access token."""
    async with open_way("expo", outside, access_token=None) as way:
        assert isinstance(await way.send(), ProviderAccepted)


@pytest.mark.parametrize(
    "token",
    ["ExponentPushToken[a]", "ExpoPushToken[a-b_c]", "01234567-89ab-cdef-0123-456789abcdef"],
)
async def test_formats_of_expo_push_tokens(outside: Outside, token: str) -> None:
    """Expo has had three formats, and all are accepted."""
    taken = web.json_response({"data": {"status": "ok", "id": "1"}})
    async with answering(taken) as url, open_way("expo", outside, url=url) as way:
        assert isinstance(await way.send(to=device("expo", token)), ProviderAccepted)
