"""The simulated Twilio: errors, faults, and signed status callbacks."""

from collections.abc import AsyncIterator
from urllib.parse import parse_qsl

import httpx
import pytest
from twilio.request_validator import RequestValidator

from simulator.receiver import Got, Receiver, listening, subscribe
from simulator.running import Simulator
from support.polling import eventually
from tidings.lab.simulator.providers.twilio.messages import ACCOUNT_SID

MESSAGES = f"/twilio/2010-04-01/Accounts/{ACCOUNT_SID}/Messages"
KEY = "simulator-key"
SERVICE = "MG" + "5" * 32
SMS = {"To": "+447900900123", "From": "+15005550006", "Body": "Your code is 417 302"}


@pytest.fixture
async def receiver() -> AsyncIterator[Receiver]:
    async with listening() as receiver:
        yield receiver


async def send(simulator: Simulator, **changes: str) -> httpx.Response:
    form = {name: value for name, value in (SMS | changes).items() if value}
    return await simulator.http.post(f"{MESSAGES}.json", data=form, auth=(ACCOUNT_SID, KEY))


async def put(simulator: Simulator, **fault: object) -> None:
    answer = await simulator.http.put("/api/faults", json=[{"provider": "twilio", **fault}])
    assert answer.status_code == 200, answer.text


async def arrived(simulator: Simulator) -> int:
    total: int = (await simulator.http.get("/api/sms")).json()["total"]
    return total


def fields_of(receiver: Receiver, got: Got) -> dict[str, str]:
    """The fields of a request, whose signature Twilio's own library accepts."""
    fields = dict(parse_qsl(got.body.decode(), keep_blank_values=True))
    assert RequestValidator(KEY).validate(receiver.url, fields, got.headers["X-Twilio-Signature"])
    return fields


async def test_callbacks_follow_after_first_status(simulator: Simulator, receiver: Receiver) -> None:
    """The response has the first status. The next ones go to the address of the request, in order."""
    created = (await send(simulator, StatusCallback=receiver.url)).json()
    sent, delivered = [fields_of(receiver, got) for got in await receiver.wait_for(2)]
    assert created["status"] == "queued"
    assert (sent["MessageStatus"], delivered["MessageStatus"]) == ("sent", "delivered")
    assert sent["MessageSid"] == delivered["SmsSid"] == created["sid"]
    assert len(delivered["RawDlrDoneDate"]) == 10


async def test_messaging_service(simulator: Simulator, receiver: Receiver) -> None:
    """A service selects the sender after the response. Its own address gets the callbacks."""
    await subscribe(simulator, {"provider": "twilio", "url": receiver.url})
    created = (await send(simulator, From="", MessagingServiceSid=SERVICE)).json()
    statuses = [fields_of(receiver, got)["MessageStatus"] for got in await receiver.wait_for(3)]
    assert (created["status"], created["from"], created["num_segments"]) == ("accepted", None, "0")
    assert statuses == ["queued", "sent", "delivered"]


@pytest.mark.parametrize(
    ("to", "status", "code"),
    [
        ("+15005553003", "undelivered", "30003"),
        ("+15005553006", "undelivered", "30006"),
        ("+15005553036", "failed", "30036"),
    ],
)
async def test_number_selects_outcome(
    simulator: Simulator, receiver: Receiver, to: str, status: str, code: str
) -> None:
    """The last callback contains the error code, and so does the message."""
    sid = (await send(simulator, To=to, StatusCallback=receiver.url)).json()["sid"]
    last = fields_of(receiver, (await receiver.wait_for(1 if status == "failed" else 2))[-1])
    assert (last["MessageStatus"], last["ErrorCode"]) == (status, code)
    message = (await simulator.http.get(f"{MESSAGES}/{sid}.json", auth=(ACCOUNT_SID, KEY))).json()
    assert (message["status"], message["error_code"]) == (status, int(code))
    assert await arrived(simulator) == 0


async def test_status_changes_without_callback(simulator: Simulator) -> None:
    """Without an address for callbacks, the message shows its status."""
    sid = (await send(simulator)).json()["sid"]

    async def is_delivered() -> bool:
        message = await simulator.http.get(f"{MESSAGES}/{sid}.json", auth=(ACCOUNT_SID, KEY))
        return bool(message.json()["status"] == "delivered")

    await eventually(is_delivered)


@pytest.mark.parametrize(
    ("changes", "status", "code"),
    [
        ({"To": ""}, 400, 21604),
        ({"To": "07900 900123"}, 400, 21211),
        ({"From": ""}, 400, 21603),
        ({"From": "No such sender"}, 400, 21212),
        ({"Body": ""}, 400, 21602),
        ({"Body": "a" * 1601}, 400, 21617),
        ({"ValidityPeriod": "36001"}, 400, 21624),
        ({"StatusCallback": "https://my_host/"}, 400, 21609),
        ({"To": "+15005550001"}, 400, 21211),
        ({"To": "+15005550003"}, 403, 21408),
        ({"To": "+15005550009"}, 400, 21614),
        ({"From": "+15005550008"}, 429, 21611),
    ],
    ids=str,
)
async def test_errors(simulator: Simulator, changes: dict[str, str], status: int, code: int) -> None:
    """Errors have Twilio's codes, also those of its numbers for tests."""
    answer = await send(simulator, **changes)
    assert (answer.status_code, answer.json()["status"], answer.json()["code"]) == (status, status, code)
    assert answer.json()["more_info"] == f"https://www.twilio.com/docs/errors/{code}"
    assert await arrived(simulator) == 0


@pytest.mark.parametrize(
    ("path", "key", "status", "code"),
    [
        (f"{ACCOUNT_SID}.json", "another", 401, 20003),
        ("AC1.json", KEY, 404, 20404),
        (f"{ACCOUNT_SID}/Messages/SM1.json", KEY, 404, 20404),
        (f"{ACCOUNT_SID}/Messages.json?PageToken=1", KEY, 400, 20001),
    ],
)
async def test_invalid_requests(simulator: Simulator, path: str, key: str, status: int, code: int) -> None:
    """A wrong key, account, message or page gets an error in the same format."""
    answer = await simulator.http.get(f"/twilio/2010-04-01/Accounts/{path}", auth=(ACCOUNT_SID, key))
    assert (answer.status_code, answer.json()["code"]) == (status, code)


async def test_fault_with_error_code(simulator: Simulator) -> None:
    """A fault can have the code of an error, from which its status follows."""
    await put(simulator, code=21614, times=1)
    answer = await send(simulator)
    assert (answer.status_code, answer.json()["code"]) == (400, 21614)
    await put(simulator, status=429, retry_after=2)
    answer = await send(simulator)
    assert (answer.json()["code"], answer.headers["retry-after"]) == (20429, "2")
    refused = await simulator.http.put("/api/faults", json=[{"provider": "twilio", "code": 1}])
    assert (refused.status_code, "21610" in refused.json()["detail"]) == (422, True)


async def test_repeated_request_is_sent_twice(simulator: Simulator) -> None:
    """Twilio has no idempotency keys: after a lost response, a retry sends the message again."""
    await put(simulator, drop_response=True, times=1)
    with pytest.raises(httpx.RemoteProtocolError):
        await send(simulator)
    await send(simulator)
    assert await arrived(simulator) == 2


async def answer(simulator: Simulator, text: str) -> None:
    sent = await simulator.http.post("/api/sms/replies", json={"from": SMS["To"], "text": text})
    assert sent.status_code == 202, sent.text


async def test_stop_blocks_number_until_start(simulator: Simulator, receiver: Receiver) -> None:
    """Twilio reports both keywords. In between, it rejects messages from the same sender."""
    await subscribe(simulator, {"provider": "twilio", "url": receiver.url})
    await send(simulator)
    await answer(simulator, " stop ")
    blocked, other = await send(simulator), await send(simulator, From="+15005550005")
    await answer(simulator, "Hello")
    await simulator.http.post(
        "/api/sms/replies", json={"from": SMS["To"], "to": SMS["From"], "text": "START"}
    )
    # Replies are reported at the same time, so they arrive in any order.
    replies = [fields_of(receiver, got) for got in await receiver.wait_for(3)]
    hello, start, stop = sorted(replies, key=lambda reply: reply["Body"].strip().lower())
    assert (blocked.json()["code"], other.status_code) == (21610, 201)
    assert (stop["From"], stop["To"]) == (SMS["To"], SMS["From"])
    assert (hello["Body"], hello["To"], "OptOutType" in hello) == ("Hello", "+15005550005", False)
    assert (start["Body"], "OptOutType" in start) == ("START", False)
    assert (await send(simulator)).status_code == 201


async def test_messaging_service_names_the_keyword(simulator: Simulator, receiver: Receiver) -> None:
    """Only the replies to a messaging service have an `OptOutType`."""
    await send(simulator, From="", MessagingServiceSid=SERVICE)
    await subscribe(simulator, {"provider": "twilio", "url": receiver.url})
    await answer(simulator, "Yes")

    def types() -> list[str]:
        fields = [fields_of(receiver, got) for got in receiver.got]
        return [one["OptOutType"] for one in fields if "Body" in one]

    await eventually(lambda: types() == ["START"])


async def test_reply_with_a_picture(simulator: Simulator, receiver: Receiver) -> None:
    """A picture needs no text, and arrives as a URL. A reply with neither is rejected."""
    await subscribe(simulator, {"provider": "twilio", "url": receiver.url})
    await send(simulator)
    empty = {"from": SMS["To"], "text": ""}
    assert (await simulator.http.post("/api/sms/replies", json=empty)).is_client_error
    (await simulator.http.post("/api/sms/replies", json={**empty, "pictures": 1})).raise_for_status()
    [reply] = [fields_of(receiver, got) for got in await receiver.wait_for(1)]
    assert (reply.get("Body", ""), reply["NumMedia"], reply["MessageSid"][:2]) == ("", "1", "MM")
    assert reply["MessageSid"] in reply["MediaUrl0"]


async def test_messaging_service_reports_blocked_number_later(
    simulator: Simulator, receiver: Receiver
) -> None:
    """With a service, the message is accepted first. Its callback has the error."""
    through = {"From": "", "MessagingServiceSid": SERVICE}
    await send(simulator, **through)
    await answer(simulator, "STOP")
    assert (await send(simulator, **through, StatusCallback=receiver.url)).json()["status"] == "accepted"
    [failed] = [fields_of(receiver, got) for got in await receiver.wait_for(1)]
    assert (failed["MessageStatus"], failed["ErrorCode"]) == ("failed", "21610")
    assert await arrived(simulator) == 1
