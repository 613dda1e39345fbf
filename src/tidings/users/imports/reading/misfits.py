"""Finds rows that do not fit the header, and the cells in them whose column is certain anyway."""

import re
from collections.abc import Sequence
from itertools import zip_longest

from tidings.users.imports.reading.cells import UNDECODED, Cells
from tidings.users.imports.reading.columns import (
    IDENTIFYING,
    ColumnNames,
    is_address,
    is_address_for,
    is_contact,
)
from tidings.users.imports.reading.consent import is_choice
from tidings.users.imports.reading.names import is_consent, may_refuse, plain

_TOTAL = re.compile(r"(?:grand )?total:?|sum:?", re.IGNORECASE)
_WITHOUT_SEPARATORS = IDENTIFYING | {"reason", "origin"}
"""Like consent, these fields have no free text, so their cells do not explain a row of another length."""


def misfit(cells: list[str], header: ColumnNames) -> str | None:
    """The reason why a row does not fit the header; None if it does."""
    fields = header.fields
    if reason := _without_data(cells, header):
        return reason
    keys = (header.name(cell) for cell, field in zip(cells, fields, strict=False) if field in IDENTIFYING)
    if not any(map(is_contact, cells)) and "email" in keys:
        return "This line looks like the header of another table, which needs its own file"
    # Excel leaves out the separators before empty last cells. A line that was broken looks the same, but has
    # no address where one should be.
    ends_early = "email" in fields[: len(cells)] and "@" in cells[fields.index("email")]
    if any(cells[len(fields) :]) or (len(cells) < len(fields) and not ends_early):
        return f"This line has {len(cells)} cells, and the header has {len(fields)}"
    nameless = next(
        (cell for cell, field in zip(cells, fields, strict=False) if cell and field is None), None
    )
    return nameless and f"The column with {nameless!r} has no name in the header"


def certain_cells(refused: Sequence[str], header: ColumnNames) -> list[str]:
    """The cells of a rejected row by column. A cell is empty if it may belong to another column.

    In a row of another length, each cell after a text may have moved. It is certain if only one of its two
    places has a suitable value. A guess would be worse than the error, because no import removes an opt-out.
    """
    cells = _clean_cells(refused)
    if _without_data(cells, header):
        return []
    certain = []
    shifts = {0}
    surplus = len(cells) - len(header.fields)
    for place, field in enumerate(header.first_fields[: len(cells)]):
        options = {shift: cells[max(0, place + shift)] for shift in shifts}
        suitable = {
            shift: one for shift, one in options.items() if len(shifts) == 1 or _suits_field(field, one)
        }
        values = set(suitable.values())
        certain.append(values.pop() if len(values) == 1 else "")
        if field == "email" and suitable:
            shifts = set(suitable)
        elif field not in _WITHOUT_SEPARATORS and not is_consent(field):
            shifts.add(surplus)
    return certain


def other_fields(cells: list[str], header: ColumnNames) -> list[str | None]:
    """The fields of a row that may be a header that moves or adds a known column, or changes consent."""
    fields = [] if any(map(is_contact, cells)) else list(map(header.name, cells))
    if not IDENTIFYING.intersection(fields):
        return []
    columns = list(zip_longest(cells, fields, header.cells, header.first_fields, fillvalue=""))
    # A row with an id or a phone number in its place is data, even if it has a cell such as `Email`.
    keys = "".join(new for new, field, _, own in columns if own in IDENTIFYING and not field)
    changes = (
        (not is_choice(own, new) if is_consent(own) else may_refuse(new)) if field is None else field != own
        for new, field, old, own in columns
        if plain(new) not in {"", plain(old)}
    )
    return fields if any(changes) and not any(map(str.isdecimal, keys)) else []


def joins_rows(row: Cells, header: ColumnNames) -> bool:
    """Whether several lines of a row look like rows of their own, which two stray quotation marks join."""
    return sum(_is_row(_clean_cells(cells), header) for _, cells in row.apart) > 1


def _is_row(cells: list[str], header: ColumnNames) -> bool:
    named = list(zip(header.first_fields, cells, strict=False))
    if len(cells) > 1 and any(field == "email" and is_address(cell) for field, cell in named):
        return True
    known = [(field, cell) for field, cell in named if cell and (field in IDENTIFYING or is_consent(field))]
    return len(cells) == len(header.fields) and bool(known) and all(_suits_field(*one) for one in known)


def _suits_field(field: str, cell: str) -> bool:
    if is_consent(field):
        return is_choice(field, cell)
    return is_address_for(field, cell) if field in {"email", "phone"} else True


def _clean_cells(cells: Sequence[str]) -> list[str]:
    return ["" if UNDECODED in cell else cell.strip('" ') for cell in cells]


def _without_data(cells: list[str], header: ColumnNames) -> str | None:
    if cells == header.cells:
        return "This line repeats the header"
    if _TOTAL.fullmatch(next(filter(None, cells), "")) and not any(map(is_address, cells)):
        return "This line is the total of the table"
    return None
