"""Finds the occurrences of a rule in a limited number of steps (RFC 5545).

Rules are evaluated in local time, so that nine in the morning stays nine in the morning. Each result is then
converted to UTC. The exception are hourly rules that name no hours of the day. They count elapsed hours,
because that is what durations in hours mean in the standard (section 3.3.6).

`python-dateutil` is not used, because it searches up to the year 9999 and cannot be stopped, so a rule for
30 February would block the event loop. Unlike the standard, a time that the clock skips occurs when the
clock jumps, as for quiet hours.
"""

from calendar import monthrange
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from functools import lru_cache
from itertools import product
from typing import NamedTuple

from tidings.gateway.sending.schedules.rule import Rule, RuleFrequency
from tidings.kit.formats.wall_clock import moment_of

HORIZON = timedelta(days=5 * 366)
"""How far to search. A rule without an occurrence in this time counts as ended."""

_WEEK = timedelta(days=7)
_HOUR = timedelta(hours=1)


class Occurrence(NamedTuple):
    """An occurrence: its local time and the same time in UTC."""

    wall: datetime
    at: datetime


class Recurrence:
    """Computes the times at which a recurrence rule (RRULE, RFC 5545) occurs.

    `start` is a local time without a time zone, and is only an occurrence if the rule matches it. Hourly
    rules count elapsed hours from `began_at`, the start in UTC, so that a change of time zone does not shift
    them. By default, that is `start` in the zone for which occurrences are requested.
    """

    def __init__(self, rule: Rule, start: datetime, *, began_at: datetime | None = None) -> None:
        self._minutes = sorted(rule.minutes)
        self._counts_hours = rule.frequency is RuleFrequency.HOURLY and not rule.hours
        self._rule = _fill_rule_defaults(rule, start)
        self._start = start.replace(microsecond=0)
        self._began_at = began_at
        # The hours of a day come one after another and have the same result.
        self._includes = lru_cache(maxsize=2)(self._matches_day)

    def occurrences(self, zone: tzinfo, *, since: Occurrence) -> Iterator[Occurrence]:
        """The occurrences from `since` on in the local time of `zone`, up to five years later.

        `since` itself may not be one. All times that the clock skips occur once, when it jumps.
        """
        if self._counts_hours:
            return self._elapsed_hour_occurrences(zone, since.at)
        return self._wall_clock_occurrences(zone, since.wall)

    def _wall_clock_occurrences(self, zone: tzinfo, since: datetime) -> Iterator[Occurrence]:
        until = self._rule.until
        last = None
        for wall in self.local_times(since=since):
            at = moment_of(wall, zone)
            if until is not None and (at if until.tzinfo else wall) > until:
                return
            if at != last:
                yield Occurrence(wall, at)
            last = at

    def local_times(self, *, since: datetime) -> Iterator[datetime]:
        """Local times of the rule from `since` on, up to five years later, ignoring clock changes."""
        rule = self._rule
        start = self._start
        # Earlier occurrences are only needed for counting.
        begin = max(since, start) if rule.count is None else start
        end = max(since, start) + HORIZON
        periods = self._period_numbers(begin, end)
        found = (wall for period in periods for wall in self._local_times_in_period(period, begin.date()))
        return _limit_occurrences(found, rule.count, begin=begin, end=end, since=since)

    def _elapsed_hour_occurrences(self, zone: tzinfo, since: datetime) -> Iterator[Occurrence]:
        rule = self._rule
        start = self._began_at or start_in_utc(self._start, zone)
        begin = max(since, start) if rule.count is None else start
        end = max(since, start) + HORIZON
        until = rule.until
        if until is not None and until.tzinfo is None:
            until = moment_of(until, zone, fold=1)
        found = self._hourly_times(zone, start, begin=begin, end=end)
        for at in _limit_occurrences(found, rule.count, begin=begin, end=end, since=since):
            if until is not None and at > until:
                return
            yield Occurrence(at.astimezone(zone).replace(tzinfo=None, fold=0), at)

    def _hourly_times(
        self, zone: tzinfo, start: datetime, *, begin: datetime, end: datetime
    ) -> Iterator[datetime]:
        """Occurrences of an hourly rule, from the hour of `begin` to the hour of `end`."""
        if not self._select_positions(len(self._minutes) or 1):
            return
        # With its own minutes, the rule searches whole hours of the clock. Otherwise each hour has one time.
        first = start - timedelta(minutes=start.astimezone(zone).minute if self._minutes else 0)
        step = self._rule.interval * _HOUR
        number = (begin - first) // step
        while (hour := first + number * step) <= end:
            number += 1
            shown = hour.astimezone(zone)
            minutes = sorted((minute - shown.minute) % 60 for minute in self._minutes) or [0]
            today = shown.toordinal()
            last = _local_day_ordinal(hour, minutes[-1], zone)
            if today != last:
                minutes = [
                    minute for minute in minutes if self._includes(_local_day_ordinal(hour, minute, zone))
                ]
            if self._includes(today) or self._includes(last):
                positions = self._select_positions(len(minutes))
                yield from (hour + timedelta(minutes=minutes[position]) for position in positions)
            else:
                midnight = moment_of(self._next_day(last, end), zone)
                number = max(number, (midnight - first) // step)

    def _next_day(self, number: int, end: datetime) -> datetime:
        """Midnight of the next day that the rule includes, or of a day after `end`."""
        last = end.toordinal() + 1
        found = next((day for day in range(number + 1, last) if self._includes(day)), max(number, last) + 1)
        return datetime.combine(date.fromordinal(found), time())

    def _period_numbers(self, begin: datetime, end: datetime) -> Iterator[int]:
        """The numbers of the rule's periods (such as weeks) from `begin` to `end`, INTERVAL apart."""
        first = self._period_number_of(self._start)
        interval = self._rule.interval
        skipped = (self._period_number_of(begin) - first) // interval
        numbers = range(first + skipped * interval, self._period_number_of(end) + 1, interval)
        return (
            self._candidate_hours(numbers) if self._rule.frequency is RuleFrequency.HOURLY else iter(numbers)
        )

    def _candidate_hours(self, numbers: range) -> Iterator[int]:
        """The hours of an hourly rule that may have an occurrence. Days without one are skipped entirely."""
        hours = self._rule.hours
        if not self._select_positions(len(self._rule.minutes)):
            return  # BYSETPOS selects none of the minutes of an hour.
        for day in range(numbers.start // 24, numbers.stop // 24 + 1):
            if self._includes(day):
                midnight = day * 24
                offset = (numbers.start - midnight) % numbers.step
                for number in range(midnight + offset, midnight + 24, numbers.step):
                    if not hours or number - midnight in hours:
                        yield number

    def _period_number_of(self, wall: datetime) -> int:
        """The serial number of the year, month, week, day or hour (by FREQ) that contains the time `wall`."""
        days = wall.toordinal()
        match self._rule.frequency:
            case RuleFrequency.YEARLY:
                return wall.year
            case RuleFrequency.MONTHLY:
                return wall.year * 12 + wall.month - 1
            case RuleFrequency.WEEKLY:
                return (days - 1 - self._rule.week_start) // 7
            case RuleFrequency.DAILY:
                return days
        return days * 24 + wall.hour

    def _days_in_period(self, period: int) -> range:
        """The days of the year, month, week, day or hour with the number `period`, as date ordinals."""
        match self._rule.frequency:
            case RuleFrequency.YEARLY:
                return range(date(period, 1, 1).toordinal(), date(period + 1, 1, 1).toordinal())
            case RuleFrequency.MONTHLY:
                return range(_first_of_month(period).toordinal(), _first_of_month(period + 1).toordinal())
            case RuleFrequency.WEEKLY:
                monday = period * 7 + 1
                return range(monday + self._rule.week_start, monday + self._rule.week_start + 7)
            case RuleFrequency.DAILY:
                return range(period, period + 1)
        return range(period // 24, period // 24 + 1)

    def _local_times_in_period(self, period: int, since: date) -> Iterator[datetime]:
        days = [date.fromordinal(number) for number in self._days_in_period(period) if self._includes(number)]
        times = self._times_of_day(period) if days else []
        if not self._rule.positions:
            yield from (datetime.combine(*one) for one in product((d for d in days if d >= since), times))
            return
        for position in self._select_positions(len(days) * len(times)):
            yield datetime.combine(days[position // len(times)], times[position % len(times)])

    def _select_positions(self, count: int) -> Sequence[int]:
        """The indexes, from 0, that the rule's BYSETPOS selects among a period's `count` candidate times.

        Without BYSETPOS, all are selected.
        """
        if not self._rule.positions:
            return range(count)
        positions = {position - 1 if position > 0 else count + position for position in self._rule.positions}
        return sorted(position for position in positions if 0 <= position < count)

    def _times_of_day(self, period: int) -> list[time]:
        hours = {period % 24} if self._rule.frequency is RuleFrequency.HOURLY else self._rule.hours
        second = self._start.second
        return [
            time(hour, minute, second) for hour, minute in product(sorted(hours), sorted(self._rule.minutes))
        ]

    def _matches_day(self, number: int) -> bool:
        rule = self._rule
        day = date.fromordinal(number)
        return (
            (not rule.months or day.month in rule.months)
            and (not rule.week_numbers or _matches_week_number(rule, day))
            and (
                not rule.year_days
                or _matches_position(rule.year_days, _position_in_year(day), _days_in_year(day))
            )
            and (not rule.month_days or _matches_position(rule.month_days, day.day, _days_in_month(day)))
            and (not rule.weekdays or _matches_weekday(rule, day))
        )


def start_in_utc(start: datetime, zone: tzinfo) -> datetime:
    """The start of a schedule in UTC, from which hourly rules count elapsed hours.

    If the clock skips the start, it is read with the offset before the jump (RFC 5545, section 3.3.5), so
    that the minute stays the same.
    """
    return start.replace(tzinfo=zone, microsecond=0).astimezone(UTC)


def _local_day_ordinal(hour: datetime, minute: int, zone: tzinfo) -> int:
    return (hour + timedelta(minutes=minute)).astimezone(zone).toordinal()


def _limit_occurrences(
    found: Iterator[datetime], count: int | None, *, begin: datetime, end: datetime, since: datetime
) -> Iterator[datetime]:
    """Yield the times in `found` from `since` to `end`, within a rule's COUNT, which starts at `begin`."""
    number = 0
    for one in found:
        if one < begin:
            continue
        if number == count or one > end:
            return
        number += 1
        if one >= since:
            yield one


def _fill_rule_defaults(rule: Rule, start: datetime) -> Rule:
    """The rule, with missing parts taken from its start."""
    if not (rule.week_numbers or rule.year_days or rule.month_days or rule.weekdays):
        if rule.frequency is RuleFrequency.YEARLY:
            rule = replace(rule, months=rule.months or frozenset({start.month}))
        if rule.frequency <= RuleFrequency.MONTHLY:
            rule = replace(rule, month_days=frozenset({start.day}))
        elif rule.frequency is RuleFrequency.WEEKLY:
            rule = replace(rule, weekdays=frozenset({(0, start.weekday())}))
    elif rule.week_numbers and not (rule.year_days or rule.month_days or rule.weekdays):
        rule = replace(rule, weekdays=frozenset({(0, start.weekday())}))
    if rule.frequency is not RuleFrequency.HOURLY:
        rule = replace(rule, hours=rule.hours or frozenset({start.hour}))
    return replace(rule, minutes=rule.minutes or frozenset({start.minute}))


def _first_of_month(period: int) -> date:
    return date(period // 12, period % 12 + 1, 1)


def _matches_position(positions: frozenset[int], position: int, count: int) -> bool:
    """Whether item number `position` out of `count` is in a rule's `positions`, where -1 means the last."""
    return position in positions or position - count - 1 in positions


def _position_in_year(day: date) -> int:
    return day.timetuple().tm_yday


def _days_in_year(day: date) -> int:
    return _position_in_year(date(day.year, 12, 31))


def _days_in_month(day: date) -> int:
    return monthrange(day.year, day.month)[1]


def _matches_week_number(rule: Rule, day: date) -> bool:
    # A week belongs to the year that contains its fourth day (RFC 5545, and ISO 8601 for weeks from Monday).
    fourth = day + timedelta(days=3 - (day.weekday() - rule.week_start) % 7)
    number = (_position_in_year(fourth) - 1) // 7 + 1
    longest = fourth + (53 - number) * _WEEK
    return _matches_position(rule.week_numbers, number, 53 if longest.year == fourth.year else 52)


def _matches_weekday(rule: Rule, day: date) -> bool:
    weekday = day.weekday()
    if (0, weekday) in rule.weekdays:
        return True
    # The position counts within the year, unless the rule names months.
    in_year = rule.frequency is RuleFrequency.YEARLY and not rule.months
    position, count = (
        (_position_in_year(day), _days_in_year(day)) if in_year else (day.day, _days_in_month(day))
    )
    from_start = (position - 1) // 7 + 1
    from_end = -((count - position) // 7 + 1)
    return (from_start, weekday) in rule.weekdays or (from_end, weekday) in rule.weekdays
