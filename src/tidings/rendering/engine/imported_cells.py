"""Imported cells, which print as their text and carry their reading wherever a template passes them.

The engine makes a plain text of every `str`, but keeps other objects. It asks them for their truth and their
items. For all other uses, `operators` lets `meaning` decide.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.readings import READINGS, Reading


class Cell:
    """An imported cell with its reading."""

    __slots__ = ("_text", "reading")

    def __init__(self, text: str, reading: Reading) -> None:
        self._text = text
        self.reading = reading

    def __str__(self) -> str:
        return self._text

    def __repr__(self) -> str:
        return repr(self._text)

    def __bool__(self) -> bool:
        return bool(cell_value(self))

    def __iter__(self) -> Iterator[str]:
        return iter(cell_items(self))

    def __getitem__(self, at: int) -> str:
        return cell_items(self)[at]


def cell_value(cell: Cell) -> object:
    """The number, boolean, date or tags that a cell means; None if it means nothing."""
    reading: Mapping[str, object] = cell.reading
    return next((reading[key] for key in ("number", "boolean", "date", "tags") if key in reading), None)


def cell_items(cell: Cell) -> Sequence[str]:
    """The tags of a cell. Other cells have the characters of their text, unless they mean nothing."""
    return "" if cell_value(cell) is None else cell.reading.get("tags", str(cell))


def imported_cells(variables: Mapping[str, Any]) -> dict[str, Cell]:
    """The details of `person` that have a reading."""
    person = variables.get(PERSON)
    if not isinstance(person, dict) or READINGS not in person:
        return {}
    try:
        readings = msgspec.convert(person[READINGS], dict[str, Reading])
    except msgspec.ValidationError:
        return {}
    return {name: Cell(person[name], one) for name, one in readings.items() if type(person.get(name)) is str}


def without_readings(variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """The variables as the author of a template knows them."""
    person = variables.get(PERSON)
    if not isinstance(person, dict) or READINGS not in person:
        return variables
    return {**variables, PERSON: {name: value for name, value in person.items() if name != READINGS}}
