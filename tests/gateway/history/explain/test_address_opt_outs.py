"""An opt-out of an address stops an account that has not confirmed it, and Tidings names that cause."""

from uuid import uuid4

import pytest

from support.world import fresh_address

CAUSE = "The address has an opt-out, and this account has not confirmed the address"
NEWS = {"category": "marketing", "content": {"email": {"subject": "News", "text": "News"}}}


async def choose(caller, user, **patch):
    """Change switches as the recipient, and return the warnings."""
    response = await caller.patch(f"/v1/users/{user}/preferences", params={"by": "recipient"}, json=patch)
    return response.raise_for_status().headers.get("Tidings-Warning", "")


@pytest.fixture
def explain_news(caller, explained):
    async def send(user):
        body = {"request_id": uuid4().hex, "to": {"external_id": user}, **NEWS}
        accepted = (await caller.post("/v1/notifications", json=body)).raise_for_status().json()
        return await explained(caller, accepted["id"])

    return send


@pytest.mark.parametrize("key", [None, "marketing", "sender:default"])
async def test_cause_is_the_address(gateway, explain_news, key):
    """The warning, the timeline and the advice blame the user only for the user's own choice."""
    off, on = ({"categories": {key: {"email": one}}} if key else {"email": one} for one in (False, True))
    address, ada = fresh_address(), uuid4().hex
    account = {"external_id": ada, "email": address}
    (await gateway.post("/v1/users/identify", json=account)).raise_for_status()
    guest = (await gateway.post("/v1/users", json={"email": address})).raise_for_status().json()
    await choose(gateway, guest["id"], **off)

    assert CAUSE in await choose(gateway, ada, **on)
    explanation = await explain_news(ada)
    assert (explanation["status"], explanation["steps"][-1]["detail"]) == ("suppressed", CAUSE)
    assert "confirm it" in explanation["advice"]

    await choose(gateway, ada, **off)
    assert "The user has turned off" in (await explain_news(ada))["summary"]

    (await gateway.post("/v1/users/identify", json=account | {"confirmed": True})).raise_for_status()
    assert await choose(gateway, ada, **on) == ""
    assert (await explain_news(ada))["status"] == "sent"
