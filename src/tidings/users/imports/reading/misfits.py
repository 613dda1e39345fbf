"""Finds rows that do not fit the header.

If the cells of a row may stand in the wrong columns, the whole file is refused. Rejecting only that row could
lose an opt-out, and a guess could store one that no import removes.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from itertools import zip_longest

from tidings.kit.errors import FieldFault
from tidings.users.imports.advice import advise
from tidings.users.imports.batches import MAX_TABLE_ROWS
from tidings.users.imports.lines import TooLargeImport, UnreadableImport, refuse_file
from tidings.users.imports.reading.cells import Cells, Grid, is_address_for, is_contact
from tidings.users.imports.reading.columns import (
    IDENTIFYING,
    ColumnNames,
    read_below,
)
from tidings.users.imports.reading.consent import is_about_consent, is_choice
from tidings.users.imports.reading.names import is_consent, plain

MAX_NAMED_LINES = 20

_TOTAL = re.compile(r"(?:grand )?total:?|sum:?", re.IGNORECASE)
_ANOTHER_TABLE = "This line begins another table, which needs its own file. If it is not a header, remove it"


async def check_rows(grid: Grid, header: ColumnNames, see: Callable[[Cells], None] = lambda _: None) -> None:
    """Check all rows that an import can store, and show each row of data to `see`.

    Raises:
        UnreadableImport: rows are broken, or the file has a second table.
    """
    faults = list[tuple[int, FieldFault]]()
    later_header = _LaterHeader(header)
    count = 0
    try:
        async for row in read_below(grid, header):
            if line := later_header.find(row):
                faults = [*(one for one in faults if one[0] < line), (line, advise(_ANOTHER_TABLE))]
                break
            if not describe_without_data(row.cells, header):
                if damage := _describe_damage(row, header):
                    faults.append((row.line, advise(damage)))
                see(row)
            count += 1
            if count > MAX_TABLE_ROWS or len(faults) == MAX_NAMED_LINES:
                break
    except TooLargeImport:
        raise
    except UnreadableImport as error:
        faults.append((error.line, error.fault))
    refuse_file(faults)


def describe_without_data(cells: list[str], header: ColumnNames) -> str | None:
    """The error of a row that is a header or a total; None for a row of data."""
    if any(map(is_contact, cells)):
        return None
    keys = (cell for cell, field in zip(cells, header.fields, strict=False) if field in IDENTIFYING)
    if cells == header.cells or "email" in map(header.name, keys):
        return "This line repeats the header"
    return "This line is the total of the table" if _TOTAL.fullmatch(next(filter(None, cells), "")) else None


def _describe_damage(row: Cells, header: ColumnNames) -> str | None:
    cells = row.cells
    fields = header.fields
    if row.quoted:
        lines = list(_split_into_lines(row.quoted, header.separator))
        if sum(_is_row(line, header) for line in lines) > 1:
            return (
                f"Quotation marks join lines {row.line} to {row.line + len(lines) - 1} into one row, but "
                "they look like separate rows. If they are, remove the quotation marks. Otherwise remove the "
                "line breaks"
            )
    heading, *others = dict.fromkeys(filter(None, cells))  # a merged cell repeats its text
    if not others and is_about_consent(heading):
        return (
            f"{heading!r} looks like a heading for the lines below it. Give those lines their own file, or "
            "say it in a column such as 'unsubscribed'"
        )
    # Excel leaves out the separators before empty last cells. A line that was broken looks the same, but has
    # no address where one should be.
    ends_early = "email" in fields[: len(cells)] and "@" in cells[fields.index("email")]
    lacks_cells = len(cells) < len(fields) and (not ends_early or _may_hide_refusal(cells, header))
    if lacks_cells or any(cells[len(fields) :]):
        return (
            f"This line has {len(cells)} {'cells' if len(cells) > 1 else 'cell'}, and the header has "
            f"{len(fields)}. Correct or remove the line. A cell that contains {header.separator!r} needs "
            "quotation marks around it"
        )
    return None


def _may_hide_refusal(cells: list[str], header: ColumnNames) -> bool:
    """Whether a cell of a short row can belong to a column of consent, if a cell before it is missing."""
    fields = header.first_fields
    missing = len(fields) - len(cells)
    return any(
        cell and is_consent(field) and is_choice(field, cell)
        for place, cell in enumerate(cells)
        for field in fields[place + 1 : place + 1 + missing]
    )


def _split_into_lines(cells: Sequence[str], separator: str) -> Iterator[list[str]]:
    """The cells in each line of a row, as if the quotation marks around its line breaks were a mistake."""
    line = list[str]()
    for cell in cells:
        first, *later = re.split(r"\r\n?|\n", cell)
        line += first.split(separator) if later else [cell]
        for text in later:
            yield line
            line = text.split(separator)
    yield line


def _is_row(cells: list[str], header: ColumnNames) -> bool:
    named = [(field, cell.strip('" ')) for field, cell in zip(header.first_fields, cells, strict=False)]
    if (len(cells) > 1 or len(header.fields) == 1) and any(
        field == "email" and _suits_field(field, cell) for field, cell in named
    ):
        return True
    known = [(field, cell) for field, cell in named if cell and (field in IDENTIFYING or is_consent(field))]
    return len(cells) == len(header.fields) and bool(known) and all(_suits_field(*one) for one in known)


def _suits_field(field: str, cell: str) -> bool:
    if is_consent(field):
        return is_choice(field, cell)
    if field == "email" and " " in cell and not cell.endswith(">"):
        return False  # a sentence that mentions an address
    return is_address_for(field, cell) if field in {"email", "phone"} else True


class _LaterHeader:
    """Finds a header below the first that has other columns."""

    def __init__(self, header: ColumnNames) -> None:
        self._header = header
        self._line = 0
        self._fields = list[str | None]()

    def find(self, row: Cells) -> int | None:
        """The line of such a header, as soon as this row proves it."""
        has_contact = any(map(is_contact, row.cells))
        if not has_contact and (fields := self._read_as_header(row.cells)):
            self._line = row.line
            self._fields = fields
        # `Email` can also be data, so it only begins a table if the next address stands below it.
        if "external_id" in self._fields or any(map(is_address_for, self._fields, row.cells, strict=False)):
            return self._line
        if has_contact:
            self._fields = []
        return None

    def _read_as_header(self, cells: list[str]) -> list[str | None]:
        header = self._header
        # A row with an id or a phone number in its place is data, even if it has a cell such as `Email`.
        keys = "".join(
            cell for cell, own in zip(cells, header.first_fields, strict=False) if own in IDENTIFYING
        )
        fields = [] if any(map(str.isdecimal, keys)) else list(map(header.name, cells))
        if not IDENTIFYING.intersection(fields):
            return []
        columns = zip_longest(cells, fields, header.cells, header.first_fields, fillvalue="")
        is_same = all(
            plain(new) in {"", plain(old)} or (field and field == own) for new, field, old, own in columns
        )
        return [] if is_same else fields
