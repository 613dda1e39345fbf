"""`/v1/users…` and `/v1/templates…`, which need the gateway's API keys."""

import asyncio
import json
from collections.abc import AsyncIterator
from datetime import timedelta
from urllib.parse import quote, unquote
from uuid import uuid4

import asyncpg
import httpx
import pytest
from aiohttp import test_utils, web

from gateway.conftest import NewBody, OpenGateway
from gateway.keys import add_key
from support.ports import free_port
from support.world import World, fresh_address
from tidings.kit.ids import now


async def test_adding_a_user_through_the_gateway(gateway: httpx.AsyncClient) -> None:
    """The user service's response is returned unchanged, with its status and Location."""
    address = fresh_address()
    added = await gateway.post("/v1/users", json={"email": address, "name": "Grace"})
    user_id = added.json()["id"]
    read = await gateway.get(f"/v1/users/{user_id}")
    switched = await gateway.put(f"/v1/users/{user_id}/preferences", json={"email": False})

    assert (added.status_code, read.status_code, switched.status_code) == (201, 200, 200)
    assert str(added.url.join(added.headers["Location"])).endswith(f"/v1/users/{user_id}")
    assert read.json()["email"] == address
    assert read.headers["Content-Type"] == "application/json"


async def test_invalid_host_is_forwarded(gateway: httpx.AsyncClient) -> None:
    """A header `Host` that fits into no URL does not turn a stored user into an error."""
    assert (await gateway.post("/v1/users", json={}, headers={"Host": "a:b"})).status_code == 201


async def test_unusual_paths_are_forwarded_unchanged(gateway: httpx.AsyncClient) -> None:
    """The service gets path and query as they were sent."""
    user_id = (await gateway.post("/v1/users", json={})).json()["id"]
    device = {"provider": "fcm", "token": f"token-{uuid4()}"}
    token_id = (await gateway.post(f"/v1/users/{user_id}/tokens", json=device)).json()["id"]
    path = f"/v1/users/{user_id}/tokens/{token_id}?reason=a%20%26%20b%2B"
    template = await gateway.get("/v1/templates/welcome", params={"version": "1"})
    assert (await gateway.delete(path)).status_code == 204
    assert (await gateway.get(f"/v1/users/{user_id}")).json()["tokens"] == []
    assert template.json()["version"] == 1


@pytest.mark.parametrize("name", ["tenant/42", "/a//b/", "50%2F50", "é/ü ?#", ".."])
async def test_external_id_with_any_character_is_one_segment(gateway: httpx.AsyncClient, name: str) -> None:
    """An encoded slash does not end the segment: the id finds the user, and errors show it."""
    name = f"{uuid4()}{name}"
    path = f"/v1/users/external/{quote(name, safe='')}"
    stored = await gateway.put(path, json={"name": "Ada"})
    assert (stored.status_code, stored.json()["external_id"]) == (201, name)
    assert (await gateway.put(path, json={})).status_code == 200
    refused = await gateway.put(path, json={"locale": "??"})
    assert (refused.status_code, refused.json()["instance"]) == (422, f"/v1/users/external/{name}")


@pytest.mark.parametrize("safe", ["", "/"])
async def test_topic_with_slashes(gateway: httpx.AsyncClient, safe: str) -> None:
    """A topic reaches the service unchanged, whether or not its slashes are encoded."""
    topic = f"https://example.com/{uuid4()}/50%2F é"
    answer = await gateway.post(f"/v1/topics/{quote(topic, safe=safe)}/followers", json={})
    assert (answer.status_code, answer.json()["topic"]) == (200, topic)


@pytest.mark.parametrize("path", ["/v1/users%2Fexternal/7", "/nothing%2Fhere", "/v1/templates/a%2Fb"])
async def test_unknown_path_with_an_encoded_slash(gateway: httpx.AsyncClient, path: str) -> None:
    """It is a 404 like any other."""
    answer = await gateway.get(path)
    assert (answer.status_code, answer.json()["instance"]) == (404, unquote(path))


@pytest.mark.parametrize("path", ["/v1/users/erase/", "/v1/users//erase", "/v1/%75sers/%65rase"])
async def test_steps_run_for_each_spelling_of_a_path(gateway: httpx.AsyncClient, path: str) -> None:
    """The gateway recognises every path that the service takes for the route."""
    answer = await gateway.post(path, json={"external_id": "someone", "after": str(uuid4())})
    assert (answer.status_code, answer.json()["code"]) == (422, "unknown_notification")
    assert answer.json()["errors"][0]["message"].startswith("No notification has the id")


@pytest.mark.parametrize("name", ["export", "inbox", "topics"])
async def test_external_id_that_names_another_route(gateway: httpx.AsyncClient, name: str) -> None:
    """It is an id like any other, and gets none of that route's steps."""
    path = f"/v1/users/external/{name}"
    stored = await gateway.put(path, json={"name": "Ada"})
    assert (await gateway.get(path)).json() == stored.json()
    assert (await gateway.delete(path)).status_code == 204


@pytest.mark.parametrize("method", ["GET", "DELETE"])
async def test_unexpected_body_is_left_out(gateway: httpx.AsyncClient, method: str) -> None:
    """The service must not read it as the beginning of the next request."""
    user_id = (await gateway.post("/v1/users", json={})).json()["id"]
    await gateway.request(method, f"/v1/users/{uuid4()}", content=b"x" * 20)
    assert (await gateway.get(f"/v1/users/{user_id}")).status_code == 200


async def test_user_export_contains_notifications(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, new_body: NewBody
) -> None:
    """The export contains only the user's own notifications, newest first, if the caller may read them."""
    user_id = (await gateway.post("/v1/users", json={"email": fresh_address()})).json()["id"]
    later = {"user_id": user_id, "send_at": (now() + timedelta(days=30)).isoformat()}
    items = [new_body(**later) for _ in range(201)]
    sent = await gateway.post("/v1/notifications/batch", json={"notifications": [*items, new_body()]})
    ids = [item["id"] for item in sent.json()["items"]]
    path = f"/v1/users/{user_id}/export"

    export = (await gateway.get(path)).json()
    assert (export["user"]["id"], export["suppressions"]) == (user_id, [])
    assert sorted(one["id"] for one in export["notifications"]) == sorted(ids[:-1])
    listed = (await gateway.get("/v1/notifications", params={"user_id": user_id})).json()["notifications"]
    # The expected subject is not stored, so it is not exported.
    assert export["notifications"][:50] == [{**one, "expected_subject": None} for one in listed]

    headers = {"Authorization": f"Bearer {await add_key(admin, 'users:read')}"}
    partial = (await gateway.get(path, headers=headers)).json()
    assert "notifications" not in partial
    assert "`notifications:read` and `content:read`" in partial["omissions"][0]
    assert partial["omissions"][1:] == export["omissions"]


@pytest.mark.expensive
@pytest.mark.parametrize("announced", [True, False])
async def test_import_that_is_too_large(gateway: httpx.AsyncClient, *, announced: bool) -> None:
    """After 64 MiB, the response is a 413 with the limit, whether or not the size is known beforehand."""

    async def upload() -> AsyncIterator[bytes]:
        for _ in range(1 if announced else 65):
            yield b"x" * 1024**2

    headers = {"Content-Type": "text/csv"} | ({"Content-Length": str(65 * 1024**2)} if announced else {})
    answer = await gateway.post("/v1/users/import", content=upload(), headers=headers)
    assert (answer.status_code, answer.json()["code"]) == (413, "body_too_large")
    assert "64 MiB" in answer.json()["detail"]


async def test_errors_are_forwarded(gateway: httpx.AsyncClient) -> None:
    """An error of the service is returned as its own problem document, with the same correlation id."""
    headers = {"X-Correlation-ID": "asked-1"}
    answer = await gateway.post("/v1/users", json={"emial": "a@example.com"}, headers=headers)
    assert (answer.status_code, answer.json()["code"]) == (422, "invalid_request")
    assert answer.headers["Content-Type"] == "application/problem+json"
    assert answer.json()["correlation_id"] == answer.headers["X-Correlation-ID"] == "asked-1"
    assert answer.json()["instance"] == "/v1/users"


@pytest.mark.parametrize(
    ("scope", "may"),
    [
        ("users:read", "GET /v1/users"),
        ("users:write", "POST /v1/users"),
        ("templates:read", "GET /v1/templates"),
        ("templates:write", "POST /v1/templates"),
    ],
)
async def test_scopes_are_forwarded(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, scope: str, may: str
) -> None:
    """Each scope permits the same through the gateway: `users:read` reads users, and nothing else."""
    headers = {"Authorization": f"Bearer {await add_key(admin, scope)}"}
    refused = set()
    for service in ("users", "templates"):
        for method in ("GET", "POST"):
            answer = await gateway.request(method, f"/v1/{service}", json={}, headers=headers)
            if answer.status_code == 403:
                assert answer.json()["code"] == "missing_scope"
                refused.add(f"{method} /v1/{service}")
    everything = {"GET /v1/users", "POST /v1/users", "GET /v1/templates", "POST /v1/templates"}
    assert everything - refused == {may}


async def test_key_id_is_forwarded(gateway: httpx.AsyncClient, admin: asyncpg.Connection) -> None:
    """The service's audit log names the API key that changed a user or a template through the gateway."""
    key = await add_key(admin, "users:write", "templates:write")
    key_id = str(await admin.fetchval("select id from api_keys where digest = sha256($1)", key.encode()))
    headers = {"Authorization": f"Bearer {key}"}
    user_id = (await gateway.post("/v1/users", json={}, headers=headers)).json()["id"]
    await gateway.put("/v1/partials/footer-of-key", json={"source": "bye"}, headers=headers)
    found = [
        (await gateway.get("/v1/audit-log", params={"service": service, "actor": key_id})).json()["entries"]
        for service in ("users", "templates", "gateway")
    ]
    assert [[(entry["action"], entry["subject"]) for entry in entries] for entries in found] == [
        [("user.created", user_id)],
        [("partial.created", "footer-of-key")],
        [],
    ]
    wanted, together = {"service": "all", "actor": key_id, "limit": 1}, []
    while wanted is not None:
        page = (await gateway.get("/v1/audit-log", params=wanted)).json()
        together += [entry["action"] for entry in page["entries"]]
        assert key_id in page["names"]
        wanted = page["next_cursor"] and {**wanted, "cursor": page["next_cursor"]}
    assert together == ["partial.created", "user.created"]


async def test_forwarding_needs_an_api_key(gateway: httpx.AsyncClient) -> None:
    """Without a key, the request does not reach the service."""
    answer = await gateway.get("/v1/users/7", headers={"Authorization": "Bearer tdg_live_unknown"})
    assert (answer.status_code, answer.json()["code"]) == (401, "unknown_api_key")


@pytest.mark.parametrize("path", ["metrics", "schema", "health/ready", "contacts"])
@pytest.mark.parametrize("up", ["..", "%2e%2e", "..%2f..", "%2E%2E%2Fx/%2e%2e"])
async def test_internal_paths_are_not_forwarded(gateway: httpx.AsyncClient, up: str, path: str) -> None:
    """No path below `/v1/users` leads to the service's internal paths."""
    for start in (f"/v1/users/{up}/{path}", f"/v1/users/x/{up}/{up}/{path}"):
        answer = await gateway.get(start)
        assert answer.status_code in {404, 405}, answer.text


@pytest.mark.parametrize(
    ("path", "service"),
    [
        ("/v1/users", "users"),
        ("/v1/templates/x", "templates"),
        ("/v1/audit-log?service=users", "users"),
        ("/v1/audit-log?service=templates", "templates"),
    ],
)
async def test_forwarding_while_service_is_down(open_gateway: OpenGateway, path: str, service: str) -> None:
    """The response is a 503 that names the service, with Retry-After."""
    async with open_gateway(**{f"{service}_url": f"http://127.0.0.1:{free_port()}"}) as gateway:
        answer = await gateway.get(path)
    assert (answer.status_code, answer.json()["code"]) == (503, f"{service}_unavailable")
    assert int(answer.headers["Retry-After"]) >= 1


async def test_missing_inbox_names_the_list_of_services(gateway: httpx.AsyncClient) -> None:
    """Without an inbox, the error for the bell's script names the variable that turns the inbox on."""
    answer = await gateway.get("/inbox/tidings-inbox.js")
    assert (answer.status_code, answer.json()["code"]) == (503, "channel_unavailable")
    assert "Add inbox to TIDINGS_OPTIONAL_SERVICES" in answer.json()["detail"]


async def test_service_url_with_trailing_slash(open_gateway: OpenGateway, world: World) -> None:
    """The address of a service can end with a slash."""
    async with open_gateway(templates_url=f"{world.templates.url}/") as gateway:
        assert (await gateway.get("/v1/templates/welcome")).status_code == 200


async def test_import_outlasts_a_pause_in_its_progress(open_gateway):
    """The user service reports nothing while it skips empty lines. Other requests would end after 10 s."""

    async def report_with_a_pause(request):
        await request.read()
        response = web.StreamResponse(headers={"Content-Type": "application/x-ndjson"})
        await response.prepare(request)
        await response.write(b'{"progress": {}}\n')
        await asyncio.sleep(12)
        await response.write(b'{"summary": {}}\n')
        return response

    slow_users = web.Application()
    slow_users.router.add_post("/users/import", report_with_a_pause)
    async with (
        test_utils.TestServer(slow_users) as server,
        open_gateway(users_url=str(server.make_url("/"))) as gateway,
    ):
        csv = {"Content-Type": "text/csv"}
        response = await gateway.post("/v1/users/import", content=b"email\n\n", headers=csv)
    assert json.loads(response.text.splitlines()[-1]) == {"summary": {}}


@pytest.mark.expensive
async def test_import_is_streamed(gateway: httpx.AsyncClient) -> None:
    """An upload without a length is forwarded, and its response has the progress of each batch."""

    async def upload() -> AsyncIterator[bytes]:
        for _ in range(600):
            yield f'{{"external_id": "import-{uuid4()}"}}\n'.encode()

    headers = {"Content-Type": "application/x-ndjson"}
    response = await gateway.post("/v1/users/import", content=upload(), headers=headers)
    first, *_, last = map(json.loads, response.text.splitlines())
    assert (first["progress"]["lines"], last["summary"]["created"]) == (500, 600)
