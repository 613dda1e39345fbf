"""Calls as data: what goes to the gateway, and what its answer means."""

import re
from typing import TypeVar
from uuid import UUID, uuid4

import msgspec

from tidings_client.configuration import Target
from tidings_client.errors import Problem, Refused, Unavailable
from tidings_client.values import as_json

T = TypeVar("T")

PASSING = {408, 429}
STILL_RUNNING = "idempotency_in_progress"
"""The one 409 that goes away by itself: an earlier attempt is still being worked on."""
RELATED = list[UUID]
"""The kind of a result that is in the `Link` header: the ids of users."""


class Call(msgspec.Struct, frozen=True):
    """A request, the same in all attempts."""

    method: str
    url: str
    headers: dict[str, str]
    body: bytes | None


class Answer(msgspec.Struct, frozen=True):
    """What came back. Names of `headers` are in lower case."""

    status: int
    headers: dict[str, str]
    body: bytes


def make_call(
    target: Target, method: str, path: str, body: object = None, *, once: bool | UUID = False
) -> Call:
    """A call with a JSON `body`. `once`: with that key or a new one, so that the gateway does it only once.

    Raises:
        Refused: `invalid_request`: the body holds what JSON has no place for.
    """
    headers = {"Authorization": f"Bearer {target.api_key}", "User-Agent": "tidings-client"}
    if once:
        headers["Idempotency-Key"] = str(uuid4() if once is True else once)
    if body is None:
        return Call(method, target.url + path, headers, None)
    return Call(method, target.url + path, {**headers, "Content-Type": "application/json"}, as_json(body))


def read_answer(target: Target, answer: Answer, kind: type[T]) -> T:
    """The answer as `kind`.

    Raises:
        Refused: the gateway said so.
        Unavailable: it cannot now, or something else answered in its place.
    """
    if answer.status == 204 and kind is RELATED:  # noqa: PLR2004 - no content
        ids = re.findall(r"</v1/users/([\da-f-]{36})>", answer.headers.get("link", ""))
        return msgspec.convert(ids, kind)
    if answer.status < 300:  # noqa: PLR2004 - done
        try:
            return msgspec.json.decode(answer.body or b"null", type=kind)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            message = f"Something else than a gateway of Tidings answers at this URL: {error}"
            raise Unavailable(Problem(code="unreadable_answer", detail=message)) from error
    problem = _problem(answer)
    if answer.status == 404 and target.url.endswith("/v1"):  # noqa: PLR2004 - not found
        message = f"{problem.detail}. Remove /v1 from the end of the gateway's URL"
        problem = msgspec.structs.replace(problem, detail=message)
    if answer.status >= 500 or answer.status in PASSING or problem.code == STILL_RUNNING:  # noqa: PLR2004 - its fault
        wait = answer.headers.get("retry-after", "")
        raise Unavailable(problem, float(wait) if wait.isascii() and wait.isdigit() else None)
    raise Refused(problem)


def _problem(answer: Answer) -> Problem:
    try:
        return msgspec.json.decode(answer.body, type=Problem)
    except (msgspec.DecodeError, UnicodeDecodeError):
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
