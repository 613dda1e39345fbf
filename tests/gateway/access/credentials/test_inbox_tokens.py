"""`POST /v1/tokens/inbox` returns the token of one user, and never another token."""

from uuid import uuid4

import jwt
import pytest

PATH = "/v1/tokens/inbox"


def claims_in(response):
    """The claims of the token in a response."""
    assert response.status_code == 200, response.text
    return jwt.decode(response.json()["access_token"], options={"verify_signature": False})


async def test_inbox_token_opens_only_an_inbox(gateway):
    """A number and its digits name the same user, and the token works for no other part of the API."""
    number = uuid4().int % 10**12
    response = await gateway.post(PATH, json={"recipient": number, "seconds": 60, "preferences": True})
    same = await gateway.post("/v1/tokens", json={"recipient": {"external_id": str(number)}})
    assert claims_in(response)["sub"] == claims_in(same)["sub"]
    assert (response.json()["scope"], response.json()["expires_in"]) == ("inbox preferences", 60)
    assert response.headers["cache-control"] == "no-store"
    bearer = {"Authorization": f"Bearer {response.json()['access_token']}"}
    assert (await gateway.get("/v1/notifications", headers=bearer)).status_code == 401


async def test_own_id_in_user_id_gives_the_same_token(gateway):
    """A user who has only had a token so far gets the same claims by either field."""
    name = f"customer-{uuid4()}"
    first = claims_in(await gateway.post(PATH, json={"recipient": name}))
    second = claims_in(await gateway.post(PATH, json={"recipient": {"user_id": name}}))
    assert (second.keys(), second["sub"]) == (first.keys(), first["sub"])


@pytest.mark.parametrize(
    "body",
    [
        None,
        {},
        {"seconds": 60},
        {"scopes": ["users:read"]},
        {"recipient": "ada", "scopes": ["users:read"]},
        *({"recipient": one} for one in (None, "", " ", {}, {"external_id": None}, True, 1.5, [])),
    ],
    ids=str,
)
async def test_inbox_token_needs_a_recipient(gateway, body):
    """A request that names no user, or asks for scopes, gets no token."""
    response = await gateway.post(PATH, json=body)
    assert (response.status_code, response.json()["code"]) == (422, "invalid_request")
