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
async def test_token_shows_the_guest_after_the_confirmation(installation, field):
    """Until then, the account's inbox has none of the earlier messages to its address alone."""
    name = uuid4().hex
    address = f"{name}@example.com" if field == "email" else "+447900900321"
    await user_of(installation, to=address)
    token = await installation.token_for(name)
    account = {"external_id": name, field: address}
    await user_of(installation, to=account)
    assert await unread(installation, token) == 1
    await user_of(installation, to=account | {"confirmed": True})

    async def has_all():
        return await unread(installation, token) == 3

    await eventually(has_all)


async def test_shared_address_opens_no_inbox(installation):
    """Tidings cannot know which of the accounts is meant."""
    address = f"{uuid4().hex}@example.com"
    for _ in range(2):
        await user_of(installation, to={"external_id": uuid4().hex, "email": address, "confirmed": True})
    response = await installation.api.post("/v1/tokens/inbox", json={"recipient": {"email": address}})
    assert (response.status_code, response.json()["code"]) == (422, "shared_address")


async def test_address_as_a_text_gets_a_warning(installation):
    """A text is an `external_id` and opens no address's inbox. An account with an address gets no warning."""
    address = f"{uuid4().hex}@example.com"
    await user_of(installation, to=address)
    issued = (await installation.api.post("/v1/tokens", json={"recipient": address})).json()
    assert [one["code"] for one in issued["warnings"]] == ["recipient_is_external_id"]
    assert await unread(installation, issued["access_token"]) == 0
    await user_of(installation, to={"external_id": address, "email": address})
    assert "warnings" not in (await installation.api.post("/v1/tokens", json={"recipient": address})).json()
