"""Differences between texts: removed and added lines, and the words that changed in a line."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

from tidings.console.layout.words import OTHERS
from tidings.console.templates.fields import Fields
from tidings.console.templates.languages import language_name
from tidings.contracts.templates import FieldDifference

MAX_LINES: Final = 500
"""How many lines of one field a page shows."""
AROUND: Final = 2
"""Unchanged lines before and after a change."""
_NAMES: Final = {
    "default_locale": "Default language",
    "category": "Category",
    "when_ambiguous": "If delivery cannot be confirmed",
    "channels": "Channels",
    "fallback": "Fallback",
    "fallback_after": "Seconds before the fallback",
    "fallback_unless": "Condition of the fallback",
    "expires_after": "Expires after",
    "expires_unit": "Unit of the expiry",
    "schema": "Variable schema",
    "sample": "Sample values",
    "source": "email",
    "html": "email",
    "mjml": "email",
    "markdown": "email",
    "preheader": "preview text",
    "text": "plain text",
    "form": "format",
    "new_locale": "Language",
    "more": "other fields",
}
_PATH = re.compile(r"(?:content\.)?([\w-]+)\.([a-z]+)\.(.+)")


@dataclass(frozen=True, slots=True)
class ChangedLine:
    """A line: `sign` is `-`, `+`, a space for an unchanged line, or `@` for lines that are left out.

    `changed` are the words that differ from the line on the other side.
    """

    sign: str
    before: str
    changed: str = ""
    after: str = ""


@dataclass(frozen=True, slots=True)
class FieldChange:
    """One field: its name for people, its lines, and the number of further lines."""

    name: str
    lines: Sequence[ChangedLine]
    more: int = 0


def changes_in(fields: Sequence[FieldDifference]) -> list[FieldChange]:
    """Each changed field, from unified diffs."""
    return [_build_field_change(one.field, one.diff.split("\n")) for one in fields]


def changes_between(names: Sequence[str], old: Fields, new: Fields) -> list[FieldChange]:
    """The differences of some fields, each as one change from the first to the last line that differs.

    Its time only depends on their length, unlike that of a real diff.
    """
    return [
        _build_field_change(name, list(_build_diff(old.get(name, ""), new.get(name, "")))) for name in names
    ]


def name_of(field: str) -> str:
    """The name of a field for people: `en.email.subject` is "English: subject"."""
    found = _PATH.fullmatch(field)
    if found is None:
        kind, _, rest = field.partition(".")
        return f"Partial {rest}" if kind == "partials" else _NAMES.get(field, field)
    locale, channel, part = found.groups()
    label = _NAMES.get(part, part.replace("_", " "))
    return f"{language_name(locale)}: {f'{channel} ' if channel in OTHERS else ''}{label}"


def _build_field_change(field: str, diff: Sequence[str]) -> FieldChange:
    lines = list(islice(_parse_diff(diff), MAX_LINES))
    return FieldChange(name_of(field), lines, max(0, len(diff) - MAX_LINES))


def _parse_diff(diff: Sequence[str]) -> Iterator[ChangedLine]:
    """If lines were replaced by as many others, compare them word by word."""
    start = 0
    while start < len(diff):
        line = diff[start]
        gone = _count_consecutive_lines(diff, start, "-")
        come = _count_consecutive_lines(diff, start + gone, "+") if gone else 0
        if gone and gone == come:
            pairs = [
                _mark_changed_words(diff[start + one][1:], diff[start + gone + one][1:])
                for one in range(min(gone, MAX_LINES))
            ]
            yield from (old for old, _ in pairs)
            yield from (new for _, new in pairs)
            start += gone + come
            continue
        if not line.startswith("@@") or start:  # nothing is left out before the first line
            yield ChangedLine(line[:1] or " ", "" if line.startswith("@@") else line[1:])
        start += 1


def _count_consecutive_lines(diff: Sequence[str], start: int, sign: str) -> int:
    return next((end for end in range(start, len(diff)) if not diff[end].startswith(sign)), len(diff)) - start


def _mark_changed_words(old: str, new: str) -> tuple[ChangedLine, ChangedLine]:
    start = _trim_to_word_boundary(old, _measure_common_prefix(old, new))
    end = _trim_to_word_boundary(old[::-1], _measure_common_prefix(old[start:][::-1], new[start:][::-1]))
    first, second = (
        ChangedLine(sign, text[:start], text[start : len(text) - end], text[len(text) - end :])
        for sign, text in (("-", old), ("+", new))
    )
    return first, second


def _trim_to_word_boundary(text: str, end: int) -> int:
    """The common beginning or end of two lines, up to a word boundary."""
    while 0 < end < len(text) and text[end - 1].isalnum():
        end -= 1
    return end


def _measure_common_prefix(one: Sequence[str], other: Sequence[str]) -> int:
    """The length of the common beginning."""
    pairs = enumerate(zip(one, other, strict=False))
    return next((place for place, (left, right) in pairs if left != right), min(len(one), len(other)))


def _build_diff(old: str, new: str) -> Iterator[str]:
    before = old.split("\n") if old else []
    after = new.split("\n") if new else []
    start = _measure_common_prefix(before, after)
    end = _measure_common_prefix(before[start:][::-1], after[start:][::-1])
    yield from (f" {line}" for line in before[max(0, start - AROUND) : start])
    yield from (f"-{line}" for line in before[start : len(before) - end])
    yield from (f"+{line}" for line in after[start : len(after) - end])
    yield from (f" {line}" for line in before[len(before) - end :][:AROUND])
