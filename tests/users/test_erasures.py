"""The list of erasures that services follow."""

import asyncio
from collections.abc import Awaitable, Callable
from uuid import uuid4

import httpx

from support.timeouts import TIMEOUT

AddUser = Callable[..., Awaitable[str]]


async def after(users: httpx.AsyncClient, number: int) -> list[dict[str, object]]:
    answer = await users.get("/erasures", params={"after": number})
    assert answer.status_code == 200, answer.text
    found: list[dict[str, object]] = answer.json()["erasures"]
    return found


async def newest(users: httpx.AsyncClient) -> int:
    return max((int(str(one["number"])) for one in await after(users, 0)), default=0)


async def test_erasures_are_listed_once(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The list contains only ids, in the order of the erasures, however often it is read."""
    before, ids = await newest(users), [await add_user() for _ in range(3)]
    for user_id in ids:
        for _ in range(2):
            await users.delete(f"/users/{user_id}")
    found = await after(users, before)
    assert [one["user_id"] for one in found] == ids
    assert set(found[0]) == {"number", "user_id", "erased_at"}
    assert await after(users, int(str(found[1]["number"]))) == found[2:]


async def test_erased_user_is_in_no_filter(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Filters lose the `external_id` of an erased user, and still select the others."""
    ada, bob, audience = f'äda"{uuid4()}', str(uuid4()), f"/audiences/a{uuid4().hex}"
    erased, _ = [await add_user(external_id=one) for one in (ada, bob)]
    other = {"field": "attributes.friend", "is": ada}
    named = [{"field": "external_id", "is": ada}, {"field": "external_id", "in": [ada, bob]}, other]
    assert (await users.put(audience, json={"name": "Two", "filter": {"any": named}})).is_success
    await users.delete(f"/users/{erased}")
    one, several, unchanged = (await users.get(audience)).json()["filter"]["any"]
    assert one["is"].startswith("erased-")
    assert (several["in"], unchanged) == ([one["is"], bob], other)
    await users.delete(audience)


async def test_following_concurrent_erasures(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A reader that continues after the last number gets each of many concurrent erasures once."""
    ids = {await add_user() for _ in range(40)}
    number, seen = await newest(users), list[object]()
    places = asyncio.Semaphore(6)  # with a longer wait for the database, requests would be rejected

    async def erase(user_id: str) -> None:
        async with places:
            assert (await users.delete(f"/users/{user_id}")).status_code == 204

    async with asyncio.timeout(TIMEOUT), asyncio.TaskGroup() as erasing:
        for user_id in ids:
            erasing.create_task(erase(user_id))
        while len(seen) < len(ids):
            for one in await after(users, number):
                seen.append(one["user_id"])
                number = int(str(one["number"]))
    assert sorted(map(str, seen)) == sorted(ids)


async def test_only_services_can_read_erasures(
    users: httpx.AsyncClient, service_token: Callable[..., str]
) -> None:
    """Other credentials, and requests without one, are rejected."""
    headers = {"Authorization": f"Bearer {service_token('users', 'users:read')}"}
    answers = [
        await users.get("/erasures", headers=headers),
        await users.get("/erasures", headers={"Authorization": ""}),
    ]
    assert [answer.status_code for answer in answers] == [403, 401]
