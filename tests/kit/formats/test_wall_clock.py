"""Local times, on days when the clock changes."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from tidings.kit.formats.wall_clock import coming_moment_of, moment_of, zone_named


@pytest.mark.parametrize(
    ("zone", "wall", "first", "last"),
    [
        ("UTC", "2027-01-31T09:00", "2027-01-31T09:00", "2027-01-31T09:00"),
        ("Asia/Tokyo", "2027-01-31T09:00", "2027-01-31T00:00", "2027-01-31T00:00"),
        # New York, 14 March 2027: 02:00 to 03:00 does not exist; the clock jumps at 07:00 UTC.
        ("America/New_York", "2027-03-14T02:30", "2027-03-14T07:00", "2027-03-14T07:00"),
        # New York, 7 November 2027: 01:00 to 02:00 comes twice, from 05:00 and from 06:00 UTC.
        ("America/New_York", "2027-11-07T01:30", "2027-11-07T05:30", "2027-11-07T06:30"),
        # Apia had no 30 December 2011: the clock jumped by a day at 10:00 UTC.
        ("Pacific/Apia", "2011-12-30T12:00", "2011-12-30T10:00", "2011-12-30T10:00"),
    ],
)
def test_local_times_at_clock_changes(zone: str, wall: str, first: str, last: str) -> None:
    """A skipped time becomes the moment of the jump. For a repeated one, there is a choice."""
    shown, own = datetime.fromisoformat(wall), ZoneInfo(zone)
    assert moment_of(shown, own) == datetime.fromisoformat(first).replace(tzinfo=UTC)
    assert moment_of(shown, own, fold=1) == datetime.fromisoformat(last).replace(tzinfo=UTC)


@pytest.mark.parametrize(
    ("at", "found"),
    [("05:00", "05:30"), ("05:30", "06:30"), ("06:10", "06:30"), ("07:00", "06:30")],
)
def test_coming_time_of_repeated_local_time(at: str, found: str) -> None:
    """Between the two, the later one is meant."""
    wall, zone = datetime.fromisoformat("2027-11-07T01:30"), ZoneInfo("America/New_York")
    asked, expected = (datetime.fromisoformat(f"2027-11-07T{clock}Z") for clock in (at, found))
    assert coming_moment_of(wall, zone, asked) == expected


@pytest.mark.parametrize(
    ("name", "zone"),
    [
        ("europe/berlin", "Europe/Berlin"),
        (" AMERICA/NEW YORK", "America/New_York"),
        ("utc", "UTC"),
        ("W. Europe Standard Time", "Europe/Berlin"),
        ("Asia/Calcutta", "Asia/Calcutta"),
        ("US/Pacific", "US/Pacific"),
        ("posix/Asia/Tokyo", "Asia/Tokyo"),
        ("US/Pacific-New", "America/Los_Angeles"),
        ("GMT+2", "Etc/GMT-2"),
        ("GMT-03:00", "Etc/GMT+3"),
        ("GMT+0200", "Etc/GMT-2"),
        ("+05:30", "Asia/Kolkata"),
        ("UTC-3:30", "America/St_Johns"),
    ],
)
def test_other_names_of_time_zones(name: str, zone: str) -> None:
    """Upper and lower case, names of Windows, and offsets from phones are accepted."""
    assert zone_named(name).key == zone


def test_time_zone_names() -> None:
    """A time zone is found by its name in the IANA database. An unknown name is an error."""
    assert zone_named("Europe/Lisbon") == ZoneInfo("Europe/Lisbon")
    for name in (
        "Mars/Olympus",
        "Europe",
        "../etc/passwd",
        "",
        "\0",
        "x" * 300,
        "GMT+15",
        "+01:13",
        "localtime",
    ):
        with pytest.raises(ValueError, match="is not a time zone"):
            zone_named(name)
