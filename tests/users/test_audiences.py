"""Audiences: lists of users, and users who match a filter."""

import asyncio
from collections.abc import Awaitable, Callable
from uuid import uuid4

import asyncpg
import httpx
import pytest

from support.polling import eventually
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.conftest import AddUser

GERMANS = {"field": "locale", "is": "de"}
LINES = {"Content-Type": "application/x-ndjson"}


async def members(users: httpx.AsyncClient, audience: str, **params: object) -> list[str]:
    answer = await users.get(f"/audiences/{audience}/members", params=params)
    assert answer.status_code == 200, answer.text
    return [user["id"] for user in answer.json()["users"]]


async def a_list(users: httpx.AsyncClient, *ids: str) -> str:
    """The id of a new list with these members."""
    name = f"list-{uuid4()}"
    await users.put(f"/audiences/{name}", json={"name": "List"})
    answer = await users.post(f"/audiences/{name}/members", json={"add": ids})
    assert answer.json() == {"added": len(ids), "removed": 0, "unknown": []}
    return name


async def test_adding_and_replacing_an_audience(users: httpx.AsyncClient) -> None:
    """PUT returns 201 for a new audience, and 200 for one that it replaces. The filter stays as written."""
    body = {"name": "Germans", "filter": {"is": "DE", "field": "locale"}}
    added = await users.put("/audiences/germans", json=body)
    read = await users.get("/audiences/germans")
    replaced = await users.put("/audiences/germans", json={"name": "Speak German", "filter": GERMANS})
    assert (added.status_code, added.json()) == (201, {"id": "germans", **body})
    assert list(read.json()["filter"]) == ["is", "field"]
    assert (replaced.status_code, replaced.json()["name"]) == (200, "Speak German")


async def test_kind_of_an_audience_stays(users: httpx.AsyncClient) -> None:
    """A list cannot get a filter, and a filter cannot be left out, so that no rename changes who is in it."""
    name = await a_list(users)
    await users.put("/audiences/filtered", json={"name": "A", "filter": GERMANS})
    answers = [
        await users.put(f"/audiences/{name}", json={"name": "B", "filter": GERMANS}),
        await users.put("/audiences/filtered", json={"name": "B"}),
    ]
    assert [(a.status_code, a.json()["code"]) for a in answers] == [(409, "other_kind_of_audience")] * 2


@pytest.mark.parametrize(
    ("path", "audience", "fields"),
    [
        ("x", {}, ["$.name"]),
        ("x", {"name": ""}, ["$.name"]),
        ("x", {"name": "\0"}, ["$.name"]),
        ("x", {"name": "X", "members": []}, ["$.members"]),
        (
            "x",
            {"name": "X", "filter": {"all": [{}, {"field": "locale"}]}},
            ["$.filter.all[0]", "$.filter.all[1]"],
        ),
        ("Not%20a%20slug", {"name": "X"}, ["$.audience_id"]),
    ],
)
async def test_invalid_audiences(
    users: httpx.AsyncClient, path: str, audience: dict, fields: list[str]
) -> None:
    """Each error is a 422 that names the field."""
    answer = await users.put(f"/audiences/{path}", json=audience)
    assert answer.status_code == 422, answer.text
    assert [fault["field"] for fault in answer.json()["errors"]] == fields


async def test_members_of_a_list(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Users are added and removed by either id. Unknown ids are reported, and do not stop the others."""
    named = str(uuid4())
    ada, bob, gone = await add_user(), await add_user(external_id=named), await add_user()
    await users.delete(f"/users/{gone}")
    name = await a_list(users, ada)
    changes = {"add": [ada, named, "nobody", gone, "nobody"], "remove": [ada.upper()]}
    changed = await users.post(f"/audiences/{name}/members", json=changes)
    again = await users.post(f"/audiences/{name}/members", json=changes)
    assert changed.json() == {"added": 1, "removed": 1, "unknown": ["nobody", gone]}
    assert again.json() == {"added": 1, "removed": 1, "unknown": ["nobody", gone]}
    assert await members(users, name) == [bob]


async def test_refused_changes_of_members(users: httpx.AsyncClient) -> None:
    """An audience with a filter has no list, and a request can name 1,000 users."""
    name = await a_list(users)
    filtered = await users.post("/audiences/everyone/members", json={"add": ["ada"]})
    many = [
        await users.post(f"/audiences/{name}/members", json={"add": ["x"] * count, "remove": ["x"] * 500})
        for count in (500, 501)
    ]
    assert (filtered.status_code, filtered.json()["code"]) == (409, "audience_has_filter")
    assert [answer.status_code for answer in many] == [200, 422]


async def test_pages_of_members(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The newest users are on the first page, and the cursor leads to the others."""
    ids = [await add_user() for _ in range(5)]
    name = await a_list(users, *ids)
    first = (await users.get(f"/audiences/{name}/members", params={"limit": 3})).json()
    second = (await users.get(f"/audiences/{name}/members", params={"cursor": first["next_cursor"]})).json()
    assert [user["id"] for page in (first, second) for user in page["users"]] == ids[::-1]
    assert second["next_cursor"] is None
    assert (await users.get(f"/audiences/{name}/count")).json() == {"count": 5, "exact": True}


async def test_why_a_user_is_in_an_audience(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Each condition is listed with its place and its result. The user can be named by either id."""
    ada = await add_user(external_id="why-ada", locale="de", attributes={"plan": "free"})
    friends = await a_list(users, ada)
    conditions = [GERMANS, {"field": "attributes.plan", "is": "pro"}, {"field": "audience", "is": friends}]
    nested = {"all": [conditions[0], {"not": {"any": conditions[1:]}}]}
    await users.put("/audiences/why", json={"name": "Why", "filter": nested})
    answer = (await users.get("/audiences/why/members/why-ada")).json()
    listed = (await users.get(f"/audiences/{friends}/members/{ada}")).json()
    unknown = [await users.get(f"/audiences/{path}") for path in ("why/members/nobody", "no/members/why-ada")]
    paths = ["$.filter.all[0]", "$.filter.all[1].not.any[0]", "$.filter.all[1].not.any[1]"]
    assert (answer["user_id"], answer["member"]) == (ada, False)
    assert [(one["path"], one["condition"]) for one in answer["conditions"]] == list(
        zip(paths, conditions, strict=True)
    )
    assert [one["met"] for one in answer["conditions"]] == [True, False, True]
    assert listed.pop("person")["plan"] == "free"
    assert listed == {"user_id": ada, "member": True, "conditions": []}
    assert [answer.json()["code"] for answer in unknown] == ["unknown_user", "unknown_audience"]


async def test_audiences_in_filters(users: httpx.AsyncClient) -> None:
    """An audience cannot depend on itself, and cannot be deleted while another one depends on it."""
    for name, condition in {
        "a": GERMANS,
        "b": {"field": "audience", "is": "a"},
        "c": {"field": "audience", "is": "b"},
    }.items():
        answer = await users.put(f"/audiences/{name}", json={"name": name, "filter": condition})
        assert answer.status_code == 201, answer.text
    circle = [
        await users.put("/audiences/a", json={"name": "a", "filter": {"field": "audience", "is": name}})
        for name in ("a", "c")
    ]
    used = await users.delete("/audiences/a")
    deleted = [await users.delete(f"/audiences/{name}") for name in ("c", "b", "a", "a")]
    assert [answer.json()["errors"][0]["field"] for answer in circle] == ["$.filter.is"] * 2
    assert (used.status_code, used.json()["code"]) == (409, "audience_in_use")
    assert "filters: b." in used.json()["detail"]
    assert [answer.status_code for answer in deleted] == [204] * 4


async def test_size_of_nested_audiences(users: httpx.AsyncClient) -> None:
    """Audiences that use each other cannot make a filter with more than 500 conditions."""
    many = {"any": [GERMANS] * 99}
    await users.put("/audiences/many", json={"name": "Many", "filter": GERMANS})
    four = {"any": [{"field": "audience", "in": ["many"] * 6}]}
    outer = await users.put("/audiences/outer", json={"name": "Outer", "filter": four})
    inner = await users.put("/audiences/many", json={"name": "Many", "filter": many})
    assert (outer.status_code, inner.status_code) == (201, 422)
    assert "up to 500 conditions" in inner.json()["detail"]


async def test_deleted_list_leaves_nothing(
    users: httpx.AsyncClient, add_user: AddUser, users_settings: UsersSettings
) -> None:
    """An erased user is on no list. A deleted list is emptied, and a new one with its id starts empty."""
    ada, bob = await add_user(), await add_user()
    name = await a_list(users, ada, bob)
    database = await asyncpg.connect(users_settings.database_url)

    async def held() -> list[str]:
        rows = "select user_id::text from users.audience_members where user_id = any($1)"
        return [row["user_id"] for row in await database.fetch(rows, [ada, bob])]

    try:
        await users.delete(f"/users/{bob}")
        assert await held() == [ada]
        await users.delete(f"/audiences/{name}")
        await users.put(f"/audiences/{name}", json={"name": "Again"})
        assert await members(users, name) == []
        async with open_app(users_settings):  # every process does it when it starts
            await eventually(lambda: _is_empty(held))
    finally:
        await database.close()


async def _is_empty(held: Callable[[], Awaitable[list[str]]]) -> bool:
    return not await held()


async def test_users_who_are_erased_while_they_are_added(
    users: httpx.AsyncClient, add_user: AddUser, users_settings: UsersSettings
) -> None:
    """Whichever is first, an erased user is on no list."""
    name, ids = await a_list(users), [await add_user() for _ in range(12)]
    path = f"/audiences/{name}/members"
    adding = (users.post(path, json={"add": [user_id]}) for user_id in ids)
    answers = await asyncio.gather(*adding, *(users.delete(f"/users/{user_id}") for user_id in ids))
    database = await asyncpg.connect(users_settings.database_url)
    try:
        held = "select count(*) from users.audience_members where user_id = any($1::uuid[])"
        assert await database.fetchval(held, ids) == 0
    finally:
        await database.close()
    assert {answer.status_code for answer in answers} == {200, 204}


async def test_export_names_the_lists_of_a_user(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The data about a user includes the lists that they are on."""
    ada = await add_user()
    names = sorted([await a_list(users, ada) for _ in range(2)])
    assert (await users.get(f"/users/{ada}/export")).json()["audiences"] == names


async def test_import_into_a_list(users: httpx.AsyncClient) -> None:
    """Everyone in the file is on the list, new or known, however often the file is sent."""
    name = await a_list(users)
    lines = "".join(f'{{"external_id": "{name}-{number % 600}"}}\n' for number in range(700))
    for _ in range(2):
        answer = await users.post("/users/import", params={"audience": name}, content=lines, headers=LINES)
        assert '"summary"' in answer.text
    refused = [
        await users.post("/users/import", params={"audience": wrong}, content=lines, headers=LINES)
        for wrong in ("nobody", "everyone", "No list")
    ]
    assert (await users.get(f"/audiences/{name}/count")).json()["count"] == 600
    codes = ["unknown_audience", "audience_has_filter", "unknown_audience"]
    assert [(answer.status_code, answer.json()["code"]) for answer in refused] == [
        (422, code) for code in codes
    ]
    assert {answer.json()["errors"][0]["field"] for answer in refused} == {"$.audience"}


async def test_limit_on_audiences(users: httpx.AsyncClient, users_settings: UsersSettings) -> None:
    """There can be 500 audiences. Existing ones can still be replaced."""
    connection = await asyncpg.connect(users_settings.database_url)
    await connection.execute(
        "insert into users.audiences (id, name) select 'full-' || number, 'Full' "
        "from generate_series((select count(*) from users.audiences), 498) as number"
    )
    await connection.close()
    answers = await asyncio.gather(
        *(users.put(f"/audiences/last-{number}", json={"name": "Last"}) for number in range(3))
    )
    replaced = await users.put("/audiences/full-498", json={"name": "Replaced"})
    assert sorted(answer.status_code for answer in answers) == [201, 409, 409]
    assert {answer.json().get("code") for answer in answers} == {None, "too_many_audiences"}
    assert replaced.status_code == 200
