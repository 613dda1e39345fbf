"""Renders every error in a request as `application/problem+json`."""

import re
from collections.abc import Mapping
from dataclasses import replace
from http import HTTPStatus
from typing import Any

import asyncpg
import structlog
from litestar import Request, Response
from litestar.exceptions import HTTPException, ValidationException
from litestar.openapi import ResponseSpec
from msgspec import structs

from tidings.kit.errors import FieldFault, Malformed, Problem, ProblemError, Unprocessable
from tidings.kit.http.choices import MOMENT, add_validation_hint
from tidings.kit.http.patterns import in_words
from tidings.kit.http.requests import path_for_logs
from tidings.kit.telemetry.logs import log_ids

PROBLEM_JSON = "application/problem+json"

_FRAMEWORK_CODES = {
    400: ("malformed_request", "The request cannot be read"),
    404: ("no_such_path", "This path does not exist. The API reference lists all paths"),
    405: ("method_not_allowed", "This path does not support this method. The API reference lists them"),
    413: ("body_too_large", "The body is too large"),
    415: ("unsupported_media_type", "Send JSON with Content-Type: application/json"),
}

UNSTORABLE = (asyncpg.CharacterNotInRepertoireError, asyncpg.UntranslatableCharacterError)
"""PostgreSQL's errors for U+0000 in a text, and in JSON."""

_NAMED_FIELD = re.compile(r"Object (?:missing required|contains unknown) field `(.+)`")

_ADVICE = {
    ".email.sender": "Give the id of a sender, such as `shop`, not its address. GET /v1/senders lists them. "
    "Leave it out to send from `TIDINGS_EMAIL_SENDER`",
    "$.content": 'Put the content under its language, as in `{"en": {"email": …}}`',
}
"""For fields that are easily misunderstood, by the end of their path: what to write if a pattern fails."""

_TOO_DEEP = "it is nested too deeply. The limit is about 900 levels"
"""Python's stack has 1,000 levels, and the request itself needs some."""

log = structlog.get_logger(__name__)


def render_problem(request: Request[Any, Any, Any], error: Exception) -> Response[Problem]:
    """Turn any exception into a response with a stable code. Unexpected errors are logged, with a 500."""
    known = _as_problem(error, request)
    if known is None:
        log.error("request_failed", path=path_for_logs(request.scope), exc_info=error)
        known = ProblemError(
            "This is a bug in Tidings. The log has the details under this correlation id",
            code="internal_error",
        )
    problem = Problem(
        title=known.status.phrase,
        status=known.status,
        code=known.code,
        detail=known.detail,
        instance=request.scope["path"],
        correlation_id=log_ids().get("correlation_id"),
        errors=known.errors,
        limit=known.limit,
    )
    return Response(problem, status_code=known.status, media_type=PROBLEM_JSON, headers=known.headers)


def error_responses(specific: Mapping[int, str | None]) -> dict[int, ResponseSpec]:
    """Build a route's OpenAPI error responses: the common 400, 401 and 403, and those in `specific`.

    `specific` maps a status to its description, or to None to leave out a common response.
    """
    common = {
        400: "`malformed_request`",
        401: "`missing_credential`, `unknown_api_key`, `expired_token`, `invalid_token` or `unauthenticated`",
        403: "`missing_scope`",
    }
    return {
        status: ResponseSpec(
            Problem, description=description, media_type=PROBLEM_JSON, generate_examples=False
        )
        for status, description in (common | dict(specific)).items()
        if description is not None
    }


def merge_error_responses(
    own: Mapping[int, ResponseSpec] | None, more: Mapping[int, ResponseSpec]
) -> dict[int, ResponseSpec]:
    """Merge two sets of OpenAPI error responses by status. Those with the same status are combined."""
    known = dict(own or {})
    return {
        **known,
        **{status: _merge_response_specs(known.get(status), spec) for status, spec in more.items()},
    }


def _merge_response_specs(own: ResponseSpec | None, common: ResponseSpec) -> ResponseSpec:
    if own is None:
        return common
    if common.description in own.description:
        return own
    return replace(own, description=f"{own.description}. {common.description}")


def _as_problem(error: Exception, request: Request[Any, Any, Any]) -> ProblemError | None:
    if isinstance(error, ProblemError):
        return error
    if isinstance(error, ValidationException):
        return _validation_problem(error, request)
    if isinstance(error, HTTPException):
        return _framework_problem(error, request)
    if isinstance(error, UNSTORABLE):
        return Unprocessable(
            "The request contains the character U+0000, which cannot be stored", code="invalid_request"
        )
    if isinstance(error, UnicodeDecodeError | RecursionError):
        message = "it is not UTF-8" if isinstance(error, UnicodeDecodeError) else _TOO_DEEP
        return Malformed(f"The request cannot be read: {message}", code="malformed_request")
    return None


def _validation_problem(error: ValidationException, request: Request[Any, Any, Any]) -> ProblemError:
    faults = (
        [_parse_field_error(item, request) for item in error.extra] if isinstance(error.extra, list) else []
    )
    named = "; ".join(f"{fault.field}: {fault.message}" for fault in faults) or error.detail
    return Unprocessable(f"The request is not valid: {named}", code="invalid_request", errors=faults)


def _parse_field_error(item: Any, request: Request[Any, Any, Any]) -> FieldFault:  # noqa: ANN401 - Litestar leaves the shape open
    key = str(item.get("key", ""))
    message = str(item.get("message", ""))
    if message == "'data'":  # Litestar's message for a missing body
        return FieldFault(field="$", message="A JSON body is required")
    field = "$" if key in {"data", ""} else f"$.{key}"
    fault = field_fault(
        field, message, *_type_and_path_of(key, request, in_body=item.get("source") == "body")
    )
    if fault.message == MOMENT and item.get("source") == "query":
        return FieldFault(field=fault.field, message=f"{MOMENT}. In a URL, + is written %2B")
    return fault


def field_fault(field: str, message: str, kind: object, path: str) -> FieldFault:
    """Convert a validation error of msgspec to a readable `FieldFault` for the API's response.

    `path` leads to the invalid value within the type `kind`.
    """
    field = field.removeprefix("key` in `")  # msgspec's place for the name of a field
    named = _NAMED_FIELD.match(message)
    explained = add_validation_hint(in_words(message), kind, path)
    for ending, advice in _ADVICE.items():
        if field.endswith(ending) and "matching regex" in message:
            explained = f"{advice}. {explained}"
    return FieldFault(field=f"{field}.{named[1]}" if named else field, message=explained)


def _type_and_path_of(key: str, request: Request[Any, Any, Any], *, in_body: bool) -> tuple[object, str]:
    """Find the declared type of the request body or parameter whose field `key` failed validation.

    Also returns the field's path within that type, which is empty for a parameter.
    """
    handler = request.scope["route_handler"]
    name, path = ("data", key) if in_body else (key, "")
    for takes in (handler, *handler.resolve_dependencies().values()):
        for field in structs.fields(takes.signature_model):
            if field.name == name:
                return field.type, path
    return Any, path


def _framework_problem(error: HTTPException, request: Request[Any, Any, Any]) -> ProblemError:
    code, message = _FRAMEWORK_CODES.get(error.status_code, ("request_refused", error.detail))
    if error.status_code == HTTPStatus.BAD_REQUEST:
        message = f"{message}: {error.detail}"
    elif error.status_code == HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
        message = f"{message}. The limit is {request.route_handler.resolve_request_max_body_size():,} bytes"
    headers = dict(error.headers or {})
    if "allow" in headers:  # HEAD does not need its own route
        headers["allow"] = headers["allow"].replace("GET", "GET, HEAD")
    known = ProblemError(message, code=code, headers=headers)
    known.status = HTTPStatus(error.status_code)
    return known
