"""Filters of audiences: who matches them, and what the errors say."""

from datetime import timedelta

import httpx
import pytest

from tidings.kit.ids import now

SOON = (now() + timedelta(days=3)).date().isoformat()
LONG_AGO = "2020-02-29T23:00:00+02:00"
PEOPLE = {
    "ada": {
        "email": "ada@example.com",
        "locale": "de-AT",
        "time_zone": "Europe/Vienna",
        "attributes": {"plan": "pro", "orders": 12, "tags": ["vip", "beta"], "ends_on": SOON, "paid": True},
    },
    "bob": {
        "email": "bob@example.com",
        "locale": "de",
        "attributes": {"plan": "free", "orders": "3", "seen": LONG_AGO, "address": {"city": "Wien"}},
    },
    "eve": {
        "locale": "den",
        "attributes": {"orders": 2.5, "address.city": "Graz", "plan": None, "paid": "true"},
    },
    "tim": {
        "time_zone": "Europe/Lisbon",
        "attributes": {"orders": "many", "ends_on": "2026-99-99", "tags": "vip"},
    },
}


@pytest.fixture(scope="module")
async def people(users: httpx.AsyncClient) -> dict[str, str]:
    """Four users: their names by their ids. Only `tim` has a device. `ada` is on the list `friends`."""
    ids = {}
    for name, fields in PEOPLE.items():
        answer = await users.put(f"/users/external/{name}", json=fields)
        assert answer.status_code == 201, answer.text
        ids[answer.json()["id"]] = name
        if name == "tim":
            device = {"provider": "fcm", "token": "filters" * 10}
            await users.post(f"/users/{answer.json()['id']}/tokens", json=device)
    await users.put("/audiences/friends", json={"name": "Friends"})
    await users.post("/audiences/friends/members", json={"add": ["ada"]})
    await users.put("/audiences/germans", json={"name": "Germans", "filter": {"field": "locale", "is": "de"}})
    return ids


@pytest.mark.parametrize(
    ("condition", "matching"),
    [
        ({"field": "locale", "is": "de"}, "ada bob"),
        ({"field": "locale", "is": "DE_at"}, "ada"),
        ({"field": "locale", "in": ["fr", "den"]}, "eve"),
        ({"field": "locale", "exists": False}, "tim"),
        ({"field": "time_zone", "is": "europe/vienna"}, "ada"),
        ({"field": "time_zone", "exists": True}, "ada tim"),
        ({"field": "external_id", "in": ["ada", "nobody", "tim"]}, "ada tim"),
        ({"field": "created_at", "less": "2020-01-01"}, ""),
        ({"field": "created_at", "more": "2020-01-01T00:00:00+02:00"}, "ada bob eve tim"),
        ({"field": "created_at", "before_days": 1}, ""),
        ({"field": "created_at", "after_days": 1}, "ada bob eve tim"),
        ({"field": "has", "is": "email"}, "ada bob"),
        ({"field": "has", "in": ["email", "push"]}, "ada bob tim"),
        ({"field": "audience", "is": "friends"}, "ada"),
        ({"field": "audience", "in": ["germans", "friends"]}, "ada bob"),
        ({"field": "attributes.plan", "is": "pro"}, "ada"),
        ({"field": "attributes.plan", "exists": True}, "ada bob"),
        ({"field": "attributes.tags", "is": "vip"}, "ada tim"),
        ({"field": "attributes.paid", "is": True}, "ada eve"),
        ({"field": "attributes.orders", "is": 3}, "bob"),
        ({"field": "attributes.orders", "in": ["12", 2.5]}, "ada eve"),
        ({"field": "attributes.orders", "less": 3.1}, "bob eve"),
        ({"field": "attributes.orders", "more": 2.5}, "ada bob"),
        ({"field": "attributes.address.city", "in": ["Wien", "Graz"]}, "bob eve"),
        ({"field": "attributes.ends_on", "after_days": 0}, "ada"),
        ({"field": "attributes.ends_on", "before_days": -7}, "ada"),
        ({"field": "attributes.seen", "before_days": 365}, "bob"),
        ({"field": "attributes.seen", "less": "2020-03-01"}, "bob"),
        ({"field": "attributes.seen", "more": "2020-02-29"}, ""),
        ({"not": {"field": "locale", "is": "de"}}, "eve tim"),
        ({"all": []}, "ada bob eve tim"),
        ({"any": [{"field": "has", "is": "push"}, {"field": "attributes.plan", "is": "pro"}]}, "ada tim"),
        ({"all": [{"field": "audience", "is": "friends"}, {"field": "locale", "is": "fr"}]}, ""),
        (
            {
                "not": {
                    "all": [{"field": "has", "is": "email"}, {"not": {"field": "audience", "is": "friends"}}]
                }
            },
            "ada eve tim",
        ),
    ],
    ids=str,
)
async def test_filters(
    users: httpx.AsyncClient, people: dict[str, str], condition: dict, matching: str
) -> None:
    """A preview counts and lists the users who match; `not` also matches users without a value."""
    answer = await users.post("/audiences/preview", json={"filter": condition})
    assert answer.status_code == 200, answer.text
    found = answer.json()
    assert sorted(people[user["id"]] for user in found["sample"]) == matching.split()
    assert (found["count"], found["exact"]) == (len(matching.split()), True)


async def test_impossible_dates_match_no_date_filter(users: httpx.AsyncClient) -> None:
    """An attribute is only a date if the calendar has that day."""
    real = ["2024-02-29", "2000-02-29", "2023-02-28T10:00:00Z", "2023-04-30", "2023-12-31"]
    impossible = ["2023-02-29", "1900-02-29", "2023-04-31", "2023-13-01", "2023-01-00", "0000-00-00"]
    ids = {}
    for day in real + impossible:
        stored = await users.post("/users", json={"attributes": {"renewed": day}})
        ids[stored.json()["id"]] = day
    condition = {"field": "attributes.renewed", "less": "2025-01-01"}
    found = (await users.post("/audiences/preview", json={"filter": condition})).json()
    for user_id in ids:
        await users.delete(f"/users/{user_id}")
    assert sorted(ids[user["id"]] for user in found["sample"]) == sorted(real)


@pytest.mark.parametrize(
    ("condition", "field", "message"),
    [
        ({}, "$.filter", 'or a condition with a "field", such as {"field": "locale", "is": "de"}'),
        ({"and": []}, "$.filter", 'Write "all" instead of "and"'),
        ({"locale": "de"}, "$.filter", 'Write {"field": "locale", "is": "de"}'),
        ({"all": {}}, "$.filter.all", '"all" needs a list'),
        ({"any": []}, "$.filter.any", "Add a condition"),
        ({"any": [{}], "not": {}}, "$.filter", 'Move "not" into a separate filter'),
        ({"not": []}, "$.filter.not", "Write a condition here"),
        ({"all": [{"field": "plan", "is": "pro"}]}, "$.filter.all[0].field", 'write "attributes.plan"'),
        ({"field": "language", "is": "de"}, "$.filter.field", 'Write "locale" instead of "language"'),
        ({"field": "timezone", "is": "UTC"}, "$.filter.field", 'Write "time_zone" instead'),
        ({"field": "email", "exists": True}, "$.filter.field", 'write {"field": "has", "is": "email"}'),
        ({"field": 7, "is": 7}, "$.filter.field", 'must be a text, such as "locale"'),
        ({"field": "locale"}, "$.filter", 'one of "is", "in", "exists"'),
        ({"field": "locale", "equals": "de"}, "$.filter", 'Write "is" instead of "equals"'),
        ({"field": "locale", "!=": "de"}, "$.filter", 'Write {"not": {"field": "locale", …}} instead'),
        ({"field": "locale", "less": "de"}, "$.filter", 'only with "is", "in", "exists"'),
        ({"field": "created_at", "less": 1, "more": 2}, "$.filter", 'inside "all"'),
        ({"field": "locale", "is": "german"}, "$.filter.is", "An example is 'pt-BR'"),
        ({"field": "locale", "is": ["de"]}, "$.filter.is", 'Write "in" instead of "is"'),
        ({"field": "locale", "is": None}, "$.filter.is", 'write "exists": false'),
        ({"field": "locale", "in": "de"}, "$.filter.in", "needs a list"),
        ({"field": "time_zone", "is": "Mars/Olympus"}, "$.filter.is", "such as Europe/Lisbon"),
        ({"field": "has", "is": "fax"}, "$.filter.is", "Write one of email, push"),
        ({"field": "created_at", "less": "yesterday"}, "$.filter.less", "Write a date such as 2026-11-20"),
        ({"field": "created_at", "more": "2026-02-30"}, "$.filter.more", "Write a date such as 2026-11-20"),
        ({"field": "created_at", "before_days": "9"}, "$.filter.before_days", "a whole number of days"),
        ({"field": "attributes.a", "more": "b"}, "$.filter.more", "Write a number, or a date"),
        ({"field": "attributes.a", "is": {}}, "$.filter.is", "Write a text"),
        ({"field": "attributes.a", "is": "\0"}, "$.filter.is", "U+0000"),
        ({"field": "attributes.a", "exists": 1}, "$.filter.exists", "Write true or false"),
        ({"field": "audience", "is": "nobody"}, "$.filter.is", "Add it first, with PUT /v1/audiences/nobody"),
    ],
    ids=str,
)
async def test_errors_in_filters(users: httpx.AsyncClient, condition: dict, field: str, message: str) -> None:
    """Each error names its place in the filter, and says what to write instead."""
    answer = await users.post("/audiences/preview", json={"filter": condition})
    assert answer.status_code == 422, answer.text
    (fault,) = answer.json()["errors"]
    assert fault["field"] == field
    assert message in fault["message"]


async def test_limits_of_filters(users: httpx.AsyncClient) -> None:
    """A filter has up to 8 levels and 100 parts, and a condition up to 1,000 values."""
    one = {"field": "locale", "is": "de"}
    deep: dict = one
    for _ in range(7):
        deep = {"not": deep}
    allowed = [deep, {"any": [one] * 99}, {"field": "external_id", "in": ["x"] * 1_000}]
    refused = [{"not": deep}, {"any": [one] * 100}, {"field": "external_id", "in": ["x"] * 1_001}]
    answers = [
        await users.post("/audiences/preview", json={"filter": condition}) for condition in allowed + refused
    ]
    assert [answer.status_code for answer in answers] == [200] * 3 + [422] * 3
    assert [len(answer.json()["errors"]) for answer in answers[3:]] == [1, 1, 1]
