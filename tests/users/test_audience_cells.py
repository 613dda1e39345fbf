"""Imported cells in filters and in the details for templates, also after other processes change them."""

from collections.abc import AsyncIterator

import asyncpg
import httpx
import pytest

from tidings.contracts.readings import READINGS

TABLE = """\
external_id;First Name;Last Name;attributes.paying;attributes.active;Total;Last Order;Tags;City;Shop ID
ann;Ann Marie;True;TRUE;1;14,30;11/5/2026;"vip, beta";NULL;1.10
bob;Bob;Null;FALSE;0;1.250,50;3/24/2026 11:30 PM;beta;Graz;1.1
eve;Eve;Lee;NULL;0;1,25E+03;0000-00-00;[];Wien;1793836800
"""


async def upload(users: httpx.AsyncClient, table: str) -> None:
    path, headers = "/users/import?other_columns=attributes", {"Content-Type": "text/csv"}
    answer = await users.post(path, content=table, headers=headers)
    assert '"failed":0' in answer.text, answer.text


async def matching(users: httpx.AsyncClient, name: str, **comparison: object) -> str:
    condition = {"field": f"attributes.{name}", **comparison}
    found = (await users.post("/audiences/preview", json={"filter": condition})).json()
    return " ".join(sorted(user["external_id"] for user in found["sample"]))


async def person(users: httpx.AsyncClient, name: str) -> dict:
    return (await users.get(f"/audiences/everyone/members/{name}")).json()["person"]


@pytest.fixture(autouse=True)
async def imported(users: httpx.AsyncClient) -> None:
    await upload(users, TABLE)


@pytest.fixture
async def other_process(module_database: str) -> AsyncIterator[asyncpg.Connection]:
    """A writer that knows nothing about readings, like a process of an earlier release."""
    connection = await asyncpg.connect(module_database)
    yield connection
    await connection.close()


@pytest.mark.parametrize(
    ("name", "comparison", "expected"),
    [
        ("paying", {"is": True}, "ann"),
        ("paying", {"exists": False}, "eve"),
        ("active", {"is": False}, "bob eve"),
        ("total", {"is": 14.3}, "ann"),
        ("total", {"is": "14,30"}, "ann"),
        ("total", {"more": 1000}, "bob eve"),
        ("last_order", {"less": "2026-06-01"}, "bob"),
        ("last_order", {"in": ["2026-11-05", "2026-03-24"]}, "ann bob"),
        ("tags", {"is": "vip"}, "ann"),
        ("tags", {"exists": True}, "ann bob"),
        ("city", {"exists": True}, "bob eve"),
        ("last_name", {"is": True}, ""),
        ("last_name", {"exists": True}, "ann bob eve"),
        ("shop_id", {"is": 1.1}, "bob"),
        ("shop_id", {"more": "2000-01-01"}, ""),
    ],
    ids=str,
)
async def test_filters_use_the_meaning_of_cells(users, name, comparison, expected):
    """Imported booleans, numbers, dates and tags match by their meaning."""
    assert await matching(users, name, **comparison) == expected


async def test_cells_read_back_unchanged_and_templates_get_their_meaning(users):
    """The API returns the imported text, and templates also get its reading."""
    details = await person(users, "ann")
    (user,) = (await users.get("/users", params={"external_id": "ann"})).json()["users"]
    assert user["attributes"].items() <= details.items()
    assert (details["first_name"], details["total"], details["tags"]) == ("Ann Marie", "14,30", "vip, beta")
    assert details[READINGS] == {
        "paying": {"boolean": True},
        "active": {"boolean": True, "number": 1},
        "total": {"number": 14.3},
        "last_order": {"date": "2026-11-05"},
        "tags": {"tags": ["vip", "beta"]},
        "city": {"nothing": True},
    }


async def test_later_import_replaces_the_meaning_of_the_same_cell(users):
    """The newest import decides what a cell means."""
    await upload(users, "external_id,Last Order\nann,11/5/2026\nbob,24/3/2026\n")
    assert await matching(users, "last_order", less="2026-06-01") == "ann bob"
    await upload(users, "external_id,Last Order\nann,11/5/2026\n")
    assert "last_order" not in (await person(users, "ann"))[READINGS]


async def test_readings_end_when_another_process_changes_the_attribute(users, other_process):
    """A reading never outlives its cell, whichever process changes the attribute."""
    change = (
        """update users.users set attributes = attributes || '{"total": "5"}' where external_id = 'bob'"""
    )
    await other_process.execute(change)
    assert await matching(users, "total", more=1000) == "eve"
    assert await matching(users, "paying", **{"is": False}) == "bob"
    erase = (
        "update users.users set name = null, attributes = '{}' where external_id = 'bob' returning readings"
    )
    assert await other_process.fetchval(erase) == "{}"


async def test_first_and_last_names_follow_the_name(users, other_process):
    """Imported parts of a name stay only while they fit the user's name."""
    await upload(users, "external_id,First Name\neve,Eva\n")
    assert (await person(users, "eve"))["name"] == "Eva Lee"
    await other_process.execute("update users.users set name = 'Eva Smith' where external_id = 'eve'")
    details = await person(users, "eve")
    assert (details["first_name"], "last_name" in details) == ("Eva", False)
