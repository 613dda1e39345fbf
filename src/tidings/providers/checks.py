"""Checks the values that a provider returns. This module is not part of the stable interface."""

import re
from typing import Final

import msgspec
from yarl import URL

from tidings.providers.http import Request
from tidings.providers.results import Accepted, Receipt, Rejected

_HEADER_NAME: Final = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]+")
_HEADER_VALUE: Final = re.compile(r"[^\x00-\x08\x0a-\x1f\x7f\ud800-\udfff]*")


def check_request(request: object) -> Request:
    """Check a request, so that a mistake in it is found before its message counts as sent.

    Raises:
        TypeError, ValueError: it cannot be sent. The message contains none of its values.
    """
    if not isinstance(request, Request):
        raise TypeError("It must return a `Request`")
    if not _is_valid_url(request.url):
        raise ValueError("The URL must begin with https:// or http://, and have a host but no login")
    if request.method not in {"GET", "POST", "PUT"}:
        raise ValueError("The method must be GET, POST or PUT")
    for name, value in request.headers.items():
        if not (_HEADER_NAME.fullmatch(name) and _is_valid_header_value(value)):
            raise ValueError(f"The header {name!r} must have a valid name, and one line of text as its value")
    return request


def check_outcome(outcome: object) -> Accepted | Rejected | None:
    """Check the result of `outcome`. Raises `TypeError`."""
    if outcome is None:
        return None
    if not isinstance(outcome, Accepted | Rejected):
        raise TypeError("It must return `Accepted`, `Rejected` or None")
    return _check_fields(outcome)


def check_receipt(receipt: object) -> Receipt:
    """Check one result of `receipts`. Raises `TypeError`."""
    if not isinstance(receipt, Receipt):
        raise TypeError("Each report must be a `Receipt`")
    return _check_fields(receipt)


def _check_fields[Result](result: Result) -> Result:
    try:
        return msgspec.convert(vars(result), type(result))
    except msgspec.ValidationError as error:
        raise TypeError(f"The `{type(result).__name__}` is not valid: {error}") from error


def _is_valid_header_value(value: object) -> bool:
    return isinstance(value, str) and bool(_HEADER_VALUE.fullmatch(value))


def _is_valid_url(text: str) -> bool:
    try:
        url = URL(text)
    except ValueError:
        return False
    return url.scheme in {"http", "https"} and bool(url.raw_host) and not (url.raw_user or url.raw_password)
