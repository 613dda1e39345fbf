"""Imported cells, which print as their text and keep their parsed value wherever a template passes them.

The engine makes a plain text of every `str`, but keeps other objects. It asks them for their truth and their
items. For all other uses, `operators` inserts the filters of `coercion`.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.readings import READINGS, Reading


class Cell:
    """An imported spreadsheet cell.

    It prints as its text; `reading` is its parsed value, such as a number.
    """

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
    """The parsed value of an imported spreadsheet cell: a number, boolean, date, list of strings or None."""
    reading: Mapping[str, object] = cell.reading
    return next((reading[key] for key in ("number", "boolean", "date", "tags") if key in reading), None)


def cell_items(cell: Cell) -> Sequence[str]:
    """The items that a template gets when it loops over or indexes an imported spreadsheet cell.

    A cell that was parsed as a list gives its entries. Other cells give their characters, as any string does.
    A cell without a parsed value gives nothing.
    """
    return "" if cell_value(cell) is None else cell.reading.get("tags", str(cell))


def imported_cells(variables: Mapping[str, Any]) -> dict[str, Cell]:
    """Wrap each field of `person` that an import has parsed, for example as a number, in a `Cell`."""
    person = variables.get(PERSON)
    if not isinstance(person, dict) or READINGS not in person:
        return {}
    try:
        readings = msgspec.convert(person[READINGS], dict[str, Reading])
    except msgspec.ValidationError:
        return {}
    return {name: Cell(person[name], one) for name, one in readings.items() if type(person.get(name)) is str}


def without_readings(variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """Remove the parsed values of imported cells from `person`, because authors must not see that field."""
    person = variables.get(PERSON)
    if not isinstance(person, dict) or READINGS not in person:
        return variables
    return {**variables, PERSON: {name: value for name, value in person.items() if name != READINGS}}
