"""When the digest of a held notification is due."""

from datetime import UTC, datetime, time, timedelta, tzinfo
from typing import Final

from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency
from tidings.contracts.quiet_hours import end_of_quiet
from tidings.contracts.users import Category, Contact
from tidings.gateway.sending.time_zones import DEFAULT_ZONE, zone_in
from tidings.kit.formats.wall_clock import moment_of

MORNING: Final = time(8)
_QUARTER: Final = timedelta(minutes=15)


def period_of(category: Category | None, contact: Contact | None) -> timedelta | Frequency:
    """How often a user gets a category's digest: the user's choice, or the category's default.

    Returns `Frequency.NOW` (send immediately) if the category has no digest, or users cannot turn it off.
    """
    if category is None or category.digest is None or category.required:
        return Frequency.NOW
    choice = contact.preferences.categories.get(category.id) if contact else None
    return choice.every if choice and choice.every else category.digest.period


def due_time(
    period: timedelta | Frequency, contact: Contact | None, start: datetime, earliest: datetime | None
) -> datetime:
    """When to send a notification that has been waiting for its digest since `start`.

    `period` is a fixed wait, or a frequency such as daily in the user's time zone. The result is never before
    `earliest`, which keeps a notification on a fallback channel from being sent too soon.
    """
    earliest = earliest or start
    if isinstance(period, timedelta):
        return max(start + period, earliest)
    if period is Frequency.NOW:
        return earliest
    return _next_digest_time(period, zone_in(contact) if contact else DEFAULT_ZONE, earliest)


def quiet_hours_end(
    category: Category | None, contact: Contact | None, channel: Channel, at: datetime
) -> datetime | None:
    """When the user's quiet hours end, if they delay a digest at the time `at`; otherwise None.

    It is also None if they never end. The worker then suppresses the digest.
    """
    if contact is None or (category and category.required):
        return None
    end = end_of_quiet(contact, channel, at)
    return end if isinstance(end, datetime) else None


def _next_digest_time(frequency: Frequency, zone: tzinfo, after: datetime) -> datetime:
    local = after.astimezone(zone)
    if frequency is Frequency.HOUR:
        # Some clocks change by half an hour, or at 02:45. All offsets are whole quarters of an hour.
        moment = after.astimezone(UTC).replace(minute=0, second=0, microsecond=0)
        while moment <= after or moment.astimezone(zone).minute:
            moment += _QUARTER
        return moment
    day = local.date()
    days = 1
    if frequency is Frequency.WEEK:
        day = day - timedelta(days=day.weekday())
        days = 7
    while (moment := moment_of(datetime.combine(day, MORNING), zone)) <= after:
        day += timedelta(days=days)
    return moment
