"""Schedules in the console."""

from datetime import datetime, timedelta
from uuid import uuid4

import pytest
from playwright.async_api import expect

from console.conftest import start_session
from tidings.client.sdk import Tidings
from tidings.console.schedules.words import recurrence_of
from tidings.contracts.codes import Channel
from tidings.contracts.keys import NewApiKey
from tidings.contracts.schedules import NewSchedule, RecurringNotification, Schedule, ScheduleStatus
from tidings.contracts.scopes import Role
from tidings.contracts.users import NewUser
from tidings.kit.ids import new_id, now

START = datetime(2027, 2, 1, 9, 30)  # noqa: DTZ001 - a Monday, in the schedule's time zone


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        ("FREQ=DAILY", "Every day at 09:30"),
        ("FREQ=DAILY;BYHOUR=17,9;BYMINUTE=0", "Every day at 09:00 and 17:00"),
        ("FREQ=DAILY;BYDAY=MO,TU,WE,TH,FR", "Every week from Monday to Friday at 09:30"),
        ("FREQ=WEEKLY", "Every week on Monday at 09:30"),
        ("FREQ=WEEKLY;INTERVAL=2;BYDAY=MO,TH;WKST=SU", "Every 2 weeks on Monday and Thursday at 09:30"),
        ("FREQ=WEEKLY;COUNT=3", "Every week on Monday at 09:30, 3 times"),
        ("FREQ=MONTHLY", "Every month on day 1 at 09:30"),
        ("FREQ=MONTHLY;BYMONTHDAY=15,1", "Every month on day 1 and 15 at 09:30"),
        ("FREQ=MONTHLY;BYMONTHDAY=-1", "Every month on the last day at 09:30"),
        ("FREQ=MONTHLY;BYDAY=2TU,-1FR", "Every month on the second Tuesday and the last Friday at 09:30"),
        ("FREQ=MONTHLY;BYDAY=SU;BYMONTH=1,7", "Every month on every Sunday in January and July at 09:30"),
        (
            "FREQ=YEARLY;UNTIL=20301231T090000Z",
            "Every year on day 1 in February at 09:30, until 31 December 2030",
        ),
        ("FREQ=HOURLY;INTERVAL=6", "Every 6 hours"),
        ("FREQ=HOURLY;BYHOUR=9,10", "FREQ=HOURLY;BYHOUR=9,10"),
        ("FREQ=MONTHLY;BYDAY=MO,TU;BYSETPOS=-1", "FREQ=MONTHLY;BYDAY=MO,TU;BYSETPOS=-1"),
        ("FREQ=YEARLY;BYDAY=20MO", "FREQ=YEARLY;BYDAY=20MO"),
    ],
)
def test_recurrence_rules_in_words(rule, words):
    """Common rules become sentences. Others are shown as they are."""
    schedule = Schedule(
        id=new_id(),
        rrule=rule,
        start_at_local=START,
        notification=RecurringNotification(channel=Channel.EMAIL),
        status=ScheduleStatus.ACTIVE,
        created_at=now(),
        updated_at=now(),
    )
    assert recurrence_of(schedule) == words


@pytest.mark.long
async def test_stopping_a_weekly_report(stack, page, check):
    """A person finds the schedule in the list, pauses and resumes it, and ends it."""
    name = f"Report {uuid4().hex[:8]}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        ada = await tidings.users.add(NewUser(name=f"Ada {name}", email=f"{uuid4().hex}@example.com"))
        schedule = await tidings.schedules.create(
            NewSchedule(
                name=name,
                rrule="FREQ=WEEKLY;BYDAY=MO",
                start_at_local=(now() + timedelta(days=7)).replace(tzinfo=None),
                time_zone="Europe/Berlin",
                notification=RecurringNotification(
                    channel=Channel.EMAIL,
                    user_id=str(ada.id),
                    template_id="welcome",
                    variables={"name": "Ada", "link": "https://example.com/start"},
                ),
            )
        )
    await page.goto("/")
    await page.get_by_role("link", name="Schedules", exact=True).click()
    row = page.get_by_role("row").filter(has_text=name)
    await row.get_by_role("link", name=f"Ada {name}").wait_for()
    await check()
    await row.get_by_role("link", name=name, exact=True).click()
    await page.get_by_text("Every week on Monday at").wait_for()
    await expect(page.locator("#next ~ ol li")).to_have_count(5)
    await check()
    await page.get_by_role("button", name="Pause").click()
    await page.get_by_role("button", name="Resume").click()
    await page.get_by_role("button", name="Pause").wait_for()
    await page.get_by_text("End…").click()
    await page.get_by_role("button", name="End this schedule").click()
    await expect(page.get_by_role("button", name="Pause")).to_have_count(0)
    await page.goto("/schedules?status=ended")
    await page.get_by_role("row").filter(has_text=name).wait_for()
    await page.goto(f"/audit-log?subject={schedule.id}")
    await page.get_by_role("cell", name="ended the schedule").wait_for()


async def test_operator_finds_the_schedules_of_a_user(stack, page, check):
    """An operator sees the application's schedule on the user's page and in the list, and can pause it."""
    name = f"Report {uuid4().hex[:8]}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        ada = await tidings.users.add(NewUser(email=f"{uuid4().hex}@example.com"))
        notification = RecurringNotification(
            channel=Channel.EMAIL,
            user_id=str(ada.id),
            template_id="welcome",
            variables={"name": "Ada", "link": "https://example.com/start"},
        )
        start = (now() + timedelta(days=7)).replace(tzinfo=None)
        await tidings.schedules.create(
            NewSchedule(
                name=name,
                rrule="FREQ=WEEKLY",
                start_at_local=start,
                time_zone="UTC",
                notification=notification,
            )
        )
        key = await tidings.api_keys.create(NewApiKey(name=name, role=Role.OPERATOR))
    await page.context.clear_cookies()
    await start_session(page.context, key.key)
    for path in ("/schedules", f"/people/{ada.id}"):
        await page.goto(path)
        await expect(page.get_by_role("main").get_by_role("link", name=name)).to_be_visible()
    await check()
    await page.get_by_role("main").get_by_role("link", name=name).click()
    await page.get_by_role("button", name="Pause").click()
    await page.get_by_role("button", name="Resume").wait_for()
