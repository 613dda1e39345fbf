"""The user service's audit log: each change of a user, device, preference or list adds an entry."""

from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import pytest

from support.audit import Write, entries, write_operations
from support.servers import SERVICE_SECRET
from tidings.client.internal.links import unsubscribe_path
from tidings.kit.ids import now
from tidings.kit.security.auth import ServiceTokens
from users.conftest import MAX_DEVICES, AddUser, keep_addresses

CHANGE_NOTHING = {
    ("post", "/contacts"),
    ("post", "/suppressions/check"),
    ("post", "/audiences/preview"),
    ("post", "/users/search"),
    ("post", "/users/import/columns"),
}
CONFIRM_ALL = Write(route="/users/confirm", action="user.changed", body={})
ADDRESS = "ada.lovelace@example.com"


async def made(client: httpx.AsyncClient, path: str, body: dict[str, Any]) -> str:
    answer = await client.post(path, json=body)
    assert answer.status_code == 201, answer.text
    return str(answer.json()["id"])


async def a_user(client: httpx.AsyncClient) -> dict[str, str]:
    return {"user_id": await made(client, "/users", {"email": ADDRESS, "name": "Ada"})}


async def an_own_id(client: httpx.AsyncClient) -> dict[str, str]:
    await made(client, "/users", {"external_id": "erased"})
    return {"external_id": "erased"}


async def two_users(client: httpx.AsyncClient) -> dict[str, str]:
    await made(client, "/users", {"external_id": "merged"})
    return await a_user(client)


async def a_device(client: httpx.AsyncClient) -> dict[str, str]:
    user = await a_user(client)
    path = f"/users/{user['user_id']}/tokens"
    return user | {"token_id": await made(client, path, {"provider": "fcm", "token": f"token-{uuid4()}"})}


async def a_destination(client: httpx.AsyncClient) -> dict[str, str]:
    user = await a_user(client)
    return user | {"destination_id": await made(client, f"/users/{user['user_id']}/destinations", HOOK)}


async def a_category(client: httpx.AsyncClient) -> dict[str, str]:
    name = f"c-{uuid4()}"
    assert (await client.put(f"/categories/{name}", json=CATEGORY)).status_code == 201
    return {"category_id": name}


async def a_sender(client: httpx.AsyncClient) -> dict[str, str]:
    name = f"s-{uuid4()}"
    assert (await client.put(f"/senders/{name}", json=SENDER)).status_code == 201
    return {"sender_id": name}


async def a_list(client: httpx.AsyncClient) -> dict[str, str]:
    name = f"a-{uuid4()}"
    assert (await client.put(f"/audiences/{name}", json=LIST)).status_code == 201
    await client.put("/users/external/listed", json={"email": ADDRESS})
    return {"audience_id": name}


async def a_member(client: httpx.AsyncClient) -> dict[str, str]:
    audience = await a_list(client)
    await client.post(f"/audiences/{audience['audience_id']}/members", json={"add": ["listed"]})
    return audience


async def a_follower(client: httpx.AsyncClient) -> dict[str, str]:
    await client.put("/users/external/follower", json={})
    await client.post("/topics/followed/followers", json={"add": ["follower"]})
    return {"user_id": "follower", "topic": f"t-{uuid4()}"}


async def a_suppression(client: httpx.AsyncClient) -> dict[str, str]:
    return {"suppression_id": await made(client, "/suppressions", bounced(f"{uuid4()}@example.com"))}


async def a_reply(client: httpx.AsyncClient) -> dict[str, str]:
    reply = {"event_id": "1", "at": now().isoformat(), "provider": "main", "phone": "12345", "text": ADDRESS}
    await client.post("/reply-changes/received", json=reply)
    return {"reply_id": (await client.get("/replies")).json()["replies"][0]["id"]}


async def a_dead_address(client: httpx.AsyncClient) -> dict[str, str]:
    await client.post("/suppressions", json=bounced(ADDRESS))
    return {}


def bounced(address: str) -> dict[str, Any]:
    return {"email": address, "reason": "hard_bounce", "source": f"550 no {address} here"}


CATEGORY = {"name": "News", "description": "Now and then"}
HOOK = {"provider": "webhook", "address": "https://example.com/secret-hook"}
LIST = {"name": "Customers"}
SENDER = {"address": "hello@shop.example", "name": "Shop"}
# A required category has no switch, whose change would have an entry of its own.
SUBSCRIPTION = {"to": "listed", "category": "transactional"}
PEOPLE = '{"email": "grace@example.com"}\n{"name": "Ada"}\n'

WRITES = [
    Write(route="/users", action="user.created", body={"email": ADDRESS}),
    Write(
        method="put",
        route="/users/external/{external_id}",
        action="user.created",
        body={"email": "new@example.com"},
    ),
    Write(
        method="patch",
        route="/users/{user_id}",
        action="user.changed",
        body={"email": "king@example.com"},
        prepare=a_user,
    ),
    Write(method="delete", route="/users/{user_id}", action="user.erased", prepare=a_user),
    Write(method="delete", route="/users/external/{external_id}", action="user.erased", prepare=an_own_id),
    Write(
        route="/users/identify", action="user.created", body={"external_id": "identified", "email": ADDRESS}
    ),
    Write(route="/users/{user_id}/merge", action="user.merged", body={"from": "merged"}, prepare=two_users),
    Write(route="/users/erase", action="user.erased", body={"external_id": "erased"}, prepare=an_own_id),
    Write(
        route="/audiences/{audience_id}/subscribe",
        action="audience_members.changed",
        body=SUBSCRIPTION,
        prepare=a_list,
    ),
    Write(
        route="/audiences/{audience_id}/unsubscribe",
        action="audience_members.changed",
        body=SUBSCRIPTION,
        prepare=a_member,
    ),
    Write(
        route="/users/import",
        action="users.imported",
        body=PEOPLE,
        headers={"Content-Type": "application/x-ndjson"},
    ),
    Write(
        method="put",
        route="/users/{user_id}/preferences",
        action="preferences.changed",
        body={"email": False},
        prepare=a_user,
    ),
    Write(
        method="patch",
        route="/users/{user_id}/preferences",
        action="preferences.changed",
        body={"email": False},
        prepare=a_user,
    ),
    Write(
        route="/users/{user_id}/tokens",
        action="device.registered",
        body={"provider": "fcm", "token": f"secret-{uuid4()}"},
        prepare=a_user,
    ),
    Write(
        method="delete",
        route="/users/{user_id}/tokens/{token_id}",
        action="device.removed",
        prepare=a_device,
    ),
    Write(route="/users/{user_id}/destinations", action="destination.added", body=HOOK, prepare=a_user),
    Write(
        method="delete",
        route="/users/{user_id}/destinations/{destination_id}",
        action="destination.removed",
        prepare=a_destination,
    ),
    Write(method="put", route="/categories/{category_id}", action="category.created", body=CATEGORY),
    Write(method="delete", route="/categories/{category_id}", action="category.deleted", prepare=a_category),
    Write(method="put", route="/senders/{sender_id}", action="sender.created", body=SENDER),
    Write(method="delete", route="/senders/{sender_id}", action="sender.deleted", prepare=a_sender),
    Write(method="put", route="/senders/default/brand", action="sender.replaced", body={}),
    Write(method="put", route="/audiences/{audience_id}", action="audience.created", body=LIST),
    Write(method="delete", route="/audiences/{audience_id}", action="audience.deleted", prepare=a_list),
    Write(
        route="/audiences/{audience_id}/members",
        action="audience_members.changed",
        body={"add": ["listed"]},
        prepare=a_list,
    ),
    Write(
        route="/topics/{topic}/followers",
        action="followers.changed",
        body={"add": ["follower"]},
        prepare=a_follower,
    ),
    Write(
        method="delete",
        route="/users/{user_id}/topics",
        action="followers.changed",
        params={"topic": "followed"},
        prepare=a_follower,
    ),
    Write(
        route="/users/{user_id}/mutes",
        action="mutes.changed",
        body={"add": [{"topic": ADDRESS}]},
        prepare=a_user,
    ),
    Write(route="/suppressions", action="suppression.added", body=bounced(f"{uuid4()}@example.com")),
    Write(
        route="/suppressions/import",
        action="suppressions.imported",
        body=f"email,reason\n{uuid4()}@example.com,complaint\n",
        headers={"Content-Type": "text/csv"},
    ),
    Write(
        method="delete",
        route="/suppressions/{suppression_id}",
        action="suppression.removed",
        prepare=a_suppression,
    ),
    Write(
        route="/suppressions/success",
        action="suppression.removed",
        body={"email": ADDRESS},
        prepare=a_dead_address,
    ),
    Write(method="delete", route="/replies/{reply_id}", action="reply.deleted", prepare=a_reply),
]


async def test_all_writes_are_tested_here(users: httpx.AsyncClient) -> None:
    """A new route that changes something needs an audit entry, and a line in the list of writes."""
    assert (
        await write_operations(users)
        == {write.operation for write in (*WRITES, CONFIRM_ALL)} | CHANGE_NOTHING
    )


@pytest.mark.parametrize("write", WRITES, ids=lambda write: "-".join(write.operation))
async def test_each_write_adds_one_entry(users: httpx.AsyncClient, write: Write) -> None:
    """The entry names the caller and the action, and contains no address or token."""
    found = await write.send(users)
    assert [(entry["actor"], entry["action"]) for entry in found] == [("tests", write.action)]
    assert "example.com" not in str(found)
    assert "secret-" not in str(found)


async def test_confirming_a_kept_address_adds_one_entry(users, add_user, connection) -> None:
    """The entry names the field that has changed."""
    await users.post("/users/confirm", json={})
    await add_user(external_id="kept")
    await keep_addresses(connection, "kept")
    found = await CONFIRM_ALL.send(users)
    assert [(one["action"], one["detail"]) for one in found] == [("user.changed", {"fields": ["confirmed"]})]


async def test_entry_names_changed_fields_without_values(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """An entry names the fields that changed, but never their values."""
    user_id = await add_user(name="Ada", locale="en")
    await users.patch(f"/users/{user_id}", json={"name": "Ada", "locale": "fr", "attributes": {"a": 1}})
    await users.put(f"/users/{user_id}/preferences", json={"push": False})
    logged = [(entry["action"], entry["detail"]) for entry in await entries(users, subject=user_id)]
    assert logged == [
        ("preferences.changed", {"fields": ["push"]}),
        ("user.changed", {"fields": ["locale", "attributes"]}),
        ("user.created", {"fields": ["name", "email", "locale"]}),
    ]


async def test_unchanged_data_adds_no_entry(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Erasing or deleting twice, equal content and devices that register again are not recorded."""
    gone, kept, token = await add_user(), await add_user(name="Ada"), f"token-{uuid4()}"
    await users.delete(f"/users/{gone}")
    await users.post(f"/users/{kept}/tokens", json={"provider": "fcm", "token": token})
    newest = (await entries(users, limit="1"))[0]["id"]
    for answer in (
        await users.delete(f"/users/{gone}"),
        await users.patch(f"/users/{kept}", json={"name": "Ada"}),
        await users.put(f"/users/{kept}/preferences", json={}),
        await users.post(f"/users/{kept}/tokens", json={"provider": "fcm", "token": token}),
        await users.delete(f"/users/{kept}/tokens/{uuid4()}"),
        await users.delete("/categories/never-there"),
        await users.delete(f"/suppressions/{uuid4()}"),
        await users.post("/suppressions/success", json={"email": "well@example.com"}),
    ):
        assert answer.is_success, answer.text
    assert (await entries(users, limit="1"))[0]["id"] == newest


async def test_rejected_changes_are_not_audited(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The log contains only changes that were made."""
    external_id, user_id = str(uuid4()), await add_user()
    await add_user(external_id=external_id)
    newest = (await entries(users, limit="1"))[0]["id"]
    answer = await users.patch(f"/users/{user_id}", json={"external_id": external_id})
    assert answer.status_code == 409
    assert (await entries(users, limit="1"))[0]["id"] == newest


async def test_moved_device_names_previous_user(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """If another user had the token, the entry names that user."""
    first, second = await add_user(), await add_user()
    device = {"provider": "fcm", "token": f"token-{uuid4()}"}
    for user_id in (first, second):
        token_id = (await users.post(f"/users/{user_id}/tokens", json=device)).json()["id"]
    moved, _ = await entries(users, subject=token_id)
    assert moved["detail"] == {"user_id": second, "provider": "fcm", "moved_from": first}


async def test_devices_over_the_limit_are_audited(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The removed device has its own entry, in the same request as the new one."""
    user_id = await add_user()
    ids = [
        await made(users, f"/users/{user_id}/tokens", {"provider": "fcm", "token": f"token-{uuid4()}"})
        for _ in range(MAX_DEVICES + 1)
    ]
    removed = (await entries(users, subject=ids[0]))[0]
    assert (removed["action"], removed["detail"]["why"]) == ("device.removed", "device_limit")
    assert removed["correlation_id"] == (await entries(users, subject=ids[-1]))[0]["correlation_id"]


async def test_each_import_batch_is_audited(users: httpx.AsyncClient) -> None:
    """Each batch has an entry with its counts, under the id of the import."""
    lines = "".join(f'{{"external_id": "{uuid4()}"}}\n' for _ in range(501))
    headers = {"Content-Type": "application/x-ndjson"}
    await users.post("/users/import", content=lines, headers=headers)
    last, first = (await entries(users, action="users.imported"))[:2]
    assert first["subject"] == last["subject"]
    assert (first["detail"], last["detail"]) == (
        {"created": 500, "updated": 0},
        {"created": 1, "updated": 0},
    )


async def test_unsubscribing_is_audited_as_recipient(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A user who unsubscribes with a link is `recipient` in the log; doing it twice adds one entry."""
    user_id = await add_user()
    for _ in range(2):
        answer = await users.post(unsubscribe_path(SERVICE_SECRET, UUID(user_id), "marketing"))
        assert answer.status_code == 200, answer.text
    found = await entries(users, subject=user_id, actor="recipient")
    assert [(entry["action"], entry["detail"]) for entry in found] == [
        ("preferences.changed", {"fields": ["categories"], "refused": ["marketing/email"]})
    ]


async def test_audit_log_names_the_caller_behind_the_gateway(users: httpx.AsyncClient) -> None:
    """The gateway's token contains the caller, who becomes the actor."""
    key_id = str(uuid4())
    token = ServiceTokens("gateway", SERVICE_SECRET).sign("users", on_behalf_of=key_id)
    answer = await users.post("/users", json={}, headers={"Authorization": f"Bearer {token}"})
    (entry,) = await entries(users, actor=key_id)
    assert entry["subject"] == answer.json()["id"]


@pytest.mark.parametrize(
    "statement",
    ["update audit_log set actor = 'nobody'", "delete from audit_log where false", "truncate audit_log"],
)
async def test_audit_log_cannot_be_changed(
    module_database: str, users: httpx.AsyncClient, statement: str
) -> None:
    """PostgreSQL rejects changes and deletions of entries, even by a superuser."""
    assert (await users.get("/audit-log")).status_code == 200
    connection = await asyncpg.connect(module_database, server_settings={"search_path": "users"})
    try:
        with pytest.raises(asyncpg.RaiseError, match="append only"):
            await connection.execute(statement)
    finally:
        await connection.close()
