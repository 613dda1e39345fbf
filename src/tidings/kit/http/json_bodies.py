"""Reads JSON from clients in a time that grows only with its length.

`msgspec` reads most numbers in 50 ns, but one such as `1e300` in 10,000 ns, and blocks all other requests
meanwhile. Python reads each of them in less than a microsecond.
"""

import asyncio
from functools import lru_cache
from math import isinf
from typing import Any

import msgspec
from litestar import Request
from litestar.connection.base import empty_receive, empty_send
from litestar.datastructures import State
from litestar.exceptions import SerializationException
from litestar.types import Receive, Scope, Send

from tidings.kit.errors import Unprocessable, UnsupportedMediaType
from tidings.kit.formats.surrogates import replace_lone_surrogates
from tidings.kit.http.problems import field_fault
from tidings.kit.http.query_parameters import strip_zone_suffixes
from tidings.kit.http.slashes import restore_slashes
from tidings.kit.http.spellings import normalize_input

UNNAMED = frozenset({"", "application/x-www-form-urlencoded"})
"""Content types of clients that do not name JSON: `curl -d` names a form."""
MAX_VALUES = 250_000
MAX_EXPONENTS = 1_000
"""The limit for numbers with an exponent, if `_MANY` or more of them are as large as `1e100`."""
_SHORT = 1024
"""A body this short is always read quickly."""
_PIECE = 64 * 1024
_MANY = 100
_FORM = bytes.maketrans(b"123456789E", b"000000000e")


_decode = msgspec.json.Decoder().decode


def decode_json(body: bytes) -> Any:  # noqa: ANN401 - any JSON
    """Decode `body` into plain values. Half an emoji becomes U+FFFD.

    Raises:
        msgspec.DecodeError: `body` is not valid JSON, or has too many values.
    """
    if _has_too_many_values(body):
        raise msgspec.DecodeError(f"The JSON has more than {MAX_VALUES:,} values, which is the limit")
    try:
        return _decode_with_float_limit(body)
    except msgspec.DecodeError:
        if (whole := replace_lone_surrogates(body)) == body:
            raise
    return _decode_with_float_limit(whole)


def _decode_with_float_limit(body: bytes) -> Any:  # noqa: ANN401 - any JSON
    if is_read_quickly(body):
        return _decode(body)
    return msgspec.json.Decoder(float_hook=_BoundedFloatParser().read).decode(body)


def _has_too_many_values(body: bytes) -> bool:
    """Whether a JSON body exceeds `MAX_VALUES`. This counts commas, so that nothing has to be decoded."""
    if len(body) < MAX_VALUES or _chunks_with_commas(body).count(b",") < MAX_VALUES:
        return False
    most_quotes = 4 * MAX_VALUES  # two for each value, and two for its name
    parts = body.replace(b"\\\\", b"").replace(b'\\"', b"").split(b'"', most_quotes + 1)
    return len(parts) > most_quotes + 1 or b"".join(parts[::2]).count(b",") >= MAX_VALUES


def _chunks_with_commas(body: bytes) -> bytes:
    """Drop the chunks of a JSON body that have no comma, as in attachments, to count its commas faster."""
    pieces = (body[start : start + _PIECE] for start in range(0, len(body), _PIECE))
    return b"".join(piece for piece in pieces if b"," in piece)


def read_as[T](kind: type[T], fields: object, *, subject: str = "request") -> T:
    """Convert decoded JSON to a `kind`, as the framework does with bodies. `subject` names it in the error.

    Raises:
        Unprocessable: `invalid_request`, with the invalid field.
    """
    try:
        return msgspec.convert(normalize_input(fields, kind), kind, strict=False)
    except msgspec.ValidationError as error:
        raise _invalid_request_error(error, kind, subject) from error


def _invalid_request_error(error: msgspec.ValidationError, kind: object, subject: str) -> Unprocessable:
    # The message ends with the path: "Expected `str`, got `int` - at `$.user_id`".
    message, _, at = str(error).partition(" - at `")
    path = at.removesuffix("`") or "$"
    fault = field_fault(path, message, kind, path.removeprefix("$"))
    detail = f"The {subject} is not valid: {fault.field}: {fault.message}"
    return Unprocessable(detail, code="invalid_request", errors=[fault])


def is_read_quickly(body: bytes) -> bool:
    """Whether `msgspec` can decode a JSON body quickly: it is slow with many numbers such as `1e300`."""
    # Text can look the same. Its numbers are then read more slowly.
    return len(body) <= _SHORT or _chunks_with_commas(body).translate(_FORM, b"+").count(b"0e000") < _MANY


class JsonRequest(Request[Any, Any, State]):
    """An HTTP request that decodes its JSON body within limits, and normalises it for the route.

    Values that clients may write in several ways are converted to the form that the route's type expects.
    """

    def __init__(self, scope: Scope, receive: Receive = empty_receive, send: Send = empty_send) -> None:
        restore_slashes(scope)
        if query := scope.get("query_string"):
            scope["query_string"] = strip_zone_suffixes(query)
        super().__init__(scope, receive, send)

    async def json(self) -> Any:  # noqa: ANN401 - as in Litestar
        """The body as plain values; None without a body."""
        kind = self.content_type[0].lower()
        if kind not in UNNAMED and "json" not in kind:
            raise UnsupportedMediaType(
                f"The body is {kind}. Send JSON with Content-Type: application/json",
                code="unsupported_media_type",
            )
        content = await self.body()
        if len(content) > _PIECE:
            await asyncio.sleep(0)  # joining its parts was enough work for one iteration of the loop
        try:
            body = decode_json(content or b"null")
        except msgspec.DecodeError as error:
            raise SerializationException(str(error)) from error
        wanted = _body_type(self.scope["route_handler"].signature_model)
        try:
            return normalize_input(body, wanted)
        except msgspec.ValidationError as error:
            raise _invalid_request_error(error, wanted, "request") from error


@lru_cache(maxsize=1_024)
def _body_type(parameters: type[msgspec.Struct]) -> object:
    """The type of an operation's body."""
    return next((field.type for field in msgspec.structs.fields(parameters) if field.name == "data"), Any)


class _BoundedFloatParser:
    """Parses the floats of one JSON body, and rejects infinite ones and more than `MAX_EXPONENTS`."""

    def __init__(self) -> None:
        self._left = MAX_EXPONENTS

    def read(self, text: str) -> float:
        self._left -= "e" in text.lower()  # ordinary prices get here too, because ids can look like exponents
        if self._left < 0:
            raise ValueError(f"More than {MAX_EXPONENTS:,} numbers beside some as large as 1e100")
        number = float(text)
        if isinf(number):
            raise ValueError("Number out of range")
        return number
