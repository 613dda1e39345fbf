"""The OneSignal provider: its requests, and the four formats of errors."""

from collections.abc import AsyncIterator
from datetime import timedelta
from uuid import UUID, uuid4

import pytest
from aiohttp import web

from push.answers import answering
from push.outside import misbehave_as, pushes_to
from push.ways import Outside, Way, device, open_way
from simulator.running import Simulator
from support.outbound_messages import new_message
from tidings.contracts.codes import Channel, ErrorOwner
from tidings.contracts.push import RenderedAction, RenderedPush, StoredManner
from tidings.delivery.outcome import ProviderAccepted, Refused
from tidings.kit.ids import now
from tidings.push.outbound_message import MAX_TTL_SECONDS

TOKEN = "a1b2c3d4-0000-4000-8000-000000000001"


@pytest.fixture
async def way(outside: Outside) -> AsyncIterator[Way]:
    async with open_way("onesignal", outside) as way:
        yield way


async def test_onesignal_request_matches_documentation(way: Way, simulator: Simulator) -> None:
    """Each field has its documented name, and a repeated request has the same key."""
    target, message = await way.device(), new_message(Channel.PUSH)
    content = RenderedPush(
        title="Grüße",
        body="Da",
        image="https://e.example/i.png",
        link="https://e.example/7",
        badge=3,
        collapse_key="orders",
        actions=[RenderedAction(id="open", title="Öffnen")],
        data={"order": "7"},
        manner=StoredManner(sound="chime.wav", urgency="high", android_channel="orders"),
    )
    assert isinstance(await way.send(content, to=target, message=message), ProviderAccepted)
    (push,) = await pushes_to(simulator, target.token)
    sent = push["message"]
    assert UUID(sent.pop("idempotency_key")).version == 5
    assert sent.pop("data")["order"] == "7"
    assert len(sent.pop("web_push_topic")) == 32
    assert sent == {
        "app_id": push["project"],
        "include_subscription_ids": [target.token],
        "target_channel": "push",
        "priority": 10,
        "ttl": MAX_TTL_SECONDS,
        "collapse_id": "orders",
        "headings": {"en": "Grüße"},
        "contents": {"en": "Da"},
        "url": "https://e.example/7",
        "big_picture": "https://e.example/i.png",
        "chrome_web_image": "https://e.example/i.png",
        "ios_attachments": {"image": "https://e.example/i.png"},
        "ios_badgeType": "SetTo",
        "ios_badgeCount": 3,
        "ios_sound": "chime.wav",
        "existing_android_channel_id": "orders",
        "buttons": [{"id": "open", "text": "Öffnen"}],
        "web_buttons": [{"id": "open", "text": "Öffnen", "url": "https://e.example/7"}],
    }


async def test_onesignal_gives_browsers_two_buttons(way: Way, simulator: Simulator) -> None:
    """Browsers get those of the first two actions that link to the web. A silent push has no buttons."""
    target = await way.device()
    links = {"pay": "https://e.example/pay", "cart": "shop://cart", "help": "https://e.example/help"}
    actions = [RenderedAction(id=name, title=name.title(), link=link) for name, link in links.items()]
    for manner in (StoredManner(), StoredManner(silent=True)):
        await way.send(RenderedPush(title="Hi", actions=actions, manner=manner), to=target)
    silent, shown = [push["message"] for push in await pushes_to(simulator, target.token)]
    assert shown["web_buttons"] == [{"id": "pay", "text": "Pay", "url": links["pay"]}]
    assert len(shown["buttons"]) == 3
    assert "web_buttons" not in silent


async def test_onesignal_collapse_key_replaces_notification(way: Way, simulator: Simulator) -> None:
    """Without a collapse key, no push replaces another, on phones or in browsers."""
    target, soon = await way.device(), now() + timedelta(minutes=5)
    message = new_message(Channel.PUSH, expires_at=soon)
    for key in (None, None, "orders", "orders"):
        await way.send(
            RenderedPush(title="Hi", collapse_key=key), to=target, message=None if key else message
        )
    await way.send(to=target)
    pushes = [push["message"] for push in await pushes_to(simulator, target.token)]
    assert [push.get("collapse_id") for push in pushes] == [None, "orders", "orders", None]
    topics = [push["web_push_topic"] for push in pushes]
    assert topics[1] == topics[2]
    assert len(set(topics)) == 3
    assert pushes[-1]["ttl"] <= 300


async def test_onesignal_ignores_repeated_push(way: Way, simulator: Simulator) -> None:
    """If a push is repeated after a lost response, the device gets it once."""
    target, message = await way.device(), new_message(Channel.PUSH)
    await misbehave_as(simulator, "onesignal", drop_response=True, times=1)
    lost = await way.send(to=target, message=message)
    assert isinstance(lost, Refused)
    assert lost.owner is ErrorOwner.AMBIGUOUS
    assert isinstance(await way.send(to=target, message=message), ProviderAccepted)
    assert len(await pushes_to(simulator, target.token)) == 1


async def test_onesignal_user_without_permission(way: Way) -> None:
    """A 200 with an empty id is not a success. The device stays, because users can change their mind."""
    answer = await way.send(to=device("onesignal", f"0ff0{str(uuid4())[4:]}"))
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead) == (ErrorOwner.RECIPIENT, False)
    assert "invalid_player_ids" in answer.detail


async def test_unknown_onesignal_app(outside: Outside) -> None:
    """For an unknown app, OneSignal responds with 400, and an operator has to act."""
    async with open_way("onesignal", outside, app_id=str(uuid4())) as way:
        answer = await way.send()
    assert isinstance(answer, Refused)
    assert answer.owner is ErrorOwner.CREDENTIAL
    assert "app_id not found" in answer.detail


@pytest.mark.parametrize(
    ("body", "owner"),
    [
        ({"id": "", "errors": ["All included players are not subscribed"]}, ErrorOwner.RECIPIENT),
        ({"id": "", "errors": {"invalid_player_ids": [TOKEN]}}, ErrorOwner.RECIPIENT),
        ({"id": "x", "errors": {"invalid_player_ids": [TOKEN]}}, ErrorOwner.RECIPIENT),
        ({"id": "", "errors": {"invalid_player_ids": ["another"]}}, ErrorOwner.RECIPIENT),
        ({"id": "", "errors": {"invalid_aliases": {"onesignal_id": [TOKEN]}}}, ErrorOwner.RECIPIENT),
        ({"id": "", "errors": [{"code": "x", "title": "No"}]}, ErrorOwner.RECIPIENT),
        ({"id": ""}, ErrorOwner.RECIPIENT),
        ({}, ErrorOwner.RECIPIENT),
        ([], ErrorOwner.AMBIGUOUS),
        ("yes", ErrorOwner.AMBIGUOUS),
    ],
    ids=str,
)
async def test_formats_of_onesignal_errors(outside: Outside, body: object, owner: ErrorOwner) -> None:
    """In every format, the device stays, and another app may be asked for it."""
    async with answering(web.json_response(body)) as url, open_way("onesignal", outside, url=url) as way:
        answer = await way.send(to=device("onesignal", TOKEN))
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead, answer.elsewhere) == (owner, False, owner is ErrorOwner.RECIPIENT)


async def test_early_onesignal_retry_is_ambiguous(outside: Outside) -> None:
    """409: the first request with this key is still running, so its outcome is unknown."""
    early = web.json_response({"errors": ["in progress"]}, status=409)
    async with answering(early) as url, open_way("onesignal", outside, url=url) as way:
        answer = await way.send()
    assert isinstance(answer, Refused)
    assert answer.owner is ErrorOwner.AMBIGUOUS
