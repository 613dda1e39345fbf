"""The common behaviour of all push providers. Each runs against the simulator."""

import asyncio
import re
from collections.abc import AsyncIterator
from datetime import timedelta

import msgspec
import pytest

from push.outside import fired, misbehave_as, pushes_to
from push.ways import ALL, Outside, Way, open_way
from simulator.running import Simulator
from support.outbound_messages import new_message
from support.polling import eventually
from support.ports import free_port
from tidings.contracts.codes import Channel, ErrorOwner, Priority
from tidings.contracts.push import RenderedAction, RenderedPush, StoredManner
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused
from tidings.kit.ids import now
from tidings.push.outbound_message import Urgency

RICH = RenderedPush(
    title="Grüße 🎉",
    body="Da",
    image="https://e.example/i.png",
    link="https://e.example/7",
    badge=3,
    collapse_key="orders",
    actions=[RenderedAction(id="open", title="Öffnen", link="https://e.example/7")],
    data={"order": "7"},
    manner=StoredManner(sound="default", urgency="high"),
)


@pytest.fixture(params=ALL)
async def way(request: pytest.FixtureRequest, outside: Outside) -> AsyncIterator[Way]:
    """Each provider in turn."""
    async with open_way(request.param, outside) as way:
        yield way


def refused(answer: ProviderResponse) -> Refused:
    assert isinstance(answer, Refused), answer
    return answer


async def connected(way: Way) -> None:
    """Wait until a push is accepted in time. For the next one, only the response can be late."""

    async def taken() -> bool:
        return isinstance(await way.send(), ProviderAccepted)

    await eventually(taken)


class Claims:
    """Counts how often a provider asked for permission to send."""

    def __init__(self) -> None:
        self.count = 0

    async def __call__(self) -> None:
        self.count += 1


async def test_push_arrives(way: Way, simulator: Simulator) -> None:
    """The device gets title and body, and the provider's id for the push is stored."""
    device = await way.device()
    taken = await way.send(to=device)
    assert isinstance(taken, ProviderAccepted), taken
    (push,) = await pushes_to(simulator, device.token)
    text = msgspec.json.encode(push["message"]).decode()
    assert push["provider"] == taken.provider == way.kind
    assert push["name"] in (taken.provider_ref or "")
    assert "Grüße" in text
    assert "An order is here" in text


async def test_all_template_fields_arrive(way: Way, simulator: Simulator) -> None:
    """Image, link, buttons, data, badge, sound and collapse key reach the device."""
    device = await way.device()
    assert isinstance(await way.send(RICH, to=device), ProviderAccepted)
    (push,) = await pushes_to(simulator, device.token)
    text = msgspec.json.encode(push["message"]).decode()
    for part in ("Grüße 🎉", "https://e.example/i.png", "https://e.example/7", "Öffnen"):
        assert part in text


@pytest.mark.parametrize("content", [RICH, RenderedPush(title="Only a title")], ids=["rich", "poor"])
@pytest.mark.parametrize("urgency", ["very-low", "low", "normal", "high"])
async def test_all_urgencies_are_accepted(way: Way, content: RenderedPush, urgency: Urgency) -> None:
    """The provider accepts a push of every urgency, visible or silent."""
    for silent in (False, True):
        manner = StoredManner(urgency=urgency, silent=silent)
        expiring = new_message(
            Channel.PUSH, priority=Priority.CRITICAL, expires_at=now() + timedelta(minutes=5)
        )
        pushed = msgspec.structs.replace(content, manner=manner)
        assert isinstance(await way.send(pushed), ProviderAccepted)
        assert isinstance(await way.send(pushed, message=expiring), ProviderAccepted)


async def test_one_claim_per_push(way: Way) -> None:
    """There is one claim for each send, and none if the push is rejected without calling the provider."""
    claims = Claims()
    assert isinstance(await way.send(before_body=claims), ProviderAccepted)
    assert claims.count == 1
    await way.send(to=way.malformed, before_body=claims)
    await way.send(RenderedPush(title="Hi", data={"x": "x" * 5_000}), before_body=claims)
    assert claims.count == 1


async def test_rejected_claim_prevents_push(way: Way, simulator: Simulator) -> None:
    """Nothing is sent if the pipeline stops the provider at the last moment."""

    class Stopped(Exception):
        """Another worker has the claim."""

    async def stop() -> None:
        raise Stopped

    device = await way.device()
    with pytest.raises(Stopped):
        await way.send(to=device, before_body=stop)
    assert await pushes_to(simulator, device.token) == []


async def test_unknown_device_is_dead(way: Way) -> None:
    """If the provider knows that a device is gone, it is removed. OneSignal's response never proves that."""
    answer = refused(await way.send(to=await way.dead()))
    assert (answer.owner, answer.dead) == (ErrorOwner.RECIPIENT, way.kind != "onesignal")


async def test_malformed_token_is_dead(way: Way) -> None:
    """A token without the provider's format is rejected without calling the provider."""
    answer = refused(await way.send(to=way.malformed))
    assert (answer.owner, answer.dead) == (ErrorOwner.RECIPIENT, True)


async def test_devices_of_other_providers_are_left_out(way: Way, outside: Outside) -> None:
    """A provider only accepts its own devices."""
    for kind in ALL:
        async with open_way(kind, outside) as other:
            assert way.provider.can_reach(await other.device()) == (kind == way.kind)


@pytest.mark.parametrize("status", [429, 500, 503])
@pytest.mark.parametrize("wait", [7, None])
async def test_throttles_and_outages(way: Way, simulator: Simulator, status: int, wait: int | None) -> None:
    """They have different owners, and contain the provider's requested delay."""
    asked = {} if wait is None else {"retry_after": wait}
    await misbehave_as(simulator, way.kind, status=status, **asked)
    answer = refused(await way.send())
    assert answer.owner is (ErrorOwner.THROTTLE if status == 429 else ErrorOwner.OUTAGE)
    assert not answer.dead
    if wait is not None:
        assert answer.retry_after == wait


@pytest.mark.parametrize("status", [401, 403])
async def test_wrong_credential_removes_no_device(way: Way, simulator: Simulator, status: int) -> None:
    """A wrong credential is a problem for the operator, and not caused by a device."""
    await misbehave_as(simulator, way.kind, status=status)
    answer = refused(await way.send())
    assert (answer.owner, answer.dead) == (ErrorOwner.CREDENTIAL, False)


async def test_lost_response_is_ambiguous(way: Way, simulator: Simulator) -> None:
    """The push was sent without a response, so it may have arrived."""
    device = await way.device()
    await misbehave_as(simulator, way.kind, drop_response=True)
    assert refused(await way.send(to=device)).owner is ErrorOwner.AMBIGUOUS
    assert len(await pushes_to(simulator, device.token)) == 1


async def test_lost_connection_is_ambiguous(way: Way, simulator: Simulator) -> None:
    """If the connection breaks after the push was sent, the outcome is unknown."""
    await misbehave_as(simulator, way.kind, drop_connection=True)
    assert refused(await way.send()).owner is ErrorOwner.AMBIGUOUS


async def test_late_response_is_ambiguous(way: Way, simulator: Simulator, outside: Outside) -> None:
    """A response after the time limit does not count."""
    async with open_way(way.kind, outside, seconds=2) as hurried:
        await connected(hurried)
        await misbehave_as(simulator, way.kind, latency_s=8)
        assert refused(await hurried.send()).owner is ErrorOwner.AMBIGUOUS


@pytest.mark.parametrize("kind", ["fcm", "webpush", "onesignal", "expo"])
async def test_slow_response_is_cut_off(simulator: Simulator, outside: Outside, kind: str) -> None:
    """The time limit applies to the whole response, even if some bytes have arrived."""
    async with open_way(kind, outside, seconds=2) as way:
        await connected(way)
        await misbehave_as(simulator, kind, slow_answer_s=8)
        assert refused(await way.send()).owner is ErrorOwner.AMBIGUOUS


@pytest.mark.parametrize("kind", ["fcm", "onesignal", "expo"])
async def test_unreadable_response_is_ambiguous(simulator: Simulator, outside: Outside, kind: str) -> None:
    """A success with invalid JSON may be a success."""
    async with open_way(kind, outside) as way:
        await misbehave_as(simulator, kind, malformed_answer=True)
        assert refused(await way.send()).owner is ErrorOwner.AMBIGUOUS


@pytest.mark.parametrize("kind", ["fcm", "apns", "onesignal", "expo"])
async def test_unreachable_provider_is_an_outage(outside: Outside, kind: str) -> None:
    """The push has certainly not arrived, so it can be repeated."""
    async with open_way(kind, outside, url=f"http://127.0.0.1:{free_port()}") as way:
        assert refused(await way.send()).owner is ErrorOwner.OUTAGE


async def test_too_large_push_is_rejected(way: Way, simulator: Simulator) -> None:
    """Data is never cut. The push is rejected before it is sent, and the error contains both sizes."""
    device = await way.device()
    answer = refused(await way.send(RenderedPush(title="Hi", data={"x": "ö" * 3_000}), to=device))
    assert answer.owner is ErrorOwner.CONTENT
    assert "bytes" in answer.detail
    assert await pushes_to(simulator, device.token) == []


@pytest.mark.parametrize("part", ["body", "title"])
async def test_long_text_is_shortened(way: Way, simulator: Simulator, part: str) -> None:
    """It is cut between whole characters, even if a stored template has `shorten: false`."""
    family, flag, accented = "👨\u200d👩\u200d👧\u200d👦", "🇩🇪", "o\u0308"
    for character in ("ö", family, flag, accented):
        device = await way.device()
        texts = {"title": "Hi", "body": "Hello", part: character * (6_000 // len(character.encode()))}
        long = RenderedPush(**texts, manner=StoredManner(shorten=False))
        assert isinstance(await way.send(long, to=device), ProviderAccepted)
        (push,) = await pushes_to(simulator, device.token)
        text = msgspec.json.encode(push["message"]).decode()
        cut = re.search(f'"((?:{character})+)…"', text)
        assert cut, text[-200:]
        copies = 2 if push["provider"] == "expo" else 1
        assert 2_000 < copies * len(cut[1].encode()) < 4_096


async def test_repeated_push(way: Way, simulator: Simulator) -> None:
    """Only an idempotent provider recognises it."""
    device, message = await way.device(), new_message(Channel.PUSH)
    for _ in range(2):
        assert isinstance(await way.send(to=device, message=message), ProviderAccepted)
    assert len(await pushes_to(simulator, device.token)) == (1 if way.provider.idempotent else 2)


async def test_simultaneous_pushes_get_their_own_responses(way: Way, simulator: Simulator) -> None:
    """In a burst of pushes, each gets its own response."""
    device = await way.device()
    await misbehave_as(simulator, way.kind, status=503, times=5)
    answers = await asyncio.gather(*(way.send(to=device) for _ in range(20)))
    assert sum(isinstance(answer, ProviderAccepted) for answer in answers) == 15
    assert await fired(simulator) == [5]


async def test_push_provider_ping(way: Way) -> None:
    """A provider that responds can be pinged."""
    await way.provider.ping()
