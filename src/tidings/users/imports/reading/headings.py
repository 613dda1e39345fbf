"""Finds remarks between the rows of a table, such as "those below have left", in any language."""

from tidings.users.imports.reading.cells import Cells, Grid, Marks, is_contact
from tidings.users.imports.reading.columns import ColumnNames
from tidings.users.imports.reading.misfits import check_rows
from tidings.users.imports.reading.values import name_value

HEADINGS = "Remarks above the rows"


async def find_headings(grid: Grid, header: ColumnNames) -> Marks:
    """For each line with an address, the last line above it that has only one text and no address.

    Raises:
        UnreadableImport: as `check_rows`.
    """
    below: dict[int, str] = {}
    heading = ""

    def see(row: Cells) -> None:
        nonlocal heading
        first, *others = dict.fromkeys(filter(None, row.cells))  # a merged cell repeats its text
        if not others and not is_contact(first):
            heading = name_value(first)
        elif heading and any(map(is_contact, row.cells)):
            below[row.line] = heading

    await check_rows(grid, header, see)
    return {HEADINGS: below} if below else {}
