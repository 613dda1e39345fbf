"""A message for a guest's inbox, while an account has the guest's address without a confirmation."""

from datetime import timedelta
from uuid import uuid4

import pytest

from inbox.conftest import a_message
from support.polling import eventually
from support.world import fresh_address
from tidings.kit.ids import now

ENDED = ("suppressed", "unconfirmed_address")
SENT = ("sent", None)
EMAIL = {"email": {"subject": "Signed", "text": "Bo has signed"}}


async def sign_up(installation, address, **more):
    """Store an account with the address; returns its external id."""
    user = {"external_id": uuid4().hex, "email": address, **more}
    (await installation.api.post("/v1/users/identify", json=user)).raise_for_status()
    return user["external_id"]


async def read(installation, notification_id):
    return (await installation.api.get(f"/v1/notifications/{notification_id}")).json()


async def outcome(installation, notification_id):
    """Wait for the worker; returns the state and the reason."""

    async def has_ended():
        return (await read(installation, notification_id))["status"] not in {"accepted", "queued"}

    await eventually(has_ended)
    found = await read(installation, notification_id)
    return found["status"], found["reason"]


async def titles(installation, name):
    return [one["title"] for one in (await installation.api.get(f"/v1/users/{name}/inbox")).json()["items"]]


async def test_sign_up_ends_a_message_that_waits(inboxes, world):
    """The worker decides when the message is due, although it has the guest's contact already."""
    address = fresh_address()
    guest = await world.add_user(email=address, external_id=None)
    earlier = a_message(guest, "Earlier")
    later = a_message(guest, "Later")
    await inboxes.send(earlier)
    assert (await inboxes.reports.settled(earlier.notification_id)).status == "sent"
    await world.add_user(email=address, external_id=uuid4().hex, confirmed=False)

    await inboxes.send(later)

    report = await inboxes.reports.settled(later.notification_id)
    assert (report.status, report.reason) == ENDED


async def test_only_the_inbox_part_ends(installation):
    """The email goes on, as the dry run predicts. After a confirmation, a repeat reaches the account."""
    address = fresh_address()
    account = await sign_up(installation, address)
    content = {"inbox": {"title": "Signed"}, **EMAIL}
    body = {"request_id": account, "to": address, "channel": "inbox", "also": ["email"]}
    body |= {"category": "general", "content": content}
    dry_run = (await installation.api.post("/v1/notifications/dry-run", json=body)).json()
    assert (dry_run["channels"][0]["would"], dry_run["channels"][0]["reason"]) == ("not_send", ENDED[1])

    accepted = (await installation.api.post("/v1/notifications", json=body)).raise_for_status().json()

    assert await outcome(installation, accepted["id"]) == ENDED
    assert not (await read(installation, accepted["others"][0]["id"]))["settled"]
    assert await titles(installation, account) == []
    await sign_up(installation, address, external_id=account, confirmed=True)
    repeat = await installation.api.post(f"/v1/notifications/{accepted['id']}/repeat", json={})
    assert await outcome(installation, repeat.raise_for_status().json()["id"]) == SENT
    assert await titles(installation, account) == ["Signed"]


async def test_fallback_does_not_wait(installation):
    """The email is queued as soon as the inbox part has ended."""
    address = fresh_address()
    await sign_up(installation, address)
    fallback = {"channel": "email", "after_seconds": 3600}
    first = await installation.notify(None, "Signed", to=address, content=EMAIL, fallback=fallback)
    assert await outcome(installation, first) == ENDED

    async def is_queued():
        page = await installation.api.get("/v1/notifications", params={"group_id": first, "channel": "email"})
        return [one["status"] for one in page.json()["notifications"]] == ["queued"]

    await eventually(is_queued)


async def test_sign_up_does_not_block_a_list(installation):
    """The other recipients get the message, also a guest whose address no account has."""
    blocked, guest, confirmed = (fresh_address() for _ in range(3))
    await sign_up(installation, blocked)
    await sign_up(installation, confirmed, confirmed=True)
    first = await installation.notify(None, "Signed", to=[blocked, guest, confirmed])
    page = await installation.api.get(
        "/v1/notifications", params={"group_id": (await read(installation, first))["group_id"]}
    )
    ids = sorted(one["id"] for one in page.json()["notifications"])
    assert [await outcome(installation, one) for one in ids] == [ENDED, SENT, SENT]


@pytest.mark.parametrize("is_later", [False, True])
async def test_repeated_request_gets_its_first_response(installation, is_later):
    """A sign-up after the request does not turn its retry into an error."""
    address = fresh_address()
    send_at = (now() + timedelta(days=1)).isoformat() if is_later else None
    fields = {"to": address, "request_id": uuid4().hex, "send_at": send_at}
    first = await installation.notify(None, "Signed", **fields)
    await sign_up(installation, address)
    assert await installation.notify(None, "Signed", **fields) == first
