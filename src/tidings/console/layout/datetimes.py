"""Times as people read and type them: in their own time zone, and as short as possible."""

import re
from datetime import UTC, datetime, timedelta
from typing import Final
from zoneinfo import ZoneInfo

from minijinja import escape

from tidings.console.layout.words import in_words, without_hidden_ids
from tidings.contracts.codes import Reason
from tidings.kit.ids import now

_WRITTEN = re.compile(r"(at )?(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)")
_CODE = re.compile(r"`([^`]+)`")
_REASON = re.compile(rf"\(({'|'.join(Reason)})\)")
YESTERDAY: Final = "yesterday"


def typed(text: str, zone: ZoneInfo) -> datetime:
    """A time that a person typed. Without an offset, it is in their time zone.

    Raises:
        ValueError: it is not a time, or its year is out of range.
    """
    moment = datetime.fromisoformat(text.strip())
    moment = moment if moment.tzinfo else moment.replace(tzinfo=zone)
    try:
        moment.astimezone(UTC)
        moment.astimezone(zone)
    except OverflowError as error:
        raise ValueError(str(error)) from error
    return moment


def minutes(moment: datetime | None, zone: ZoneInfo) -> str:
    """A time as the value of a form field, in the person's time zone."""
    return f"{moment.astimezone(zone):%Y-%m-%dT%H:%M}" if moment else ""


def formatted(text: str, zone: ZoneInfo) -> str:
    """A text of the API as HTML, with local times, names in backticks as code, and reasons in words."""
    marked = _CODE.sub(r"<code>\1</code>", str(escape(without_hidden_ids(text))))
    marked = _REASON.sub(lambda found: f"({in_words(found[1])})", marked)
    return _WRITTEN.sub(lambda found: _in_sentence(found[1], datetime.fromisoformat(found[2]), zone), marked)


def _in_sentence(at: str | None, moment: datetime, zone: ZoneInfo) -> str:
    """A time with its preposition: "at 14:31", "yesterday at 14:31" or "on 3 May at 14:31"."""
    if not at:
        return shown(moment, zone)
    day = _format_day(moment, zone)
    if not day:
        return f"at {shown(moment, zone)}"
    clock = f"{moment.astimezone(zone):%H:%M}"
    return ("" if day == YESTERDAY else "on ") + _build_time_element(moment, zone, f"{day} at {clock}")


def shown_day(moment: datetime, zone: ZoneInfo) -> str:
    """The day of a time as an element: "yesterday" or "3 May"."""
    return _build_time_element(moment, zone, _format_day(moment, zone, month="%B") or "today")


def shown(moment: datetime, zone: ZoneInfo, *, seconds: bool = False) -> str:
    """A time as an element, whose title has the date and zone in full."""
    local = moment.astimezone(zone)
    clock = f"{local:%H:%M:%S}" if seconds else f"{local:%H:%M}"
    return _build_time_element(moment, zone, f"{_format_day(moment, zone)} {clock}".strip())


def _format_day(moment: datetime, zone: ZoneInfo, *, month: str = "%b") -> str:
    """The day in front of a time: nothing for today, "yesterday", "3 May" or "3 May 2027"."""
    local = moment.astimezone(zone)
    today = now().astimezone(zone).date()
    match today - local.date():
        case timedelta(days=0):
            return ""
        case timedelta(days=1):
            return YESTERDAY
        case _:
            return f"{local.day} {local:{month}}" + ("" if local.year == today.year else f" {local.year}")


def _build_time_element(moment: datetime, zone: ZoneInfo, text: str) -> str:
    local = moment.astimezone(zone)
    full = f"{local:%A}, {local.day} {local:%B %Y, %H:%M:%S} ({zone.key})"
    return f'<time datetime="{moment.isoformat()}" title="{escape(full)}">{text}</time>'
