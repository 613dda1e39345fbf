"""Examples in the API description: a reminder on Monday morning."""

from datetime import UTC, datetime, timedelta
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

AT = datetime(2026, 12, 26, 12, tzinfo=UTC)
NEXT = datetime(2026, 12, 28, 9, tzinfo=UTC)

NEW = NewSchedule(
    name="Weekly reminder",
    rrule="FREQ=WEEKLY;BYDAY=MO",
    # Today, so that the request works when it is copied. A start more than a year ago is rejected.
    start_at_local=datetime.combine(now().date(), NEXT.time()),
    time_zone="Europe/London",
    notification=RecurringNotification(
        channel=Channel.EMAIL,
        to="ada@example.com",
        category="general",
        content=InlineContent(email=InlineEmail(subject="Your week", text="What is the plan for this week?")),
    ),
)
SCHEDULE = Schedule(
    id=UUID("01990c3e-9a4b-7e52-b3c1-7d5e2f8a6b91"),
    name=NEW.name,
    rrule=NEW.rrule,
    start_at_local=NEXT.replace(tzinfo=None),
    time_zone=NEW.time_zone,
    notification=msgspec.structs.replace(NEW.notification, to=None, user_id=USER_ID),
    status=ScheduleStatus.ACTIVE,
    next_at=[NEXT + weeks * timedelta(days=7) for weeks in range(5)],
    created_at=AT,
    updated_at=AT,
)
SCHEDULES = Schedules(schedules=[SCHEDULE])
