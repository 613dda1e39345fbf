"""The Web Push provider: encryption for a browser, and signatures for its push service."""

import asyncio
import base64
from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import http_ece
import jwt
import msgspec
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, generate_private_key
from hypothesis import given, settings
from hypothesis import strategies as st

from push.outside import misbehave_as, pushes_to
from push.ways import VAPID_KEYS, Outside, Way, device, open_way
from simulator.running import Simulator
from support.outbound_messages import new_message, parcel_of
from support.ports import free_port
from tidings.contracts.codes import Channel, ErrorOwner
from tidings.contracts.push import RenderedAction, RenderedPush, StoredManner
from tidings.delivery.outcome import ProviderAccepted, Refused
from tidings.kit.ids import now
from tidings.kit.security.signed_links import as_text
from tidings.kit.settings import SettingsError
from tidings.push.outbound_message import MAX_TTL_SECONDS
from tidings.push.providers.webpush.encryption import (
    MAX_PLAINTEXT_BYTES,
    encrypt,
    encrypt_with,
    read_receiver,
)
from tidings.push.providers.webpush.keys import (
    Vapid,
    from_base64url,
    make_vapid_keys,
    public_point,
    read_private_key,
)
from tidings.push.providers.webpush.provider import payload

BROWSER_KEY = generate_private_key(SECP256R1())
BROWSER_SECRET = b"0123456789abcdef"
RECEIVER = read_receiver(as_text(public_point(BROWSER_KEY.public_key())), as_text(BROWSER_SECRET))


@pytest.fixture
async def way(outside: Outside) -> AsyncIterator[Way]:
    async with open_way("webpush", outside) as way:
        yield way


def test_webpush_example_of_standard() -> None:
    """The values of RFC 8291, appendix A, give exactly the body printed there."""
    receiver = read_receiver(
        "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
        "BTBZMqHH6r4Tts7J_aSIgg",
    )
    ephemeral = read_private_key("yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw")
    salt = from_base64url("DGv6ra1nlYgDCS1FRnbzlw")
    body = encrypt_with(b"When I grow up, I want to be a watermelon", receiver, ephemeral, salt)
    assert as_text(body) == (
        "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6Tlz"
        "AC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
    )


@given(st.binary(min_size=1, max_size=MAX_PLAINTEXT_BYTES))
@settings(max_examples=20)
def test_browser_decrypts_webpush(plaintext: bytes) -> None:
    """Every message fits into one record, and the browser's keys decrypt it."""
    body = encrypt(plaintext, RECEIVER)
    assert len(body) <= 4096
    found = http_ece.decrypt(body, private_key=BROWSER_KEY, auth_secret=BROWSER_SECRET)
    assert found == plaintext


def test_each_webpush_message_has_its_own_keys() -> None:
    """The same text, sent twice, shares neither salt nor key nor any pattern."""
    one, other = (encrypt(b"same", RECEIVER) for _ in range(2))
    assert one[:16] != other[:16]
    assert one[21:86] != other[21:86]
    assert one[86:] != other[86:]


def test_size_limit_of_webpush_message() -> None:
    """3,993 bytes fill a body of 4,096. One more is rejected."""
    assert len(encrypt(b"x" * MAX_PLAINTEXT_BYTES, RECEIVER)) == 4096
    with pytest.raises(ValueError, match="3994 bytes"):
        encrypt(b"x" * (MAX_PLAINTEXT_BYTES + 1), RECEIVER)


async def test_webpush_payload_for_service_worker(way: Way, simulator: Simulator) -> None:
    """The browser gets every field of the content, except those without a value."""
    browser, message = await way.device(), new_message(Channel.PUSH)
    content = RenderedPush(
        title="Grüße",
        body="Da",
        image="https://e.example/i.png",
        link="https://e.example/7",
        badge=0,
        actions=[RenderedAction(id="open", title="Öffnen")],
        data={"order": "7"},
        manner=StoredManner(silent=True, urgency="low"),
    )
    assert isinstance(await way.send(content, to=browser, message=message), ProviderAccepted)
    (push,) = await pushes_to(simulator, browser.token)
    assert push["message"]["notification"] == {
        "notification_id": str(message.notification_id),
        "title": "Grüße",
        "body": "Da",
        "image": "https://e.example/i.png",
        "link": "https://e.example/7",
        "tag": str(message.notification_id),
        "badge": 0,
        "silent": True,
        "actions": [{"id": "open", "title": "Öffnen"}],
        "data": {"order": "7"},
    }
    assert (push["message"]["ttl"], push["message"]["urgency"]) == (MAX_TTL_SECONDS, "low")


async def test_webpush_time_to_live(way: Way, simulator: Simulator) -> None:
    """It is the time until `expires_at`."""
    browser = await way.device()
    await way.send(to=browser, message=new_message(Channel.PUSH, expires_at=now() + timedelta(hours=1)))
    (push,) = await pushes_to(simulator, browser.token)
    assert 3_500 < push["message"]["ttl"] <= 3_600


async def test_webpush_time_to_live_is_never_zero(way: Way, simulator: Simulator) -> None:
    """A message that expires now gets one second, because Microsoft rejects zero."""
    browser = await way.device()
    await way.send(to=browser, message=new_message(Channel.PUSH, expires_at=now()))
    (push,) = await pushes_to(simulator, browser.token)
    assert push["message"]["ttl"] == 1


async def test_offline_browser_gets_all_pushes_without_a_collapse_key(way: Way, simulator: Simulator) -> None:
    """Of those with the same key, it gets the newest. The push service keeps only four keys."""
    browser = await way.device()
    await misbehave_as(simulator, "webpush", offline=True)
    keys = [None] * 6 + ["fifth", "orders", "a", "b", "orders", "c"]
    for number, key in enumerate(keys):
        await way.send(RenderedPush(title=str(number), collapse_key=key), to=browser)
    messages = [push["message"] for push in await pushes_to(simulator, browser.token)]
    assert len(messages) == len(keys)
    assert [one["notification"]["title"] for one in messages if one.get("discarded")] == ["7", "6"]


async def test_webpush_subscription_of_other_key(way: Way, outside: Outside) -> None:
    """A 403 because of another key is a problem for the operator, and the browser stays."""
    answer = await way.send(to=await outside.subscribe(make_vapid_keys().public))
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead, answer.provider_wide) == (ErrorOwner.CREDENTIAL, False, False)


async def test_unknown_webpush_endpoint_is_dead(way: Way, outside: Outside) -> None:
    """404 is as permanent as 410."""
    browser = await way.device()
    unknown = msgspec.structs.replace(browser, token=f"{outside.url}/webpush/nobody")
    answer = await way.send(to=unknown)
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead) == (ErrorOwner.RECIPIENT, True)


async def test_private_webpush_endpoint_is_not_called(way: Way) -> None:
    """A subscription to our own network is not called, but is not removed either."""
    browser = await way.device()
    inside = msgspec.structs.replace(browser, token="https://127.0.0.2:2/push")
    answer = await way.send(to=inside)
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead) == (ErrorOwner.RECIPIENT, False)
    assert "not a public address" in answer.detail


async def test_unreachable_push_service_is_an_outage(outside: Outside) -> None:
    """An outage of one push service does not affect the others."""
    closed = f"127.0.0.1:{free_port()}"
    async with open_way("webpush", outside, reaching=closed) as way:
        browser = await way.device()
        answer = await way.send(to=msgspec.structs.replace(browser, token=f"http://{closed}/x"))
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.provider_wide) == (ErrorOwner.OUTAGE, False)


async def test_unfinished_handshake_with_push_service(outside: Outside) -> None:
    """Nothing was sent before the end of the handshake, so the push can be repeated."""

    async def keep_silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()
        writer.close()

    silent = f"127.0.0.1:{free_port()}"
    # Connecting has half of the limit. On a busy machine too, the second push must connect in that time.
    async with (
        await asyncio.start_server(keep_silent, "127.0.0.1", int(silent.rpartition(":")[2])),
        open_way("webpush", outside, reaching=silent, seconds=3) as way,
    ):
        browser = await way.device()
        answer = await way.send(to=msgspec.structs.replace(browser, token=f"https://{silent}/x"))
        lost = await way.send(to=msgspec.structs.replace(browser, token=f"http://{silent}/x"))
    assert isinstance(answer, Refused)
    assert isinstance(lost, Refused)
    assert (answer.owner, lost.owner) == (ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS)


@pytest.mark.parametrize(
    "subscription", [None, {}, {"keys": {}}, {"keys": {"p256dh": "AAAA", "auth": "AAAA"}}, {"keys": None}]
)
async def test_invalid_webpush_keys(way: Way, subscription: dict[str, object] | None) -> None:
    """A subscription without valid keys is dead."""
    answer = await way.send(to=device("webpush", "https://push.example/1", subscription))
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead) == (ErrorOwner.RECIPIENT, True)


@pytest.mark.parametrize("endpoint", ["", "nonsense", "https://", "https://[::1", "https://push.example:x/1"])
async def test_invalid_webpush_endpoint(way: Way, endpoint: str) -> None:
    """An endpoint that is not a URL is an error of the recipient."""
    browser = await way.device()
    answer = await way.send(to=msgspec.structs.replace(browser, token=endpoint))
    assert isinstance(answer, Refused)
    assert answer.owner is ErrorOwner.RECIPIENT


def test_webpush_signature_is_reused() -> None:
    """Two endpoints of one push service share a header. Another service gets its own."""
    vapid = Vapid(read_private_key(VAPID_KEYS.private), "mailto:ops@example.com")
    one, same = vapid.header("https://push.example/1?x"), vapid.header("https://push.example/2")
    other = vapid.header("https://push.example:8443/1")
    third = vapid.header("https://Push.Example:443/3")
    assert one is same
    assert audience_of(third) == "https://push.example"
    assert audience_of(one) == "https://push.example"
    assert audience_of(other) == "https://push.example:8443"
    assert one.endswith(f", k={VAPID_KEYS.public}")


def audience_of(header: str) -> str:
    token = header.removeprefix("vapid t=").partition(",")[0]
    claims = jwt.decode(
        token,
        read_private_key(VAPID_KEYS.private).public_key(),
        algorithms=["ES256"],
        options={"verify_aud": False},
    )
    assert claims["sub"] == "mailto:ops@example.com"
    assert claims["exp"] <= (now() + timedelta(hours=24)).timestamp()
    return str(claims["aud"])


def test_formats_of_vapid_key() -> None:
    """A key from `tidings push keys` and the same key in PEM have the same public key."""
    keys = make_vapid_keys()
    key = read_private_key(f"  {keys.private}\n")
    pem = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    assert read_private_key(pem.decode()).private_numbers() == key.private_numbers()
    assert public_point(key.public_key()) == from_base64url(keys.public)
    assert keys.private not in repr(keys)


@pytest.mark.parametrize(
    "changes",
    [
        {"private_key": None},
        {"private_key_file": "also-a-file"},
        {"private_key": "AAAA"},
        {"private_key": "no base64 at all!"},
        {"private_key": "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----"},
        {"private_key": None, "private_key_file": "no/such/file"},
    ],
    ids=str,
)
async def test_unusable_vapid_key_stops_start(outside: Outside, changes: dict[str, Any]) -> None:
    """The error names the provider."""
    with pytest.raises(SettingsError, match="`webpush`"):
        async with open_way("webpush", outside, **changes):
            raise AssertionError("it started")


async def test_vapid_key_in_a_file(outside: Outside, tmp_path: Path) -> None:
    """The key may be in a file that ends with a line break."""
    file = tmp_path / "vapid.key"
    file.write_text(f"{VAPID_KEYS.private}\n")
    async with open_way("webpush", outside, private_key=None, private_key_file=str(file)) as way:
        assert isinstance(await way.send(), ProviderAccepted)


@given(body=st.text(max_size=2_000), key=st.text(max_size=100), data=st.dictionaries(st.text(), st.text()))
@settings(max_examples=20)
def test_webpush_payload_is_always_json(body: str, key: str, data: dict[str, str]) -> None:
    """Whatever a template contains, the service worker reads it unchanged."""
    content = RenderedPush(title="Hi", body=body, collapse_key=key, data=data)
    browser = device("webpush", "https://push.example/1")
    found = msgspec.json.decode(payload(parcel_of(new_message(Channel.PUSH), content, browser)))
    assert (found.get("body", ""), found.get("data", {})) == (body, data)


def test_padding_of_webpush_keys() -> None:
    """Browsers leave out the padding of keys, and some libraries add it."""
    assert from_base64url(base64.urlsafe_b64encode(b"abcd").decode()) == from_base64url("YWJjZA") == b"abcd"
