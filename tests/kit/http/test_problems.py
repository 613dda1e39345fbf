"""Every error in a request has the same format and a stable code."""

import json
from collections.abc import AsyncIterator

import httpx
import pytest

from kit.conftest import MAX_BODY_BYTES

JSON = {"Content-Type": "application/json"}


@pytest.mark.parametrize(
    ("body", "status", "code"),
    [
        (b"", 422, "invalid_request"),
        (b"null", 422, "invalid_request"),
        (b"[]", 422, "invalid_request"),
        (b"{}", 422, "invalid_request"),
        (b'{"name": 7}', 422, "invalid_request"),
        (b'{"name": "a", "nmae": "b"}', 422, "invalid_request"),
        (b"{", 400, "malformed_request"),
        (b'{"name": "a"} trailing', 400, "malformed_request"),
        (b'{"name": "\xff\xfe"}', 400, "malformed_request"),
        (b'{"name": "\\ud8"}', 400, "malformed_request"),
        (b'{"name": "a", "size": 1e999}', 400, "malformed_request"),
        (b'{"name": "a", "extra": {"deep": ' + b"[" * 4_000, 400, "malformed_request"),
        (b'{"name": "' + b"a" * MAX_BODY_BYTES + b'"}', 413, "body_too_large"),
    ],
    ids=lambda value: repr(value[:40]) if isinstance(value, bytes) else None,
)
async def test_invalid_bodies_have_status_and_code(
    client: httpx.AsyncClient, body: bytes, status: int, code: str
) -> None:
    """Each kind of invalid body has its own code, and none causes a 500."""
    answer = await client.post("/things", content=body, headers=JSON)
    assert_problem(answer, status, code)


@pytest.mark.parametrize(
    ("method", "path", "status", "code"),
    [
        ("GET", "/nowhere", 404, "no_such_path"),
        ("DELETE", "/things", 405, "method_not_allowed"),
        ("GET", "/numbers/seven", 404, "no_such_path"),
        ("GET", "/numbers/7?times=often", 422, "invalid_request"),
        ("GET", "/refused", 409, "taken"),
        ("GET", "/unavailable", 503, "engine_unavailable"),
        ("GET", "/crash", 500, "internal_error"),
    ],
)
async def test_other_errors_have_the_same_format(
    client: httpx.AsyncClient, method: str, path: str, status: int, code: str
) -> None:
    """Errors of paths, methods, parameters and permissions, and crashes, have it, too."""
    assert_problem(await client.request(method, path), status, code)


@pytest.mark.parametrize(
    ("path", "methods"),
    [("/things", "OPTIONS, POST"), ("/numbers/7", "GET, OPTIONS"), ("/any-origin", "GET")],
)
async def test_methods_of_a_path(client: httpx.AsyncClient, path: str, methods: str) -> None:
    """An OPTIONS request lists the methods of a path, unless the path has a response of its own."""
    answer = await client.options(path)
    assert (answer.status_code, answer.headers["allow"], answer.content) == (204, methods, b"")


async def test_too_large_body_is_cut_off(client: httpx.AsyncClient) -> None:
    """A body without an announced length is cut off at the limit."""

    async def chunks() -> AsyncIterator[bytes]:
        for _ in range(20):
            yield b" " * 1_000

    answer = await client.post("/things", content=chunks(), headers=JSON)
    assert_problem(answer, 413, "body_too_large")


async def test_error_names_invalid_field(client: httpx.AsyncClient) -> None:
    """The field is a JSONPath, and the text for people also contains its name."""
    problem = (await client.post("/things", json={"name": "a", "size": "big"})).json()
    assert [fault["field"] for fault in problem["errors"]] == ["$.size"]
    assert "$.size" in problem["detail"]


async def test_unexpected_error_reveals_no_details(client: httpx.AsyncClient) -> None:
    """The response to a crash only says where to look in the log."""
    answer = await client.get("/crash")
    assert "only we should read" not in answer.text
    assert "RuntimeError" not in answer.text
    assert "correlation id" in answer.json()["detail"]


async def test_error_contains_fields_and_headers(client: httpx.AsyncClient) -> None:
    """The caller gets the invalid fields, and the time for a retry."""
    assert (await client.get("/refused")).json()["errors"] == [{"field": "$.name", "message": "Taken"}]
    assert (await client.get("/unavailable")).headers["retry-after"] == "7"


async def test_correlation_id_is_returned(client: httpx.AsyncClient) -> None:
    """The caller's id is in the response's header, and in the body of an error."""
    answer = await client.get("/crash", headers={"X-Correlation-ID": "order-17:retry/2"})
    assert answer.headers["x-correlation-id"] == "order-17:retry/2"
    assert answer.json()["correlation_id"] == "order-17:retry/2"


@pytest.mark.parametrize(
    "hostile",
    ["", "a b", "a" * 129, '"}', "<script>", "a\tb", "né", "a;b", "id\x00"],
)
async def test_malicious_correlation_id_is_replaced(client: httpx.AsyncClient, hostile: str) -> None:
    """An id that could break a log line or a header is replaced by a new one."""
    answer = await client.get("/trace", headers={b"X-Correlation-ID": hostile.encode()})
    assert len(answer.headers["x-correlation-id"]) == 32
    assert answer.json()["x-correlation-id"] == answer.headers["x-correlation-id"]


def assert_problem(answer: httpx.Response, status: int, code: str) -> None:
    assert (answer.status_code, answer.headers["content-type"]) == (status, "application/problem+json")
    problem = json.loads(answer.content)
    assert problem.items() >= {"status": status, "code": code, "instance": answer.request.url.path}.items()
    assert problem["title"]
    assert problem["detail"]
    assert problem["correlation_id"] == answer.headers["x-correlation-id"]


@pytest.mark.parametrize("host", ["a:b", "["])
async def test_error_with_an_invalid_host(client: httpx.AsyncClient, host: str) -> None:
    """A header `Host` that fits into no URL does not change the response."""
    assert_problem(await client.get("/refused", headers={"Host": host}), 409, "taken")
