"""Examples in the API description: a reminder on Monday morning, in the recipient's time zone."""

from datetime import timedelta
from uuid import UUID

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent
from tidings.contracts.email import InlineEmail
from tidings.contracts.schedules import (
    NewSchedule,
    RecurringNotification,
    Schedule,
    Schedules,
    ScheduleStatus,
)
from tidings.gateway.history.search.examples import USER_ID
from tidings.kit.ids import now

AT = now().replace(hour=12, minute=0, second=0, microsecond=0)
"""Today, because a schedule with a start more than a year ago is rejected."""
NEXT = AT.replace(hour=9) + timedelta(days=7 - AT.weekday())

NEW = NewSchedule(
    name="Weekly reminder",
    rrule="FREQ=WEEKLY;BYDAY=MO",
    start_at_local=NEXT.replace(tzinfo=None),
    notification=RecurringNotification(
        channel=Channel.EMAIL,
        to="ada@example.com",
        content=InlineContent(email=InlineEmail(subject="Your week", text="What is the plan for this week?")),
    ),
)
SCHEDULE = Schedule(
    id=UUID("01990c3e-9a4b-7e52-b3c1-7d5e2f8a6b91"),
    name=NEW.name,
    rrule=NEW.rrule,
    start_at_local=NEW.start_at_local,
    notification=msgspec.structs.replace(NEW.notification, to=None, user_id=USER_ID),
    status=ScheduleStatus.ACTIVE,
    next_at=[NEXT + weeks * timedelta(days=7) for weeks in range(5)],
    created_at=AT,
    updated_at=AT,
)
SCHEDULES = Schedules(schedules=[SCHEDULE])
