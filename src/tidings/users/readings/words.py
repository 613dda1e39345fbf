"""Reads booleans, tags, and the ways to write that a cell has no value."""

import csv
import re
from typing import Final

import msgspec

NOTHING: Final = (
    *("NULL", "null", "(null)", "[NULL]", "\\N", "nan", "NaN", "NaT", "<NA>", "undefined"),
    *("N/A", "n/a", "#N/A", "-", "0000-00-00", "0000-00-00 00:00:00"),
)
"""Spellings that mean "no value" even between texts. `Nan` is a name, and `NA` a country."""

_MAYBE_NOTHING = {*map(str.casefold, NOTHING), "", "none", "nil", "na", "n.a.", "--", "\u2013", "\u2014"}
_ZERO_DATE = re.compile(r"0000-00-00[ T0:.Z+]*")
_TRUE = "true yes t y 1 wahr ja vrai oui verdadero sí si verdadeiro sim vero sì waar"
_FALSE = "false no f n 0 falsch nein faux non falso não nao onwaar nee"
_BOOLEANS = dict.fromkeys(_TRUE.split(), True) | dict.fromkeys(_FALSE.split(), False)
_SEPARATORS = (",", ";", "|", ":::", "\n")


def is_always_nothing(cell: str) -> bool:
    """Whether a cell has no value, even in a column of texts."""
    return not cell.strip() or cell.strip() in NOTHING


def is_nothing(cell: str) -> bool:
    """Whether a cell has no value, in a column of booleans, numbers or dates."""
    return cell.strip().casefold() in _MAYBE_NOTHING or bool(_ZERO_DATE.fullmatch(cell.strip()))


def boolean_of(cell: str) -> bool | None:
    """The boolean in a cell, as spreadsheets and databases write it; None if it is not one."""
    return _BOOLEANS.get(cell.strip().casefold())


def listed_in(cell: str) -> list[str] | None:
    """The items of a cell that is a JSON list of texts; otherwise None."""
    if not cell.startswith("["):
        return None
    try:
        items = msgspec.json.decode(cell, type=list[str])
    except msgspec.DecodeError, UnicodeError:
        return None
    return None if any("\0" in item for item in items) else items


def tags_of(cell: str) -> list[str]:
    """The tags in `a, b`, `a;b`, `"a","b"`, a JSON list, or PostgreSQL's `{a,b}`."""
    if (items := listed_in(cell)) is not None:
        return items
    if cell[:1] + cell[-1:] in {"{}", "[]"}:
        cell = cell[1:-1]
    if cell.startswith("'") and cell.endswith("'"):  # a list as Python prints it
        items = re.split(r"',\s*'", cell[1:-1])
    elif '"' in cell and "," in cell:
        items = next(csv.reader([" ".join(cell.splitlines())], skipinitialspace=True))
    else:
        items = cell.split(next((one for one in _SEPARATORS if one in cell), ","))
    return [tag for item in items if (tag := re.sub(r'^"(.*)"$', r"\1", item.strip()))]
