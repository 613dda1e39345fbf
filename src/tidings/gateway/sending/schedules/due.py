"""Finds the due occurrence of a schedule, even if its time zone has changed since it was planned."""

from dataclasses import dataclass
from datetime import datetime, timedelta, tzinfo

from tidings.gateway.sending.schedules.occurrences import Occurrence, Recurrence

MAX_MISSED = 1_000
"""How many missed occurrences are skipped in one step."""
LATEST_SHIFT = timedelta(hours=3)
"""More than any clock was ever set back, so an earlier local time cannot occur again."""


@dataclass(frozen=True, slots=True)
class DueOccurrence:
    """A schedule's occurrence to send now (`due`), the number of missed ones, and the next one.

    `due` is None if there is nothing to send. Without a `following` occurrence, the schedule ends.
    """

    due: Occurrence | None
    skipped: int
    following: Occurrence | None


def due_occurrence(
    recurrence: Recurrence, zone: tzinfo, *, planned: Occurrence, at: datetime, grace: timedelta
) -> DueOccurrence:
    """Find a schedule's occurrence to send at the time `at`, the number of missed ones, and the next one.

    The search starts at `planned`, the stored next occurrence. If several are due, only the newest is sent,
    and only if it is at most `grace` late. If the recipient has moved to a `zone` in which the planned local
    time has already passed, that occurrence is due immediately, so that the move does not skip it.
    """
    newest: Occurrence | None = None
    following: Occurrence | None = None
    skipped = 0
    for one in recurrence.occurrences(zone, since=planned):
        if one.at > at or skipped == MAX_MISSED:
            following = one
            break
        skipped += newest is not None
        newest = one
    if newest is None or (following is not None and following.at <= at):
        return DueOccurrence(None, skipped + (newest is not None), following)
    # In a time zone further east the time has passed, but the recipient was not there yet.
    came_at = min(at, max(newest.at, planned.at))
    if at - came_at > grace:
        return DueOccurrence(None, skipped + 1, following)
    return DueOccurrence(Occurrence(newest.wall, came_at), skipped, following)


def first_after(recurrence: Recurrence, zone: tzinfo, at: datetime) -> Occurrence | None:
    """The first occurrence after a time; None if there is none within five years."""
    since = at.astimezone(zone).replace(tzinfo=None, fold=0) - LATEST_SHIFT
    found = recurrence.occurrences(zone, since=Occurrence(since, at))
    return next((one for one in found if one.at > at), None)
