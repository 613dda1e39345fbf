"""Finds times of day for which the author has chosen no time zone, or does not name it to the reader."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from tidings.rendering.syntax.expressions import ExpressionReader
from tidings.rendering.syntax.tags import STRING, tag_contents

_ZONE: Final = "recipient_time_zone"
_FILTER: Final = re.compile(
    rf"\|\s*+(?P<name>date|time|datetime)\s*+\(\s*+(?:(?:format\s*+=\s*+)?(?P<format>{STRING})\s*+,\s*+)?"
    rf"(?:zone\s*+=\s*+)?{_ZONE}\s*+\)",
    re.DOTALL,
)
_QUOTED: Final = re.compile(r"'[^']*+'")
_ZONE_FIELD: Final = re.compile(r"[zZOvVxX]")
_HOUR: Final = re.compile(r"[HhKk]")
_CLOCK: Final = re.compile(r"[HhKk].{0,20}[ma]")
"""An hour alone is left out, because templates use it to choose a greeting."""


def line_of_unnamed_zone(source: str, beside: Iterable[str]) -> int | None:
    """The first line that prints a time of day in the recipient's zone, unless the message names the zone.

    `beside` are all sources of the message, such as an email's subject, its bodies and its partials.
    """
    if _ZONE not in source:
        return None
    for begin, code in tag_contents(source):
        if source.startswith("{{", begin) and any(map(_shows_clock, _clock_formats_in(code))):
            return None if any(map(_may_name_zone, beside)) else source.count("\n", 0, begin) + 1
    return None


def line_of_unzoned_time(source: str) -> int | None:
    """The first line whose filter `time` or `datetime` shows an hour, and has no argument for the zone."""
    for begin, code in tag_contents(source):
        if "time" in code and _has_unzoned_time(ExpressionReader(code, {})):
            return source.count("\n", 0, begin) + 1
    return None


def _has_unzoned_time(reader: ExpressionReader) -> bool:
    while token := reader.next():
        if token != "|" or reader.peek() not in {"time", "datetime"}:  # noqa: S105 - a token of the syntax
            continue
        reader.next()
        if reader.peek() != "(":
            return True
        reader.next()
        arguments = reader.read_arguments()
        given = arguments.get("format", arguments.get(0))
        if not arguments.keys() & {"zone", 1} and _may_show_hour(given.literal if given else None):
            return True
    return False


def _may_show_hour(format_: object) -> bool:
    if not isinstance(format_, str) or format_ in {"short", "medium", "long", "full"}:
        return True
    return _HOUR.search(_QUOTED.sub("", format_)) is not None


def _may_name_zone(source: str) -> bool:
    """Whether a source has a format with the zone, or prints, tests or replaces the zone itself."""
    return any(
        _ZONE in _FILTER.sub("", code) or any(map(_shows_zone, _clock_formats_in(code)))
        for _, code in tag_contents(source)
    )


def _clock_formats_in(code: str) -> Iterator[str]:
    """The formats of a tag's `time` and `datetime` in the recipient's zone. No default names a zone."""
    for call in _FILTER.finditer(code):
        if call["name"] != "date":
            yield call["format"][1:-1] if call["format"] else "short"


def _shows_clock(format_: str) -> bool:
    return format_ in {"short", "medium"} or _CLOCK.search(_QUOTED.sub("", format_)) is not None


def _shows_zone(format_: str) -> bool:
    return format_ in {"long", "full"} or _ZONE_FIELD.search(_QUOTED.sub("", format_)) is not None
