"""Categories: the kinds of notification that users can turn on and off."""

import asyncio
from typing import Any

import httpx
import pytest

NEWS = {
    "name": "News",
    "description": "Once a month",
    "required": False,
    "email": True,
    "push": False,
    "inbox": True,
    "sms": True,
    "chat": True,
    "translations": {"de": {"name": "Neues", "description": ""}},
    "sender": None,
    "digest": None,
}
SEEDED = {"general": False, "transactional": True, "security": True, "marketing": False}
"""Whether each is required."""


async def test_built_in_categories(users: httpx.AsyncClient) -> None:
    """A new service has the required categories, and marketing, which can be turned off."""
    found = {name: (await users.get(f"/categories/{name}")).json() for name in SEEDED}
    assert {name: category["required"] for name, category in found.items()} == SEEDED
    assert all(category["email"] and category["push"] and category["name"] for category in found.values())


async def test_adding_and_changing_a_category(users: httpx.AsyncClient) -> None:
    """PUT returns 201, and 200 for a change. A field that is left out stays, and null removes it."""
    whole = NEWS | {"sender": "default", "digest": {"template_id": "news", "every": "day", "per_topic": True}}
    added = await users.put("/categories/news", json=whole)
    renamed = await users.put("/categories/news", json={"name": "The news"})
    removed = dict.fromkeys(("description", "translations", "sender", "digest"))
    emptied = await users.put("/categories/news", json=removed)
    assert (added.status_code, added.json()) == (201, {"id": "news", **whole})
    assert (renamed.status_code, renamed.json()) == (200, added.json() | {"name": "The news"})
    assert emptied.json() == renamed.json() | removed | {"description": "", "translations": {}}
    assert (await users.get("/categories/news")).json() == emptied.json()


async def test_renamed_category_stays_required(users: httpx.AsyncClient) -> None:
    """A change is checked together with the fields that stay."""
    await users.put("/categories/terms", json={"name": "Terms", "required": True})
    assert (await users.put("/categories/terms", json={"name": "Legal"})).json()["required"] is True
    refused = await users.put("/categories/terms", json={"push": False})
    assert (refused.status_code, refused.json()["errors"][0]["field"]) == (422, "$.push")


async def test_deleting_a_category(users: httpx.AsyncClient) -> None:
    """A deleted category is not found or listed; deleting it twice is not an error."""
    await users.put("/categories/short-lived", json=NEWS)
    answers = [await users.delete("/categories/short-lived") for _ in range(2)]
    read = await users.get("/categories/short-lived")
    listed = (await users.get("/categories", params={"limit": 200})).json()["categories"]
    assert [answer.status_code for answer in answers] == [204, 204]
    assert (read.status_code, read.json()["code"]) == (404, "unknown_category")
    assert "short-lived" not in {category["id"] for category in listed}


@pytest.mark.parametrize("name", ["security", "transactional"])
async def test_built_in_categories_cannot_be_deleted(users: httpx.AsyncClient, name: str) -> None:
    """They can be renamed, but neither deleted nor made optional."""
    refused = [
        await users.delete(f"/categories/{name}"),
        await users.put(f"/categories/{name}", json={"required": False}),
    ]
    renamed = await users.put(f"/categories/{name}", json={"name": "Your safety"})
    assert [(a.status_code, a.json()["code"]) for a in refused] == [(409, "built_in_category")] * 2
    assert renamed.status_code == 200


@pytest.mark.parametrize(
    ("path", "category", "fields"),
    [
        ("nameless", {}, ["$.name"]),
        ("news", {"name": None}, ["$.name"]),
        ("news", {"name": "News", "push": None}, ["$.push"]),
        ("news", {"name": ""}, ["$.name"]),
        ("news", {"name": "nul\0", "description": "\0"}, ["$.name", "$.description"]),
        ("news", {"name": "News", "fax": True}, ["$.fax"]),
        ("news", {"name": "News", "required": True, "email": False, "push": False}, ["$.email", "$.push"]),
        ("Not%20a%20slug", {"name": "News"}, ["$.category_id"]),
        ("news%0A", {"name": "News"}, ["$.category_id"]),
    ],
)
async def test_invalid_categories(
    users: httpx.AsyncClient, path: str, category: dict[str, Any], fields: list[str]
) -> None:
    """Each error is a 422 that names the field. A required category must be on."""
    answer = await users.put(f"/categories/{path}", json=category)
    assert answer.status_code == 422, answer.text
    assert [fault["field"] for fault in answer.json()["errors"]] == fields


async def test_concurrent_writes_of_a_category(users: httpx.AsyncClient) -> None:
    """One of the writers adds the category, and the others replace it."""
    answers = await asyncio.gather(
        *(users.put("/categories/contended", json=NEWS | {"name": f"Writer {n}"}) for n in range(8))
    )
    read = (await users.get("/categories/contended")).json()
    assert sorted(answer.status_code for answer in answers) == [200] * 7 + [201]
    assert read in [answer.json() for answer in answers]


@pytest.mark.expensive
async def test_limit_on_categories(users: httpx.AsyncClient) -> None:
    """There can be 200, because every look-up returns them. Existing ones can still be replaced."""
    there = len((await users.get("/categories", params={"limit": 200})).json()["categories"])
    for number in range(there, 199):
        await users.put(f"/categories/full-{number}", json=NEWS)
    answers = await asyncio.gather(*(users.put(f"/categories/last-{n}", json=NEWS) for n in range(4)))
    replaced = await users.put("/categories/full-198", json=NEWS)
    refused = [answer.json()["code"] for answer in answers if answer.status_code == 409]
    assert sorted(answer.status_code for answer in answers) == [201, 409, 409, 409]
    assert refused == ["too_many_categories"] * 3
    assert replaced.status_code == 200
