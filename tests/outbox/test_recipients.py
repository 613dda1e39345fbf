"""Rows name their recipients in the forms that SQL makes easy."""

import secrets

import pytest

from outbox.conftest import welcome
from outbox.test_faults import is_sent_once
from support.world import fresh_address

pytestmark = pytest.mark.expensive


async def test_own_id_as_a_number(outbox, installation):
    """An integer key of the application names its user."""
    number = 10**8 + secrets.randbelow(10**8)
    user = await installation.api.put(f"/v1/users/external/{number}", json={"email": fresh_address()})
    row = await outbox.add()
    await outbox.value("update {} set request['to'] = jsonb_build_object('external_id', $1::integer)", number)
    await outbox.run("send")
    [notification] = await installation.notifications(row)
    assert (await installation.api.get(f"/v1/notifications/{notification}")).json()["user_id"] == user.json()[
        "id"
    ]


async def test_followers(outbox, installation):
    """A row can ask for a topic's followers. A look-up that found nothing does not reach them."""
    topic, own_id = f"post:{secrets.token_hex(6)}", secrets.token_hex(6)
    await installation.api.put(f"/v1/users/external/{own_id}", json={"email": fresh_address()})
    (await installation.api.post(f"/v1/topics/{topic}/followers", json={"add": [own_id]})).raise_for_status()
    followers, null = [await outbox.add(welcome(to=to, topic=topic)) for to in ({"followers": True}, None)]
    await outbox.run("send")
    assert await is_sent_once(outbox, installation, followers)
    assert await outbox.state(null) == ("rejected", "missing_recipient")


async def test_row_confirms_an_address(outbox, installation):
    """The guest is merged, although the account was stored as unconfirmed after the row was written."""
    account = {"external_id": secrets.token_hex(6), "email": fresh_address()}
    guest = (await installation.api.post("/v1/users", json={"email": account["email"]})).json()
    row = await outbox.add(welcome(to=account | {"confirmed": True}))
    (await installation.api.post("/v1/users/identify", json=account)).raise_for_status()
    key = await installation.key("notifications:write", "notifications:read", "users:write")
    await outbox.run("send", api_key=key["key"])
    assert await is_sent_once(outbox, installation, row)
    user = (await installation.api.get(f"/v1/users/{account['external_id']}")).json()
    assert (user["confirmed"], user["merged_ids"]) == ({"email": True}, [guest["id"]])


async def test_row_of_an_erased_user(outbox, installation):
    """A waiting row that names its user only by their id is not sent after the erasure."""
    to = {"external_id": secrets.token_hex(6)}
    account = to | {"email": fresh_address(), "confirmed": True}
    (await installation.api.post("/v1/users/identify", json=account)).raise_for_status()
    before = await outbox.add(welcome(to=to))
    await outbox.run("send")
    assert await is_sent_once(outbox, installation, before)
    row = await outbox.add(welcome(to=to))
    (await installation.api.post("/v1/users/erase", json=to)).raise_for_status()
    await outbox.run("send")
    assert await outbox.state(row) == ("rejected", "unknown_user")
