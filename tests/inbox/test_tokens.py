"""Which user the token of a recipient names."""

from uuid import uuid4

import pytest

from support.polling import eventually


async def user_of(installation, **fields):
    """Send a message to an inbox, wait for it, and return the id of its user."""
    request = {
        "request_id": uuid4().hex,
        "channel": "inbox",
        "category": "general",
        "content": {"inbox": {"title": "News"}},
        **fields,
    }
    path = (
        f"/v1/notifications/{(await installation.api.post('/v1/notifications', json=request)).json()['id']}"
    )

    async def is_sent():
        return (await installation.api.get(path)).json()["status"] == "sent"

    await eventually(is_sent)
    return (await installation.api.get(path)).json()["user_id"]


async def unread(installation, token):
    async with installation.browser(token) as browser:
        return (await browser.get("/v1/inbox/counts")).json()["unread"]


@pytest.mark.parametrize("field", ["email", "phone"])
async def test_token_does_not_split_a_user(installation, field):
    """A new id still goes to the user with the address after a token was created, which then follows it."""
    name = uuid4().hex
    address = f"{name}@example.com" if field == "email" else "+447900900321"
    first = await user_of(installation, to=address)
    token = await installation.token_for(name)
    assert await unread(installation, token) == 0
    assert await user_of(installation, to={"external_id": name, field: address}) == first
    assert await user_of(installation, to=address) == first
    users = (await installation.api.get("/v1/users", params={field: address})).json()["users"]
    assert [one["external_id"] for one in users] == [name]
    assert [await unread(installation, one) for one in (token, await installation.token_for(name))] == [3, 3]


@pytest.mark.parametrize("use", ["to", "user_id", "preferences"])
async def test_user_of_a_token_stays_after_any_use(installation, use):
    """A user who has a message or preferences is never replaced by the user with the address."""
    api, name = installation.api, uuid4().hex
    await user_of(installation, to=f"{name}@example.com")
    await installation.token_for(name)
    [user] = (await api.get("/v1/users", params={"external_id": name})).json()["users"]
    if use == "preferences":
        await api.patch(f"/v1/users/{user['id']}/preferences", json={"push": False})
    else:
        await user_of(installation, **{use: {"external_id": name} if use == "to" else user["id"]})
    assert await user_of(installation, to={"external_id": name, "email": f"{name}@example.com"}) == user["id"]


async def test_address_as_a_text_gets_a_warning(installation):
    """A text is an `external_id` and opens no address's inbox. The warning ends when the id is in use."""
    address = f"{uuid4().hex}@example.com"
    await user_of(installation, to=address)
    issued = (await installation.api.post("/v1/tokens", json={"recipient": address})).json()
    assert [one["code"] for one in issued["warnings"]] == ["recipient_is_external_id"]
    assert await unread(installation, issued["access_token"]) == 0
    await user_of(installation, to={"external_id": address})
    assert "warnings" not in (await installation.api.post("/v1/tokens", json={"recipient": address})).json()
