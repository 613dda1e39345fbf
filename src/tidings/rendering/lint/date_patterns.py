"""Finds date patterns with another meaning than their author expects, and suggests the right ones.

Letters mean what Unicode defines: https://unicode.org/reports/tr35/tr35-dates.html#Date_Field_Symbol_Table.
In other systems, the same letters have other meanings, so a pattern from there works but shows a wrong date.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby

from tidings.rendering.syntax.tags import STRING, TAGS, tag_contents

_FILTER = re.compile(
    rf"(?P<filter>\|\s*+(?:date|time|datetime)\s*+\(\s*+(?:format\s*+=\s*+)?)(?P<pattern>{STRING})", re.DOTALL
)
_NAMED = frozenset({"short", "medium", "long", "full"})
_PIECES = re.compile(r"'(?:[^']|'')*+(?:'|\Z)|[A-Za-z]++|[^A-Za-z']++")

_FIELDS = frozenset("GyYuQqMLwWdDFgEecabBhHKkmsSAzZOvVxX")
_IN_WORDS = frozenset("bcegilnoqrtu")
"""Letters that are combined with others in words, but hardly ever in a pattern."""
_HOURS = frozenset("HhKk")

# https://docs.python.org/3/library/datetime.html#format-codes
_STRFTIME = re.compile(r"%[-#]?([A-Za-z])")
_OF_STRFTIME = dict(
    re.findall(r"(\w)=(\w+)", "d=dd m=MM y=yy Y=y B=MMMM b=MMM A=EEEE a=EEE H=HH I=hh M=mm S=ss p=a Z=z z=xx")
)


@dataclass(frozen=True, slots=True)
class MistakenPattern:
    """A date `pattern` that is probably a mistake, with the reason (`why`) and a replacement (`instead`)."""

    pattern: str
    why: str
    instead: str

    @property
    def is_refused(self) -> bool:
        """Whether it prints the day of the year or the week's year by mistake, or swaps month and minute.

        Those look right at some times, so an author's test does not show the mistake.
        """
        return _list_confusable_fields(self.pattern) != _list_confusable_fields(self.instead)

    def describe(self) -> str:
        """The mistake and its correction, to follow "has" in a message."""
        return f"the date pattern {self.pattern}: {self.why}. Write {self.instead}"


def mistaken_patterns(source: str) -> Iterator[MistakenPattern]:
    """The mistaken patterns in the date filters of a source, each once."""
    patterns = (
        found["pattern"][1:-1] for _, code in tag_contents(source) for found in _FILTER.finditer(code)
    )
    for pattern in dict.fromkeys(patterns):
        if found := _check_date_pattern(pattern):
            yield found


def find_refused_pattern(source: str) -> tuple[int, MistakenPattern] | None:
    """The first date pattern of a source that cannot be published, after its line."""
    for begin, code in tag_contents(source):
        for found in _FILTER.finditer(code):
            mistaken = _check_date_pattern(found["pattern"][1:-1])
            if mistaken and mistaken.is_refused:
                return source.count("\n", 0, begin) + 1, mistaken
    return None


def fix_date_patterns(source: str) -> str:
    """Replace date patterns that are probably mistakes, such as `YYYY-MM-DD` with `yyyy-MM-dd`."""

    def fix_pattern(found: re.Match[str]) -> str:
        mistaken = _check_date_pattern(found["pattern"][1:-1])
        if mistaken is None:
            return found[0]
        quote = '"' if "'" in mistaken.instead else found["pattern"][0]
        return f"{found['filter']}{quote}{mistaken.instead}{quote}"

    return TAGS.sub(
        lambda tag: tag[0] if tag[0].startswith("{#") else _FILTER.sub(fix_pattern, tag[0]), source
    )


def _check_date_pattern(pattern: str) -> MistakenPattern | None:
    """Return the probable mistakes in a date pattern with a correction, or None if there are none."""
    if pattern in _NAMED or "\\" in pattern:
        return None
    if _STRFTIME.search(pattern):
        instead = _STRFTIME.sub(lambda found: _OF_STRFTIME.get(found[1], found[0]), pattern)
        return MistakenPattern(pattern, "codes with a % are not supported", instead)
    pieces = [run for piece in _PIECES.findall(pattern) for run in _split_fields(piece)]
    fields = [piece for piece in pieces if piece[0] in _FIELDS and not _is_word(piece)]
    reasons = list[str]()
    written = list[str]()
    at = 0
    for piece in pieces:
        why = ""
        instead = piece
        if _is_word(piece):
            why = f"{piece} is read as a part of the date, unless it is in quotes"
            instead = "d" if piece == "Do" else f"'{piece}'"  # how Moment.js counts days
        elif piece[0] in _FIELDS:
            why, instead = _suggest_field(fields, at)
            at += 1
        reasons += [why] if why else []
        written.append(instead)
    return MistakenPattern(pattern, "; ".join(dict.fromkeys(reasons)), "".join(written)) if reasons else None


def _list_confusable_fields(pattern: str) -> list[str]:
    """The letters that stand for the day of the year, the week's year, the month or the minute."""
    fields = (piece for piece in _PIECES.findall(pattern) if not piece.startswith("'"))
    return [letter for piece in fields for letter in piece if letter in "DYMm"]


def _split_fields(piece: str) -> list[str]:
    """Split a pattern into its fields: `yyyyMMdd` has three. Words, quoted text and signs stay whole."""
    if _is_word(piece) or not piece[0].isalpha():
        return [piece]
    return ["".join(run) for _, run in groupby(piece)]


def _is_word(piece: str) -> bool:
    """Whether letters are text without quotation marks, such as `de` and `Uhr`."""
    return piece.isalpha() and len(set(piece)) > 1 and not _IN_WORDS.isdisjoint(piece)


def _suggest_field(fields: Sequence[str], at: int) -> tuple[str, str]:
    """Return why a date field is probably wrong, and its correction. The reason is empty if it is right."""
    field = fields[at]
    letters = [each[0] for each in fields]
    letter = field[0]
    length = len(field)
    before = letters[at - 1] if at else ""
    beside = {before, *letters[at + 1 : at + 2]}
    why = ""
    meant = field
    match letter:
        case "Y" if "w" not in letters:
            why = f"{field} is the year that the week belongs to, not the date"
            meant = "y" * length
        case "D" if field == "DD" or fields == ["D"] or not set("MLmdE").isdisjoint(letters):
            why = f"{field} is the day of the year"
            meant = "d" * min(length, 2)
        case "d" if length > 2:  # noqa: PLR2004 - a day has two digits
            why = f"{field} is not a weekday"
            meant = "EEE" if length == 3 else "EEEE"  # noqa: PLR2004 - the short form
        case "m" if before not in _HOURS and "s" not in beside and not beside.isdisjoint("dDyYE"):
            why = f"{field} is the minute"
            meant = "M" * length
        case "M" if before in _HOURS:
            why = f"{field} is the month"
            meant = "m" * length
        case "S" if before in {"m", "M"}:
            why = f"{field} is a fraction of a second"
            meant = "s" * length
        case "A" if not _HOURS.isdisjoint(letters):
            why = f"{field} is the millisecond of the day"
            meant = "a"
        case "h" | "K" if {"a", "b", "B", "A"}.isdisjoint(letters):
            why = f"{field} counts to 12 and does not say which half of the day"
            meant = "H" * length
    return why, meant
