"""The words for schedules, their states and their recurrence rules on pages."""

from calendar import day_name, month_name
from collections.abc import Iterable, Mapping, Sequence
from datetime import date, datetime
from typing import Any, Final

from tidings.console.layout.words import StateLabel, listed
from tidings.contracts.schedules import Schedule, ScheduleStatus

STATES: Final = {
    ScheduleStatus.ACTIVE: StateLabel("Active", "↻", "good"),
    ScheduleStatus.PAUSED: StateLabel("Paused", "‖", "late"),
    ScheduleStatus.ENDED: StateLabel("Ended", "■", "off"),
}
_PERIODS: Final = {"YEARLY": "year", "MONTHLY": "month", "WEEKLY": "week", "DAILY": "day", "HOURLY": "hour"}
_DAYS: Final = dict(zip(("MO", "TU", "WE", "TH", "FR", "SA", "SU"), day_name, strict=True))
_ORDINALS: Final = {1: "first", 2: "second", 3: "third", 4: "fourth", 5: "fifth", -1: "last"}
_IN_WORDS: Final = {
    "FREQ",
    "INTERVAL",
    "BYDAY",
    "BYMONTHDAY",
    "BYMONTH",
    "BYHOUR",
    "BYMINUTE",
    "COUNT",
    "UNTIL",
}
"""The parts of a rule that have words here."""


def title_of(schedule: Schedule) -> str:
    """The name of a schedule. Without one, its template or subject."""
    content = schedule.notification.content
    subject = content.email.subject if content and content.email else None
    return schedule.name or schedule.notification.template_id or subject or str(schedule.id)


def recurrence_of(schedule: Schedule) -> str:
    """When a schedule sends: "Every week on Monday and Thursday at 09:00".

    A rule that does not fit into such a sentence is returned as it is.
    """
    start = schedule.start_at_local
    parts = dict(part.partition("=")[::2] for part in schedule.rrule.strip().upper().split(";"))
    parts.pop("WKST", None)
    try:
        return _describe_rule(parts, start) if parts.keys() <= _IN_WORDS else schedule.rrule
    except KeyError:
        return schedule.rrule


def _describe_rule(parts: Mapping[str, str], start: datetime) -> str:
    """The rule in words.

    Raises:
        KeyError: there are no words for a value.
    """
    frequency = parts["FREQ"]
    interval = int(parts.get("INTERVAL", "1"))
    if frequency == "DAILY" and "BYDAY" in parts and interval == 1:
        frequency = "WEEKLY"
    period = _PERIODS[frequency]
    words = [f"Every {period}" if interval == 1 else f"Every {interval} {period}s"]
    words += _describe_days(parts, frequency, start)
    if frequency != "HOURLY":
        words.append(f"at {listed(_list_times_of_day(parts, start))}")
    elif "BYHOUR" in parts or "BYMINUTE" in parts:
        raise KeyError(frequency)
    return " ".join(words) + _describe_end(parts)


def _describe_days(parts: Mapping[str, str], frequency: str, start: datetime) -> Iterable[str]:
    months = listed(month_name[number] for number in _parse_numbers(parts.get("BYMONTH", "")))
    if "BYDAY" in parts and "BYMONTHDAY" in parts:
        raise KeyError("BYDAY")
    if "BYDAY" in parts:
        yield _describe_weekdays(parts["BYDAY"].split(","), monthly=frequency in {"MONTHLY", "YEARLY"})
    elif "BYMONTHDAY" in parts:
        dates = _parse_numbers(parts["BYMONTHDAY"])
        yield "on the last day" if dates == [-1] else f"on day {listed(map(_format_month_day, dates))}"
    elif frequency == "WEEKLY":
        yield f"on {day_name[start.weekday()]}"
    elif frequency in {"MONTHLY", "YEARLY"}:
        yield f"on day {start.day}"
        months = months or ("" if frequency == "MONTHLY" else month_name[start.month])
    if months:
        yield f"in {months}"


def _describe_weekdays(codes: Sequence[str], *, monthly: bool) -> str:
    if codes == [*_DAYS][:5]:
        return "from Monday to Friday"
    days = []
    for code in codes:
        place = int(code[:-2] or 0)
        day = _DAYS[code[-2:]]
        days.append(f"the {_ORDINALS[place]} {day}" if place else f"every {day}" if monthly else day)
    return f"on {listed(days)}"


def _format_month_day(day: int) -> str:
    if day < 0:
        raise KeyError(day)
    return str(day)


def _list_times_of_day(parts: Mapping[str, str], start: datetime) -> list[str]:
    hours = _parse_numbers(parts.get("BYHOUR", str(start.hour)))
    minutes = _parse_numbers(parts.get("BYMINUTE", str(start.minute)))
    return [f"{hour:02}:{minute:02}" for hour in hours for minute in minutes]


def _describe_end(parts: Mapping[str, str]) -> str:
    if "COUNT" in parts:
        return ", once" if parts["COUNT"] == "1" else f", {parts['COUNT']} times"
    if "UNTIL" in parts:
        last = date.fromisoformat(parts["UNTIL"][:8])
        return f", until {last.day} {month_name[last.month]} {last.year}"
    return ""


def _parse_numbers(text: str) -> list[int]:
    return sorted(int(number) for number in text.split(",") if number)


def describe_schedule(schedule: Schedule) -> dict[str, Any]:
    """A schedule with the words that pages show for it."""
    return {
        "schedule": schedule,
        "title": title_of(schedule),
        "recurrence": recurrence_of(schedule),
        "state": STATES[schedule.status],
    }
