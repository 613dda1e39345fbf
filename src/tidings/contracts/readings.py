"""Readings: what the imported cells of a spreadsheet mean. The cells themselves are stored unchanged."""

from enum import StrEnum
from typing import Final, TypedDict

FIRST_NAME: Final = "first_name"
LAST_NAME: Final = "last_name"

READINGS: Final = "$readings"
"""The key in a recipient's details under which templates get the meaning of each imported attribute."""


class ColumnKind(StrEnum):
    """The kind of all cells in a column. An `empty` column has no values."""

    TEXT = "text"
    BOOLEAN = "boolean"
    NUMBER = "number"
    DATE = "date"
    TAGS = "tags"
    EMPTY = "empty"


class DateOrder(StrEnum):
    """Whether `11/5/2026` is in May (`day_first`) or in November (`month_first`)."""

    DAY_FIRST = "day_first"
    MONTH_FIRST = "month_first"


class DecimalMark(StrEnum):
    """The mark before the decimals of a number."""

    POINT = "point"
    COMMA = "comma"


class Reading(TypedDict, total=False):
    """The meaning of a `cell`. With no other key, the cell is a text, whatever it looks like.

    A cell can have two meanings: `1` is a number, and may also be true. `date` is in ISO 8601. `name` marks a
    part of the user's name.
    """

    cell: str
    boolean: bool
    number: int | float
    date: str
    tags: list[str]
    nothing: bool
    name: bool
