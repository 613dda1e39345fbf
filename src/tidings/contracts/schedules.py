"""Recurring notifications: schedules by iCalendar rules, and what became of them."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated, ClassVar
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import WALL_CLOCK, Incoming, Outgoing
from tidings.contracts.notifications import AddressedFields, Addressee
from tidings.contracts.users import TimeZone
from tidings.contracts.warnings import RequestWarning

RecurrenceRule = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=1_000,
        description="Recurrence rule: the value of an RRULE (RFC 5545, section 3.3.10)",
        examples=["FREQ=WEEKLY;BYDAY=MO,TH"],
    ),
]
# U+0000 cannot be stored.
ScheduleName = Annotated[
    str, Meta(min_length=1, max_length=200, pattern=r"^[^\x00]*$", examples=["Weekly report"])
]
StartAtLocal = Annotated[
    datetime,
    Meta(
        tz=False,
        extra_json_schema={
            "description": "Earliest time of the first occurrence in the schedule's time zone, without an "
            "offset",
            "examples": ["2027-02-01T09:00:00"],
            "extra": WALL_CLOCK,
        },
    ),
]


class ScheduleStatus(StrEnum):
    """Whether a schedule is sending, paused or ended permanently."""

    ACTIVE = "active"
    PAUSED = "paused"
    ENDED = "ended"


class RecurringNotification(AddressedFields, frozen=True, kw_only=True):
    """The notification that is sent each time. It has no fields that apply only once, such as `request_id`.

    The recipient in `to` is looked up when you create the schedule, and stored as `user_id`. Attachments need
    a `url`, and are fetched again each time.
    """

    needs_one_of: ClassVar = (("to", "user_id"), ("template_id", ("content", "category")))

    to: Addressee = None


class NewSchedule(Incoming, frozen=True, kw_only=True):
    """A request to send a notification repeatedly.

    Without a `time_zone`, the recipient's time zone applies, even if it changes later. If neither
    the recipient nor the installation has one, it is required.
    """

    name: ScheduleName | None = None
    rrule: RecurrenceRule
    start_at_local: StartAtLocal
    time_zone: TimeZone | None = None
    notification: RecurringNotification


class ScheduleProblem(Outgoing, frozen=True, kw_only=True):
    """Why an occurrence was not sent: the error that `POST /v1/notifications` would return."""

    at: datetime
    code: str
    detail: str


class Schedule(Outgoing, frozen=True, kw_only=True):
    """A schedule. `next_at` contains the next time in lists, and up to five times if you read one schedule.

    `made` counts the occurrences that were sent, each on all its channels. `skipped` counts the others, which
    were rejected, or missed because no gateway was running in time. `last_problem` explains the last
    rejection or failed download. `paused_because` is a text for people. Only the response to creating a
    schedule has `warnings`.
    """

    id: UUID
    name: str | None = None
    rrule: str
    start_at_local: StartAtLocal
    time_zone: str | None = None
    notification: RecurringNotification
    status: ScheduleStatus
    paused_because: str | None = None
    next_at: list[datetime] = []
    made: int = 0
    skipped: int = 0
    last_problem: ScheduleProblem | None = None
    sandbox: bool = False
    created_at: datetime
    updated_at: datetime
    warnings: list[RequestWarning] = []


class Schedules(Outgoing, frozen=True, kw_only=True):
    """A page of schedules, newest first. `next_cursor` leads to the next page, if there is one."""

    schedules: list[Schedule]
    next_cursor: str | None = None
