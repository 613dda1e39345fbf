"""The digest of a category, and how often a person wants it."""

from collections.abc import Awaitable, Callable
from uuid import UUID

import httpx
import pytest

from support.servers import SERVICE_SECRET
from tidings.client.internal.links import preferences_path
from users.pages import page_of

AddUser = Callable[..., Awaitable[str]]

DIGEST = {"template_id": "comments-digest", "every": "90m", "per_topic": True}


@pytest.fixture(scope="module", autouse=True)
async def comments(users: httpx.AsyncClient) -> None:
    """A category with a digest."""
    body = {"name": "Comments", "digest": DIGEST, "translations": {"de": {"name": "Kommentare"}}}
    assert (await users.put("/categories/comments", json=body)).json()["digest"] == DIGEST


async def choose(users: httpx.AsyncClient, user_id: str, by: str = "caller", **choice: object) -> None:
    body = {"categories": {"comments": choice}}
    assert (await users.patch(f"/users/{user_id}/preferences", params={"by": by}, json=body)).is_success


async def every(users: httpx.AsyncClient, user_id: str) -> str | None:
    contact = (await users.get(f"/users/{user_id}/contact")).json()
    return contact["preferences"]["categories"].get("comments", {}).get("every")


async def test_digest_of_a_category(users: httpx.AsyncClient) -> None:
    """Workers and the gateway get the digest with the contacts. Null removes it."""
    await users.put("/categories/likes", json={"name": "Likes", "digest": DIGEST})
    assert (await users.put("/categories/likes", json={"digest": None})).json()["digest"] is None
    known = (await users.post("/contacts", json={"user_ids": []})).json()["categories"]
    assert known["comments"]["digest"] == DIGEST


@pytest.mark.parametrize(
    ("period", "status"), [("9s", 422), ("10s", 200), ("7d", 200), ("169h", 422), ("week", 200), ("1w", 422)]
)
async def test_period(users: httpx.AsyncClient, period: str, status: int) -> None:
    """A digest waits from 10 seconds to 7 days."""
    body = {"name": "General", "digest": {**DIGEST, "every": period}}
    assert (await users.put("/categories/general", json=body)).status_code == status
    await users.put("/categories/general", json={"digest": None})


async def test_required_category(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A required category can have neither a digest nor a frequency."""
    path = f"/users/{await add_user()}/preferences"
    answers = [
        await users.put("/categories/codes", json={"name": "Codes", "required": True, "digest": DIGEST}),
        await users.patch(path, json={"categories": {"security": {"every": "day"}}}),
    ]
    fields = [answer.json()["errors"][0]["field"] for answer in answers]
    assert fields == ["$.digest", "$.categories['security'].every"]


@pytest.mark.parametrize("by", ["caller", "recipient"])
async def test_frequency(users: httpx.AsyncClient, add_user: AddUser, by: str) -> None:
    """Each change of `every` is in the contact and in `moves`. Other choices are not listed."""
    user_id, after = await add_user(), (await users.get("/moves")).json()["up_to"]
    for choice, expected, is_listed in (
        ({"every": "day"}, "day", True),
        ({"push": False}, "day", False),
        ({"every": None}, None, True),
    ):
        await choose(users, user_id, by, **choice)
        moves = (await users.get("/moves", params={"after": after})).json()
        assert (await every(users, user_id), user_id in moves["user_ids"]) == (expected, is_listed)
        after = moves["up_to"]


async def test_replacing_preferences(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """PUT sets the frequency, which is exported, and resets it if it is left out."""
    user_id = await add_user()
    for choice in ({"every": "week"}, {"push": True}):
        await users.put(f"/users/{user_id}/preferences", json={"categories": {"comments": choice}})
        user = (await users.get(f"/users/{user_id}/export")).json()["user"]
        assert user["preferences"]["categories"]["comments"]["every"] == choice.get("every")


async def test_preference_centre(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A category with a digest has a list of frequencies. A list that is left as shown changes nothing."""
    user_id = await add_user()
    link = preferences_path(SERVICE_SECRET, UUID(user_id))
    first = page_of(await users.get(link))
    default, _, _, day, _ = first.options
    assert (first.options[default], "90 minutes" in first.words) == (True, True)
    second = page_of(await users.post(link, data={**first.form(), "every": day}))
    await users.post(link, data={**first.form(), "every": default})
    assert (second.options[day], await every(users, user_id)) == (True, "day")
    await users.post(link, data={**second.form(), "every": default})
    assert await every(users, user_id) is None


async def test_choices_for_the_bell(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Names are in the user's language, unless the request names another."""
    path = f"/users/{await add_user(locale='de')}/choices"
    for params, name in (({}, "Kommentare"), ({"locale": "en"}, "Comments"), ({"locale": "?-"}, "Comments")):
        categories = (await users.get(path, params=params)).json()["categories"]
        assert [(one["name"], one["digest"]) for one in categories if one["id"] == "comments"] == [
            (name, DIGEST)
        ]
