"""The followers of topics."""

import asyncio
from collections.abc import Awaitable, Callable
from urllib.parse import quote
from uuid import uuid4

import asyncpg
import httpx
import pytest

from tidings.contracts.followers import MAX_FOLLOWERS
from tidings.users.settings import UsersSettings

AddUser = Callable[..., Awaitable[str]]


def fresh(name: str = "issue") -> str:
    return f"{name}:{uuid4().hex}"


async def change(users: httpx.AsyncClient, topic: str, **changes: list[str]) -> dict:
    answer = await users.post(f"/topics/{quote(topic, safe='')}/followers", json=changes)
    assert answer.status_code == 200, answer.text
    return answer.json()


async def followers(users: httpx.AsyncClient, topic: str) -> list[str]:
    return (await users.post("/participants", json={"topic": topic})).json()["followers"]


async def topics(users: httpx.AsyncClient, user: str, **params: str) -> list[str]:
    return [one["topic"] for one in await paged(users, f"/users/{user}/topics", "topics", **params)]


async def paged(users: httpx.AsyncClient, path: str, field: str, **params: str) -> list[dict]:
    found, cursor = [], {}
    while True:
        page = (await users.get(path, params={"limit": 2, **params, **cursor})).json()
        found += page[field]
        if page["next_cursor"] is None:
            return found
        cursor = {"cursor": page["next_cursor"]}


async def test_add_and_remove(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Either id names a user, once. A repeat changes nothing, is not audited, and names the removed again."""
    topic, external = fresh(), fresh("customer")
    ada, *others = [await add_user(external_id=external, name="Ada"), await add_user(), await add_user()]
    first = await change(users, topic, add=[ada, external, "unknown", *others])
    assert (first["added"], first["unknown"]) == (3, ["unknown"])
    listed = await paged(users, f"/topics/{topic}/followers", "followers")
    assert [one["user_id"] for one in listed] == sorted([ada, *others])
    assert {one["name"] for one in listed} == {"Ada", None}
    answers = [await change(users, topic, add=others, remove=[external]) for _ in range(2)]
    assert [(one["added"], one["removed"], one["user_ids"]) for one in answers] == [
        (0, 1, [ada]),
        (0, 0, [ada]),
    ]
    entries = (await users.get("/audit-log", params={"subject": topic})).json()["entries"]
    assert [one["detail"] for one in entries] == [{"added": 0, "removed": 1}, {"added": 3, "removed": 0}]


@pytest.mark.parametrize("name", ["a/b/c", "/a//b", "a/followers", "größe 100%/ü?#", "a%2Fb"])
async def test_slashes_in_a_path(users: httpx.AsyncClient, add_user: AddUser, name: str) -> None:
    """A slash means the same as it is and as `%2F`."""
    user_id = await add_user()
    answer = await users.post(f"/topics/{quote(name)}/followers", json={"add": [user_id]})
    assert (answer.json()["added"], answer.json()["topic"]) == (1, name)
    assert (await change(users, name, remove=[user_id]))["removed"] == 1


async def test_prefixes(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A prefix covers its topic and those below, a topic only itself, and both only for this user."""
    external = fresh("customer")
    ada, other = await add_user(external_id=external), await add_user()
    inside, outside = ["w:4", "w:4/a", "w:4/a/b", "w:4/\U0010ffff"], ["w:4.", "w:40", "w:42/a", "w:_/a"]
    for topic in inside + outside:
        await change(users, topic, add=[ada, other])
    assert await topics(users, external, topic="w:4/") == inside
    assert await topics(users, ada, topic="w:4/a") == ["w:4/a"]
    one = await users.delete(f"/users/{ada}/topics", params={"topic": "w:4/a"})
    rest = await users.delete(f"/users/{external}/topics", params={"prefix": "w:4/"})
    assert (one.json()["removed"], rest.json()["removed"], rest.json()["user_ids"]) == (1, 3, [ada])
    assert await topics(users, ada) == outside
    assert await topics(users, other) == sorted(inside + outside)


@pytest.mark.parametrize(
    "params", [{}, {"topic": ""}, {"topic": "a\0"}, {"prefix": "w:4"}, {"topic": "a", "prefix": "a/"}]
)
async def test_unclear_removal(users: httpx.AsyncClient, add_user: AddUser, params: dict) -> None:
    """A removal needs exactly one topic or prefix."""
    assert (await users.delete(f"/users/{await add_user()}/topics", params=params)).status_code == 422


@pytest.mark.parametrize("name", ["a%2F", "a/", "a%00", "a%0A", "x" * 201])
async def test_invalid_topic(users: httpx.AsyncClient, name: str) -> None:
    """A prefix has no followers, and neither has a name that no notification can have."""
    answer = await users.post(f"/topics/{name}/followers", json={})
    assert (answer.status_code, answer.json()["errors"][0]["field"]) == (422, "$.topic")


async def test_participants(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The gateway gets the id of the actor, or null, and all followers, even those who muted the topic."""
    topic, external = fresh(), fresh("customer")
    ada = await add_user(external_id=external)
    await change(users, topic, add=[ada])
    await users.post(f"/users/{ada}/mutes", json={"add": [{"topic": topic}]})
    known = await users.post("/participants", json={"actor": external, "topic": topic})
    unknown = await users.post("/participants", json={"actor": "no\0one", "topic": fresh()})
    unused = {"named": {}, "merged_actor_ids": []}
    assert known.json() == {"actor_id": ada, "followers": [ada], "muting": [ada], **unused}
    assert unknown.json() == {"actor_id": None, "followers": [], "muting": [], **unused}


@pytest.mark.expensive
async def test_limit(users: httpx.AsyncClient, users_settings: UsersSettings, add_user: AddUser) -> None:
    """Of simultaneous requests, one gets the last place. A full topic can still exchange followers."""
    topic, people = fresh(), [await add_user() for _ in range(4)]
    connection = await asyncpg.connect(users_settings.database_url)
    fill = "insert into users.followers select $1, gen_random_uuid() from generate_series(2, $2)"
    await connection.execute(fill, topic, MAX_FOLLOWERS)
    await connection.close()
    path = f"/topics/{topic}/followers"
    answers = await asyncio.gather(*(users.post(path, json={"add": [one]}) for one in people))
    (winner,) = [one for one, answer in zip(people, answers, strict=True) if answer.is_success]
    refused = next(answer.json() for answer in answers if not answer.is_success)
    assert refused["code"] == "too_many_followers"
    assert "20,000" in refused["detail"]
    assert (await change(users, topic, add=[await add_user()], remove=[winner]))["added"] == 1
    assert len(await followers(users, topic)) == MAX_FOLLOWERS


async def test_export_and_erasure(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Topics and mutes are exported and erased, also those that are added during the erasure."""
    names, user_id = [fresh() for _ in range(6)], await add_user()
    await change(users, names[0], add=[user_id])
    await users.post(f"/users/{user_id}/mutes", json={"add": [{"topic": "w:4/"}]})
    before = (await users.get(f"/users/{user_id}/export")).json()
    assert ([one["topic"] for one in before["topics"]], before["mutes"]) == (names[:1], [{"topic": "w:4/"}])
    await asyncio.gather(
        users.delete(f"/users/{user_id}"), *(change(users, name, add=[user_id]) for name in names)
    )
    after = (await users.get(f"/users/{user_id}/export")).json()
    assert (after["topics"], after["mutes"]) == ([], [])
    assert (await users.get(f"/users/{user_id}/topics")).status_code == 410
