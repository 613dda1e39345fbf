"""Preferences are stored, validated, and changed by several callers at the same time."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from typing import Any
from uuid import UUID

import httpx
import msgspec
import pytest

from support.servers import SERVICE_SECRET, ValkeyNode, client_of, open_schema
from tidings.contracts.codes import Channel
from tidings.contracts.users import NewUser
from tidings.kit.postgres.database import Database
from tidings.users.app import open_app
from tidings.users.contacts.store import ContactStore
from tidings.users.opt_outs.rules import Choice
from tidings.users.opt_outs.store import OptOuts
from tidings.users.preferences.store import PreferencesStore
from tidings.users.settings import UsersSettings
from users.conftest import user_writer

AddUser = Callable[..., Awaitable[str]]

EVERYTHING = {
    "email": False,
    "push": True,
    "inbox": True,
    "sms": True,
    "chat": True,
    "categories": {
        "marketing": {"email": None, "push": False, "inbox": None, "sms": None, "chat": None, "every": None},
        "security": {"email": True, "push": None, "inbox": None, "sms": None, "chat": None, "every": None},
    },
    "quiet_hours": [
        {"days": ["fri", "sat"], "start": "22:00", "end": "07:30", "channels": ["push"]},
        {"days": ["sun"], "start": "00:00", "end": "00:00", "channels": ["email", "push"]},
    ],
    "frequency_caps": [{"most": 3, "per": "day", "channel": "email"}],
}
ALL_DAY = [{"start": "07:00", "end": "19:00"}, {"start": "18:30", "end": "07:00", "channels": ["push"]}]
ALL_WEEK = [
    {"start": "06:00", "end": "18:00"},
    {"days": ["mon", "tue", "wed", "thu", "fri"], "start": "18:00", "end": "06:00"},
    {"days": ["sat", "sun"], "start": "17:00", "end": "06:30"},
]
DEFAULTS = {
    "email": True,
    "push": True,
    "inbox": True,
    "sms": True,
    "chat": True,
    "categories": {},
    "quiet_hours": [],
    "frequency_caps": [],
}


@pytest.fixture
async def database(users_settings: UsersSettings, users: httpx.AsyncClient) -> AsyncIterator[Database]:
    """The user service's database."""
    assert not users.is_closed
    async with open_schema(users_settings.database_url, "users") as opened:
        yield opened


async def nobody_to_tell(_connection: object, _: Collection[UUID]) -> None:
    """Does nothing, because there is no cache."""


OPT_OUTS = OptOuts([SERVICE_SECRET], nobody_to_tell)


async def test_reading_preferences(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """All choices are stored, and are also in the user and the contact."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    before = await users.get(f"/users/{user_id}/preferences")
    answer = await users.put(f"/users/{user_id}/preferences", json=EVERYTHING)
    read = await users.get(f"/users/{user_id}/preferences")
    person = await users.get(f"/users/{user_id}")
    contact = await users.get(f"/users/{user_id}/contact")

    assert before.json() == DEFAULTS
    assert answer.status_code == 200, answer.text
    assert answer.json() == read.json() == EVERYTHING
    assert person.json()["preferences"] == contact.json()["preferences"] == EVERYTHING


async def test_replacing_preferences(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Fields that the new preferences leave out return to the default, and the user counts as changed."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    await users.put(f"/users/{user_id}/preferences", json=EVERYTHING)
    before = (await users.get(f"/users/{user_id}")).json()
    answer = await users.put(f"/users/{user_id}/preferences", json={"push": False})
    after = (await users.get(f"/users/{user_id}")).json()

    assert answer.json() == after["preferences"] == DEFAULTS | {"push": False}
    assert after["updated_at"] > before["updated_at"]


async def test_preferences_of_an_erased_user(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """They can neither be read nor stored."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    await users.delete(f"/users/{user_id}")
    path = f"/users/{user_id}/preferences"
    answers = [await users.get(path), await users.put(path, json={})]
    assert [(a.status_code, a.json()["code"]) for a in answers] == [(410, "erased_user")] * 2


@pytest.mark.parametrize(
    ("wish", "field"),
    [
        ({"categories": {"weather": {"email": False}}}, "$.categories['weather']"),
        ({"categories": {"security": {"email": False}}}, "$.categories['security'].email"),
        ({"quiet_hours": [{"start": "22:00", "end": "22:00"}]}, "$.quiet_hours"),
        ({"quiet_hours": [{"start": "22:00", "end": "24:00"}]}, "$.quiet_hours[0].end"),
        ({"quiet_hours": [{"start": "24:00", "end": "07:00"}]}, "$.quiet_hours[0].start"),
        ({"quiet_hours": ALL_DAY}, "$.quiet_hours"),
        ({"quiet_hours": ALL_WEEK}, "$.quiet_hours"),
        ({"quiet_hours": [{"start": "22:00\n", "end": "07:00"}]}, "$.quiet_hours[0].start"),
        ({"quiet_hours": [{"start": "2\u0663:00", "end": "07:00"}]}, "$.quiet_hours[0].start"),
        ({"quiet_hours": [{"days": [], "start": "22:00", "end": "07:00"}]}, "$.quiet_hours[0].days"),
        ({"quiet_hours": [{"days": ["someday"], "start": "1", "end": "2"}]}, "$.quiet_hours[0].days[0]"),
        ({"frequency_caps": [{"most": -1, "per": "day"}]}, "$.frequency_caps[0].most"),
        ({"frequency_caps": [{"most": 1, "per": "minute"}]}, "$.frequency_caps[0].per"),
        ({"email": "no"}, "$.email"),
        ({"fax": True}, "$.fax"),
    ],
)
async def test_invalid_preferences(
    users: httpx.AsyncClient, add_user: AddUser, wish: dict[str, Any], field: str
) -> None:
    """Each error is a 422 that names the field, and nothing is stored."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    answer = await users.put(f"/users/{user_id}/preferences", json={"push": False, **wish})
    assert answer.status_code == 422, answer.text
    assert answer.json()["code"] == "invalid_request"
    assert [fault["field"] for fault in answer.json()["errors"]] == [field]
    assert (await users.get(f"/users/{user_id}/preferences")).json() == DEFAULTS


async def test_unknown_category_in_preferences(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """All errors are reported together, with the known categories."""
    wishes = {"weather": {"email": False}, "security": {"email": False, "push": False}}
    answer = await users.put(
        f"/users/{await add_user(time_zone='Asia/Tokyo')}/preferences", json={"categories": wishes}
    )
    unknown, *required = answer.json()["errors"]
    assert "marketing, security, transactional" in unknown["message"]
    assert [fault["field"] for fault in required] == [
        "$.categories['security'].email",
        "$.categories['security'].push",
    ]


async def test_stored_preferences_can_be_sent_back(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """This works even if a category was deleted or has become required."""
    for name in ("gone", "fixed"):
        await users.put(f"/categories/{name}", json={"name": name})
    user_id = await add_user(time_zone="Asia/Tokyo")
    path = f"/users/{user_id}/preferences"
    wishes = {"gone": {"email": False}, "fixed": {"push": False}}
    await users.put(path, json={"categories": wishes})
    await users.delete("/categories/gone")
    await users.put("/categories/fixed", json={"name": "fixed", "required": True})

    read = (await users.get(path)).json()
    again = await users.put(path, json=read | {"email": False})
    other = await users.put(path, json={"categories": {"gone": {"push": False}}})
    assert again.status_code == 200
    assert again.json() == read | {"email": False}
    assert other.status_code == 422


async def test_concurrent_preferences_are_not_mixed(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The last stored preferences are returned as a whole."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    path = f"/users/{user_id}/preferences"
    others = [DEFAULTS | {"frequency_caps": [{"most": n, "per": "day", "channel": None}]} for n in range(6)]
    answers = await asyncio.gather(*(users.put(path, json=wishes) for wishes in others))
    stored = (await users.get(path)).json()
    contact = (await users.get(f"/users/{user_id}/contact")).json()

    assert [answer.json() for answer in answers] == others
    assert stored in others
    assert contact["preferences"] == stored


async def test_concurrent_opt_outs_are_all_stored(database: Database) -> None:
    """A user who unsubscribes from several categories at the same time gets none of them any more."""
    user = (await user_writer(database, nobody_to_tell, OPT_OUTS).add_user(NewUser(), actor="test")).user
    store = PreferencesStore(database, nobody_to_tell, OPT_OUTS, ContactStore(database, OPT_OUTS))
    turns = [("marketing", channel) for channel in Channel] + [(None, Channel.PUSH)]
    await asyncio.gather(
        *(
            store.choose(
                user.id, lambda _, turn=turn: [Choice(category=turn[0], channel=turn[1])], actor="test"
            )
            for turn in turns
        )
    )
    preferences = await store.read(user.id)
    assert preferences.push is False
    assert (preferences.categories["marketing"].email, preferences.categories["marketing"].push) == (
        False,
        False,
    )


async def test_changed_preferences_while_redis_is_down(
    users_settings: UsersSettings, service_token: Callable[..., str], add_user: AddUser
) -> None:
    """The next look-up returns them."""
    valkey = ValkeyNode()
    settings = msgspec.structs.replace(users_settings, cache_url=valkey.url)
    user_id = await add_user(time_zone="Asia/Tokyo")
    try:
        async with (
            open_app(settings, background=False) as app,
            client_of(app, service_token("users")) as client,
        ):
            await client.get(f"/users/{user_id}/contact")
            valkey.stop()
            answer = await client.put(f"/users/{user_id}/preferences", json={"email": False})
            contact = await client.get(f"/users/{user_id}/contact")
    finally:
        valkey.stop()
    assert answer.status_code == 200
    assert contact.json()["preferences"]["email"] is False


async def test_user_is_named_by_external_id(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """An `external_id` leads to the same preferences as the `id`, also with a slash in it."""
    user_id, path = await add_user(external_id="shop/4711"), "/users/shop%2F4711/preferences"
    (await users.put(path, json={"email": False})).raise_for_status()
    (await users.patch(path, json={"push": False})).raise_for_status()
    found = (await users.get(path)).json()
    assert (found["email"], found["push"]) == (False, False)
    assert found == (await users.get(f"/users/{user_id}/preferences")).json()
