"""When a notification and its fallback are sent, and when they expire: all times of a request.

A template's `expires_after` becomes an ordinary `expires_at` here, so later steps know one kind of expiry.
If that time is already over, the request is still accepted, because its caller made no mistake.
"""

from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime, timedelta, tzinfo

from tidings.contracts.expiry import expiring_from
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import NewNotification
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRecipient
from tidings.kit.errors import Unprocessable, invalid_field
from tidings.kit.formats.datetimes import format_time
from tidings.kit.formats.wall_clock import coming_moment_of
from tidings.kit.ids import now

LONGEST_AHEAD = timedelta(days=366)
ANY_ZONE = timedelta(days=2)
"""More than the UTC offset of any time zone."""
UNKNOWN_AGE = datetime(2000, 1, 1, tzinfo=UTC)
"""An earlier `written_at` is not a real time: the outbox gives it to rows whose age it does not know."""

FindZone = Callable[[], Awaitable[tzinfo]]


async def resolve_send_time(request: NewNotification, find_zone: FindZone) -> datetime | None:
    """Check a request's times, and return its send time in UTC. None means now, also for a past time.

    `find_zone` is asked for the recipient's time zone, if the request needs it.

    Raises:
        Unprocessable: a time has no offset or is too far ahead, or the request expires before it is sent.
        Unavailable: from `find_zone`.
    """
    send_at = await _requested_send_time(request, find_zone)
    fallback_at = None
    # With a `replace_key`, a late fallback only gets a warning: a rejection would keep the outdated reminder.
    if request.fallback is not None and request.replace_key is None:
        fallback_at = (send_at or now()) + timedelta(seconds=request.fallback.after_seconds)
    check_expiry(request.expires_at, send_at=send_at, fallback_at=fallback_at)
    return send_at


def check_expiry(
    expires_at: datetime | None, *, send_at: datetime | None = None, fallback_at: datetime | None = None
) -> None:
    """Check that a notification expires after it and its fallback are sent.

    Raises:
        Unprocessable: it has no offset, has passed, or comes before the sending or the fallback.
    """
    if expires_at is None:
        return
    if expires_at.tzinfo is None:
        message = "The time needs a UTC offset, as in 2026-01-31T12:00:00Z"
        raise invalid_field("$.expires_at", message, code="naive_time")
    if expires_at <= now():
        raise invalid_field("$.expires_at", "This time has passed", code="already_expired")
    if send_at is not None and expires_at <= send_at:
        message = f"The notification would expire before it is sent at {format_time(send_at)}"
        raise invalid_field("$.expires_at", message, code="expires_before_sending")
    if fallback_at is not None and expires_at <= fallback_at:
        message = (
            f"The notification expires before its fallback is sent at {format_time(fallback_at)}. "
            "Choose a later `expires_at`, or fewer `after_seconds`"
        )
        raise invalid_field("$.fallback.after_seconds", message, code="expires_before_fallback")


def with_template_expiry(
    messages: Sequence[DeliveryMessage], request: NewNotification, due_at: datetime | None
) -> list[DeliveryMessage]:
    """One recipient's messages with their template's expiry, which is the same moment on all channels.

    `due_at` is the time for which the request is scheduled, if any.
    """
    start = due_at or _waiting_since(request, messages[0].accepted_at)
    return [expiring_from(message, start) for message in messages]


def late_fallback_warnings(
    recipients: Sequence[ResolvedRecipient], *, by_template: bool
) -> list[RequestWarning]:
    """A warning if the expiry comes before the fallback. `by_template`: the template chose the fallback."""
    last = recipients[0].rows[-1] if recipients else None
    if last is None or last.fallback_of is None or last.send_at is None:
        return []
    if last.message.expires_at is None or last.message.expires_at > last.send_at:
        return []
    message = (
        "The notification expires before the fallback is due, so the fallback is only sent if the "
        "first channel fails in time. Give it fewer `after_seconds`"
    )
    field = "$.template_id" if by_template else "$.fallback.after_seconds"
    return [RequestWarning(code="expires_before_fallback", field=field, message=message)]


def too_far_ahead_error(field: str) -> Unprocessable:
    """The error for a moment more than 366 days ahead."""
    return invalid_field(
        field, f"This time is more than {LONGEST_AHEAD.days} days ahead", code="too_far_ahead"
    )


def _waiting_since(request: NewNotification, accepted_at: datetime) -> datetime:
    """The time since which a request that is due immediately has been waiting."""
    # A request with a time of its own was meant to wait, for example in an outbox.
    if request.written_at is None or request.send_at or request.send_at_local:
        return accepted_at
    is_real = UNKNOWN_AGE < request.written_at < accepted_at
    return request.written_at.astimezone(UTC) if is_real else accepted_at


async def _requested_send_time(request: NewNotification, find_zone: FindZone) -> datetime | None:
    if request.send_at is not None and request.send_at_local is not None:
        raise invalid_field("$.send_at_local", "Give either `send_at` or `send_at_local`, not both")
    if request.send_at is not None and request.send_at.tzinfo is None:
        message = (
            "The time needs a UTC offset, as in 2026-01-31T12:00:00Z. For the recipient's time zone, "
            "use `send_at_local`"
        )
        raise invalid_field("$.send_at", message, code="naive_time")
    moment = request.send_at or await _resolve_local_time(request.send_at_local, find_zone)
    if moment is None or moment <= now():
        return None
    if moment > now() + LONGEST_AHEAD:
        raise too_far_ahead_error("$.send_at_local" if request.send_at is None else "$.send_at")
    return moment.astimezone(UTC)


async def _resolve_local_time(wall: datetime | None, find_zone: FindZone) -> datetime | None:
    if wall is None:
        return None
    at = now().replace(tzinfo=None)
    # The zone does not matter for a time that is past or too far ahead everywhere, and the calendar ends.
    if wall < at - ANY_ZONE:
        return None
    if wall > at + LONGEST_AHEAD + ANY_ZONE:
        raise too_far_ahead_error("$.send_at_local")
    return coming_moment_of(wall, await find_zone(), now())
