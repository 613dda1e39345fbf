"""Errors of the user service."""

from collections.abc import Awaitable, Callable
from typing import Any

import asyncpg
import httpx
import pytest

from tidings.users.settings import UsersSettings

AddUser = Callable[..., Awaitable[str]]
ServiceDatabase = Callable[[str], Awaitable[str]]


# The example of RFC 8291, section 5.
P256DH = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"
AUTH = "BTBZMqHH6r4Tts7J_aSIgg"
BROWSER = {"endpoint": "https://push.example.com/1", "keys": {"p256dh": P256DH, "auth": AUTH}}


def browser(endpoint: str = "https://push.example.com/1", **keys: str) -> dict[str, Any]:
    subscription = {"endpoint": endpoint, "keys": {"p256dh": P256DH, "auth": AUTH, **keys}}
    return {"provider": "webpush", "subscription": subscription}


@pytest.mark.parametrize(
    ("person", "field"),
    [
        ({"email": "ada"}, "$.email"),
        ({"email": "ada@@example.com"}, "$.email"),
        ({"email": "ada@example.com\r\nBcc: eve@example.com"}, "$.email"),
        ({"email": f"{'a' * 250}@example.com"}, "$.email"),
        ({"email": 7}, "$.email"),
        ({"phone": "+49 30 123456"}, "$.phone"),
        ({"phone": "07900 900123"}, "$.phone"),
        ({"time_zone": "Europe/Atlantis"}, "$.time_zone"),
        ({"time_zone": "Europe"}, "$.time_zone"),
        ({"time_zone": "../../etc/passwd"}, "$.time_zone"),
        ({"time_zone": " "}, "$.time_zone"),
        ({"locale": "english please"}, "$.locale"),
        ({"locale": "xx-YY"}, "$.locale"),
        ({"name": "nul\0"}, "$.name"),
        ({"external_id": ""}, "$.external_id"),
        ({"attributes": {"deep": [{"nul\0": 1}]}}, "$.attributes"),
        ({"attributes": []}, "$.attributes"),
        ({"e_mail": "ada@example.com"}, "$.e_mail"),
    ],
)
async def test_invalid_fields_of_a_user(users: httpx.AsyncClient, person: dict[str, Any], field: str) -> None:
    """Each error is a 422 that names the field and the reason."""
    answer = await users.post("/users", json=person)
    assert answer.status_code == 422, answer.text
    assert answer.headers["content-type"] == "application/problem+json"
    assert answer.json()["code"] == "invalid_request"
    assert [fault["field"] for fault in answer.json()["errors"]] == [field]
    assert answer.json()["correlation_id"] == answer.headers["x-correlation-id"]


@pytest.mark.parametrize(
    ("patch", "field"),
    [
        ({"email": "ada"}, "$.email"),
        ({"locale": "xx"}, "$.locale"),
        ({"time_zone": "Mars/Olympus"}, "$.time_zone"),
        ({"external_id": ""}, "$.external_id"),
        ({"attributes": None}, "$.attributes"),
        ({"attributes": {"nul\0": 1}}, "$.attributes"),
        ({"id": "x"}, "$.id"),
    ],
)
async def test_invalid_patch_of_a_user(
    users: httpx.AsyncClient, add_user: AddUser, patch: dict[str, Any], field: str
) -> None:
    """The same applies to changes, and nothing is stored."""
    user_id = await add_user(name="Ada")
    answer = await users.patch(f"/users/{user_id}", json={"name": "Eve", **patch})
    assert answer.status_code == 422, answer.text
    assert [fault["field"] for fault in answer.json()["errors"]] == [field]
    assert (await users.get(f"/users/{user_id}")).json()["name"] == "Ada"


async def test_response_lists_all_errors(users: httpx.AsyncClient) -> None:
    """A caller sees all invalid fields at the same time."""
    answer = await users.post("/users", json={"email": "ada", "time_zone": "Mars/Olympus", "name": "\0"})
    assert {fault["field"] for fault in answer.json()["errors"]} == {"$.email", "$.time_zone", "$.name"}


@pytest.mark.parametrize(
    ("token", "field"),
    [
        ({"provider": "pigeon", "token": "t"}, "$.provider"),
        ({"provider": "fcm", "token": ""}, "$.token"),
        ({"provider": "fcm", "token": "t" * 4097}, "$.token"),
        ({"provider": "fcm", "token": "nul\0"}, "$.token"),
        ({"provider": "fcm", "token": "t", "platform": "toaster"}, "$.platform"),
        ({"provider": "fcm"}, "$.token"),
        ({"provider": "fcm", "token": " \n"}, "$.token"),
        ({"provider": "fcm", "token": "t", "locale": "xx"}, "$.locale"),
        ({"provider": "fcm", "token": "t", "time_zone": "Mars/Olympus"}, "$.time_zone"),
        ({"provider": "fcm", "token": "t", "subscription": BROWSER}, "$.subscription"),
        ({"provider": "webpush"}, "$.subscription"),
        ({"provider": "webpush", "token": "t", "subscription": BROWSER}, "$.token"),
        (browser(endpoint="http://push.example.com/1"), "$.subscription.endpoint"),
        (browser(endpoint="http://localhost.example.com/1"), "$.subscription.endpoint"),
        (browser(endpoint="https://"), "$.subscription.endpoint"),
        (browser(endpoint="https://user@push.example.com/1"), "$.subscription.endpoint"),
        (browser(endpoint="https://push.example.com:99999/1"), "$.subscription.endpoint"),
        (browser(endpoint="https://push.example.com/1\r\nHost: eve"), "$.subscription.endpoint"),
        (browser(p256dh="AAAA"), "$.subscription.keys.p256dh"),
        (browser(p256dh="B" * 87), "$.subscription.keys.p256dh"),
        (browser(p256dh="no base64!"), "$.subscription.keys.p256dh"),
        (browser(auth="AAAA"), "$.subscription.keys.auth"),
    ],
)
async def test_invalid_device(
    users: httpx.AsyncClient, add_user: AddUser, token: dict[str, Any], field: str
) -> None:
    """The same applies to push tokens."""
    answer = await users.post(f"/users/{await add_user()}/tokens", json=token)
    assert answer.status_code == 422, answer.text
    assert [fault["field"] for fault in answer.json()["errors"]] == [field]


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"{",
        b"[]",
        b"null",
    ],
)
async def test_body_that_is_not_a_user(users: httpx.AsyncClient, body: bytes) -> None:
    """Malformed JSON and other types lead to a 4xx, never a 500."""
    answer = await users.post("/users", content=body, headers={"Content-Type": "application/json"})
    assert answer.status_code in {400, 422}, answer.text
    assert answer.json()["code"] in {"malformed_request", "invalid_request"}


async def test_database_role_cannot_read_other_schemas(
    users_settings: UsersSettings, service_database: ServiceDatabase
) -> None:
    """A query in another service's table fails."""
    await service_database("templates")
    connection = await asyncpg.connect(users_settings.database_url)
    try:
        with pytest.raises(asyncpg.InsufficientPrivilegeError):
            await connection.execute("create table templates.theirs (id int)")
    finally:
        await connection.close()
