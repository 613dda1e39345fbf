"""The meaning of an HTTP status and of a requested delay, for the providers of every channel."""

import re
from collections.abc import Mapping
from datetime import UTC
from email.utils import parsedate_to_datetime
from http import HTTPStatus

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import MAX_WAIT_SECONDS, Evidence
from tidings.kit.ids import now

QUOTA_SECONDS = 900.0
"""The pause after a daily quota is used up. The quota is renewed gradually, or at an unknown time."""
_WAITS = {
    ErrorOwner.THROTTLE: ("Retry-After", "X-RateLimit-Reset", "RateLimit-Reset"),
    # Each response contains the headers of rate limits, so they only mean a delay after a throttle.
    ErrorOwner.OUTAGE: ("Retry-After",),
}
"""The headers that ask for a delay, by the owner of the error. Only an operator can correct credentials."""
_NUMBER = re.compile(r"[0-9]+(\.[0-9]+)?")
_FIRST_UNIX_TIME = 1e9
_FIRST_UNIX_MILLISECONDS = 1e12

_CLOUDFLARE_TIMEOUT = 524
"""https://developers.cloudflare.com/support/troubleshooting/http-status-codes/cloudflare-5xx-errors/error-524/"""
_BY_STATUS: Mapping[int, ErrorOwner] = {
    # The address would reject every request with this key, so the set-up is wrong.
    HTTPStatus.UNAUTHORIZED: ErrorOwner.CREDENTIAL,
    HTTPStatus.PAYMENT_REQUIRED: ErrorOwner.CREDENTIAL,
    HTTPStatus.FORBIDDEN: ErrorOwner.CREDENTIAL,
    HTTPStatus.NOT_FOUND: ErrorOwner.CREDENTIAL,
    HTTPStatus.METHOD_NOT_ALLOWED: ErrorOwner.CREDENTIAL,
    HTTPStatus.PROXY_AUTHENTICATION_REQUIRED: ErrorOwner.CREDENTIAL,
    HTTPStatus.GONE: ErrorOwner.CREDENTIAL,
    HTTPStatus.REQUEST_TIMEOUT: ErrorOwner.OUTAGE,
    HTTPStatus.TOO_EARLY: ErrorOwner.OUTAGE,
    HTTPStatus.TOO_MANY_REQUESTS: ErrorOwner.THROTTLE,
    # A gateway forwarded the request and got no response. The server behind it may have accepted the message.
    HTTPStatus.GATEWAY_TIMEOUT: ErrorOwner.AMBIGUOUS,
    _CLOUDFLARE_TIMEOUT: ErrorOwner.AMBIGUOUS,
}
_INDEPENDENT_OF_MESSAGE = frozenset(
    {
        *range(HTTPStatus.MULTIPLE_CHOICES, HTTPStatus.BAD_REQUEST),
        HTTPStatus.UNAUTHORIZED,
        HTTPStatus.PAYMENT_REQUIRED,
        HTTPStatus.METHOD_NOT_ALLOWED,
        HTTPStatus.PROXY_AUTHENTICATION_REQUIRED,
        HTTPStatus.BAD_GATEWAY,
        HTTPStatus.SERVICE_UNAVAILABLE,
    }
)


def evidence_of_status(status: int, owner: ErrorOwner) -> Evidence:
    """Whom an HTTP error affects, if its body does not say so. A single message can cause a 403 or a 500."""
    if owner in {ErrorOwner.CREDENTIAL, ErrorOwner.OUTAGE} and status not in _INDEPENDENT_OF_MESSAGE:
        return Evidence.UNCLEAR
    return Evidence.PROVIDER


def owner_of_status(status: int) -> ErrorOwner:
    """Classify an HTTP error by its status: credentials, content, outage and so on (RFC 9110, section 15).

    A 2xx is only an error if its body was unreadable, so the send's outcome is unknown. Redirects are never
    followed, and count as a configuration error, like wrong credentials.
    """
    if status in _BY_STATUS:
        return _BY_STATUS[status]
    if status < HTTPStatus.MULTIPLE_CHOICES:
        return ErrorOwner.AMBIGUOUS
    if status < HTTPStatus.BAD_REQUEST:
        return ErrorOwner.CREDENTIAL
    return ErrorOwner.CONTENT if status < HTTPStatus.INTERNAL_SERVER_ERROR else ErrorOwner.OUTAGE


def requested_delay(headers: Mapping[str, str], owner: ErrorOwner) -> float | None:
    """The delay in seconds that an error asks for, at most a day; None if it asks for none.

    `Retry-After` is defined in RFC 9110, section 10.2.3, and `RateLimit-Reset`, which Resend sends, in
    draft-ietf-httpapi-ratelimit-headers. SendGrid's `X-RateLimit-Reset` is a Unix time. After zero, or a
    time in the past, our own schedule decides.
    """
    for name in _WAITS.get(owner, ()):
        seconds = _parse_delay(headers.get(name, "").strip())
        if seconds is not None and seconds > 0:
            return min(seconds, MAX_WAIT_SECONDS)
    return None


def _parse_delay(given: str) -> float | None:
    """The seconds to wait, from a header with a number of seconds, a Unix time or an HTTP date."""
    if not _NUMBER.fullmatch(given):
        return _seconds_until_date(given)
    number = float(given)
    if number >= _FIRST_UNIX_MILLISECONDS:
        return number / 1000 - now().timestamp()
    return number - now().timestamp() if number >= _FIRST_UNIX_TIME else number


def _seconds_until_date(given: str) -> float | None:
    try:
        then = parsedate_to_datetime(given)
    except ValueError, OverflowError:
        return None
    # A date with the zone -0000 is parsed without one. HTTP dates are always in UTC.
    return (then.replace(tzinfo=then.tzinfo or UTC) - now()).total_seconds()
