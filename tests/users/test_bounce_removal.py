"""Removing the suppressions that a provider's rejections have added by mistake."""

from datetime import timedelta
from uuid import uuid4

import pytest

from support.polling import eventually
from tidings.kit.ids import now


async def report(users, source, reason="hard_bounce", address=None):
    """Suppress an address as a worker does, and return it."""
    address = address or f"{uuid4().hex}@example.com"
    body = {"entry": {"email": address, "reason": reason, "source": f"{source}: 550 5.1.1"}, "cause": {}}
    (await users.post("/suppression-causes/reports", json=body)).raise_for_status()
    return address


async def next_boundary():
    """A time that separates earlier from later entries, whose ids contain milliseconds."""
    boundary = now() + timedelta(milliseconds=2)
    await eventually(lambda: now() > boundary)
    return boundary.isoformat()


async def listed(users, **params):
    """The addresses of the matching entries."""
    response = (await users.get("/suppressions", params=params)).raise_for_status()
    return [one["email"] for one in response.json()["suppressions"]]


async def test_only_the_providers_bounces_of_the_period_are_removed(users):
    """The list with the same filters shows them first. Each other entry misses one condition, and stays."""
    provider = f"relay-{uuid4().hex}"
    older = await report(users, provider)
    since = await next_boundary()
    mistaken = await report(users, provider)
    await report(users, provider, address=older)
    of_other_provider = await report(users, f"{provider}-2")
    complaint = await report(users, provider, "complaint")
    added_again = await report(users, provider)
    again = {"email": added_again, "reason": "hard_bounce"}
    (await users.post("/suppressions", json=again)).raise_for_status()
    wanted = {"provider": provider, "since": since, "until": await next_boundary()}
    later = await report(users, provider)

    assert await listed(users, **wanted, reason="hard_bounce") == [mistaken]
    results = [(await users.post("/suppressions/remove-bounces", json=wanted)).json() for _ in range(2)]
    assert results == [{"removed": 1}, {"removed": 0}]
    assert await listed(users, email=mistaken) == []
    for address in (older, of_other_provider, complaint, added_again, later):
        assert await listed(users, email=address) == [address]


@pytest.mark.parametrize(
    "change", [{"provider": ""}, {"until": "2026-01-31T11:00:00Z"}, {"since": "2026-01-31T12:00:00"}]
)
async def test_removal_needs_a_provider_and_a_period(users, change):
    """An unclear request removes nothing."""
    body = {"provider": "relay", "since": "2026-01-31T12:00:00Z", "until": "2026-01-31T13:00:00Z", **change}
    assert (await users.post("/suppressions/remove-bounces", json=body)).status_code == 422
