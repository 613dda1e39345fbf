"""Merges and confirmed addresses beside release 1.0, and with the users that it has stored."""

from contextlib import AsyncExitStack
from datetime import timedelta
from functools import partial

import httpx
import msgspec
import pytest

from gateway.conftest import API_KEY, Gateway
from support.commands import run_command
from support.polling import eventually
from support.ports import free_port
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.gateway.app import open_app
from tidings.kit.ids import now
from upgrades import test_gate
from upgrades.conftest import FIFTH_FORMAT
from upgrades.test_gate import REFUSED, outcome
from upgrades.third_format import NEWS, call

database = test_gate.database
users = test_gate.users
settings = test_gate.settings

ADDRESS = "ada@example.com"
BROADCAST = {"request_id": "news", "audience": "everyone", "notification": NEWS}
ONE_OFF = {"not": {"field": "one_off", "is": True}}
SUBSCRIPTION = {"to": ADDRESS, "category": "marketing"}
NEW_FOR_USERS = [
    ("PUT", "senders/default/brand", {"postal_address": "5 Mill Lane"}),
    ("POST", "users/identify", {"external_id": "bo", "email": "bo@example.com"}),
    ("POST", "users", {"external_id": "cy", "email": "cy@example.com", "confirmed": False}),
    ("PUT", "users/external/di", {"email": "di@example.com", "confirmed": True}),
    ("PATCH", "users/di", {"email": "di@new.example.com", "confirmed": True}),
    ("POST", "users/di/merge/dry-run", {"from": "bo"}),
    ("POST", "users/di/merge", {"from": "bo"}),
    ("POST", "users/confirm", {}),
    ("POST", "users/erase", {"external_id": "eve"}),
    ("PUT", "audiences/news", {"name": "News", "category": "marketing"}),
    ("PUT", "audiences/known", {"name": "Known", "filter": ONE_OFF}),
    ("POST", "audiences/news/subscribe", SUBSCRIPTION),
    ("POST", "audiences/news/unsubscribe", SUBSCRIPTION),
]
REACHED = {
    "to": {"external_id": "ada"},
    "channel": "push",
    "fallback": {"channel": "email", "unless": "reached"},
    "content": {"push": {"title": "News"}, **NEWS["content"]},
}
ANDROID = {"push": {"title": "Hi", "manner": {"android_channel": "news"}}}
NEW_FOR_GATEWAY = [
    ("POST", "notifications", NEWS | {"to": {"external_id": "ada", "email": ADDRESS, "confirmed": True}}),
    ("POST", "notifications", REACHED | {"request_id": "reached"}),
    ("POST", "notifications", NEWS | {"to": ADDRESS, "replace_key": "table-17"}),
    ("POST", "notifications", {"to": ADDRESS, "content": ANDROID}),
    ("POST", "users/ada/tokens", {"provider": "fcm", "token": "t", "written_at": "2020-01-31T09:00:00Z"}),
    ("DELETE", "users/ada/tokens/11111111-2222-4333-8444-555555555555", None),
    ("POST", "broadcasts/dry-run", BROADCAST | {"skip_one_off": True}),
    ("POST", "broadcasts", BROADCAST | {"request_id": "skipping", "skip_one_off": True}),
    ("POST", "dead-letters/replays", {"filter": {}, "to_current_address": True}),
]
WITH_NULL = [("PATCH", "users/ada", {"confirmed": None}), ("POST", "users", {"merge": None})]
"""Both releases reject these, so a retry would not help."""
OF_RELEASE_1_0 = [
    ("PUT", "users/external/ada", {"email": ADDRESS, "attributes": {"confirmed": True}}),
    *test_gate.NEW_FEATURES,
    ("PATCH", "users/ada/preferences", {"sms": False}),
    ("PUT", "audiences/news", {"name": "News"}),
    ("POST", "broadcasts/dry-run", BROADCAST),
    ("POST", "broadcasts", BROADCAST),
    ("GET", "notifications?user_id=ada", None),
    ("POST", "users", {"external_id": "erase"}),
    ("DELETE", "users/erase?include_paired=true", None),
]


@pytest.fixture
def release():
    return FIFTH_FORMAT


async def wait_for_gate(gateway, expected):
    async def has_outcome():
        return await outcome(gateway, "POST", "users/erase", {"external_id": "unknown"}) == expected

    await eventually(has_outcome)


async def check_outcomes(gateway, requests, expected):
    for request in requests:
        assert await outcome(gateway, *request) == expected, request


async def start_earlier_gateway(stack, settings, process_of_then):
    settings = msgspec.structs.replace(settings, port=free_port())
    await stack.enter_async_context(service_process("gateway", settings, process_of_then))
    headers = {"Authorization": f"Bearer {API_KEY}"}
    client = httpx.AsyncClient(base_url=f"http://127.0.0.1:{settings.port}", headers=headers, timeout=TIMEOUT)
    return await stack.enter_async_context(client)


async def test_only_new_features_wait_for_an_earlier_user_service(settings, users, process_of_then):
    """Beside an earlier user service, the calls of 1.0 work and the new ones are refused."""
    async with open_app(settings, background=False) as app, Gateway(app) as gateway:
        async with service_process("users", users, process_of_then):
            await wait_for_gate(gateway, REFUSED)
            await check_outcomes(gateway, OF_RELEASE_1_0, expected=True)
            await check_outcomes(gateway, WITH_NULL, (422, "invalid_request"))
            queries = ("confirmed=true", "audience=news&category=marketing")
            importing = [("POST", f"users/import?{query}", None) for query in queries]
            await check_outcomes(gateway, [*NEW_FOR_USERS, *NEW_FOR_GATEWAY, *importing], REFUSED)
            await gateway.run("receive_erasures")
            await gateway.drain()
            (broadcast,) = (await call(gateway, "GET", "broadcasts"))["broadcasts"]
            assert (await call(gateway, "GET", f"broadcasts/{broadcast['id']}/recipients"))["recipients"]
        async with service_process("users", users):
            await wait_for_gate(gateway, expected=True)
            await check_outcomes(gateway, [*NEW_FOR_USERS, *NEW_FOR_GATEWAY], expected=True)
            await check_outcomes(gateway, WITH_NULL, (422, "invalid_request"))


async def test_dry_run_of_an_import_with_release_1_0(settings, users, process_of_then, tmp_path):
    """Today's command tries a file of users there, but never reads unsubscribes as users."""
    file = tmp_path / "users.csv"
    file.write_text(f"email\n{ADDRESS}\n")
    async with service_process("users", users, process_of_then), AsyncExitStack() as stack:
        gateway = await start_earlier_gateway(stack, settings, process_of_then)
        env = {"TIDINGS_URL": str(gateway.base_url), "TIDINGS_API_KEY": API_KEY}
        dry_run = partial(run_command, "users", "import", str(file), "--dry-run", env=env)
        code, shown = await dry_run()
        assert (code, "1 added" in shown) == (0, True), shown
        code, shown = await dry_run("--means", "unsubscribes")
        assert (code != 0, "'means'" in shown) == (True, True), shown


async def test_only_new_features_wait_for_an_earlier_gateway(settings, users, process_of_then):
    """That gateway forwards the new calls, so the user service refuses them."""
    async with service_process("users", users), AsyncExitStack() as stack:
        gateway = await start_earlier_gateway(stack, settings, process_of_then)
        await wait_for_gate(gateway, REFUSED)
        await check_outcomes(gateway, OF_RELEASE_1_0, expected=True)
        await check_outcomes(gateway, NEW_FOR_USERS, REFUSED)
        file = "external_id,email,confirmed\nfay,fay@example.com,yes\n"
        imported = await gateway.post("/v1/users/import", content=file, headers={"Content-Type": "text/csv"})
        assert "earlier release" in imported.text
        assert await outcome(gateway, "GET", "users/fay", None) == (404, "unknown_user")


async def test_rollback_counts_what_release_1_0_would_misread(settings, users, process_of_then):
    """That release can still list the users, audiences and broadcasts."""
    async with (
        service_process("users", users),
        open_app(settings, background=False) as app,
        Gateway(app) as gateway,
    ):
        await check_outcomes(gateway, [*NEW_FOR_USERS, *NEW_FOR_GATEWAY], expected=True)
        later = (now() + timedelta(days=1)).isoformat()
        request = NEWS | {"request_id": "goodbye", "to": ADDRESS, "send_at": later}
        goodbye = await call(gateway, "POST", "notifications", request)
        await call(gateway, "POST", "users/erase", {"external_id": "ada", "after": goodbye["id"]})
        await gateway.run("receive_erasures")
    environment = {
        "TIDINGS_GATEWAY_DATABASE_URL": settings.database_url,
        "TIDINGS_USERS_DATABASE_URL": users.database_url,
    }
    _, shown = await run_command("migrate", "gateway", "users", "--prepare-rollback", env=environment)
    assert "- merged users: 2." in shown, "an account, and the guest who subscribed"
    for kind in (
        "unfinished broadcasts with `skip_one_off`",
        "waiting fallbacks and schedules with `unless: reached`",
        "running replay jobs with `to_current_address`",
        "merged accounts",
        "senders whose postal address or default brand is stored",
        "erasures that wait for a notification",
        "accounts with an unconfirmed address",
        "former addresses that still mean their account",
        "audiences with `one_off` in their filter",
    ):
        assert f"- {kind}: 1." in shown, shown
    async with service_process("users", users, process_of_then), AsyncExitStack() as stack:
        earlier = await start_earlier_gateway(stack, settings, process_of_then)
        for path in ("users", "audiences", "broadcasts"):
            assert (await call(earlier, "GET", path))[path]


async def store_pair(client, name):
    """Store a guest, and give its address to an existing account; returns the ids of both."""
    address = {"email": f"{name}@example.com"}
    guest = (await client.post("/users", json=address)).json()["id"]
    await client.put(f"/users/external/{name}", json={})
    account = (await client.put(f"/users/external/{name}", json=address)).json()["id"]
    await client.post(f"/users/{guest}/mutes", json={"add": [{"topic": "a"}]})
    await client.patch(f"/users/{account}/preferences?by=recipient", json={"email": False})
    return guest, account


async def use_pair(client, name, guest, account):
    """Make calls of release 1.0 with a pair, and erase it; returns their effects."""
    roles = {guest: "guest", account: "account"}
    address = f"{name}@example.com"
    replaced = (await client.put(f"/users/external/{name}", json={"email": address})).json()
    wanted = [{"to": to, "actor": "test"} for to in (address, {"external_id": name, "email": address})]
    found = (await client.post("/recipients", json={"recipients": wanted})).json()["recipients"]
    contacts = [(await client.get(f"/users/{one}/contact")).json() for one in roles]
    export = (await client.get(f"/users/{name}/export?include_paired=true")).json()
    erasure = await client.delete(f"/users/{guest}")
    return {
        "fields": [sorted(one) for one in (replaced, *contacts, export)],
        "paired": [roles[one] for one in replaced["paired_with"]],
        "recipients": [roles[one["user_id"]] for one in found],
        "choices": [(one["mutes"], one["preferences"]) for one in contacts],
        "exported": [roles[one["user"]["id"]] for one in export["paired"]],
        "erasure": (erasure.status_code, erasure.headers["Link"].replace(account, "account")),
        "inherited mutes": (await client.get(f"/users/{name}/contact")).json()["mutes"],
    }


async def read_users(client, user_ids):
    return [(await client.get(f"/users/{one}")).json() for one in user_ids]


async def test_stored_pairs_stay_until_a_confirmation(users_service, earlier_users_service):
    """A pair that 1.0 stored behaves as before, until a confirmation merges it."""
    async with earlier_users_service() as earlier:
        pairs = {name: await store_pair(earlier, name) for name in ("before", "after", "ada", "bo")}
        effects = await use_pair(earlier, "before", *pairs["before"])
        read_pairs = partial(read_users, user_ids=[*pairs["ada"], *pairs["bo"]])
        stored = await read_pairs(earlier)
    assert effects["paired"] == ["guest"]

    async with users_service() as client:
        assert await read_pairs(client) == stored
        assert await use_pair(client, "after", *pairs["after"]) == effects
        await client.post("/users/identify", json={"external_id": "ada", "email": ADDRESS, "confirmed": True})
        assert (await client.post("/users/confirm", json={})).json()["merged"] == 1
        for name in ("ada", "bo"):
            guest, account = pairs[name]
            user = (await client.get(f"/users/{guest}")).json()
            assert (user["id"], user["merged_ids"], user["paired_with"]) == (account, [guest], [])
            assert user["preferences"]["email"] is False
