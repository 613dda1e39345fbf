"""Converts local times to points in time, including the days when the clock changes."""

import re
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta, tzinfo
from functools import lru_cache
from importlib.resources import files
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from babel.core import get_global

UNKNOWN_ZONE = "Etc/Unknown"
"""The zone that Android and browsers report if it is unknown. It is in the Unicode CLDR, but not in IANA's
list."""

_OFFSET = re.compile(r"(?:GMT|UTC)?([+-])(\d{1,2})(?::?([0-5]\d))?", re.IGNORECASE | re.ASCII)
_OF_A_MACHINE = re.compile(r"(?:localtime|posixrules|Factory)\Z|(?:posix|right)/")
"""Files beside the zones on many machines. Their content depends on the machine."""
_BETWEEN_HOURS = {
    "-0930": "Pacific/Marquesas",
    "-0330": "America/St_Johns",
    "-0230": "America/St_Johns",
    "+0330": "Asia/Tehran",
    "+0430": "Asia/Kabul",
    "+0530": "Asia/Kolkata",
    "+0545": "Asia/Kathmandu",
    "+0630": "Asia/Yangon",
    "+0845": "Australia/Eucla",
    "+0930": "Australia/Darwin",
    "+1030": "Australia/Lord_Howe",
    "+1245": "Pacific/Chatham",
    "+1345": "Pacific/Chatham",
}
"""The database only has names for offsets of whole hours. These zones currently have the other offsets."""


def zone_named(name: str) -> ZoneInfo:
    """The time zone for an IANA name in any case, a Windows name, or an offset.

    Phones write offsets as `GMT+02:00`.

    Raises:
        ValueError: there is no such time zone.
    """
    try:
        return ZoneInfo(_OF_A_MACHINE.sub("", name))
    # The name may also be that of a folder, of another kind of file, or of a path outside the database.
    except (ZoneInfoNotFoundError, ValueError, OSError) as error:
        known = _zones_by_name().get(_normalize_zone_name(name)) or _zone_for_offset(name.strip())
        if known is None:
            message = f"{name!r} is not a time zone of the IANA database, such as Europe/Lisbon"
            raise ValueError(message) from error
        return ZoneInfo(known)


@lru_cache(maxsize=1)
def _zones_by_name() -> Mapping[str, str]:
    """The IANA name for each normalised zone name. The Unicode CLDR maps the names of Windows."""
    listed = files("tzdata").joinpath("zones").read_text("utf-8").split()
    named = {
        **get_global("zone_aliases"),  # this includes names that the database has removed
        **get_global("windows_zone_mapping"),
        **dict(zip(listed, listed, strict=True)),
    }
    del named["Factory"]
    return {_normalize_zone_name(name): zone for name, zone in named.items()}


def _normalize_zone_name(name: str) -> str:
    return name.strip().casefold().replace("_", " ")


def _zone_for_offset(offset: str) -> str | None:
    found = _OFFSET.fullmatch(offset)
    if found is None:
        return None
    sign, hours, minutes = found.groups(default="00")
    if int(minutes):
        return _BETWEEN_HOURS.get(f"{sign}{hours:0>2}{minutes}")
    # In these names, the sign is reversed: it says how far Greenwich is from here.
    return _zones_by_name().get(f"etc/gmt{'-' if sign == '+' else '+'}{int(hours)}")


def moment_of(wall: datetime, zone: tzinfo, *, fold: int = 0) -> datetime:
    """The time, in UTC, at which the clock of `zone` shows `wall`, which has no time zone itself.

    If that happens twice, `fold` selects the first (0) or the last (1). If the clock skips the time, the
    result is the moment of the jump.
    """
    moment = wall.replace(tzinfo=zone, fold=fold).astimezone(UTC)
    if moment.astimezone(zone).replace(tzinfo=None, fold=0) == wall.replace(fold=0):
        return moment
    # PEP 495: for a skipped time, fold 1 returns a time before the jump, and fold 0 one after it.
    before = wall.replace(tzinfo=zone, fold=1).astimezone(UTC)
    after = wall.replace(tzinfo=zone, fold=0).astimezone(UTC)
    return _find_clock_change(before, after, zone)


def coming_moment_of(wall: datetime, zone: tzinfo, at: datetime) -> datetime:
    """Convert a local time to UTC. If it occurs twice and the first has passed at `at`, use the second."""
    first = moment_of(wall, zone)
    return first if first > at else moment_of(wall, zone, fold=1)


def _find_clock_change(before: datetime, after: datetime, zone: tzinfo) -> datetime:
    offset = before.astimezone(zone).utcoffset()
    while after - before > timedelta(seconds=1):
        middle = before + (after - before) / 2
        if middle.astimezone(zone).utcoffset() == offset:
            before = middle
        else:
            after = middle
    return after.replace(microsecond=0)
