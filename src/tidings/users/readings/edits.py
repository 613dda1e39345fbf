"""Reads the new text of an imported attribute as the same kind as the text that it replaces."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from tidings.contracts.readings import ColumnKind, DateOrder, DecimalMark, Reading
from tidings.users.readings.dates import date_of, date_since_1970
from tidings.users.readings.numbers import number_of
from tidings.users.readings.words import boolean_of, is_always_nothing, is_nothing, tags_of

# A Unix time is also a number, and the number `1` can also be true.
_KINDS = (ColumnKind.TAGS, ColumnKind.DATE, ColumnKind.NUMBER, ColumnKind.BOOLEAN)


def read_edits(stored: Mapping[str, Reading | None], attributes: Mapping[str, Any]) -> dict[str, Reading]:
    """The readings for those `attributes` that have a kind in the `stored` readings, and get a new text.

    Other values than texts need none, because JSON gives them a kind.
    """
    return {
        name: _read_as(kind, text, old)
        for name, old in stored.items()
        if old
        and isinstance(text := attributes.get(name), str)
        and text != old["cell"]
        and (kind := _kind_of(old))
    }


def find_unreadable(readings: Mapping[str, Reading]) -> Iterator[tuple[str, ColumnKind]]:
    """The attributes among the results of `read_edits` whose text is not of their kind."""
    for name, reading in readings.items():
        if reading["cell"] and "kind" in reading and "nothing" not in reading:
            yield name, reading["kind"]


def _kind_of(reading: Reading) -> ColumnKind | None:
    if "kind" in reading:
        return ColumnKind(reading["kind"])
    return next((kind for kind in _KINDS if kind in reading), None)


def _read_as(kind: ColumnKind, text: str, old: Reading) -> Reading:
    if not text:
        return Reading(cell=text, kind=kind)
    if (is_always_nothing if kind is ColumnKind.TAGS else is_nothing)(text):
        return Reading(cell=text, nothing=True, kind=kind)
    if kind is ColumnKind.TAGS:
        return Reading(cell=text, tags=tags_of(text))
    reading = Reading(cell=text)
    if kind is ColumnKind.DATE and (day := date_since_1970(text) or _read_date(text, old)):
        reading["date"] = day
    is_number = kind is ColumnKind.NUMBER or ("date" in reading and "number" in old)
    if is_number and (number := _read_number(text, old)) is not None:
        reading["number"] = number
    if (kind is ColumnKind.BOOLEAN or "boolean" in old) and (boolean := boolean_of(text)) is not None:
        reading["boolean"] = boolean
    if len(reading) == 1:
        reading["kind"] = kind
    return reading


def _read_date(text: str, old: Reading) -> str | None:
    orders = [one for one in DateOrder if date_of(old["cell"], one) == old.get("date")]
    return _find_unambiguous_date(date_of(text, one) for one in orders) or _find_unambiguous_date(
        date_of(text, one) for one in DateOrder
    )


def _read_number(text: str, old: Reading) -> int | float | None:
    found = {mark: number for mark in DecimalMark if (number := number_of(text, mark)) is not None}
    if len(set(found.values())) <= 1:
        return next(iter(found.values()), None)
    marks = [one for one in DecimalMark if number_of(old["cell"], one) == old.get("number")]
    if "." in text:
        # Programs write decimals in this way, so `2.125` never becomes 2125.
        return None if marks == [DecimalMark.COMMA] else found[DecimalMark.POINT]
    return found[marks[0]] if len(marks) == 1 else None


def _find_unambiguous_date(days: Iterable[str | None]) -> str | None:
    """The date on which all orders agree that can read a text."""
    found = set(days) - {None}
    return found.pop() if len(found) == 1 else None
