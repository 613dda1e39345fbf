"""Finds times of day that are shown in `recipient_time_zone`, without telling the reader which zone it is."""

import re
from collections.abc import Iterable
from typing import Final

from tidings.rendering.syntax.tags import STRING, tag_contents

_ZONE: Final = "recipient_time_zone"
_FILTER: Final = re.compile(
    rf"\|\s*+(?P<name>date|time|datetime)\s*+\(\s*+(?:(?:format\s*+=\s*+)?(?P<format>{STRING})\s*+,\s*+)?"
    rf"(?:zone\s*+=\s*+)?{_ZONE}\s*+\)",
    re.DOTALL,
)
_QUOTED: Final = re.compile(r"'[^']*+'")
_ZONE_FIELD: Final = re.compile(r"[zZOvVxX]")
_CLOCK: Final = re.compile(r"[HhKk].{0,20}[ma]")
"""An hour alone is left out, because templates use it to choose a greeting."""


def line_of_unnamed_zone(source: str, beside: Iterable[str]) -> int | None:
    """The first line that prints a time of day in the recipient's zone, unless the message names the zone.

    `beside` are all sources of the message, such as an email's subject, its bodies and its partials.
    """
    if _ZONE not in source:
        return None
    for begin, code in tag_contents(source):
        if source.startswith("{{", begin) and any(map(_shows_clock, _FILTER.finditer(code))):
            return None if any(map(_may_name_zone, beside)) else source.count("\n", 0, begin) + 1
    return None


def _may_name_zone(source: str) -> bool:
    """Whether a source has a format with the zone, or prints, tests or replaces the zone itself."""
    return any(
        _ZONE in _FILTER.sub("", code) or any(map(_shows_zone, _FILTER.finditer(code)))
        for _, code in tag_contents(source)
    )


def _shows_clock(call: re.Match[str]) -> bool:
    format_ = _format_of(call)
    return call["name"] != "date" and (format_ in {"short", "medium"} or _CLOCK.search(format_) is not None)


def _shows_zone(call: re.Match[str]) -> bool:
    format_ = _format_of(call)
    return call["name"] != "date" and (format_ in {"long", "full"} or _ZONE_FIELD.search(format_) is not None)


def _format_of(call: re.Match[str]) -> str:
    """The format of a filter's call, without its quoted text. No filter's default format names a zone."""
    return _QUOTED.sub("", call["format"][1:-1]) if call["format"] else "short"
