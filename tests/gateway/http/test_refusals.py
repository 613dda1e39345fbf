"""Rejected requests: the response is always a problem document with a stable code, never a 500."""

from collections.abc import AsyncIterator
from typing import Any
from uuid import uuid4

import asyncpg
import httpx
import pytest

from gateway.conftest import NewBody
from support.world import World
from tidings.contracts.codes import Channel
from tidings.kit.ids import now

PASSED = "2026-01-31T12:00:00Z"
WITHOUT_OFFSET = "2999-01-31T12:00:00"
CHANNELS = ", ".join(f"`{channel}`" for channel in Channel)


def assert_problem(answer: httpx.Response, status: int, code: str, *fields: str) -> None:
    """Check that the response is a problem with this code that names these fields."""
    problem = answer.json()
    assert (answer.status_code, problem["code"]) == (status, code), answer.text
    assert answer.headers["Content-Type"] == "application/problem+json"
    assert problem["correlation_id"] == answer.headers["X-Correlation-ID"]
    assert problem["detail"]
    assert sorted(fault["field"] for fault in problem.get("errors", [])) == sorted(fields)


def deep(levels: int) -> bytes:
    return b'{"a":' * levels + b"1" + b"}" * levels


@pytest.fixture
async def untouched(admin: asyncpg.Connection) -> AsyncIterator[None]:
    """Check that no request was accepted during the test. Schedules, replays and retention do not matter."""
    began = now()
    yield
    rows = await admin.fetch(
        "select schedule_id, replay_of from notifications where accepted_at >= $1", began
    )
    assert [row for row in rows if not (row["schedule_id"] or row["replay_of"])] == []


pytestmark = pytest.mark.usefixtures("untouched")


@pytest.mark.parametrize(
    ("changed", "code", "fields"),
    [
        ({"channel": "fax"}, "invalid_request", ["$.channel"]),
        ({"channel": None, "template_id": None}, "invalid_request", ["$.channel"]),
        ({"chanel": "email"}, "invalid_request", ["$.chanel"]),
        ({"user_id": 7.5}, "invalid_request", ["$.user_id"]),
        ({"user_id": ""}, "invalid_request", ["$.user_id"]),
        ({"variables": ["Ada"]}, "invalid_request", ["$.variables"]),
        ({"metadata": {"order": 7}}, "invalid_request", ["$.metadata[...]"]),
        ({"priority": "urgent"}, "invalid_request", ["$.priority"]),
        ({"locale": "no locale"}, "invalid_request", ["$.locale"]),
        ({"request_id": ""}, "invalid_request", ["$.request_id"]),
        ({"request_id": "r" * 256}, "invalid_request", ["$.request_id"]),
        ({"request_id": None}, "missing_request_id", ["$.request_id"]),
        ({"user_id": "0198c0de-0000-7000-8000-000000000000"}, "unknown_user", ["$.user_id"]),
        ({"user_id": "not an id"}, "unknown_user", ["$.user_id"]),
        ({"user_id": "nul\0"}, "invalid_request", ["$.user_id"]),
        ({"template_id": "no-such-template"}, "unknown_template", ["$.template_id"]),
        ({"template_id": "../users"}, "invalid_request", ["$.template_id"]),
        ({"template_id": "a?b#c%00"}, "invalid_request", ["$.template_id"]),
        ({"variables": {}}, "missing_variable", ["$.variables.name"]),
        ({"variables": {"name": None}}, "missing_variable", ["$.variables.name"]),
        (
            {"channel": "push", "variables": {}},
            "missing_variable",
            ["$.variables.link", "$.variables.name"],
        ),
        ({"expires_at": PASSED}, "already_expired", ["$.expires_at"]),
        ({"expires_at": WITHOUT_OFFSET}, "naive_time", ["$.expires_at"]),
        ({"expires_at": "tomorrow"}, "invalid_request", ["$.expires_at"]),
        ({"variables": {"name": "nul\0"}}, "invalid_request", ["$.variables.name"]),
        ({"metadata": {"nul\0": ""}}, "invalid_request", ["$.metadata"]),
        ({"request_id": "nul\0"}, "invalid_request", ["$.request_id"]),
        ({"request_id": "nul\0", "user_id": "not an id"}, "invalid_request", ["$.request_id"]),
    ],
    ids=str,
)
async def test_impossible_requests(
    gateway: httpx.AsyncClient, new_body: NewBody, changed: dict[str, Any], code: str, fields: list[str]
) -> None:
    """A readable request for something impossible is a 422 that names the field."""
    answer = await gateway.post("/v1/notifications", json=new_body(**changed))
    assert_problem(answer, 422, code, *fields)


async def test_missing_user_names_person(gateway: httpx.AsyncClient, world: World, new_body: NewBody) -> None:
    """If a template expects the recipient in `user`, the error names the variable `person`."""
    email = {"subject": "Hi {{ user.name }}", "text": "Hi"}
    template_id = await world.add_template("greets-user", {"email": email})
    answer = await gateway.post("/v1/notifications", json=new_body(template_id=template_id))
    assert_problem(answer, 422, "missing_variable", "$.variables.user")
    assert "`person.name`" in answer.json()["detail"]


async def test_template_without_the_channel(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """A template without content for the channel is rejected immediately."""
    template_id = await world.add_template("email-only", {"email": {"subject": "Hi", "text": "Hi"}})
    answer = await gateway.post("/v1/notifications", json=new_body(template_id=template_id, channel="push"))
    assert_problem(answer, 422, "template_lacks_channel", "$.channel")


@pytest.mark.parametrize(
    ("content", "status", "code", "fields"),
    [
        (b"{", 400, "malformed_request", []),
        (b"[]", 422, "invalid_request", ["$"]),
        (b"", 422, "invalid_request", ["$"]),
        (b"null", 422, "invalid_request", ["$"]),
        (b'{"channel": "\xff\xfe"}', 400, "malformed_request", []),
        (b'{"variables": {"n": 1e999}}', 400, "malformed_request", []),
        (b'{"variables": {"n": NaN}}', 400, "malformed_request", []),
        (b'{"variables":' + deep(100_000) + b"}", 400, "malformed_request", []),
        (b'{"a": "' + b"a" * 17 * 1024 * 1024 + b'"}', 413, "body_too_large", []),
        (
            b'{"channel": "email", "user_id": "a", "template_id": "a", "request_id": "a",'
            b'"variables": {"a": "' + b"a" * 3 * 1024 * 1024 + b'"}}',
            413,
            "body_too_large",
            [],
        ),
    ],
    ids=[
        "cut off",
        "a list",
        "empty",
        "null",
        "not UTF-8",
        "infinite",
        "NaN",
        "deep",
        "17 MiB",
        "3 MiB of variables",
    ],
)
async def test_unreadable_bodies(
    gateway: httpx.AsyncClient, content: bytes, status: int, code: str, fields: list[str]
) -> None:
    """A body that is not a JSON object, or is too large, is rejected before anything else is checked."""
    headers = {"Content-Type": "application/json"}
    answer = await gateway.post("/v1/notifications", content=content, headers=headers)
    assert_problem(answer, status, code, *fields)


@pytest.mark.parametrize(
    ("method", "path", "body", "words"),
    [
        ("POST", "/v1/notifications", {"channel": "fax"}, f"'fax' is not one of {CHANNELS}"),
        ("GET", "/v1/notifications?channel=fax", None, f"'fax' is not one of {CHANNELS}"),
        (
            "GET",
            "/v1/audit-log?service=email",
            None,
            "'email' is not one of `all`, `gateway`, `inbox`, `templates`, `users`",
        ),
        ("GET", "/v1/dead-letters?channel=fax", None, f"'fax' is not one of {CHANNELS}"),
        ("GET", "/v1/schedules?status=on", None, "'on' is not one of `active`, `paused`, `ended`"),
    ],
)
async def test_misspelt_value(
    gateway: httpx.AsyncClient, method: str, path: str, body: object, words: str
) -> None:
    """If a field or parameter only permits a few values, the error lists them."""
    answer = await gateway.request(method, path, json=body)
    assert [fault["message"] for fault in answer.json()["errors"]] == [words]


@pytest.mark.parametrize("name", ["from", "from_email", "sender"])
async def test_address_for_from(gateway, new_body, name):
    """If an address is not in `email.from`, the error says where From comes from."""
    address = {name: "shop@example.com"}
    inner = {"email": address}
    for fields in {"from": [address], "from_email": [inner, address], "sender": [inner]}[name]:
        for path, body in (
            ("/v1/notifications", new_body() | fields),
            ("/v1/notifications/batch", {"notifications": [new_body() | fields]}),
            ("/v1/notifications/batch", {"defaults": fields, "notifications": [new_body()]}),
        ):
            assert "to send from `TIDINGS_EMAIL_SENDER`" in (await gateway.post(path, json=body)).text


@pytest.mark.parametrize(
    ("authorization", "code"),
    [
        (None, "missing_credential"),
        ("Basic dXNlcjpwYXNz", "missing_credential"),
        ("Bearer ", "missing_credential"),
        ("Bearer tdg_live_" + "x" * 32, "unknown_api_key"),
        ("Bearer tdg_live_\u00fc", "unknown_api_key"),
        ("Bearer something else", "unauthenticated"),
    ],
)
async def test_missing_or_unknown_credential(
    gateway: httpx.AsyncClient, new_body: NewBody, authorization: str | None, code: str
) -> None:
    """The response is a 401 that explains how to send a key."""
    headers = {b"Authorization": (authorization or "").encode("latin-1")}
    request = gateway.build_request("POST", "/v1/notifications", json=new_body(), headers=headers)
    if authorization is None:
        del request.headers["Authorization"]
    answer = await gateway.send(request)
    assert_problem(answer, 401, code)
    assert answer.headers["WWW-Authenticate"] == "Bearer"


@pytest.mark.parametrize(
    ("method", "path", "status", "code"),
    [
        ("GET", "/v1/nothing", 404, "no_such_path"),
        ("DELETE", "/v1/notifications", 405, "method_not_allowed"),
    ],
)
async def test_unknown_paths_and_methods(
    gateway: httpx.AsyncClient, method: str, path: str, status: int, code: str
) -> None:
    """These also lead to a problem document."""
    assert_problem(await gateway.request(method, path), status, code)


async def test_search_with_impossible_value(gateway: httpx.AsyncClient) -> None:
    """A value that no notification can have is rejected."""
    answer = await gateway.get("/v1/notifications", params={"request_id": "nul\0"})
    assert (answer.status_code, answer.json()["code"]) == (422, "invalid_request")


@pytest.mark.parametrize("key", ["k" * 258, "nul\\u0000", "\u00fc"])
async def test_unusual_idempotency_keys(gateway: httpx.AsyncClient, new_body: NewBody, key: str) -> None:
    """A key that is too long is rejected, and no key leads to a 500."""
    headers = {b"Idempotency-Key": key.encode()}
    answer = await gateway.post("/v1/notifications", json=new_body(user_id=str(uuid4())), headers=headers)
    assert answer.status_code == 422
