"""Errors for callers, rendered as RFC 9457 `application/problem+json`."""

import re
from collections.abc import Mapping, Sequence
from http import HTTPStatus

import msgspec


class Remedy(msgspec.Struct, frozen=True, kw_only=True):
    """A change to the request that a message suggests, in the words `text`.

    A program can show its own option or control in the place of these words.
    """

    parameter: str
    value: str
    text: str

    def __str__(self) -> str:
        return self.text


def suggest(parameter: str, value: str, text: str = "") -> Remedy:
    """A remedy to write into a message. Its usual words are `add parameter=value`."""
    return Remedy(parameter=parameter, value=value, text=text or f"add {parameter}={value}")


def split_at_remedies(message: str, remedies: Sequence[Remedy]) -> list[str | Remedy]:
    """The parts of a message, with each remedy in the place of its words."""
    by_text = {one.text: one for one in remedies}
    if not by_text:
        return [message]
    longest_first = sorted(by_text, key=len, reverse=True)
    parts = re.split(f"({'|'.join(map(re.escape, longest_first))})", message)
    return [by_text.get(part, part) for part in parts if part]


class FieldFault(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An invalid field of a request. `field` is a JSONPath such as `$.variables.name`."""

    field: str
    message: str
    code: str | None = None
    remedies: tuple[Remedy, ...] = ()
    values: dict[str, int] | None = None


class FixableValueError(ValueError):
    """A value is not valid, and the message for the caller suggests `remedies`."""

    def __init__(self, message: str, *remedies: Remedy) -> None:
        super().__init__(message)
        self.remedies = remedies


class Problem(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The body of every error response (RFC 9457). `code` is for programs, and `detail` for people.

    `errors` lists invalid fields. `limit` is the rate limit that was reached, with its name in
    `RateLimit-Policy`.
    """

    type: str = "about:blank"
    title: str
    status: int
    code: str
    detail: str
    instance: str | None = None
    correlation_id: str | None = None
    errors: list[FieldFault] = []
    limit: str | None = None


class ProblemError(Exception):
    """An error with a response for the caller. Raise a subclass; `render_problem` writes the response."""

    status: HTTPStatus = HTTPStatus.INTERNAL_SERVER_ERROR
    limit: str | None = None

    def __init__(
        self,
        detail: str,
        *,
        code: str,
        errors: Sequence[FieldFault] = (),
        headers: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(detail)
        self.detail = detail
        self.code = code
        self.errors = list(errors)
        self.headers = dict(headers or {})


class Malformed(ProblemError):
    """The request cannot be read."""

    status = HTTPStatus.BAD_REQUEST


class Unauthenticated(ProblemError):
    """The credential is missing or not valid."""

    status = HTTPStatus.UNAUTHORIZED

    def __init__(self, detail: str, *, code: str = "unauthenticated") -> None:
        super().__init__(detail, code=code, headers={"WWW-Authenticate": "Bearer"})


class Forbidden(ProblemError):
    """The caller does not have permission to do this."""

    status = HTTPStatus.FORBIDDEN


class NotFound(ProblemError):
    """The object in the path does not exist."""

    status = HTTPStatus.NOT_FOUND


class Gone(ProblemError):
    """The object in the path existed, but was erased."""

    status = HTTPStatus.GONE


class TooSlow(ProblemError):
    """The request did not arrive in time. The rest of it is not read."""

    status = HTTPStatus.REQUEST_TIMEOUT

    def __init__(self, detail: str) -> None:
        super().__init__(detail, code="too_slow", headers={"Connection": "close"})


class Conflict(ProblemError):
    """The request is valid, but conflicts with the current state."""

    status = HTTPStatus.CONFLICT


class PreconditionFailed(ProblemError):
    """The condition in the request is not met, because the object has changed."""

    status = HTTPStatus.PRECONDITION_FAILED


class ContentTooLarge(ProblemError):
    """The body of the request is larger than the limit."""

    status = HTTPStatus.REQUEST_ENTITY_TOO_LARGE


class HeadersTooLarge(ProblemError):
    """The URL and the headers of the request are larger than the limit."""

    status = HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE


class UnsupportedMediaType(ProblemError):
    """This operation does not accept the body's format."""

    status = HTTPStatus.UNSUPPORTED_MEDIA_TYPE


class Unprocessable(ProblemError):
    """The request can be read, but is not valid."""

    status = HTTPStatus.UNPROCESSABLE_ENTITY


class TooManyRequests(ProblemError):
    """The caller has used up a limit. `retry_after` is in seconds."""

    status = HTTPStatus.TOO_MANY_REQUESTS

    def __init__(self, detail: str, *, code: str, limit: str, retry_after: int) -> None:
        super().__init__(detail, code=code, headers={"Retry-After": str(retry_after)})
        self.limit = limit


class Unavailable(ProblemError):
    """A service or backing service is not responding. The same request may succeed later."""

    status = HTTPStatus.SERVICE_UNAVAILABLE

    def __init__(self, detail: str, *, code: str, retry_after: int = 1) -> None:
        super().__init__(detail, code=code, headers={"Retry-After": str(retry_after)})


class Overloaded(Unavailable):
    """The request has waited too long behind its caller's own requests."""

    status = HTTPStatus.TOO_MANY_REQUESTS


def invalid_field(field: str, message: str, *, code: str = "invalid_request") -> Unprocessable:
    """The error for a request with one invalid field, as a JSONPath such as `$.expires_at`."""
    return Unprocessable(message, code=code, errors=[FieldFault(field=field, message=message)])


def invalid_fields(faults: Sequence[FieldFault], *, code: str = "invalid_request") -> Unprocessable:
    """The error for a request with several invalid fields. Its `detail` names them all."""
    named = "; ".join(f"{fault.field}: {fault.message}" for fault in faults)
    return Unprocessable(f"The request is not valid: {named}", code=code, errors=faults)
