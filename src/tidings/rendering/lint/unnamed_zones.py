"""Finds times of day that are shown without telling the reader which time zone they are in."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from tidings.rendering.syntax.expressions import Path, VariableUse
from tidings.rendering.syntax.tags import STRING, tag_contents

_ZONE: Final = "recipient_time_zone"
_FILTER: Final = re.compile(
    rf"\|\s*+(?P<name>date|time|datetime)\s*+\(\s*+(?:(?:format\s*+=\s*+)?(?P<format>{STRING})\s*+,\s*+)?"
    rf"(?:zone\s*+=\s*+)?{_ZONE}\s*+\)",
    re.DOTALL,
)
_QUOTED: Final = re.compile(r"'[^']*+'")
_ZONE_FIELD: Final = re.compile(r"[zZOvVxX]")
_UTC: Final = re.compile(r"\b(?:UTC|GMT)\b")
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


def find_unzoned_times(uses: Iterable[VariableUse], sources: Iterable[str]) -> list[Path]:
    """The sorted variables whose hour is shown at their own UTC offset, unless the template names a zone."""
    formats = [(use.path, use.unzoned_format) for use in uses if use.unzoned_format]
    if any(_shows_zone(format_) for _, format_ in formats) or any(map(_UTC.search, sources)):
        return []
    return sorted({path for path, format_ in formats if _shows_clock(format_)})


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
