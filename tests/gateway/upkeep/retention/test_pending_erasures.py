"""An erasure with `after` waits until that notification is finished."""

import json
from datetime import timedelta
from uuid import uuid4

import pytest

from gateway.conftest import TEST_API_KEY
from support.world import fresh_address
from tidings.kit.ids import now

CONTENT = {
    "email": {"subject": "Goodbye", "text": "Goodbye"},
    "push": {"title": "Goodbye", "body": "Goodbye"},
}


async def send_goodbye(gateway, email, **fields):
    request = {
        "request_id": str(uuid4()),
        "to": email,
        "channel": "email",
        "category": "general",
        "content": CONTENT,
        **fields,
    }
    return (await gateway.post("/v1/notifications", json=request)).raise_for_status().json()["id"]


async def is_stored(gateway, email):
    await gateway.run("receive_erasures")
    return bool((await gateway.get("/v1/users", params={"email": email})).json()["users"])


@pytest.mark.parametrize(
    "other", [{"also": ["push"]}, {"fallback": {"channel": "push", "unless": "delivered"}}]
)
async def test_erasure_waits_for_all_channels_of_the_request(gateway, second_gateway, admin, other):
    """The user stays stored until the goodbye has been sent on every channel."""
    email = fresh_address()
    goodbye = await send_goodbye(gateway, email, **other)
    request = {"addresses": [email], "after": goodbye}
    result = (await gateway.post("/v1/users/erase", json=request)).json()
    assert "erase_by" in result
    finish = "update notifications set status = 'sent' where user_id = $1 and channel = $2"
    for channel in ("email", "push"):
        assert await is_stored(second_gateway, email)
        await admin.execute(finish, *result["erased"], channel)
    assert not await is_stored(second_gateway, email)
    assert (await gateway.post("/v1/users/erase", json=request)).json() == {"erased": []}


async def test_erasure_with_a_number_as_external_id_waits(gateway):
    """The gateway accepts a number for an id, as the user service does."""
    number = uuid4().int % 10**15
    goodbye = await send_goodbye(gateway, {"external_id": number, "email": fresh_address()})
    response = await gateway.post("/v1/users/erase", json={"external_id": number, "after": goodbye})
    result = response.raise_for_status().json()
    assert len(result["erased"]) == 1
    assert "erase_by" in result


async def test_erasure_after_an_unknown_notification_changes_nothing(gateway, open_gateway):
    """In development, where a test key can erase users, it does not see live notifications."""
    email = fresh_address()
    goodbye = await send_goodbye(gateway, email, also=["push"])
    async with open_gateway(environment="development") as trying:
        trying.headers["Authorization"] = f"Bearer {TEST_API_KEY}"
        for caller, after in ((gateway, str(uuid4())), (trying, goodbye)):
            response = await caller.post("/v1/users/erase", json={"addresses": [email], "after": after})
            assert (response.status_code, response.json()["code"]) == (422, "unknown_notification")
    assert await is_stored(gateway, email)


async def test_erasure_that_would_leave_a_guest_is_refused(gateway):
    """The goodbye to an unconfirmed address alone has stored a guest. The account stays."""
    account = {"external_id": str(uuid4())}
    email = fresh_address()
    (await gateway.post("/v1/users/identify", json=account | {"email": email})).raise_for_status()
    goodbye = await send_goodbye(gateway, email)
    path = f"/v1/users/{account['external_id']}"
    for response in (
        await gateway.post("/v1/users/erase", json=account),
        await gateway.post("/v1/users/erase", json=account | {"after": goodbye}),
        await gateway.delete(path),
    ):
        assert (response.status_code, response.json()["code"]) == (409, "guest_at_address")
    assert (await gateway.delete(path, params={"include_paired": False})).status_code == 204
    assert await is_stored(gateway, email)


async def erase_for_warnings(gateway, **request):
    response = (await gateway.post("/v1/users/erase", json=request)).raise_for_status()
    return {one["code"]: one["message"] for one in json.loads(response.headers.get("Tidings-Warning", "[]"))}


async def test_erasure_without_after_warns_of_a_due_notification(gateway):
    """The warning names `after`, and the warnings of the user service stay."""
    email = fresh_address()
    other = fresh_address()
    account = {"external_id": str(uuid4()), "email": other}
    (await gateway.post("/v1/users/identify", json=account)).raise_for_status()
    await send_goodbye(gateway, email)
    warnings = await erase_for_warnings(gateway, addresses=[email, other])
    assert list(warnings) == ["notification_stopped", "address_of_other_account"]
    assert "`after`" in warnings["notification_stopped"]


async def test_erasure_with_after_warns_of_another_due_notification(gateway):
    """The erasure only waits for the goodbye, and not for a receipt before it."""
    email = fresh_address()
    await send_goodbye(gateway, email)
    goodbye = await send_goodbye(gateway, email)
    assert list(await erase_for_warnings(gateway, addresses=[email], after=goodbye)) == [
        "notification_stopped"
    ]


async def test_correct_erasures_get_no_warning(gateway, admin):
    """There is no warning for the notification in `after`, a finished one, or a reminder that waits."""
    awaited, finished, reminded = (fresh_address() for _ in range(3))
    goodbye = await send_goodbye(gateway, awaited)
    assert await erase_for_warnings(gateway, addresses=[awaited], after=goodbye) == {}
    sent = await send_goodbye(gateway, finished)
    await admin.execute("update notifications set status = 'sent' where id = $1", sent)
    await send_goodbye(gateway, reminded, send_at=(now() + timedelta(days=1)).isoformat())
    assert await erase_for_warnings(gateway, addresses=[finished, reminded]) == {}


@pytest.mark.parametrize(("size", "status"), [(1, 400), (3 * 1024**2, 413)])
async def test_unreadable_erasure_is_rejected(gateway, size, status):
    """The gateway rejects a body that is malformed or too large."""
    headers = {"Content-Type": "application/json"}
    assert (await gateway.post("/v1/users/erase", content=b"{" * size, headers=headers)).status_code == status
