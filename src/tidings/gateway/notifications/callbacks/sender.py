"""Signs an event and posts it once."""

from collections.abc import Sequence
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from time import perf_counter
from typing import NamedTuple
from uuid import UUID

import structlog

import tidings
from tidings.contracts.callbacks import CallbackAttempt
from tidings.kit.ids import now
from tidings.kit.security.outbound import Fetched, ForbiddenAddress, Outbound, TooLarge, Unreachable
from tidings.kit.security.standard_webhooks import signed_headers

MAX_RESPONSE_BYTES = 64 * 1024
KEPT_CHARS = 500
REJECTIONS = frozenset(range(400, 501)) - {HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS}
"""Statuses that a healthy endpoint may return for certain events. Other failures are signs of an outage."""
_HEADERS = {"Content-Type": "application/json", "User-Agent": f"Tidings/{tidings.__version__}"}

log = structlog.get_logger(__name__)


class PostResult(NamedTuple):
    """The result of posting an event. `retry_after`: the delay in seconds that the endpoint asked for."""

    attempt: CallbackAttempt
    accepted: bool
    retry_after: float | None = None

    @property
    def gone(self) -> bool:
        """Whether the endpoint has asked for no more events, permanently."""
        return self.attempt.status_code == HTTPStatus.GONE


class CallbackSender:
    """Posts signed events, each with a time limit of `seconds`."""

    def __init__(self, outbound: Outbound, seconds: float) -> None:
        self._outbound = outbound
        self._seconds = seconds

    async def post(self, url: str, event_id: UUID, body: bytes, keys: Sequence[str]) -> PostResult:
        """Sign and post an event. Failures are returned, never raised."""
        at = now()
        started = perf_counter()
        status = None
        response_text = None
        error = None
        retry_after = None
        try:
            headers = signed_headers(str(event_id), at, body, keys) | _HEADERS
            fetched = await self._outbound.request(
                "POST", url, limit_bytes=MAX_RESPONSE_BYTES, seconds=self._seconds, headers=headers, body=body
            )
        except TooLarge:
            pass  # The endpoint has accepted the event: the body of an error would have been cut.
        except (ForbiddenAddress, Unreachable) as failure:
            error = str(failure)
        except Exception:  # Without a result, the event would be due again immediately.
            log.exception("callback_not_posted")
            error = "Tidings could not post it. The gateway's log has the reason"
        else:
            status = fetched.status
            error = _error_for_status(fetched.status)
            response_text = (
                fetched.body[: 4 * KEPT_CHARS].decode(errors="replace").replace("\0", "")[:KEPT_CHARS]
            )
            retry_after = _parse_retry_after(fetched, at) if error else None
        took = round((perf_counter() - started) * 1000)
        attempt = CallbackAttempt(
            at=at, milliseconds=took, status_code=status, answer=response_text, error=error
        )
        return PostResult(attempt, error is None, retry_after)


def _error_for_status(status: int) -> str | None:
    """The reason why a status is a failure; None for a success."""
    if status < HTTPStatus.MULTIPLE_CHOICES:
        return None
    if status < HTTPStatus.BAD_REQUEST:
        return "It redirects, which is not followed: change the endpoint's url"
    return f"It responded with {status}"


def _parse_retry_after(fetched: Fetched, at: datetime) -> float | None:
    """The delay in seconds, from either form of the header (RFC 9110, section 10.2.3)."""
    text = next((value for name, value in fetched.headers.items() if name.lower() == "retry-after"), "")
    if text.isascii() and text.isdigit():
        return float(text[:9])
    try:
        moment = parsedate_to_datetime(text)
    except ValueError, OverflowError:
        return None
    return (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp() - at.timestamp()
