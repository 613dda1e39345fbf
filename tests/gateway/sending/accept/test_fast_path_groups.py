"""Fast-path requests that arrive together share their transaction, and each gets its own response."""

import asyncio
import json
from collections import Counter
from contextlib import closing

import asyncpg
import httpx
import msgspec
from structlog.testing import capture_logs

from gateway.conftest import API_KEY, NewBody, OpenGateway
from support.locks import end_waiting
from support.polling import eventually
from support.timeouts import TIMEOUT
from support.world import fresh_address

TOGETHER = 12
STORED = "select request_id, count(*) from notifications where request_id = any($1::text[]) group by 1"
COMMITS = "select count(distinct xmin::text) from idempotency_keys where request_id = any($1::text[])"


def request_with(body: dict[str, object]) -> bytes:
    content = msgspec.json.encode(body)
    head = (
        "POST /v1/notifications HTTP/1.1\r\nHost: gateway\r\nContent-Type: application/json\r\n"
        f"Authorization: Bearer {API_KEY}\r\nContent-Length: {len(content)}\r\n\r\n"
    )
    return head.encode() + content


async def send_together(gateway: httpx.AsyncClient, bodies: list[dict[str, object]]) -> list[httpx.Response]:
    return await asyncio.gather(*(gateway.post("/v1/notifications", json=body) for body in bodies))


async def stored(admin: asyncpg.Connection, bodies: list[dict[str, object]]) -> Counter[str]:
    """The number of notifications for each request."""
    return Counter(dict(map(tuple, await admin.fetch(STORED, [body["request_id"] for body in bodies]))))


async def test_invalid_requests_among_valid_ones(
    gateway: httpx.AsyncClient, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """An invalid request gets its own error, and all others are accepted."""
    used = new_body()
    await gateway.post("/v1/notifications", json=used)
    wrong = {
        "unknown_template": new_body(template_id="no-such-template"),
        "unknown_user": new_body(user_id="0192f0c1-0000-7000-8000-000000000000"),
        "missing_variable": new_body(variables={}),
        "idempotency_key_reused": used | {"locale": "de"},
        "missing_request_id": new_body(request_id=None),
        "invalid_request": new_body(colour="blue"),
    }
    valid = [new_body() for _ in range(TOGETHER)]
    responses = await send_together(gateway, [*valid[:3], *wrong.values(), *valid[3:]])
    refused = responses[3 : 3 + len(wrong)]
    assert [response.json()["code"] for response in refused] == list(wrong)
    accepted = [response.json() for response in responses if response not in refused]
    assert [one["request_id"] for one in accepted] == [body["request_id"] for body in valid]
    assert len({one["id"] for one in accepted}) == TOGETHER
    assert await stored(admin, valid) == {body["request_id"]: 1 for body in valid}


async def test_requests_with_own_ids_share_their_commit(gateway, new_body, admin):
    """Requests that arrive together share a transaction, although each needs its recipient looked up."""
    people = [
        {"external_id": address, "email": address} for address in (fresh_address() for _ in range(TOGETHER))
    ]
    bodies = [new_body(user_id=None, to=person) for person in people]
    await send_together(gateway, [new_body(user_id=None, to=person) for person in people])  # stores the users
    connections = [
        await asyncio.open_connection(gateway.base_url.host, gateway.base_url.port) for _ in bodies
    ]
    # The gateway runs in this event loop, so it reads no request before the last one is written.
    for (_, writer), body in zip(connections, bodies, strict=True):
        writer.write(request_with(body))
    for reader, writer in connections:
        with closing(writer):
            assert b" 202 " in await reader.readline()
    commits = await admin.fetchval(COMMITS, [body["request_id"] for body in bodies])
    assert 1 <= commits <= TOGETHER // 2  # a slow look-up may split the group


async def test_waiting_requests_hold_up_no_others(open_gateway: OpenGateway, new_body: NewBody) -> None:
    """While requests wait for the template service, those that do not need it are accepted."""
    content = {"email": {"subject": "Hi", "text": "Hi"}}
    own_text = {"template_id": None, "variables": None, "content": content, "category": "general"}
    hanging: list[asyncio.StreamWriter] = []
    async with (
        await asyncio.start_server(lambda _, writer: hanging.append(writer), "127.0.0.1", 0) as templates,
        open_gateway(templates_url=f"http://127.0.0.1:{templates.sockets[0].getsockname()[1]}") as gateway,
    ):
        await gateway.post("/v1/notifications", json=new_body(**own_text))  # the user is known
        bodies = [body for _ in range(3) for body in (new_body(), new_body(**own_text))]
        sending = [asyncio.create_task(gateway.post("/v1/notifications", json=body)) for body in bodies]
        await asyncio.wait(sending[1::2])
        await eventually(lambda: bool(hanging))
        assert not any(task.done() for task in sending[::2])
        templates.close()
        for writer in hanging:
            writer.close()
        assert {response.status_code for response in await asyncio.gather(*sending)} == {202}


async def test_hanging_look_ups_hold_up_no_others(open_gateway, new_body, admin):
    """While requests with own ids wait for the user service, the gateway goes on with other requests."""
    is_asked, is_over = asyncio.Event(), asyncio.Event()

    async def hang(_, writer):
        with closing(writer):  # also a connection that is accepted late
            is_asked.set()
            await is_over.wait()

    async with (
        await asyncio.start_server(hang, "127.0.0.1", 0) as users,
        open_gateway(users_url=f"http://127.0.0.1:{users.sockets[0].getsockname()[1]}") as gateway,
    ):
        bodies = [new_body(user_id=None, to={"external_id": f"customer-{number}"}) for number in range(3)]
        sending = asyncio.create_task(send_together(gateway, bodies))
        await eventually(is_asked.is_set)
        other = await gateway.post("/v1/notifications", json=new_body(template_id="no-such-template"))
        assert other.json()["code"] == "unknown_template"
        assert not sending.done()
        is_over.set()
        assert {response.json()["code"] for response in await sending} == {"users_unavailable"}
    assert not await stored(admin, bodies)


async def test_deeply_nested_variables(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """A request that can be read but not written again gets its own error, and its group stays together."""
    await gateway.post("/v1/notifications", json=new_body())  # the user and the template are known
    incomplete = [json.dumps(new_body(variables={"other": "Ada"})) for _ in range(100)]
    contents = [
        body.replace('"Ada"', '{"a":' * levels + "1" + "}" * levels)
        for levels, body in enumerate(incomplete, start=1_000 - len(incomplete))
    ]
    headers = {"Content-Type": "application/json"}
    with capture_logs() as lines:
        responses = await asyncio.gather(
            *(gateway.post("/v1/notifications", content=body, headers=headers) for body in contents)
        )
    assert {response.json()["code"] for response in responses} <= {"missing_variable", "malformed_request"}
    assert "shortcut_failed" not in {line["event"] for line in lines}


async def test_clients_that_disconnect(
    gateway: httpx.AsyncClient, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """If clients disconnect before their responses, all others get theirs, and a repetition is safe."""
    gone, patient = [new_body() for _ in range(3)], [new_body() for _ in range(TOGETHER)]
    for body in gone:
        _, writer = await asyncio.open_connection(gateway.base_url.host, gateway.base_url.port)
        writer.write(request_with(body))
        writer.close()
    responses = await send_together(gateway, patient) + await send_together(gateway, gone)
    assert {response.status_code for response in responses} == {202}
    assert await stored(admin, gone + patient) == {body["request_id"]: 1 for body in gone + patient}


async def test_database_connection_lost_during_the_commit(
    gateway: httpx.AsyncClient, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """If the connection is lost, only requests that were not committed get 503, and can be repeated."""
    bodies = [new_body() for _ in range(TOGETHER)]
    await gateway.post("/v1/notifications", json=new_body())  # the user and the template are known
    async with admin.transaction():
        await admin.execute("lock table idempotency_keys in exclusive mode")  # commits wait for it
        sending = asyncio.create_task(send_together(gateway, bodies))
        await eventually(lambda: end_waiting(admin, "insert into idempotency_keys"))
    responses = await sending
    refused = [body for body, response in zip(bodies, responses, strict=True) if response.status_code == 503]
    assert refused
    assert {response.json()["code"] for response in responses if response.is_error} == {
        "database_unavailable"
    }
    taken = [body for body in bodies if body not in refused]
    assert await stored(admin, bodies) == {body["request_id"]: 1 for body in taken}
    repeated = await send_together(gateway, refused)
    assert {response.status_code for response in repeated} == {202}
    assert await stored(admin, bodies) == {body["request_id"]: 1 for body in bodies}


async def test_first_content_type_counts(gateway_url: str, new_body: NewBody) -> None:
    """Of two headers `Content-Type`, the fast path reads the first, as the framework does."""
    kinds = [("Content-Type", "text/plain"), ("Content-Type", "application/json")]
    async with httpx.AsyncClient(
        headers=[("Authorization", f"Bearer {API_KEY}"), *kinds], timeout=TIMEOUT
    ) as client:
        response = await client.post(f"{gateway_url}/v1/notifications", content=json.dumps(new_body()))
    assert response.status_code == 415
