"""Writes dates and times for one reader: the day is theirs, and an hour that is not theirs has its zone."""

import re
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from functools import lru_cache
from threading import Lock
from typing import Final, NamedTuple
from zoneinfo import ZoneInfo

from babel import Locale
from babel.dates import format_date, format_datetime, format_time
from cachetools import LRUCache, cached

from tidings.kit.formats.time_suffixes import split_zone_suffix
from tidings.rendering.engine.babel_locales import babel_locale
from tidings.rendering.engine.quoting import short_repr

RECIPIENT_ZONE: Final = "recipient_time_zone"
NAMED_FORMATS: Final = frozenset({"short", "medium", "long", "full"})
_OMITTED = sentinel("_OMITTED")
_FORMATTERS: dict[str, Callable[..., str]] = {
    "date": format_date,
    "time": format_time,
    "datetime": format_datetime,
}
_HOUR = re.compile(r"[HhKk]")
_ZONE_FIELD = re.compile(r"[zZOvVxX]")
_FOR_PROGRAMS = re.compile(r"\A[HhKkms]++\Z|(?:'T'|d)H")
"""Bare digits, with which templates calculate, and the formats of ISO 8601, which they put into links."""
_QUOTED_OR_SHORT_OFFSET = re.compile(r"('[^']*+')|(?<!O)O(?!O)")
_QUOTED = re.compile(r"'[^']*+'")
_NAMED_STANDARD_OFFSETS = {
    **dict.fromkeys(("Europe/Dublin", "Eire", "Africa/Casablanca", "Africa/El_Aaiun"), timedelta()),
    **dict.fromkeys(("America/Coyhaique", "America/Punta_Arenas"), timedelta(hours=-4)),
}
"""The offset that Babel's name for a standard time means, where the zone's rules have another standard."""
_DATE_OF_ZONE_NAMES = datetime(2026, 1, 1, tzinfo=UTC)
"""Babel's names fit the standard times that zones had on this date."""
_SECONDS = re.compile(r"-?[0-9]{9,10}(?:\.[0-9]+)?")
"""Seconds since 1970 as text, from 1973 to 2286. Eight digits are a date."""
_YEAR_10000 = 253_402_300_800
"""The first second that Python cannot show as a date."""
_YEAR_2286 = 10**10
"""More seconds than this, before or after 1970, are milliseconds."""


class _Moment(NamedTuple):
    """A value as it was given. If it has no offset, `at` is in UTC. A date alone is at midnight."""

    at: datetime
    has_offset: bool = True
    has_time: bool = True


class _Format(NamedTuple):
    """What a format shows. `is_clock`: it shows a time of day to a person."""

    has_hour: bool
    has_zone: bool
    is_clock: bool


class _Written(NamedTuple):
    """The result of a filter, and the time `at` which it shows.

    `is_day`: it is a day for which the author chose no zone. `is_clock`: it has the time of day.
    `zone_names` are those of a zone that the reader has to be told, beginning with the label to add.
    """

    text: str
    at: datetime | None = None
    is_day: bool = False
    is_clock: bool = False
    zone_names: tuple[str, ...] = ()


class TimeWriter:
    """Writes the dates and times of one message.

    Authors often print the day, the hour and the zone of a time with separate filters, which have to agree.
    So the writer remembers what it has written. If `revise` finds a conflict, render the field again. If
    `has_stale_day` does, render all fields again.
    """

    def __init__(self) -> None:
        self._tag = "en"
        self._reader_zone: str | None = None
        self._is_strict = False
        self._adds_zones = True
        self._days: dict[object, datetime] = {}
        """For each value whose day was shown without a zone, the first time that had that day."""
        self._clocks: dict[object, datetime] = {}
        """For each value that was shown with its hour, the first form in which it was shown."""
        self._labels: dict[tuple[str, ...], int] = {}
        """How often the label of a zone was added, by the zone's names."""
        self._named_by_author: set[str] = set()

    def begin_message(self) -> None:
        """Forget the previous message."""
        self._days.clear()
        self._clocks.clear()

    def begin_field(self, tag: str, reader_zone: str | None, *, strict: bool, for_program: bool) -> None:
        """Forget the previous field. `tag` is the locale. The reader's time zone is None if it is not known.

        `strict` refuses values that can be printed, but not rightly. `for_program`: no zone is added.
        """
        self._tag = tag
        self._reader_zone = reader_zone
        self._is_strict = strict
        self._adds_zones = not for_program
        if self._labels:
            self._labels.clear()
            self._named_by_author.clear()

    def revise(self, text: str) -> bool:
        """Whether the field's `text` names a zone twice. Its next rendering then does not."""
        for names, added in self._labels.items():
            if _has_own_name(text, names, added):
                self._named_by_author.add(names[0])
        return bool(self._named_by_author)

    def has_stale_day(self) -> bool:
        """Whether a day was written before its hour, and does not belong to it. From now on, it does."""
        return bool(self._days) and any(
            self._clocks.get(one, at).day != at.day for one, at in self._days.items()
        )

    def show(
        self,
        name: str,
        value: object,
        /,
        format: str | _OMITTED = _OMITTED,  # noqa: A002 - the filter's argument is named so
        zone: str | _OMITTED | None = _OMITTED,
    ) -> str:
        """Run the filter `name`. The zone None keeps the offset that the value has."""
        if isinstance(value, bool) or not isinstance(value, (str, int, float)):
            raise ValueError(f"{short_repr(value)} is neither an ISO 8601 string nor seconds since 1970")  # noqa: TRY004 - a value that does not fit; TypeError is a filter used wrongly
        pattern = ("short" if name == "time" else "medium") if format is _OMITTED else format
        clock = self._clocks.get(value)
        text, at, is_day, is_clock, names = _write_time(
            name, value, pattern, zone, self._tag, self._reader_zone, clock and clock.tzinfo, self._is_strict
        )
        if at and is_day:
            self._days.setdefault(value, at)
        elif at and is_clock:
            self._clocks.setdefault(value, at)
        if not names or not self._adds_zones or names[0] in self._named_by_author:
            return text
        self._labels[names] = self._labels.get(names, 0) + 1
        return f"{text} {names[0]}"


@lru_cache(maxsize=768)  # an email shows each time in its HTML and in its text
def _write_time(  # noqa: PLR0917 - the key of the cache
    name: str,
    value: str | float,
    pattern: str,
    zone: str | _OMITTED | None,
    tag: str,
    reader_zone: str | None,
    clock_zone: tzinfo | None,
    strict: bool,  # noqa: FBT001 - a keyword would slow the cache down
) -> _Written:
    """The result of the filter `name`. `clock_zone` is the zone in which the value's hour has been shown."""
    locale = babel_locale(tag)
    shows = _read_format(name, pattern)
    can_be_foreign = shows.is_clock and not shows.has_zone
    if name == "time" and (clock := _parse_time_of_day(value)):
        text = _format_time(name, clock.replace(tzinfo=clock.tzinfo or UTC), pattern, locale)
        return _Written(text, zone_names=_name_zone(clock, locale) if can_be_foreign and clock.tzinfo else ())
    moment = _parse_moment(value)
    if strict:
        _check_meaning(value, moment, shows, keeps_offset=zone is None)
    if zone is _OMITTED and name != "time" and not shows.has_hour:
        at = moment.at.astimezone(clock_zone) if clock_zone else _convert_for_reader(moment, reader_zone)
        return _Written(_format_time(name, at, pattern, locale), at, is_day=True)
    chosen = None if zone is None or zone is _OMITTED else _load_time_zone(zone)
    if not moment.has_time:
        return _Written(_format_time(name, moment.at, pattern, locale))
    at = moment.at.astimezone(chosen) if chosen else moment.at
    is_foreign = can_be_foreign and (moment.has_offset or chosen) and _is_foreign(at, chosen, reader_zone)
    names = _name_zone(at, locale) if is_foreign else ()
    return _Written(_format_time(name, at, pattern, locale), at, is_clock=shows.is_clock, zone_names=names)


def _convert_for_reader(moment: _Moment, reader_zone: str | None) -> datetime:
    """A time in UTC on the reader's clock. Other offsets are local, and midnight is a program's date."""
    at = moment.at
    if reader_zone and moment.has_offset and at.tzinfo is UTC and at.time() != time():
        with suppress(OverflowError):  # the end of the year 9999 stands for "never"
            return at.astimezone(_load_time_zone(reader_zone))
    return at


def _is_foreign(at: datetime, chosen: ZoneInfo | None, reader_zone: str | None) -> bool:
    """Whether the reader's clock shows another hour. If that is not known, the author's choice counts."""
    if reader_zone is None:
        return chosen is None
    try:
        return at.utcoffset() != at.astimezone(_load_time_zone(reader_zone)).utcoffset()
    except OverflowError:
        return True


@lru_cache(maxsize=512)
def _read_format(name: str, pattern: str) -> _Format:
    if name == "date":
        return _Format(has_hour=False, has_zone=False, is_clock=False)
    if pattern in NAMED_FORMATS:
        return _Format(has_hour=True, has_zone=pattern in {"long", "full"}, is_clock=True)
    fields = _QUOTED.sub("", pattern)
    has_hour = _HOUR.search(fields) is not None
    has_zone = _ZONE_FIELD.search(fields) is not None
    return _Format(has_hour, has_zone, is_clock=has_hour and not _FOR_PROGRAMS.search(pattern))


def may_show_hour(pattern: object) -> bool:
    """Whether `time` or `datetime` shows an hour with this format, which is not known unless it is a text."""
    return not isinstance(pattern, str) or _read_format("time", pattern).has_hour


def _has_own_name(text: str, names: tuple[str, ...], added: int) -> bool:
    """Whether a text names a zone, other than by the labels that were `added`."""
    label = names[0]
    for name in names:
        if name != label and name in text:
            return True
    if text.count(label) <= added:
        return False
    # The label can be a part of a word, or of the label of another offset.
    return len(re.findall(rf"(?<![A-Za-z]){re.escape(label)}(?![A-Za-z\d]|[+:-]\d)", text)) > added


@cached(LRUCache(512), key=lambda at, locale: (at.tzinfo, at.utcoffset(), at.dst(), locale), lock=Lock())
def _name_zone(at: datetime | time, locale: Locale) -> tuple[str, ...]:
    """The label of a time's zone, and its names in patterns.

    The label is the zone's short name if the language has one, otherwise its offset, such as UTC+5:30.
    """
    short = _format_time("time", at, "z", locale)
    long = _format_time("time", at, "zzzz", locale)
    if isinstance(at.tzinfo, ZoneInfo) and at.tzinfo.key != "UTC" and not short.startswith(("+", "-")):
        return short, long
    offset = at.utcoffset() or timedelta()
    hours, minutes = divmod(abs(offset) // timedelta(minutes=1), 60)
    sign = "-" if offset < timedelta() else "+"
    return f"UTC{sign}{hours}:{minutes:02}".removesuffix(":00").removesuffix("+0"), short, long


def _format_time(name: str, at: datetime | time, pattern: str, locale: Locale) -> str:
    shown = at if name == "date" else at.replace(tzinfo=_ZoneLabel(at))
    return _FORMATTERS[name](shown, _for_babel(pattern), locale=locale)


class _ZoneLabel(tzinfo):
    """A stand-in for the zone of one time, from which Babel prints the right name.

    Never convert a time with it, because it only knows the offset of that time.
    """

    def __init__(self, moment: datetime | time) -> None:
        self.key = getattr(moment.tzinfo, "key", None)
        self._moment = moment

    def utcoffset(self, _: datetime | None, /) -> timedelta:
        return self._moment.utcoffset() or timedelta()

    def dst(self, _: datetime | None, /) -> timedelta | None:
        if self.key in _NAMED_STANDARD_OFFSETS:
            return self.utcoffset(None) - _NAMED_STANDARD_OFFSETS[self.key]
        return _find_lasting_summer_time(self._moment) or self._moment.dst()

    def tzname(self, _: datetime | None, /) -> str | None:
        return self._moment.tzname()


def _find_lasting_summer_time(moment: datetime | time) -> timedelta:
    """How far a time is ahead of the standard time that Babel names; zero if it is not ahead.

    Vancouver has stayed on its summer time since 2026. Newer rules call that its standard time, but Babel's
    "Pacific Standard Time" would be wrong by an hour.
    """
    if not isinstance(moment, datetime) or moment < _DATE_OF_ZONE_NAMES:
        return timedelta()
    earlier = _DATE_OF_ZONE_NAMES.astimezone(moment.tzinfo)
    standard = (earlier.utcoffset() or timedelta()) - (earlier.dst() or timedelta())
    return max((moment.utcoffset() or timedelta()) - standard, timedelta())


@lru_cache(maxsize=512)
def _for_babel(pattern: str) -> str:
    """The date pattern with `OOOO` in place of `O`, for which Babel prints "None".

    Raises:
        ValueError: it has `ddd`, the weekday of other libraries, for which Babel prints "004".
    """
    if "ddd" in _QUOTED.sub(" ", pattern):
        raise ValueError("a day is d or dd. For the weekday, write EEE or EEEE")
    return _QUOTED_OR_SHORT_OFFSET.sub(lambda found: found[1] or "OOOO", pattern)


def _parse_moment(value: str | float) -> _Moment:
    """Parse an ISO 8601 or Unix time."""
    if _is_too_large_for_seconds(value):
        raise _build_milliseconds_error(value)
    if not isinstance(value, str) or _SECONDS.fullmatch(value):
        return _Moment(datetime.fromtimestamp(float(value), UTC))
    if len(value) <= len("2026-01-31"):
        day = _parse_iso(date.fromisoformat, value)
        return _Moment(datetime.combine(day, time(), tzinfo=UTC), has_offset=False, has_time=False)
    at = _parse_iso(_parse_with_zone_suffix, value)
    return _Moment(at) if at.tzinfo else _Moment(at.replace(tzinfo=UTC), has_offset=False)


def _parse_with_zone_suffix(value: str) -> datetime:
    """Parse a time, and give it the zone of its suffix unless that contradicts its offset."""
    written, zone = split_zone_suffix(value)
    at = datetime.fromisoformat(written)
    if zone is None or zone == "UTC":
        return at
    with suppress(ValueError):  # the suffix can be an offset, or a zone of newer rules
        local = at.astimezone(_load_time_zone(zone))
        if written.endswith("Z") or local.utcoffset() == at.utcoffset():
            return local
    return at


def _check_meaning(value: object, moment: _Moment, shows: _Format, *, keeps_offset: bool) -> None:
    """Raise a `ValueError` if a value would be printed as something that its sender did not mean."""
    if moment.at.year == 1:
        raise ValueError(f"{short_repr(value)} is an unset time. Send null instead")
    if isinstance(value, int | float) and abs(value) >= _YEAR_2286:
        raise _build_milliseconds_error(value)
    if shows.has_hour and not moment.has_time:
        raise ValueError(f"{short_repr(value)} has no time of day. Send one, or use `date`")
    if shows.has_zone and keeps_offset and not moment.has_offset:
        raise ValueError(f"{short_repr(value)} has no UTC offset to show. Add one")


def _build_milliseconds_error(value: object) -> ValueError:
    return ValueError(f"{short_repr(value)} is too large for seconds. Divide milliseconds by 1000")


def _is_too_large_for_seconds(value: float | str) -> bool:
    if isinstance(value, str):  # Python would read a date from the start of such digits
        return value.isdecimal() and len(value) > len("20260131") and not _SECONDS.fullmatch(value)
    return value >= _YEAR_10000


def _parse_time_of_day(value: object) -> time | None:
    """A time of day without a date, such as 18:30."""
    if not isinstance(value, str) or not re.match(r"\d\d:\d\d", value):
        return None
    return _parse_iso(time.fromisoformat, value)


def _parse_iso[T](parse: Callable[[str], T], value: str) -> T:
    try:
        return parse(value)
    except ValueError:
        raise ValueError(f"{short_repr(value)} is not an ISO 8601 date or time") from None


def _load_time_zone(name: str) -> ZoneInfo:
    try:
        return ZoneInfo(name)
    except ValueError, LookupError, OSError:
        raise ValueError(f"the time zone {short_repr(name)} does not exist") from None
