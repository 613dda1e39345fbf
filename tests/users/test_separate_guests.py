"""Requests for an account say when they leave out a guest at its address."""

from uuid import uuid4

import pytest

from support.world import fresh_address
from users.test_erasing_people import identify


@pytest.mark.parametrize("confirmed", [False, True])
async def test_opt_outs_and_export_warn_of_a_separate_guest(users, add_user, confirmed):
    """Only an unconfirmed address leaves a guest, and only its channel counts."""
    email = fresh_address()
    guest = await add_user(email=email)
    ada = (await identify(users, email=email, confirmed=confirmed))["external_id"]
    audience = f"/audiences/news-{uuid4().hex}"
    preferences = f"/users/{ada}/preferences?by=recipient"
    await users.put(audience, json={"name": "News", "category": "marketing"})
    for response in (
        await users.post(f"{audience}/unsubscribe", json={"to": ada}),
        await users.patch(preferences, json={"email": False}),
        await users.get(f"/users/{ada}/export"),
    ):
        assert (guest in response.raise_for_status().headers.get("Tidings-Warning", "")) != confirmed
    assert "Tidings-Warning" not in (await users.patch(preferences, json={"sms": False})).headers


async def test_export_and_merge_by_address_ask_for_an_id(users, add_user):
    """The error does not claim that no user has the address."""
    email = fresh_address()
    guest = await add_user(email=email)
    for response in (
        await users.get(f"/users/{email}/export"),
        await users.post(f"/users/{guest}/merge", json={"from": email}),
    ):
        assert response.status_code == 404
        assert "needs an id, not an address" in response.json()["detail"]
