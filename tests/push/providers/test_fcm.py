"""The FCM provider: its requests, and the interpretation of Google's responses."""

import json
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from structlog.testing import capture_logs

from push.outside import fired, misbehave, pushes_to
from push.ways import CONTENT, Outside, device, open_way
from simulator.running import Simulator, running, settings_in
from support.google_discovery import find_faults
from support.outbound_messages import new_message
from support.ports import free_port
from tidings.contracts.codes import Channel, ErrorOwner
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.push import RenderedAction, RenderedPush, StoredManner
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused
from tidings.kit.ids import now
from tidings.push.outbound_message import MAX_TTL_SECONDS
from tidings.push.providers.fcm.access_token import CredentialProblem
from tidings.push.providers.fcm.errors import QUOTA_SECONDS
from tidings.push.providers.fcm.provider import FcmProvider

Send = Callable[..., Awaitable[ProviderResponse]]


@pytest.fixture
async def send(outside: Outside, token: str) -> AsyncIterator[Send]:
    """Sends one message to a new device."""
    async with open_way("fcm", outside) as way:

        async def send_it(
            content: RenderedPush = CONTENT, message: DeliveryMessage | None = None
        ) -> ProviderResponse:
            return await way.send(content, to=device("fcm", token), message=message)

        yield send_it


@asynccontextmanager
async def credentials(tmp_path: Path, simulator: Simulator, **changed: str) -> AsyncIterator[str]:
    """A copy of the simulator's key file with other values."""
    account = json.loads(simulator.account_file.read_bytes())
    file = tmp_path / "account.json"
    file.write_text(json.dumps({**account, **changed}))
    yield str(file)


async def test_fcm_request_matches_documentation(send: Send, simulator: Simulator, token: str) -> None:
    """Each field has the place in FCM's reference. A repeated push replaces the first one."""
    message = new_message(Channel.PUSH)
    content = RenderedPush(
        title="Grüße",
        body="Da",
        image="https://e.example/i.png",
        link="https://e.example/7",
        data={"order": "7"},
    )
    taken = await send(content, message)
    (push,) = await pushes_to(simulator, token)
    notification_id = str(message.notification_id)

    assert isinstance(taken, ProviderAccepted)
    assert taken.provider_ref == push["name"]
    assert push["message"] == {
        "token": token,
        "notification": {"title": "Grüße", "body": "Da", "image": "https://e.example/i.png"},
        "data": {"order": "7", "notification_id": notification_id, "link": "https://e.example/7"},
        "android": {"notification": {"tag": notification_id}},
        "apns": {
            "headers": {"apns-collapse-id": notification_id},
            "payload": {"aps": {"mutable-content": 1}},
            "fcm_options": {"image": "https://e.example/i.png"},
        },
        "webpush": {
            "notification": {"tag": notification_id},
            "fcm_options": {"link": "https://e.example/7"},
        },
    }


@pytest.mark.parametrize("android_data_messages", [False, True])
async def test_fcm_requests_fit_googles_description(outside, simulator, token, android_data_messages):
    """Each field and value is in Google's discovery document, whatever the push contains."""
    manners = [StoredManner(urgency=one) for one in ("very-low", "low", "normal", "high")]
    manners += [StoredManner(silent=True), StoredManner(sound="chime", android_channel="orders")]
    link = "https://e.example/7"
    fields = {"body": "Da", "image": link, "link": link, "badge": 2, "collapse_key": "k", "data": {"a": "7"}}
    actions = [RenderedAction(id="open", title="Open", link=link)]
    async with open_way("fcm", outside, android_data_messages=android_data_messages) as way:
        await way.send(RenderedPush(title="Hi"), to=device("fcm", token))
        for manner in manners:
            content = RenderedPush(title="Hi", actions=actions, manner=manner, **fields)
            message = new_message(Channel.PUSH, expires_at=now() + timedelta(hours=1))
            await way.send(content, to=device("fcm", token), message=message)
    messages = [push["message"] for push in await pushes_to(simulator, token)]
    assert [find_faults("fcm", "Message", one) for one in messages] == [[]] * (len(manners) + 1)
    wrong = {"android": {"priority": "high", "ttl": 60, "sound": "chime"}}
    assert len(find_faults("fcm", "Message", wrong)) == len(wrong["android"])


async def test_fcm_options_for_each_platform(send: Send, simulator: Simulator, token: str) -> None:
    """Badge, sound, urgency and collapse key are set in each platform's own format."""
    manner = StoredManner(sound="chime", urgency="high", android_channel="orders")
    assert isinstance(
        await send(RenderedPush(title="Hi", badge=2, collapse_key="k", manner=manner)), ProviderAccepted
    )
    (push,) = await pushes_to(simulator, token)
    message = push["message"]
    assert message["android"] == {
        "priority": "HIGH",
        "collapse_key": "k",
        "notification": {"tag": "k", "sound": "chime", "channel_id": "orders", "notification_count": 2},
    }
    assert message["apns"] == {
        "headers": {"apns-collapse-id": "k", "apns-priority": "10"},
        "payload": {"aps": {"badge": 2, "sound": "chime"}},
    }
    assert message["webpush"] == {"headers": {"Urgency": "high"}, "notification": {"tag": "k"}}


async def test_fcm_silent_push(send: Send, simulator: Simulator, token: str) -> None:
    """A push that only wakes the app shows nothing on any platform, and contains its data."""
    silent = RenderedPush(title="Hi", data={"order": "7"}, manner=StoredManner(silent=True))
    assert isinstance(await send(silent), ProviderAccepted)
    (push,) = await pushes_to(simulator, token)
    message = push["message"]
    assert "notification" not in message
    assert "android" not in message
    assert message["data"]["order"] == "7"
    assert message["apns"]["payload"] == {"aps": {"content-available": 1}}
    assert message["apns"]["headers"]["apns-push-type"] == "background"


async def test_fcm_data_messages_for_android(outside: Outside, simulator: Simulator, token: str) -> None:
    """If the app shows notifications itself, Android only gets data. Other platforms are unchanged."""
    manner = StoredManner(sound="chime", android_channel="orders")
    content = RenderedPush(title="Hi", body="Da", badge=2, data={"order": "7"}, manner=manner)
    async with open_way("fcm", outside, android_data_messages=True) as way:
        message = new_message(Channel.PUSH)
        assert isinstance(await way.send(content, to=device("fcm", token), message=message), ProviderAccepted)
        large = RenderedPush(title="Hi", body="x" * 5_000, manner=StoredManner(urgency="low"))
        assert isinstance(await way.send(large, to=device("fcm", token)), ProviderAccepted)
    shortened, push = [push["message"] for push in await pushes_to(simulator, token)]
    notification_id = str(message.notification_id)
    data = {"order": "7", "notification_id": notification_id}
    drawn = {"title": "Hi", "body": "Da", "tag": notification_id, "sound": "chime", "badge": "2"}
    drawn["android_channel"] = "orders"
    assert push == {
        "token": token,
        "data": data,
        "android": {"priority": "HIGH", "data": data | drawn},
        "apns": {
            "headers": {"apns-collapse-id": notification_id},
            "payload": {"aps": {"alert": {"title": "Hi", "body": "Da"}, "badge": 2, "sound": "chime"}},
        },
        "webpush": {"notification": {"tag": notification_id, "title": "Hi", "body": "Da"}},
    }
    assert shortened["android"]["priority"] == "NORMAL"
    assert shortened["android"]["data"]["body"].endswith("x…")


async def test_fcm_reserved_names_are_left_out(send: Send, simulator: Simulator, token: str) -> None:
    """A template that was published with reserved names still works."""
    data = {"from": "Ada", "message_type": "chat", "google.x": "1", "gcm.n.e": "1", "fromage": "Brie"}
    assert isinstance(await send(RenderedPush(title="Hi", data=data)), ProviderAccepted)
    (push,) = await pushes_to(simulator, token)
    assert set(push["message"]["data"]) == {"fromage", "notification_id"}


async def test_fcm_app_link_is_only_data(send: Send, simulator: Simulator, token: str) -> None:
    """FCM rejects web links without https, so a link into an app is only part of the data."""
    assert isinstance(await send(RenderedPush(title="Hi", link="app://orders/7")), ProviderAccepted)
    (push,) = await pushes_to(simulator, token)
    assert push["message"]["data"]["link"] == "app://orders/7"
    assert "fcm_options" not in push["message"]["webpush"]


async def test_fcm_buttons(send: Send, simulator: Simulator, token: str) -> None:
    """Browsers get buttons to show, and apps find the same ones in the data."""
    actions = [RenderedAction(id="open", title="Öffnen", link="https://e.example/7")]
    assert isinstance(await send(RenderedPush(title="Hi", actions=actions)), ProviderAccepted)
    (push,) = await pushes_to(simulator, token)
    shown = push["message"]["webpush"]["notification"]["actions"]
    assert shown == [{"action": "open", "title": "Öffnen"}]
    assert json.loads(push["message"]["data"]["actions"]) == [
        {"id": "open", "title": "Öffnen", "link": "https://e.example/7"}
    ]


async def test_fcm_time_to_live(send: Send, simulator: Simulator, token: str) -> None:
    """On every platform, it is the time until `expires_at`, at most four weeks."""
    soon = now() + timedelta(hours=1)
    await send(message=new_message(Channel.PUSH, expires_at=soon))
    await send(message=new_message(Channel.PUSH, expires_at=now() + timedelta(days=90)))
    late, early = [push["message"] for push in await pushes_to(simulator, token)]
    seconds = int(early["android"]["ttl"].removesuffix("s"))
    assert 3_500 < seconds <= 3_600
    assert early["webpush"]["headers"] == {"TTL": str(seconds)}
    assert early["apns"]["headers"]["apns-expiration"] == str(int(soon.timestamp()))
    assert late["android"]["ttl"] == f"{MAX_TTL_SECONDS}s"


@pytest.mark.parametrize(
    ("fault", "owner", "retry_after", "word"),
    [
        ({"status": 404}, ErrorOwner.RECIPIENT, None, "UNREGISTERED"),
        ({"status": 403}, ErrorOwner.CREDENTIAL, None, "SENDER_ID_MISMATCH"),
        ({"status": 401}, ErrorOwner.CREDENTIAL, None, "UNAUTHENTICATED"),
        ({"status": 400}, ErrorOwner.CONTENT, None, "INVALID_ARGUMENT"),
        ({"status": 429}, ErrorOwner.THROTTLE, QUOTA_SECONDS, "RESOURCE_EXHAUSTED"),
        ({"status": 429, "retry_after": 7}, ErrorOwner.THROTTLE, 7, "RESOURCE_EXHAUSTED"),
        ({"status": 500}, ErrorOwner.OUTAGE, None, "INTERNAL"),
        ({"status": 503}, ErrorOwner.OUTAGE, None, "UNAVAILABLE"),
        ({"status": 503, "retry_after": 30}, ErrorOwner.OUTAGE, 30, "UNAVAILABLE"),
        ({"status": 503, "retry_after": 0}, ErrorOwner.OUTAGE, None, "UNAVAILABLE"),
        ({"status": 503, "retry_after": 10**8}, ErrorOwner.OUTAGE, 24 * 3600, "UNAVAILABLE"),
        ({"status": 502}, ErrorOwner.OUTAGE, None, "502"),
        ({"status": 502, "retry_after": 9}, ErrorOwner.OUTAGE, 9, "502"),
        ({"status": 504, "retry_after": 9}, ErrorOwner.AMBIGUOUS, None, "504"),
        ({"drop_response": True}, ErrorOwner.AMBIGUOUS, None, "no response"),
        ({"drop_connection": True}, ErrorOwner.AMBIGUOUS, None, "no response"),
    ],
    ids=str,
)
async def test_fcm_errors_have_an_owner(
    *,
    send: Send,
    simulator: Simulator,
    fault: dict[str, Any],
    owner: ErrorOwner,
    retry_after: float | None,
    word: str,
) -> None:
    """Google's error code determines the owner, and its requested delay is used."""
    await misbehave(simulator, fault)
    refused = await send()
    assert isinstance(refused, Refused)
    assert (refused.provider, refused.owner, refused.retry_after) == ("fcm", owner, retry_after)
    assert refused.dead == (owner is ErrorOwner.RECIPIENT)
    assert refused.provider_wide == (word not in {"SENDER_ID_MISMATCH", "INTERNAL"})
    assert word in refused.detail


@pytest.mark.parametrize(
    ("content", "token_of", "owner"),
    [
        (CONTENT, "unregistered-" + "x" * 20, ErrorOwner.RECIPIENT),
        (CONTENT, "too short", ErrorOwner.RECIPIENT),
        (RenderedPush(title="Hi", data={"x": "x" * 5_000}), "device-" + "x" * 20, ErrorOwner.CONTENT),
    ],
    ids=["unregistered", "no token", "too big"],
)
async def test_fcm_errors_of_device_and_message(
    outside: Outside, content: RenderedPush, token_of: str, owner: ErrorOwner
) -> None:
    """An invalid token is an error of the recipient, and an invalid message one of the content."""
    async with open_way("fcm", outside) as way:
        refused = await way.send(content, to=device("fcm", token_of))
    assert isinstance(refused, Refused)
    assert refused.owner is owner


async def test_rejected_fcm_access_token_is_renewed_once(
    send: Send, simulator: Simulator, token: str
) -> None:
    """The message is sent again with a new access token. A second 401 is a credential error."""
    await misbehave(simulator, {"status": 401, "times": 1})
    assert isinstance(await send(), ProviderAccepted)
    await misbehave(simulator, {"status": 401})
    assert isinstance(await send(), Refused)
    assert await fired(simulator) == [2]
    assert len(await pushes_to(simulator, token)) == 1


async def test_log_says_that_firebase_lacks_a_key(send: Send, simulator: Simulator) -> None:
    """Pushes to Android still work, so operators only see the problem in the log."""
    await misbehave(simulator, {"status": 401, "error": "THIRD_PARTY_AUTH_ERROR"})
    with capture_logs() as lines:
        answers = [await send() for _ in range(3)]
    assert not any(isinstance(answer, ProviderAccepted) or answer.provider_wide for answer in answers)
    (line,) = [line for line in lines if line["event"].startswith("fcm_")]
    assert (line["event"], line["provider"]) == ("fcm_lacks_a_key", "fcm")
    assert "Firebase has no valid APNs key" in line["detail"]
    assert await fired(simulator) == [3]


async def test_unknown_fcm_access_token_is_replaced(outside: Outside, tmp_path: Path, token: str) -> None:
    """If Google no longer knows the token, it is replaced, and the message is sent."""
    place = settings_in(tmp_path)
    url = f"http://127.0.0.1:{place.port}/fcm"
    file = str(tmp_path / "service-account.json")
    async with open_way("fcm", outside, credentials_file=file, url=url) as way:
        for _ in range(2):  # after a restart, the simulator knows no access token
            async with running(place):
                assert isinstance(await way.send(to=device("fcm", token)), ProviderAccepted)


async def test_unreachable_fcm_is_an_outage(outside: Outside, token: str) -> None:
    """The message has certainly not arrived."""
    async with open_way("fcm", outside, url=f"http://127.0.0.1:{free_port()}") as way:
        refused = await way.send(to=device("fcm", token))
    assert isinstance(refused, Refused)
    assert refused.owner is ErrorOwner.OUTAGE


async def test_unreachable_token_endpoint_is_an_outage(
    outside: Outside, simulator: Simulator, token: str, tmp_path: Path
) -> None:
    """Without an access token, nothing is claimed or sent, and the ping fails."""
    down = f"http://127.0.0.1:{free_port()}/token"
    claims = []

    async def claim() -> None:
        claims.append(1)

    async with (
        credentials(tmp_path, simulator, token_uri=down) as file,
        open_way("fcm", outside, credentials_file=file) as way,
    ):
        refused = await way.send(to=device("fcm", token), before_body=claim)
        with pytest.raises(aiohttp.ClientError):
            await way.provider.ping()
    assert isinstance(refused, Refused)
    assert (refused.owner, claims) == (ErrorOwner.OUTAGE, [])
    assert "token endpoint" in refused.detail


@pytest.mark.parametrize(
    ("content", "word"),
    [
        (None, "cannot be read"),
        (b"", "not the key of a service account"),
        (b"\xff\xfe", "not the key of a service account"),
        (b"{}", "project_id"),
        (b'{"project_id": "p", "client_email": "c", "private_key": "no PEM"}', "private key"),
    ],
    ids=["missing", "empty", "not UTF-8", "another JSON", "no PEM"],
)
async def test_unusable_fcm_key_file(
    outside: Outside, tmp_path: Path, token: str, content: bytes | None, word: str
) -> None:
    """This is a credential error that names the file and the problem."""
    file = tmp_path / "account.json"
    if content is not None:
        file.write_bytes(content)
    async with open_way("fcm", outside, credentials_file=str(file)) as way:
        refused = await way.send(to=device("fcm", token))
        with pytest.raises(CredentialProblem):
            await way.provider.ping()
    assert isinstance(refused, Refused)
    assert refused.owner is ErrorOwner.CREDENTIAL
    assert word in refused.detail
    assert str(file) in refused.detail


async def test_log_says_that_fcm_key_file_is_missing(outside: Outside, tmp_path: Path) -> None:
    """The log names the provider and the file. If the file exists, nothing is logged."""
    missing = tmp_path / "none.json"
    for file, expected in ((missing, ["fcm_waits_for_its_key"]), (outside.simulator.account_file, [])):
        async with open_way("fcm", outside, credentials_file=str(file)) as way:
            assert isinstance(way.provider, FcmProvider)
            with capture_logs() as lines:
                way.provider.check_key()
        lines = [line for line in lines if line["event"].startswith("fcm_")]
        assert [line["event"] for line in lines] == expected
        assert all(line["provider"] == "fcm" and str(missing) in line["detail"] for line in lines)


async def test_rejected_fcm_key(outside: Outside, simulator: Simulator, tmp_path: Path, token: str) -> None:
    """The error contains Google's text, but never the key."""
    async with (
        credentials(tmp_path, simulator, client_email="someone@else.example") as file,
        open_way("fcm", outside, credentials_file=file) as way,
    ):
        refused = await way.send(to=device("fcm", token))
    assert isinstance(refused, Refused)
    assert refused.owner is ErrorOwner.CREDENTIAL
    assert "account not found" in refused.detail
    assert "PRIVATE KEY" not in refused.detail


async def test_fixed_fcm_key_file_is_read_again(
    outside: Outside, simulator: Simulator, tmp_path: Path, token: str
) -> None:
    """After the operator has fixed the file, the next send uses it, without a restart."""
    file = tmp_path / "account.json"
    async with open_way("fcm", outside, credentials_file=str(file)) as way:
        assert isinstance(await way.send(to=device("fcm", token)), Refused)
        file.write_bytes(simulator.account_file.read_bytes())
        assert isinstance(await way.send(to=device("fcm", token)), ProviderAccepted)


async def test_fcm_ping(outside: Outside) -> None:
    """A service account that Google knows can be pinged."""
    async with open_way("fcm", outside) as way:
        await way.provider.ping()
