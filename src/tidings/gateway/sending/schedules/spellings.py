"""Converts schedules to the standard spelling, so that every process can read them."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

import msgspec

from tidings.contracts.schedules import NewSchedule
from tidings.kit.wall_clock import zone_named

_DAYS = ("MONDAY", "TUESDAY", "WEDNESDAY", "THURSDAY", "FRIDAY", "SATURDAY", "SUNDAY")
_MONTHS = (
    *("JANUARY", "FEBRUARY", "MARCH", "APRIL", "MAY", "JUNE", "JULY"),
    *("AUGUST", "SEPTEMBER", "OCTOBER", "NOVEMBER", "DECEMBER"),
)


def respelled_schedule(new: NewSchedule) -> NewSchedule:
    """The schedule with its rule and its time zone in the standard spelling.

    Invalid values do not change; the planner rejects them.
    """
    zone = new.time_zone
    if zone is not None:
        with suppress(ValueError):
            zone = zone_named(zone).key
    return msgspec.structs.replace(new, rrule=normal_rule(new.rrule), time_zone=zone)


def normal_rule(text: str) -> str:
    """`RRULE:FREQ=weekly; BYDAY=Monday;` is `FREQ=WEEKLY;BYDAY=MO`."""
    rule = text.strip().upper().removeprefix("RRULE:").strip("; ")
    return ";".join(_part(*part.partition("=")) for part in rule.split(";"))


def _part(name: str, equals: str, value: str) -> str:
    respell = _VALUES.get(name.strip(), str)
    return name.strip() + equals + ",".join(respell(one.strip()) for one in value.split(","))


def _day(text: str) -> str:
    name = text.lstrip("+-0123456789")
    known = _named(name, _DAYS, least=2)
    return text if known is None else text.removesuffix(name) + _DAYS[known][:2]


def _month(text: str) -> str:
    known = _named(text, _MONTHS, least=3)
    return text if known is None else str(known + 1)


def _named(text: str, names: Sequence[str], *, least: int) -> int | None:
    """The only name that begins with this text, if it is long enough to be unambiguous."""
    return next((n for n, name in enumerate(names) if len(text) >= least and name.startswith(text)), None)


def _until(text: str) -> str:
    bare = re.sub(r"[-:]", "", text).replace(" ", "T")
    return re.sub(r"(?<=T[0-9]{4})(?=Z?$)", "00", bare)


_VALUES: Mapping[str, Callable[[str], str]] = {
    "BYDAY": _day,
    "WKST": _day,
    "BYMONTH": _month,
    "UNTIL": _until,
}
