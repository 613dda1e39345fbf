"""Writes with an `Idempotency-Key` run once, and repeated requests get the same response."""

import asyncio
from collections.abc import AsyncIterator

import asyncpg
import httpx
import pytest

from gateway.access.credentials.conftest import bearer, status_and_code
from gateway.access.idempotency.conftest import KEYS, SHOP, Write, is_replay
from gateway.conftest import TEST_API_KEY, NewBody, OpenGateway
from gateway.sending.spared import unchanged
from support.polling import eventually
from support.servers import SERVICE_SECRET


async def keys_named(admin: asyncpg.Connection, name: str) -> int:
    """The number of API keys with this name."""
    return int(await admin.fetchval("select count(*) from api_keys where name = $1", name))


async def test_repeated_write_gets_the_same_response(
    write: Write, new_key: str, admin: asyncpg.Connection
) -> None:
    """The response is identical, including secrets and headers."""
    named = {**SHOP, "name": f"once {new_key}"}
    first = await write(new_key, json=named)
    again = await write(f'"{new_key}"', json=named)
    assert (first.status_code, is_replay(first)) == (201, False)
    assert (again.status_code, again.content, is_replay(again)) == (201, first.content, True)
    for name in ("Location", "Cache-Control", "Content-Type"):
        assert again.headers.get(name) == first.headers.get(name)
    assert again.headers["X-Correlation-ID"] != first.headers["X-Correlation-ID"]
    assert await keys_named(admin, named["name"]) == 1


async def test_repeated_deletion(write: Write, new_key: str) -> None:
    """It returns 204 again instead of a 404."""
    user_id = (await write(f"{new_key}-user", "/v1/users", json={})).json()["id"]
    device = {"token": new_key, "provider": "fcm"}
    token_id = (await write(f"{new_key}-t", f"/v1/users/{user_id}/tokens", json=device)).json()["id"]
    path = f"/v1/users/{user_id}/tokens/{token_id}"
    answers = [await write(new_key, path, method="DELETE", json=None) for _ in range(2)]
    assert [(answer.status_code, answer.content, is_replay(answer)) for answer in answers] == [
        (204, b"", False),
        (204, b"", True),
    ]


async def test_forwarded_writes_are_done_once(write: Write, new_key: str) -> None:
    """A write that the gateway forwards to another service runs only once."""
    first = await write(new_key, "/v1/users", json={"name": "Ada", "locale": "en"})
    again = await write(new_key, "/v1/users", json={"locale": "en", "name": "Ada"})
    assert (first.status_code, again.status_code) == (201, 201)
    assert first.json()["id"] == again.json()["id"]
    assert (again.headers["Location"], is_replay(again)) == (first.headers["Location"], True)


async def test_concurrent_writes_with_one_key(
    write: Write,
    open_gateway: OpenGateway,
    gateway: httpx.AsyncClient,
    new_key: str,
    admin: asyncpg.Connection,
) -> None:
    """Of 40 requests at two gateways, one runs. The others get a 409 or its response."""
    named = {**SHOP, "name": f"at once {new_key}"}
    async with open_gateway() as second:
        answers = await asyncio.gather(
            *(write(new_key, json=named, through=one) for _ in range(20) for one in (gateway, second))
        )
    waiting = [answer for answer in answers if answer.status_code == 409]
    done = [answer for answer in answers if answer.status_code == 201]
    assert {status_and_code(answer) for answer in waiting} <= {(409, "idempotency_in_progress")}
    assert len(waiting) + len(done) == 40
    assert sum(not is_replay(answer) for answer in done) == 1
    assert len({answer.content for answer in done}) == 1
    assert await keys_named(admin, named["name"]) == 1


@pytest.mark.parametrize(
    ("method", "path", "json"),
    [
        ("POST", "/v1/users", {"name": "Grace"}),
        ("POST", "/v1/users?x=1", {"name": "Ada"}),
        ("POST", "/v1/categories", {"name": "Ada"}),
        ("PUT", "/v1/users", {"name": "Ada"}),
    ],
)
async def test_key_of_another_request_is_rejected(
    *, write: Write, new_key: str, method: str, path: str, json: object
) -> None:
    """The same key with another body, query, path or method is rejected, and nothing runs."""
    await write(new_key, "/v1/users", json={"name": "Ada"})
    answer = await write(new_key, path, method=method, json=json)
    assert status_and_code(answer) == (422, "idempotency_key_reused")


async def test_rejected_write_releases_its_key(write: Write, new_key: str) -> None:
    """A rejected request changed nothing, so the corrected one may use the same key."""
    refused = await write(new_key, json={"name": "shop"})
    corrected = await write(new_key)
    assert (refused.status_code, corrected.status_code, is_replay(corrected)) == (422, 201, False)


async def test_keys_belong_to_their_caller(write: Write, gateway: httpx.AsyncClient, new_key: str) -> None:
    """Another caller can use the same key for another request."""
    mine = await write(new_key, "/v1/users", json={"name": "Ada"})
    headers = bearer((await gateway.post(KEYS, json={"name": "other", "role": "admin"})).json()["key"])
    theirs = await write(new_key, "/v1/users", json={"name": "Grace"}, **headers)
    assert (mine.status_code, theirs.status_code) == (201, 201)
    assert mine.json()["id"] != theirs.json()["id"]


async def test_stored_response_needs_permission(
    write: Write, gateway: httpx.AsyncClient, new_key: str
) -> None:
    """A caller who has lost the permission does not get the stored response."""
    made = (await gateway.post(KEYS, json={"name": "adder", "scopes": ["users:write"]})).json()
    headers = {"Authorization": f"Bearer {made['key']}"}
    assert (await write(new_key, "/v1/users", json={}, **headers)).status_code == 201
    assert (await gateway.delete(f"{KEYS}/{made['id']}")).status_code in {200, 204}
    assert status_and_code(await write(new_key, "/v1/users", json={}, **headers)) == (401, "unknown_api_key")


async def test_stored_responses_need_the_permissions_of_the_first_caller(
    write: Write, gateway: httpx.AsyncClient, new_key: str
) -> None:
    """A weaker credential, or one of another kind, gets no response, and nothing is done again."""
    made = (await gateway.post(KEYS, json={"name": "strong", "scopes": ["*"]})).json()
    strong = bearer(made["key"])
    tokens = [
        bearer((await gateway.post("/v1/tokens", json=body, headers=strong)).json()["access_token"])
        for body in ({"scopes": ["users:write"]}, {"scopes": ["*"]}, {"scopes": ["*"], "seconds": 3_000})
    ]
    weak, token, renewed = tokens
    session = bearer((await gateway.post("/v1/sessions", headers=strong)).json()["token"])
    rotated = await gateway.post(f"{KEYS}/{made['id']}/rotate", json={"overlap_seconds": 600})
    current = bearer(rotated.json()["key"])
    for path, json, first, same, others in (
        ("/v1/users", {"name": "Ada"}, token, renewed, (weak, strong, session)),
        ("/v1/users", {"name": "Grace"}, strong, current, (token, session)),
        (KEYS, SHOP, current, current, (token, session, strong)),
        ("/v1/sessions", None, strong, current, (weak, session)),
    ):
        key = f"{new_key} {path} {json}"
        done = await write(key, path, json=json, **first)
        again = await write(key, path, json=json, **same)
        assert (done.is_success, is_replay(again), again.content) == (True, True, done.content)
        refused = [await write(key, path, json=json, **other) for other in others]
        assert [status_and_code(answer) for answer in refused] == [(403, "response_withheld")] * len(others)


@pytest.mark.parametrize("key", ["", '""', "k" * 256, "\x7f"])
async def test_invalid_idempotency_keys(write: Write, key: str) -> None:
    """A key has 1 to 255 printable characters."""
    assert status_and_code(await write(key)) == (422, "invalid_request")


async def test_idempotency_key_expires(
    write: Write, open_gateway: OpenGateway, new_key: str, admin: asyncpg.Connection
) -> None:
    """After the configured time, the same key runs a new request."""
    async with open_gateway(idempotency_hours=2) as gateway:
        first = await write(new_key, through=gateway)
        kept = "select expires_at - now() from kept_answers where key = $1"
        assert 7_100 < (await admin.fetchval(kept, new_key)).total_seconds() <= 7_200
        await admin.execute("update kept_answers set expires_at = now() where key = $1", new_key)
        second = await write(new_key, json={**SHOP, "name": "other"}, through=gateway)
    assert (first.status_code, second.status_code, is_replay(second)) == (201, 201, False)


async def test_expired_responses_are_deleted(
    write: Write, open_gateway: OpenGateway, new_key: str, admin: asyncpg.Connection
) -> None:
    """A gateway deletes them from its start on, and keeps the others."""
    await write(new_key)
    await write(f"{new_key}-kept")
    await admin.execute("update kept_answers set expires_at = now() where key = $1", new_key)

    async def is_gone() -> bool:
        return await admin.fetchval("select 1 from kept_answers where key = $1", new_key) is None

    async with open_gateway(background=True):
        await eventually(is_gone)
    assert is_replay(await write(f"{new_key}-kept"))


async def test_stored_responses_are_encrypted(write: Write, new_key: str, admin: asyncpg.Connection) -> None:
    """A stolen table reveals no secrets."""
    secret = (await write(new_key)).json()["key"]
    row = await admin.fetchrow("select k::text as whole, sealed from kept_answers k where key = $1", new_key)
    assert row is not None
    assert b"tdg_live" not in row["sealed"]
    assert secret not in row["whole"]
    assert secret.encode().hex() not in row["whole"]


async def test_response_under_unknown_secret(
    write: Write, open_gateway: OpenGateway, new_key: str, admin: asyncpg.Connection
) -> None:
    """If the response cannot be decrypted, the error says that the request has run."""
    await write(new_key)
    await admin.execute("update kept_answers set sealed = sealed || '\\x00' where key = $1", new_key)
    async with open_gateway() as other:
        assert status_and_code(await write(new_key, through=other)) == (409, "answer_not_kept")


async def test_response_after_changed_service_secret(
    write: Write, open_gateway: OpenGateway, new_key: str
) -> None:
    """A gateway with the new service secret can read responses under the old one."""
    first = await write(new_key)
    async with open_gateway(service_secret="n" * 32, old_service_secrets=(SERVICE_SECRET,)) as other:
        assert (await write(new_key, through=other)).json() == first.json()


async def test_long_response_is_not_stored(write: Write, new_key: str) -> None:
    """A response of more than 256 KiB is only sent once. A repeated request gets an error that says so."""
    content = {"en": {"email": {"subject": "Long", "text": "x" * 300_000}}}
    long = {"id": f"long-{new_key}", "category": "general", "content": content}
    first = await write(new_key, "/v1/templates", json=long)
    again = await write(new_key, "/v1/templates", json=long)
    assert first.status_code == 201, first.text
    assert len(first.content) > 256 * 1024
    assert status_and_code(again) == (409, "answer_not_kept")


async def test_long_body_with_idempotency_key(gateway: httpx.AsyncClient, new_key: str) -> None:
    """A body of more than 2 MiB, or of unknown length, is rejected, because it would be held in memory."""
    line = b'{"external_id": "long", "name": "Ada"}\n'
    headers = {"Idempotency-Key": new_key, "Content-Type": "application/x-ndjson"}
    too_long = await gateway.post("/v1/users/import", content=line * 60_000, headers=headers)

    async def lines() -> AsyncIterator[bytes]:
        yield line

    streamed = await gateway.post("/v1/users/import", content=lines(), headers=headers)
    short = [await gateway.post("/v1/users/import", content=line, headers=headers) for _ in range(2)]
    assert status_and_code(too_long) == status_and_code(streamed) == (422, "too_long_for_a_key")
    assert [(answer.status_code, is_replay(answer)) for answer in short] == [(200, False), (200, True)]
    assert short[0].content == short[1].content


async def test_notifications_have_separate_keys(
    write: Write, new_key: str, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """A notification and another write can have the same key."""
    sent = await write(new_key, "/v1/notifications", json=new_body())
    other = await write(new_key)
    assert (sent.status_code, other.status_code) == (202, 201)
    assert await admin.fetchval("select count(*) from kept_answers where key = $1", new_key) == 1


async def test_write_spares_other_keys(write: Write, new_key: str, admin: asyncpg.Connection) -> None:
    """Storing a response or releasing a key touches neither the caller's other keys nor another caller's."""
    trying = {"Authorization": f"Bearer {TEST_API_KEY}"}
    await write(new_key, "/v1/users", json={}, **trying)
    await write(f"{new_key}-other", "/v1/users", json={})
    claims = await admin.fetch("select claim from kept_answers where starts_with(key, $1)", new_key)
    async with unchanged(admin, [row["claim"] for row in claims], "kept_answers.claim"):
        assert (await write(new_key, json={})).status_code == 422
        first = await write(new_key)
        assert (await write(new_key)).content == first.content


async def test_response_outlasts_its_lease(write: Write, new_key: str, admin: asyncpg.Connection) -> None:
    """A write that has a response does not run again when its lease has ended."""
    await write(new_key)
    await admin.execute("update kept_answers set leased_until = now() where key = $1", new_key)
    assert is_replay(await write(new_key))
