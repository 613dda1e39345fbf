"""Reads recurrence rules of iCalendar (RFC 5545, section 3.3.10).

Schedules are converted to the standard spelling, so that every process can read them.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, time
from enum import IntEnum
from functools import partial
from typing import Any

import msgspec

from tidings.contracts.schedules import NewSchedule
from tidings.kit.formats.wall_clock import zone_named

MAX_INTERVAL = 1_000
MAX_COUNT = 1_000

_DAY_NAMES = ("MONDAY", "TUESDAY", "WEDNESDAY", "THURSDAY", "FRIDAY", "SATURDAY", "SUNDAY")
_MONTH_NAMES = (
    *("JANUARY", "FEBRUARY", "MARCH", "APRIL", "MAY", "JUNE", "JULY"),
    *("AUGUST", "SEPTEMBER", "OCTOBER", "NOVEMBER", "DECEMBER"),
)


class RuleFrequency(IntEnum):
    """The length of a rule's period, from the longest to the shortest."""

    YEARLY = 0
    MONTHLY = 1
    WEEKLY = 2
    DAILY = 3
    HOURLY = 4


@dataclass(frozen=True, slots=True)
class Rule:
    """A parsed recurrence rule (RRULE). Missing parts are empty or None.

    `weekdays` are pairs of a position (0: every one; 2: the second; -1: the last) and a day (Monday is 0).
    `until` is the last time, in UTC or, without a time zone, in local time.
    """

    frequency: RuleFrequency
    interval: int = 1
    count: int | None = None
    until: datetime | None = None
    months: frozenset[int] = frozenset()
    week_numbers: frozenset[int] = frozenset()
    year_days: frozenset[int] = frozenset()
    month_days: frozenset[int] = frozenset()
    weekdays: frozenset[tuple[int, int]] = frozenset()
    hours: frozenset[int] = frozenset()
    minutes: frozenset[int] = frozenset()
    positions: frozenset[int] = frozenset()
    week_start: int = 0


def parse_rule(text: str) -> Rule:
    """Read the value of an RRULE, such as `FREQ=WEEKLY;BYDAY=MO,TH`.

    Raises:
        ValueError: the rule is invalid, or recurs more often than every minute.
    """
    given = _split_rule(text)
    if "FREQ" not in given:
        raise ValueError("FREQ is missing. Use YEARLY, MONTHLY, WEEKLY, DAILY or HOURLY")
    fields: dict[str, Any] = {_READERS[name][0]: _READERS[name][1](name, given[name]) for name in given}
    rule = Rule(**fields)
    for message in _invalid_combinations(rule):
        raise ValueError(message)
    return rule


def _split_rule(text: str) -> dict[str, str]:
    given: dict[str, str] = {}
    for part in text.strip().upper().split(";"):
        name, equals, value = part.partition("=")
        if not equals or not value:
            raise ValueError(
                f"{part!r} is not a valid part of a rule. Parts look like FREQ=DAILY and are separated by ;"
            )
        if name not in _READERS:
            raise ValueError(f"{name!r} is not supported. Use {', '.join(_READERS)}")
        if name in given:
            raise ValueError(f"{name} is given twice")
        given[name] = value
    return given


def _invalid_combinations(rule: Rule) -> Iterator[str]:
    """Combinations of parts for which the standard defines no meaning."""
    frequency = rule.frequency
    has_positions = any(position for position, _ in rule.weekdays)
    if rule.count is not None and rule.until is not None:
        yield "COUNT and UNTIL cannot be combined"
    if rule.week_numbers and frequency is not RuleFrequency.YEARLY:
        yield "BYWEEKNO only works with FREQ=YEARLY"
    if rule.year_days and frequency not in {RuleFrequency.YEARLY, RuleFrequency.HOURLY}:
        yield "BYYEARDAY only works with FREQ=YEARLY and FREQ=HOURLY"
    if rule.month_days and frequency is RuleFrequency.WEEKLY:
        yield "BYMONTHDAY does not work with FREQ=WEEKLY"
    if has_positions and (frequency > RuleFrequency.MONTHLY or rule.week_numbers):
        yield (
            "Positions in BYDAY, such as 2MO, only work with FREQ=MONTHLY and FREQ=YEARLY, without BYWEEKNO"
        )
    if rule.positions and not _has_by_part(rule):
        yield "BYSETPOS only works with another BY part"


def _has_by_part(rule: Rule) -> bool:
    """Whether a rule has a part such as BYDAY, from whose results BYSETPOS can select."""
    days = rule.months or rule.week_numbers or rule.year_days or rule.month_days or rule.weekdays
    return bool(days or rule.hours or rule.minutes)


def _parse_frequency(name: str, value: str) -> RuleFrequency:
    if value not in RuleFrequency.__members__:
        raise ValueError(f"{name}={value}: use YEARLY, MONTHLY, WEEKLY, DAILY or HOURLY")
    return RuleFrequency[value]


def _parse_number(name: str, value: str, *, minimum: int = 1, maximum: int, signed: bool = False) -> int:
    found = re.fullmatch(r"([+-]?)([0-9]{1,5})", value, re.ASCII)
    if not found or (found[1] and not signed) or not minimum <= int(found[2]) <= maximum:
        or_negative = f", or from -{minimum} to -{maximum}" if signed else ""
        raise ValueError(f"{name}={value}: use numbers from {minimum} to {maximum:,}{or_negative}")
    return int(value)


def _parse_numbers(
    name: str, value: str, *, minimum: int = 1, maximum: int, signed: bool = False
) -> frozenset[int]:
    read = partial(_parse_number, name, minimum=minimum, maximum=maximum, signed=signed)
    return frozenset(read(one) for one in value.split(","))


def _parse_weekday(name: str, value: str) -> int:
    if value not in _WEEKDAYS:
        raise ValueError(f"{name}={value}: use the days {', '.join(_WEEKDAYS)}")
    return _WEEKDAYS.index(value)


def _parse_weekdays(name: str, value: str) -> frozenset[tuple[int, int]]:
    return frozenset(_parse_positioned_weekday(name, one) for one in value.split(","))


def _parse_positioned_weekday(name: str, value: str) -> tuple[int, int]:
    day = value.lstrip("+-0123456789")
    position = value.removesuffix(day)
    return (
        _parse_number(name, position, maximum=53, signed=True) if position else 0,
        _parse_weekday(name, day),
    )


def _parse_until(name: str, value: str) -> datetime:
    if not re.fullmatch(r"[0-9]{8}(T[0-9]{6}Z?)?", value, re.ASCII):
        raise ValueError(f"{name}={value}: write a time as 20271231, 20271231T235959 or 20271231T235959Z")
    try:
        until = datetime.fromisoformat(value)
    except ValueError as error:
        raise ValueError(f"{name}={value}: this day or time does not exist") from error
    return until if "T" in value else datetime.combine(until, time.max)


_WEEKDAYS = ("MO", "TU", "WE", "TH", "FR", "SA", "SU")
_READERS: Mapping[str, tuple[str, Callable[[str, str], object]]] = {
    "FREQ": ("frequency", _parse_frequency),
    "INTERVAL": ("interval", partial(_parse_number, maximum=MAX_INTERVAL)),
    "COUNT": ("count", partial(_parse_number, maximum=MAX_COUNT)),
    "UNTIL": ("until", _parse_until),
    "BYMONTH": ("months", partial(_parse_numbers, maximum=12)),
    "BYWEEKNO": ("week_numbers", partial(_parse_numbers, maximum=53, signed=True)),
    "BYYEARDAY": ("year_days", partial(_parse_numbers, maximum=366, signed=True)),
    "BYMONTHDAY": ("month_days", partial(_parse_numbers, maximum=31, signed=True)),
    "BYDAY": ("weekdays", _parse_weekdays),
    "BYHOUR": ("hours", partial(_parse_numbers, minimum=0, maximum=23)),
    "BYMINUTE": ("minutes", partial(_parse_numbers, minimum=0, maximum=59)),
    "BYSETPOS": ("positions", partial(_parse_numbers, maximum=366, signed=True)),
    "WKST": ("week_start", _parse_weekday),
}


def normalize_schedule(new: NewSchedule) -> NewSchedule:
    """The schedule with its rule and its time zone in the standard spelling.

    Invalid values do not change; the planner rejects them.
    """
    zone = new.time_zone
    if zone is not None:
        with suppress(ValueError):
            zone = zone_named(zone).key
    return msgspec.structs.replace(new, rrule=normalize_rule(new.rrule), time_zone=zone)


def normalize_rule(text: str) -> str:
    """Rewrite an RRULE in the standard spelling.

    For example, `RRULE:FREQ=weekly; BYDAY=Monday;` becomes `FREQ=WEEKLY;BYDAY=MO`.
    """
    rule = text.strip().upper().removeprefix("RRULE:").strip("; ")
    return ";".join(_normalize_part(*part.partition("=")) for part in rule.split(";"))


def _normalize_part(name: str, equals: str, value: str) -> str:
    respell = _SPELLINGS.get(name.strip(), str)
    return name.strip() + equals + ",".join(respell(one.strip()) for one in value.split(","))


def _normalize_day(text: str) -> str:
    name = text.lstrip("+-0123456789")
    known = _index_by_prefix(name, _DAY_NAMES, minimum=2)
    return text if known is None else text.removesuffix(name) + _DAY_NAMES[known][:2]


def _normalize_month(text: str) -> str:
    known = _index_by_prefix(text, _MONTH_NAMES, minimum=3)
    return text if known is None else str(known + 1)


def _index_by_prefix(text: str, names: Sequence[str], *, minimum: int) -> int | None:
    """The index of the first name that `text` abbreviates with at least `minimum` characters, or None."""
    return next((n for n, name in enumerate(names) if len(text) >= minimum and name.startswith(text)), None)


def _normalize_until(text: str) -> str:
    bare = re.sub(r"[-:]", "", text).replace(" ", "T")
    return re.sub(r"(?<=T[0-9]{4})(?=Z?$)", "00", bare)


_SPELLINGS: Mapping[str, Callable[[str], str]] = {
    "BYDAY": _normalize_day,
    "WKST": _normalize_day,
    "BYMONTH": _normalize_month,
    "UNTIL": _normalize_until,
}
