"""The list of text messages."""

import asyncio
from uuid import uuid4

import httpx

from simulator.running import Simulator
from tidings.lab.simulator.providers.twilio.messages import ACCOUNT_SID


async def send(simulator: Simulator, to: str, text: str = "Hello", sender: str = "Acme") -> None:
    answer = await simulator.http.post("/sms/gateway", json={"to": to, "from": sender, "text": text})
    assert answer.json()["status"] == "accepted"


async def test_list_has_sender_and_parts(simulator: Simulator) -> None:
    """Each message has its sender, its text, its encoding and the number of its parts."""
    await send(simulator, "+447900900123", "Θέλω" * 20)
    [sms] = (await simulator.http.get("/api/sms")).json()["messages"]
    assert (sms["from"], sms["to"], sms["text"]) == ("Acme", "+447900900123", "Θέλω" * 20)
    assert (sms["encoding"], sms["parts"], sms["provider"]) == ("UCS-2", 2, "sms-gateway")


async def test_filter_by_number(simulator: Simulator) -> None:
    """A number finds the same messages with and without its plus sign."""
    for number in ("+447900900123", "447900900123", "+447900900124"):
        await send(simulator, number)
    for query in ("+447900900123", "%2B447900900123", "447900900123"):
        assert (await simulator.http.get(f"/api/sms?to={query}")).json()["total"] == 2


async def test_wait_for_messages(simulator: Simulator) -> None:
    """With `wait_for`, the response arrives as soon as there are so many matching messages."""
    waiting = asyncio.create_task(simulator.http.get("/api/sms?to=447900900123&wait_for=2"))
    for number in ("+447900900123", "+447900900124", "+447900900123"):
        assert not waiting.done()
        await send(simulator, number)
    assert (await waiting).json()["total"] == 2


async def test_arrivals_of_notifications(simulator: Simulator) -> None:
    """For every provider, the list shows how often the text message of a notification arrived."""
    first, second = str(uuid4()), str(uuid4())
    for name in (first, first):
        sms = {"to": "+447900900123", "text": "Hello", "id": name}
        await simulator.http.post("/sms/gateway", json=sms)
    silent = [{"provider": "twilio", "reports": "never"}]
    assert (await simulator.http.put("/api/faults", json=silent)).is_success
    callback = f"https://tidings.example/status?notification={second}"
    form = {"To": "+447900900123", "From": "Acme", "Body": "Hello", "StatusCallback": callback}
    url = f"/twilio/2010-04-01/Accounts/{ACCOUNT_SID}/Messages.json"
    sent = await simulator.http.post(url, data=form, auth=(ACCOUNT_SID, "simulator-key"))
    assert sent.status_code == 201
    arrivals = (await simulator.http.get("/api/sms/arrivals")).json()
    assert {name: len(times) for name, times in arrivals.items()} == {first: 2, second: 1}


async def answer(simulator: Simulator, phone: str, **changes: str) -> httpx.Response:
    return await simulator.http.post("/api/sms/replies", json={"from": phone, "text": "Hello", **changes})


async def test_phone_replies_to_last_sender(simulator: Simulator) -> None:
    """Without `to`, the reply goes to the sender of the last message."""
    for sender in ("+447860000001", "+447860000002"):
        await send(simulator, "+447900900123", sender=sender)
    assert (await answer(simulator, "+447900900123")).json()["to"] == "+447860000002"
    named = await answer(simulator, "447900900123", to="+447860000001")
    assert (named.status_code, named.json()["to"], named.json()["receiver"]) == (202, "+447860000001", None)


async def test_impossible_replies(simulator: Simulator) -> None:
    """A phone cannot reply if it has no message, or if the sender is a name."""
    await send(simulator, "+447900900123")
    assert (await answer(simulator, "+447900900124")).json()["code"] == "unknown_phone"
    assert (await answer(simulator, "+447900900123", to="+447860000001")).json()["code"] == "unknown_phone"
    assert (await answer(simulator, "+447900900123")).json()["code"] == "no_number_to_answer"


async def test_deleted_messages(simulator: Simulator) -> None:
    """After DELETE, the list is empty."""
    await send(simulator, "+447900900123")
    assert (await simulator.http.delete("/api/sms")).status_code == 204
    assert (await simulator.http.get("/api/sms")).json()["messages"] == []
