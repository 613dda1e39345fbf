"""The list of changed time zones, for services that send at a local time."""

import json
from collections.abc import Awaitable, Callable
from typing import Any

import httpx

AddUser = Callable[..., Awaitable[str]]


async def after(users: httpx.AsyncClient, number: int) -> dict[str, Any]:
    answer = await users.get("/moves", params={"after": number})
    assert answer.status_code == 200, answer.text
    found: dict[str, Any] = answer.json()
    return found


async def test_changed_time_zones_are_listed(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """This includes a first time zone and any way to change it, but no other changes."""
    one, other, third = [await add_user(external_id=f"moves-{n}", time_zone=zone) for n, zone in _PEOPLE]
    assert (await after(users, 0))["user_ids"] == []
    line = {"external_id": "moves-2", "time_zone": "Asia/Tokyo"}
    imported = await users.post(
        "/users/import", content=json.dumps(line), headers={"Content-Type": "application/x-ndjson"}
    )
    assert imported.is_success, imported.text
    for user_id, change in (
        (one, {"time_zone": "UTC", "name": "Ada"}),
        (other, {"time_zone": "Europe/Lisbon"}),
        (other, {"time_zone": None}),
    ):
        assert (await users.patch(f"/users/{user_id}", json=change)).is_success
    found = await after(users, 0)
    assert found["user_ids"] == [third, other]
    assert await after(users, found["up_to"]) == {"user_ids": [], "up_to": found["up_to"]}


_PEOPLE = ((0, "UTC"), (1, None), (2, "Europe/Lisbon"))


async def test_only_services_can_read_changes(
    users: httpx.AsyncClient, service_token: Callable[..., str]
) -> None:
    """Other callers are rejected."""
    headers = {"Authorization": f"Bearer {service_token('users', 'templates:read')}"}
    answers = [
        await users.get("/moves", headers=headers),
        await users.get("/moves", headers={"Authorization": ""}),
    ]
    assert [answer.status_code for answer in answers] == [403, 401]
