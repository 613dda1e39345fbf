"""Recurrence rules and their occurrences, in particular around clock changes."""

from datetime import UTC, datetime, timedelta
from itertools import islice, pairwise
from zoneinfo import ZoneInfo

import pytest
from dateutil.rrule import rrulestr
from hypothesis import given
from hypothesis import strategies as st

from tidings.gateway.sending.schedules.occurrences import HORIZON, Occurrence, Recurrence, start_in_utc
from tidings.gateway.sending.schedules.rule import parse_rule

wall = datetime.fromisoformat

START = wall("1997-09-02T09:00")  # the start in most examples of RFC 5545, section 3.8.5.3
NEW_YORK = ZoneInfo("America/New_York")
ZONES = [
    *("UTC", "Europe/Lisbon", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe"),
    *("Pacific/Chatham", "America/St_Johns", "Africa/Casablanca", "Pacific/Apia"),
]
WEEKDAYS = ("MO", "TU", "WE", "TH", "FR", "SA", "SU")


def found(rule: str, start: datetime = START) -> Recurrence:
    return Recurrence(parse_rule(rule), start)


def moments(rule: str, start: datetime, zone: ZoneInfo, *, most: int | None = None) -> list[Occurrence]:
    """The first occurrences of a rule."""
    since = Occurrence(start, start_in_utc(start, zone))
    return list(islice(found(rule, start).occurrences(zone, since=since), most))


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ("FREQ=DAILY;INTERVAL=10;COUNT=5", "1997 09-02 09-12 09-22 10-02 10-12"),
        ("FREQ=WEEKLY;INTERVAL=2;COUNT=4;WKST=SU;BYDAY=TU,TH", "1997 09-02 09-04 09-16 09-18"),
        ("FREQ=MONTHLY;COUNT=4;BYDAY=1FR", "1997 09-05 10-03 11-07 12-05"),
        ("FREQ=MONTHLY;COUNT=3;BYDAY=-2MO", "1997 09-22 10-20 11-17"),
        ("FREQ=MONTHLY;BYMONTHDAY=-3;COUNT=3", "1997 09-28 10-29 11-28"),
        ("FREQ=MONTHLY;COUNT=4;BYMONTHDAY=1,-1", "1997 09-30 10-01 10-31 11-01"),
        ("FREQ=MONTHLY;COUNT=3;BYDAY=TU,WE,TH;BYSETPOS=3", "1997 09-04 10-07 11-06"),
        ("FREQ=MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-2;COUNT=3", "1997 09-29 10-30 11-27"),
        ("FREQ=MONTHLY;BYDAY=SA;BYMONTHDAY=7,8,9,10,11,12,13;COUNT=3", "1997 09-13 10-11 11-08"),
        ("FREQ=MONTHLY;BYDAY=MO,1TU;COUNT=4", "1997 09-02 09-08 09-15 09-22"),
        ("FREQ=WEEKLY;BYDAY=MO,FR;BYSETPOS=1;COUNT=2", "1997 09-08 09-15"),
        ("FREQ=YEARLY;BYWEEKNO=-1;COUNT=1", "1997 12-23"),
        ("FREQ=YEARLY;BYDAY=-1TU;COUNT=1", "1997 12-30"),
        ("FREQ=YEARLY;COUNT=3;BYMONTH=10,11;BYDAY=1MO", "1997 10-06 11-03"),
        ("freq=daily;until=19970904", "1997 09-02 09-03 09-04"),
    ],
)
def test_examples_of_the_standard(rule: str, expected: str) -> None:
    """The occurrences are those in RFC 5545."""
    year, *days = expected.split()
    walls = [one.wall for one in moments(rule, START, NEW_YORK, most=400)]
    assert [f"{one:%m-%d}" for one in walls if one.year == int(year)] == days


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        ("", "not a valid part of a rule"),
        ("DAILY", "not a valid part of a rule"),
        ("INTERVAL=2", "FREQ is missing"),
        ("FREQ=MINUTELY", "use YEARLY, MONTHLY, WEEKLY, DAILY or HOURLY"),
        ("FREQ=DAILY;FREQ=DAILY", "twice"),
        ("FREQ=DAILY;BYEASTER=1", "'BYEASTER' is not supported"),
        ("FREQ=DAILY;BYSECOND=1", "'BYSECOND' is not supported"),
        ("FREQ=DAILY\nDTSTART:19970902T090000", "use YEARLY"),
        ("FREQ=DAILY;COUNT=2;UNTIL=19980101", "cannot be combined"),
        ("FREQ=DAILY;COUNT=1001", "from 1 to 1,000"),
        ("FREQ=DAILY;INTERVAL=1001", "from 1 to 1,000"),
        ("FREQ=DAILY;BYHOUR=24", "from 0 to 23"),
        ("FREQ=DAILY;BYMONTHDAY=0", "from 1 to 31, or from -1 to -31"),
        ("FREQ=DAILY;BYDAY=1MO", "Positions in BYDAY"),
        ("FREQ=MONTHLY;BYDAY=XX", "use the days"),
        ("FREQ=WEEKLY;BYMONTHDAY=1", "does not work with FREQ=WEEKLY"),
        ("FREQ=MONTHLY;BYWEEKNO=1", "only works with FREQ=YEARLY"),
        ("FREQ=DAILY;BYYEARDAY=1", "only works with FREQ=YEARLY and FREQ=HOURLY"),
        ("FREQ=DAILY;BYSETPOS=1", "only works with another BY part"),
        ("FREQ=DAILY;UNTIL=tomorrow", "write a time as"),
        ("FREQ=DAILY;UNTIL=19970231", "does not exist"),
    ],
)
def test_invalid_rules(rule: str, words: str) -> None:
    """An invalid rule is rejected with the reason."""
    with pytest.raises(ValueError, match=words):
        parse_rule(rule)


@st.composite
def rules(draw: st.DrawFn, *, counting_hours: bool = False) -> str:
    """Rules that dateutil interprets according to the standard."""
    frequencies = ["HOURLY"] if counting_hours else ["YEARLY", "MONTHLY", "WEEKLY", "DAILY", "HOURLY"]
    frequency = draw(st.sampled_from(frequencies))

    def some(name: str, least: int, most: int, *, signed: bool = False) -> list[str]:
        number = st.integers(least, most)
        either = st.one_of(number, number.map(lambda one: -one)) if signed else number
        chosen = draw(st.lists(either, max_size=3, unique=True))
        return [f"{name}={','.join(map(str, chosen))}"] if chosen else []

    parts = [f"FREQ={frequency}", f"INTERVAL={draw(st.integers(1, 4))}"]
    parts += some("BYMONTH", 1, 12)
    parts += some("BYMINUTE", 0, 59) if counting_hours else some("BYHOUR", 0, 23) + some("BYMINUTE", 0, 59)
    weekdays = draw(st.lists(st.sampled_from(WEEKDAYS), max_size=3, unique=True))
    places = draw(st.sampled_from(["", "1", "-1", "2"])) if frequency in {"YEARLY", "MONTHLY"} else ""
    by_day = [f"BYDAY={','.join(places + day for day in weekdays)}"] if weekdays else []
    if frequency != "WEEKLY":
        parts += some("BYMONTHDAY", 1, 31, signed=True)
    if frequency == "YEARLY":
        parts += some("BYYEARDAY", 1, 366, signed=True)
        if by_day and not places:  # without a day, dateutil uses the whole week, and the standard one day
            parts += some("BYWEEKNO", 1, 53, signed=True)
    parts += [*by_day, f"WKST={draw(st.sampled_from(WEEKDAYS))}"]
    # In the first week, dateutil only counts the remaining days, and the standard the whole week.
    if frequency != "WEEKLY" and any(part.startswith("BY") for part in parts):
        parts += some("BYSETPOS", 1, 9, signed=True)
    return ";".join(parts)


starts = st.datetimes(wall("2020-01-01"), wall("2040-01-01")).map(lambda one: one.replace(microsecond=0))


@given(rules(), starts)
def test_occurrences_match_dateutil(rule: str, start: datetime) -> None:
    """The first occurrences of a rule are the same as in dateutil."""
    walls = list(islice(found(rule, start).local_times(since=start), 12))
    # For missing occurrences, dateutil would search 8,000 years.
    assert not walls or list(islice(rrulestr(rule, dtstart=start), len(walls))) == walls


@given(rules(), starts, st.timedeltas(timedelta(), timedelta(days=900)), st.sampled_from([None, 3, 40]))
def test_occurrences_from_a_later_time(
    rule: str, start: datetime, later: timedelta, count: int | None
) -> None:
    """Looking at a rule later gives the same remaining occurrences."""
    rule = rule if count is None else f"{rule};COUNT={count}"
    since = start + later
    whole = islice(found(rule, start).local_times(since=start), 200)
    rest = list(islice(found(rule, start).local_times(since=since), 5))
    seen = [one for one in whole if one >= since]
    assert [one for one, _ in zip(rest, seen, strict=False)] == seen[:5]


@given(rules(), starts, st.sampled_from(ZONES))
def test_occurrences_are_in_order(rule: str, start: datetime, zone: str) -> None:
    """Each occurrence is later than the one before, in the local time of the rule or after a clock change."""
    own = ZoneInfo(zone)
    occurrences = moments(rule, start, own, most=50)
    assert all(one.at < other.at for one, other in pairwise(occurrences))
    for showing, at in occurrences:
        shown = at.astimezone(own).replace(tzinfo=None, fold=0)
        just_before = (at - timedelta(seconds=1)).astimezone(own).replace(tzinfo=None, fold=0)
        assert shown == showing or just_before < showing < shown


@pytest.mark.parametrize(
    ("rule", "zone", "start", "shown"),
    [
        # Berlin, 28 March 2027: 02:00 to 03:00 does not exist.
        ("FREQ=HOURLY", "Europe/Berlin", "2027-03-28T00:30", "00:30 01:30 03:30 04:30"),
        ("FREQ=HOURLY;INTERVAL=2", "Europe/Berlin", "2027-03-27T23:00", "23:00 01:00 04:00 06:00"),
        ("FREQ=HOURLY", "Europe/Berlin", "2027-03-28T02:30", "03:30 04:30 05:30"),
        ("FREQ=HOURLY;BYMINUTE=0,30", "Europe/Berlin", "2027-03-28T01:00", "01:00 01:30 03:00 03:30"),
        ("FREQ=HOURLY;BYHOUR=1,2,3", "Europe/Berlin", "2027-03-28T00:00", "01:00 03:00 01:00 02:00"),
        ("FREQ=DAILY;BYHOUR=2;BYMINUTE=30", "Europe/Berlin", "2027-03-27T00:00", "02:30 03:00 02:30"),
        # Berlin, 31 October 2027: 02:00 to 03:00 comes twice.
        ("FREQ=HOURLY", "Europe/Berlin", "2027-10-31T00:30", "00:30 01:30 02:30 02:30 03:30"),
        ("FREQ=HOURLY;INTERVAL=2", "Europe/Berlin", "2027-10-31T00:00", "00:00 02:00 03:00 05:00"),
        ("FREQ=HOURLY;BYMINUTE=0,30", "Europe/Berlin", "2027-10-31T02:00", "02:00 02:30 02:00 02:30 03:00"),
        ("FREQ=HOURLY;BYHOUR=2,3", "Europe/Berlin", "2027-10-31T00:00", "02:00 03:00 02:00 03:00"),
        ("FREQ=DAILY;BYHOUR=2;BYMINUTE=30", "Europe/Berlin", "2027-10-30T00:00", "02:30 02:30 02:30"),
        # Lord Howe Island changes by half an hour. Elapsed hours stay hours, and a given minute stays the
        # same.
        ("FREQ=HOURLY", "Australia/Lord_Howe", "2027-10-03T00:00", "00:00 01:00 02:30 03:30"),
        ("FREQ=HOURLY;BYMINUTE=0", "Australia/Lord_Howe", "2027-10-03T00:00", "00:00 01:00 03:00 04:00"),
        # From one Sunday to the next.
        ("FREQ=HOURLY;BYDAY=SU", "Asia/Kathmandu", "2027-10-31T22:15", "22:15 23:15 00:15 01:15"),
        ("FREQ=HOURLY;INTERVAL=5;BYDAY=SU", "Asia/Kathmandu", "2027-10-31T20:00", "20:00 02:00 07:00"),
    ],
)
def test_hourly_rules_at_clock_changes(rule: str, zone: str, start: str, shown: str) -> None:
    """Rules count elapsed hours, unless they name hours of the day, which are in local time."""
    expected = shown.split()
    occurrences = moments(rule, wall(start), ZoneInfo(zone), most=len(expected))
    assert [f"{one.at.astimezone(ZoneInfo(zone)):%H:%M}" for one in occurrences] == expected


@given(starts, st.integers(1, 30), st.sampled_from(ZONES))
def test_interval_of_hourly_rules(start: datetime, interval: int, zone: str) -> None:
    """The time between two occurrences is exactly the given number of hours."""
    # Long enough for both clock changes of a year.
    occurrences = moments(f"FREQ=HOURLY;INTERVAL={interval}", start, ZoneInfo(zone), most=9_000 // interval)
    gaps = {later.at - one.at for one, later in pairwise(occurrences)}
    assert gaps == {timedelta(hours=interval)}


@given(rules(counting_hours=True), starts, st.integers(0, 900))
def test_hourly_rules_without_clock_changes(rule: str, start: datetime, days: int) -> None:
    """If the clock never changes, elapsed hours and local times give the same result."""
    steady = ZoneInfo("UTC")
    since = start + timedelta(days=days)
    walls = islice(found(rule, start).local_times(since=since), 12)
    passing = found(rule, start).occurrences(steady, since=Occurrence(since, start_in_utc(since, steady)))
    assert [one.wall for one in islice(passing, 12)] == list(walls)


def test_local_time_stays_the_same() -> None:
    """Nine in the morning is nine in the morning in summer and in winter."""
    found_at = [
        one.at for one in moments("FREQ=DAILY", wall("2026-10-24T09:00"), ZoneInfo("Europe/Lisbon"), most=2)
    ]
    assert found_at == [datetime(2026, 10, 24, 8, tzinfo=UTC), datetime(2026, 10, 25, 9, tzinfo=UTC)]


@pytest.mark.parametrize(
    ("until", "count"),
    [("19970904T120000Z", 2), ("19970904T130000Z", 3), ("19970904T090000", 3)],
)
def test_until(until: str, count: int) -> None:
    """A rule ends at a time in UTC or in local time, which is included."""
    assert len(moments(f"FREQ=DAILY;UNTIL={until}", START, NEW_YORK)) == count


def test_hourly_until_a_repeated_hour() -> None:
    """An hourly rule continues until the clock shows the end time for the last time."""
    hourly = moments("FREQ=HOURLY;UNTIL=20271031T020000", wall("2027-10-31T01:00"), ZoneInfo("Europe/Berlin"))
    assert len(hourly) == 3


@pytest.mark.parametrize("frequency", ["HOURLY", "DAILY", "MONTHLY", "YEARLY"])
def test_rule_without_occurrences(frequency: str) -> None:
    """A contradictory rule has no occurrences, and the search for them ends."""
    never = found(f"FREQ={frequency};BYMONTH=2;BYMONTHDAY=30")
    assert list(never.local_times(since=START)) == []


def test_search_ends_after_five_years() -> None:
    """Later occurrences are not searched."""
    rare = found("FREQ=YEARLY;INTERVAL=6")
    assert list(rare.local_times(since=START + timedelta(days=1))) == []
    assert list(rare.local_times(since=START + timedelta(days=6 * 366) - HORIZON)) != []
