"""Calls as data: what goes to the gateway, and what its answer means."""

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import cast
from uuid import uuid4

import msgspec

from tidings_client.configuration import Target
from tidings_client.errors import Problem, Refused, Unavailable, invalid
from tidings_client.values import as_json

PASSING = {408, 429}
STILL_RUNNING = "idempotency_in_progress"
"""The one 409 that goes away by itself: an earlier attempt is still being worked on."""
UPLOAD_SECONDS = 60
"""Extra time for the response to an import, because the gateway first checks the whole file."""

_SENDING = {"/v1/notifications", "/v1/notifications/batch"}


class Upload(msgspec.Struct, frozen=True):
    """A file that is the body of a request."""

    content: bytes
    content_type: str


class Call(msgspec.Struct, frozen=True):
    """A request. It is the same in all attempts, unless it has a `retry_body`."""

    method: str
    url: str
    headers: dict[str, str]
    body: bytes | None
    retry_body: bytes | None = None

    def for_retry(self) -> Call:
        """The request for further attempts."""
        return msgspec.structs.replace(self, body=self.retry_body or self.body)


class Answer(msgspec.Struct, frozen=True):
    """What came back. Names of `headers` are in lower case."""

    status: int
    headers: dict[str, str]
    body: bytes


def make_call(
    target: Target,
    method: str,
    path: str,
    body: object = None,
    *,
    once: bool = False,
    own_headers: Mapping[str, object] | None = None,
) -> Call:
    """A call with JSON or an `Upload`. `once`: with a new idempotency key, so that it takes effect once.

    Raises:
        Refused: `invalid_request`: the body holds what JSON has no place for, or a header is invalid.
    """
    headers = {"Authorization": f"Bearer {target.api_key}", "User-Agent": "tidings-client"}
    if once:
        headers["Idempotency-Key"] = str(uuid4())
    content = None
    if isinstance(body, Upload):
        headers["Content-Type"] = body.content_type
        content = body.content
    elif body is not None:
        headers["Content-Type"] = "application/json"
        content = as_json(body)
    for name, value in (own_headers or {}).items():
        if not isinstance(value, str) or not re.fullmatch(r"[ -~]+", name + value):
            raise invalid(f"The header `{name}` must be a text of printable ASCII characters")
        headers[name.title()] = value
    retry = _with_written_at(body, datetime.now(UTC)) if path in _SENDING else body
    return Call(method, target.url + path, headers, content, None if retry == body else as_json(retry))


def _with_written_at(body: object, at: datetime) -> object:
    """A request or a batch with the time of each `replace_key`, so that a late retry undoes no newer request.

    The first attempt has no time, because it must win even if this machine's clock is behind.
    """
    match body:
        case {"notifications": [*items], **rest}:
            return {
                **rest,
                "notifications": [_add_written_at(one, rest.get("defaults"), at) for one in items],
            }
    return _add_written_at(body, None, at)


def _add_written_at(request: object, defaults: object, at: datetime) -> object:
    if not isinstance(request, Mapping):
        return request
    whole = {**defaults, **request} if isinstance(defaults, Mapping) else request
    return (
        {**request, "written_at": at} if whole.get("replace_key") and not whole.get("written_at") else request
    )


def read_answer[T](target: Target, answer: Answer, kind: type[T]) -> T:
    """The answer as `kind`.

    Raises:
        Refused: the gateway said so.
        Unavailable: it cannot now, or something else answered in its place.
    """
    if answer.status < 300:  # noqa: PLR2004 - done
        try:
            if kind is object and "ndjson" in answer.headers.get("content-type", ""):
                return cast("T", msgspec.json.Decoder().decode_lines(answer.body))
            return msgspec.json.decode(answer.body or b"null", type=kind)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            message = f"Something else than a gateway of Tidings answers at this URL: {error}"
            raise Unavailable(Problem(code="unreadable_answer", detail=message)) from error
    problem = _read_problem(answer)
    if answer.status == 404 and target.url.endswith("/v1"):  # noqa: PLR2004 - not found
        message = f"{problem.detail}. Remove /v1 from the end of the gateway's URL"
        problem = msgspec.structs.replace(problem, detail=message)
    if answer.status >= 500 or answer.status in PASSING or problem.code == STILL_RUNNING:  # noqa: PLR2004 - its fault
        wait = answer.headers.get("retry-after", "")
        raise Unavailable(problem, float(wait) if wait.isascii() and wait.isdigit() else None)
    raise Refused(problem)


def _read_problem(answer: Answer) -> Problem:
    try:
        return msgspec.json.decode(answer.body, type=Problem)
    except msgspec.DecodeError, UnicodeDecodeError:
        pass
    if answer.status < 400:  # noqa: PLR2004 - a redirect
        message = f"The gateway is at another URL: {answer.headers.get('location')}"
        return Problem(code="redirected", status=answer.status, detail=message)
    if "html" in answer.headers.get("content-type", ""):
        message = (
            f"A web page responded instead of the gateway, with HTTP {answer.status}. Check the URL, and the "
            "proxy if there is one"
        )
        return Problem(code="unknown", status=answer.status, detail=message)
    message = answer.body[:200].decode(errors="replace")
    return Problem(code="unknown", status=answer.status, detail=f"HTTP {answer.status}: {message}")
