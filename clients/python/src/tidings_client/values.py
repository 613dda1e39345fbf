"""Converts values for a request, and refuses those that would silently change its meaning."""

import re
from collections.abc import Collection, Mapping
from decimal import Decimal
from math import isfinite
from typing import Any

import msgspec

from tidings_client.errors import invalid

_IDENTIFYING = re.compile(r"(.+_)?id|replace_key")
_LARGEST_SAFE = 2**53 - 1
"""The largest whole number that every reader of JSON keeps exactly."""
_MAX_DIGITS = 1_000
_NUL = re.compile(r"(\\\\)|\\u0000")
"""U+0000 in JSON. The group keeps an escaped backslash, which `u0000` may follow."""


def as_id(value: object) -> str:
    """An id, or the `external_id` in a mapping, as text.

    Raises:
        Refused: `invalid_request`. With `str`, all invalid ids would name the same user, such as "None".
    """
    if isinstance(value, Mapping):
        value = value.get("external_id")
    if isinstance(value, float):
        is_id = isfinite(value)
    elif isinstance(value, int):
        is_id = not isinstance(value, bool)
    else:
        is_id = type(value).__str__ is not object.__str__ and bool(str(value))
    if not is_id:
        raise invalid(f"An id must be a string that is not empty, a number or a UUID, and not {value!r}")
    return well_formed(str(value))


def as_filters(filters: Mapping[str, object], *, cancels: bool = False) -> dict[str, object]:
    """Filters as the API reads them.

    Raises:
        Refused: `invalid_request`: a filter has no value. It would be left out, and so match more than its
            caller meant.
    """
    for name, value in filters.items():
        is_empty_list = isinstance(value, Collection) and not isinstance(value, str) and len(value) == 0
        if is_empty_list or ((cancels or _IDENTIFYING.fullmatch(name)) and value in (None, "")):
            raise invalid(f"The filter `{name}` has no value. Give it one, or leave it out")
    user = filters.get("user_id")
    return {**filters, "user_id": as_id(user)} if isinstance(user, int | Mapping) else dict(filters)


def as_json(body: object) -> bytes:
    """The JSON of a request. Half a character becomes U+FFFD, and `attributes` get numbers as variables do.

    Raises:
        Refused: `invalid_request`: JSON has no form for one of its values.
    """
    try:
        body = _with_numbers(body, inside=False)
        try:
            content = msgspec.json.encode(body, enc_hook=_convert_text)
        except UnicodeEncodeError:
            content = msgspec.json.encode(_repair_texts(msgspec.to_builtins(body, enc_hook=_convert_text)))
    except (TypeError, ValueError, RecursionError) as error:
        raise invalid(f"This cannot be sent: {error}") from error
    if b"null" in content or b'NaN"' in content or b'Infinity"' in content:
        _check_numbers(body, "$")
    return content


def with_numbers(variables: object) -> object:
    """Variables with each `Decimal` as a number if that has the same digits, and otherwise as its digits.

    Raises:
        Refused: `invalid_request`: the variables contain themselves.
    """
    try:
        return _with_numbers(variables, inside=True)
    except RecursionError as error:
        raise invalid(f"This cannot be sent: {error}") from error


def well_formed(text: str) -> str:
    """A text with U+FFFD for each lone surrogate, which remains if a text was cut within an emoji."""
    return text if text.isascii() else text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def without_nul(json: str) -> str:
    """JSON without U+0000, which PostgreSQL's `jsonb` rejects."""
    return _NUL.sub(r"\1", json)


def _with_numbers(value: object, *, inside: bool) -> object:
    if isinstance(value, dict):
        return {
            name: _with_numbers(one, inside=inside or name == "attributes") for name, one in value.items()
        }
    if isinstance(value, list | tuple | set | frozenset):
        return [_with_numbers(one, inside=inside) for one in value]
    if inside and isinstance(value, Decimal) and value.is_finite() and abs(value.adjusted()) < _MAX_DIGITS:
        digits = f"{value:f}"
        return int(value) if digits == str(int(value)) and abs(int(value)) <= _LARGEST_SAFE else digits
    return value


def _repair_texts(value: object) -> object:
    if isinstance(value, dict):
        return {_repair_texts(name): _repair_texts(one) for name, one in value.items()}
    if isinstance(value, list | tuple):
        return [_repair_texts(one) for one in value]
    return well_formed(value) if isinstance(value, str) else value


def _check_numbers(value: object, path: str) -> None:
    """Refuse NaN and infinity, which would become null or a word."""
    if (isinstance(value, float) and not isfinite(value)) or (
        isinstance(value, Decimal) and not value.is_finite()
    ):
        raise invalid(f"`{path}` cannot be sent: it is {value}")
    if isinstance(value, dict):
        for name, one in value.items():
            _check_numbers(one, f"{path}.{name}")
    elif isinstance(value, list | tuple | set | frozenset):
        for index, one in enumerate(value):
            _check_numbers(one, f"{path}[{index}]")


def _convert_text(value: Any) -> str:  # noqa: ANN401 - whatever a caller has among the variables
    # Text that frameworks translate when it is read, or mark as safe, behaves like `str`.
    if isinstance(value, str) or hasattr(value, "casefold"):
        return str.__str__(value) if isinstance(value, str) else str(value)
    raise TypeError(f"JSON has no {type(value).__name__}")
