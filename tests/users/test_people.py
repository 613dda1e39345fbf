"""Storing users and changing them."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import msgspec
import pytest

from support.servers import FreshToken, client_of
from tidings.kit.settings import SettingsError
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings

AddUser = Callable[..., Awaitable[str]]


async def test_creating_a_user(users: httpx.AsyncClient) -> None:
    """`Location` leads to the user as it was sent, with an id that sorts by time."""
    person = {
        "external_id": "crm-1",
        "name": "Ada Lovelace",
        "email": "ada@example.com",
        "phone": "+447900900123",
        "locale": "pt-BR",
        "time_zone": "Europe/Lisbon",
        "attributes": {"plan": "gold", "seats": [1, 2], "nested": {"deep": None}},
    }
    created = await users.post("/users", json=person)
    location = created.request.url.join(created.headers["location"])
    read = await users.get(location)

    assert created.status_code == 201
    assert read.json() == created.json()
    assert person.items() <= read.json().items()
    assert UUID(read.json()["id"]).version == 7
    assert read.json()["preferences"].items() >= {"email": True, "push": True}.items()
    assert read.json()["tokens"] == []
    assert read.json()["erased_at"] is None


async def test_user_without_an_address(users: httpx.AsyncClient) -> None:
    """All fields are optional, so a user can have only a phone."""
    created = await users.post("/users", json={})
    assert created.status_code == 201
    assert created.json()["email"] is None


async def test_nested_attributes(users: httpx.AsyncClient) -> None:
    """Attributes are stored unchanged, at any depth."""
    attributes: dict[str, Any] = {"leaf": "ü \U0001f600"}
    for _ in range(300):
        attributes = {"deeper": [attributes]}
    created = await users.post("/users", json={"attributes": attributes})
    assert created.status_code == 201
    assert created.json()["attributes"] == attributes


async def test_email_address_is_normalised(users: httpx.AsyncClient) -> None:
    """The domain is stored in lower case, and the local part unchanged."""
    created = await users.post("/users", json={"email": "Ada.Lovelace@EXAMPLE.Com"})
    assert created.json()["email"] == "Ada.Lovelace@example.com"


async def test_national_phone_number(
    users_settings: UsersSettings, service_token: Callable[..., str]
) -> None:
    """If their country is set, national numbers are accepted and found. The country must exist."""
    settings = msgspec.structs.replace(users_settings, phone_country="GB")
    async with open_app(settings, background=False) as app, client_of(app, service_token("users")) as users:
        created = await users.post("/users", json={"phone": "07911 123456"})
        found = await users.post("/users/search", json={"text": "07911 1234"})
    assert created.json()["phone"] == "+447911123456"
    assert created.json() in found.json()["users"]
    with pytest.raises(SettingsError, match="The code of the United Kingdom is GB"):
        msgspec.structs.replace(users_settings, phone_country="UK")


async def test_internationalised_address(users: httpx.AsyncClient) -> None:
    """Such addresses are accepted (RFC 6531), and equal letters are the same address (NFC)."""
    created = await users.post("/users", json={"email": "Jose\u0301@EXÄMPLE.de", "name": "שלום 👩‍💻"})
    assert created.json()["email"] == "José@exämple.de"
    assert created.json()["name"] == "שלום 👩‍💻"


@pytest.mark.parametrize(
    ("given", "kept"),
    [
        ("PT-br", "pt-BR"),
        ("zh-hant-tw", "zh-Hant-TW"),
        ("ES-419", "es-419"),
        ("de", "de"),
        ("en-US-u-fw-mon-mu-celsius", "en-US"),
        ("no-NO", "no-NO"),
        ("iw-IL", "iw-IL"),
        ("zh-min-nan", "nan"),
        ("de-CH-x-phonebk", "de-CH"),
    ],
)
async def test_locale_is_normalised(users: httpx.AsyncClient, given: str, kept: str) -> None:
    """Every valid language tag is accepted (RFC 5646), and stored in the usual case without extensions."""
    assert (await users.post("/users", json={"locale": given})).json()["locale"] == kept


async def test_unknown_time_zone_of_a_phone_is_ignored(users: httpx.AsyncClient) -> None:
    """`Etc/Unknown` means that the phone does not know its time zone, so the user has none."""
    created = await users.post("/users", json={"name": "Ada", "time_zone": "Etc/Unknown"})
    assert (created.status_code, created.json()["time_zone"]) == (201, None)


async def test_external_id_is_unique(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A second user with the same external id is a conflict."""
    await add_user(external_id="crm-2")
    again = await users.post("/users", json={"external_id": "crm-2"})
    assert again.status_code == 409
    assert again.json()["code"] == "external_id_taken"
    assert again.json()["errors"][0]["field"] == "$.external_id"


async def test_patching_a_user(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Omitted fields do not change, null clears, and attributes are merged at every level (RFC 7396)."""
    attributes = {"plan": "gold", "address": {"city": "Porto", "zip": "4000"}, "tags": [1, 2]}
    user_id = await add_user(name="Ada", email="ada@example.com", locale="pt-PT", attributes=attributes)
    changes = {
        "name": None,
        "time_zone": "Europe/Lisbon",
        "attributes": {"plan": None, "address": {"city": "Lisboa", "zip": None}, "tags": [3]},
    }
    answer = await users.patch(
        f"/users/{user_id}",
        content=msgspec.json.encode(changes),
        headers={"Content-Type": "application/merge-patch+json"},
    )
    person = answer.json()

    assert answer.status_code == 200, answer.text
    assert (person["name"], person["email"], person["locale"]) == (None, "ada@example.com", "pt-PT")
    assert person["time_zone"] == "Europe/Lisbon"
    assert person["attributes"] == {"address": {"city": "Lisboa"}, "tags": [3]}
    assert person["updated_at"] > person["created_at"]
    assert (await users.get(f"/users/{user_id}")).json() == person


async def test_concurrent_patches(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Several writers who change different fields do not overwrite each other."""
    user_id = await add_user(attributes={"first": 0})
    patches = [{"attributes": {f"key-{number}": number}} for number in range(6)]
    await asyncio.gather(*(users.patch(f"/users/{user_id}", json=patch) for patch in patches))
    attributes = (await users.get(f"/users/{user_id}")).json()["attributes"]
    assert attributes == {"first": 0, **{f"key-{number}": number for number in range(6)}}


async def test_patching_to_a_taken_external_id(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """It is a conflict, and the user does not change."""
    await add_user(external_id="taken")
    user_id = await add_user(name="Ada")
    answer = await users.patch(f"/users/{user_id}", json={"external_id": "taken", "name": "Eve"})
    assert (answer.status_code, answer.json()["code"]) == (409, "external_id_taken")
    assert (await users.get(f"/users/{user_id}")).json()["name"] == "Ada"


async def test_putting_a_user(users: httpx.AsyncClient) -> None:
    """The first PUT adds the user (201), the next replaces all fields (200), and devices stay."""
    first = await users.put("/users/external/crm-9", json={"name": "Ada", "locale": "en"})
    user_id = first.json()["id"]
    await users.post(f"/users/{user_id}/tokens", json={"provider": "fcm", "token": "put-1"})
    second = await users.put("/users/external/crm-9", json={"external_id": "crm-9", "name": "Ada L."})
    location = second.request.url.join(second.headers["location"])

    assert (first.status_code, second.status_code) == (201, 200)
    assert (second.json()["id"], second.json()["external_id"]) == (user_id, "crm-9")
    assert (second.json()["name"], second.json()["locale"]) == ("Ada L.", None)
    assert [token["token"] for token in second.json()["tokens"]] == ["put-1"]
    assert (await users.get(location)).json() == second.json()


async def test_concurrent_puts_create_one_user(users: httpx.AsyncClient) -> None:
    """In any order of requests, exactly one of them adds the user."""
    puts = [users.put("/users/external/raced", json={"name": f"{number}"}) for number in range(6)]
    answers = await asyncio.gather(*puts)
    assert sorted(answer.status_code for answer in answers) == [200] * 5 + [201]
    assert len({answer.json()["id"] for answer in answers}) == 1


async def test_external_id_in_path_and_body(users: httpx.AsyncClient) -> None:
    """The external id in the body must be the same as in the path."""
    answer = await users.put("/users/external/one", json={"external_id": "two"})
    assert answer.status_code == 422
    assert answer.json()["errors"][0]["field"] == "$.external_id"


async def test_conflict_is_not_in_postgresqls_log(
    module_database: str, users: httpx.AsyncClient, add_user: AddUser
) -> None:
    """External ids can be addresses, which PostgreSQL would log with the conflict."""
    address, other = f"{uuid4().hex}@example.com", await add_user(external_id="taken-later")
    await add_user(external_id=address)
    refused = [
        await users.post("/users", json={"external_id": address}),
        await users.patch(f"/users/{other}", json={"external_id": address}),
    ]
    assert [(one.status_code, one.json()["code"]) for one in refused] == [(409, "external_id_taken")] * 2
    superuser = await asyncpg.connect(module_database)
    try:
        with pytest.raises(asyncpg.UndefinedTableError):
            await superuser.execute(f'select from "{other}"')
        log = await superuser.fetchval("select pg_read_file('log')")
    finally:
        await superuser.close()
    assert (other in log, address in log) == (True, False)


async def test_response_without_permission_to_read(
    users: httpx.AsyncClient, add_user: AddUser, service_token: Callable[..., str]
) -> None:
    """Without `users:read`, the response only contains the fields that were sent."""
    writer = FreshToken(partial(service_token, "users", "users:write"))
    user_id = await add_user(name="Ada", external_id="reader-17", attributes={"plan": "pro", "city": "Ulm"})
    person, wishes = f"/users/{user_id}", f"/users/{user_id}/preferences"
    await users.patch(wishes, json={"push": False})
    await users.post(f"{person}/tokens", json={"provider": "fcm", "token": "reader-17"})
    for method, path, sent, shown in (
        ("PATCH", person, {}, {"name": None, "attributes": {}, "tokens": []}),
        ("PATCH", person, {"attributes": {"plan": "free"}}, {"email": None, "attributes": {"plan": "free"}}),
        ("PUT", "/users/external/reader-17", {"name": "Eve"}, {"name": "Eve", "tokens": []}),
        ("PATCH", wishes, {"email": False}, {"email": False, "push": True}),
        ("PUT", wishes, {"push": False}, {"email": True, "push": False}),
    ):
        answer = await users.request(method, path, json=sent, auth=writer)
        assert answer.json() | shown == answer.json(), (method, path, sent)
    assert len((await users.patch(person, json={})).json()["tokens"]) == 1
