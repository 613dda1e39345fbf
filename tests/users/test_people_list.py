"""Listing users with filters and pages."""

from collections.abc import Awaitable, Callable
from typing import Any
from uuid import uuid4

import httpx
import pytest

AddUser = Callable[..., Awaitable[str]]


async def ids(users: httpx.AsyncClient, **query: str) -> list[str]:
    answer = await users.get("/users", params=query)
    assert answer.status_code == 200, answer.text
    return [user["id"] for user in answer.json()["users"]]


async def test_pages_of_users(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The pages contain each user once, newest first, even if others are added meanwhile."""
    added = [await add_user(locale="is") for _ in range(7)]
    seen: list[str] = []
    cursor: str | None = None
    while True:
        query = {"locale": "is", "limit": "3"} | ({"cursor": cursor} if cursor else {})
        page = (await users.get("/users", params=query)).json()
        seen += [user["id"] for user in page["users"]]
        cursor = page["next_cursor"]
        if cursor is None:
            break
        await add_user(locale="is")
    assert seen == added[::-1]


async def test_listed_users_are_complete(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A user in a list equals the same user read alone, with devices."""
    user_id = await add_user(external_id="listed")
    await users.post(f"/users/{user_id}/tokens", json={"provider": "fcm", "token": "listed"})
    page = (await users.get("/users", params={"external_id": "listed"})).json()
    assert page == {"users": [(await users.get(f"/users/{user_id}")).json()], "next_cursor": None}


async def test_finding_an_address_in_any_case(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Upper and lower case do not matter."""
    first = await add_user(email="Grace@Example.com")
    second = await add_user(email="grace@example.com", locale="en")
    assert await ids(users, email="GRACE@example.COM") == [second, first]
    assert await ids(users, email="grace@example.com", locale="EN") == [second]
    assert await ids(users, email="gracie@example.com") == []


async def test_searching_users_by_the_beginning_of_a_name(
    users: httpx.AsyncClient, add_user: AddUser
) -> None:
    """A search compares the beginnings of addresses and words, in any case and without accents."""
    names = [
        "Zarah Quist",
        "Ludwig van Zeethoven",
        "Zoë Müller-Quast",
        "Ana  María de la Zorza",
        "100% _Zoo_",
        "Margarete Müller-Lüdenscheidt",
        "Siobhán O\u2019Connor",
        "Иван Петров-Водкин",
    ]
    people = {name: await add_user(name=name) for name in names}
    by_address = await add_user(email="Zarah.Bounce@example.com", external_id="Zebra 17")
    erased = await add_user(name="Zarah Erased")
    await users.delete(f"/users/{erased}")
    cases = {
        "zarah": [by_address, people["Zarah Quist"]],
        " ZARAH   q": [people["Zarah Quist"]],
        "quist": [people["Zarah Quist"]],
        "zeet": [people["Ludwig van Zeethoven"]],
        "van z": [people["Ludwig van Zeethoven"]],
        "zoe mull": [people["Zoë Müller-Quast"]],
        "maria DE": [people["Ana  María de la Zorza"]],
        "zorza": [people["Ana  María de la Zorza"]],
        "Lüden": [people["Margarete Müller-Lüdenscheidt"]],
        "Müller, Margarete": [people["Margarete Müller-Lüdenscheidt"]],
        "quist zarah": [people["Zarah Quist"]],
        "quist ludwig": [],
        "connor": [people["Siobhán O\u2019Connor"]],
        "O'Connor": [people["Siobhán O\u2019Connor"]],
        "Водкин Иван": [people["Иван Петров-Водкин"]],
        "zarah@quist": [],
        "' & !(:*": [],
        "zarah.b": [by_address],
        "Zebra 17": [by_address],
        "100%": [people["100% _Zoo_"]],
        "%ist": [],
        "arah": [],
        "\\": [],
    }
    for text, found in cases.items():
        answer = await users.post("/users/search", json={"text": text})
        assert [user["id"] for user in answer.json()["users"]] == found, text
    first = await users.post("/users/search", json={"text": "z", "limit": 2})
    assert len(first.json()["users"]) == 2


async def test_searching_users_by_a_former_address(users, add_user):
    """The whole address or number that a user had before a correction finds them, until they are erased."""
    user_id = await add_user(email="Wnada@example.com", phone="+4915119876543")
    correction = {"email": "wanda@example.com", "phone": "+4915119876534"}
    (await users.patch(f"/users/{user_id}", json=correction)).raise_for_status()
    for expected in ([user_id], []):
        for text in ("wnada@Example.com", "+49 1511 9876543"):
            answer = await users.post("/users/search", json={"text": text})
            assert [user["id"] for user in answer.json()["users"]] == expected, text
        await users.delete(f"/users/{user_id}")


async def test_searching_users_by_phone_number(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The beginning, the national form and the last digits find a number. Digits in its middle do not."""
    user_id = await add_user(phone="+49 1511 2345678")
    cases = {
        "+49 (151) 123": True,
        "49151123": True,
        "0049-1511": True,
        "1511 23": False,
        "+4915112345679": False,
        "01511 2345678": True,
        "(01511) 234\u201156\u00a078": True,
        "tel:+49 (0)1511 2345678": True,
        "(+49) 1511": True,
        "01511 23": True,
        "1511 2345678": True,
        "5678": True,
        "\u2026 56 78": True,
        "678": False,
        "+5678": False,
    }
    for text, is_found in cases.items():
        answer = await users.post("/users/search", json={"text": text})
        assert (user_id in [user["id"] for user in answer.json()["users"]]) is is_found, text


async def test_filtering_users_by_time(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """`created_from` is inclusive and `created_to` exclusive, with any offset."""
    made = [await add_user(locale="fo") for _ in range(3)]
    times = [(await users.get(f"/users/{user_id}")).json()["created_at"] for user_id in made]
    shifted = times[1].replace("Z", "-00:00")
    assert await ids(users, locale="fo", created_from=times[1]) == [made[2], made[1]]
    assert await ids(users, locale="fo", created_to=times[1]) == [made[0]]
    assert await ids(users, locale="fo", created_from=shifted, created_to=times[2]) == [made[1]]


@pytest.mark.parametrize(
    ("query", "field"),
    [
        ({"created_from": "yesterday"}, "$.created_from"),
        ({"created_from": "2026-11-20T09:30:00"}, "$.created_from"),
        ({"created_to": "0001-01-01T00:00:00+23:59"}, "$.created_to"),
        ({"email": "nul\0"}, "$.email"),
        ({"phone": "07900 900123"}, "$.phone"),
        ({"locale": "no language"}, "$.locale"),
        ({"external_id": "nul\0"}, "$.external_id"),
    ],
)
async def test_invalid_filters_for_users(users: httpx.AsyncClient, query: dict[str, Any], field: str) -> None:
    """They are rejected, because an empty list would be misleading."""
    answer = await users.get("/users", params=query)
    assert answer.status_code == 422, answer.text
    assert [fault["field"] for fault in answer.json()["errors"]] == [field]


@pytest.mark.parametrize("cursor", ["1-x", "9" * 30 + "-01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"])
async def test_changed_cursor(users: httpx.AsyncClient, cursor: str) -> None:
    """It is rejected, and does not return the first page."""
    answer = await users.get("/users", params={"cursor": cursor})
    assert (answer.status_code, answer.json()["code"]) == (400, "bad_cursor")


async def test_unescaped_offset_in_url(users: httpx.AsyncClient) -> None:
    """A + becomes a space, and the error says how to write it."""
    answer = await users.get("/users?created_from=2026-11-20T09:30:00+01:00")
    assert answer.status_code == 422
    assert "`2027-01-31T09:00:00Z`" in answer.json()["detail"]
    assert "%2B" in answer.json()["detail"]


async def test_listing_users_by_id(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Only the users with the given ids are returned; an unknown id is not an error."""
    some = [await add_user() for _ in range(3)]
    answer = await users.get("/users", params={"id": [some[0], some[2], str(uuid4())]})
    assert {user["id"] for user in answer.json()["users"]} == {some[0], some[2]}
