"""Finds remarks that have no column of their own, by their place instead of their words."""

import re

from tidings.users.imports.reading.cells import Cells, Grid, Marks, is_contact
from tidings.users.imports.reading.columns import ColumnNames
from tidings.users.imports.reading.misfits import check_rows
from tidings.users.imports.reading.names import ColumnPart
from tidings.users.imports.reading.values import name_value

ABOVE = "Remarks above the rows"
WITHIN = "Remarks in names and phone numbers"

_IN_BRACKETS = re.compile(r"[(\[].*")
_FORMS = dict.fromkeys(("name", ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME), _IN_BRACKETS) | {
    "phone": re.compile(r"[^\W\d_]{2}.*")
}
"""The remark in the cell of a field."""


async def find_remarks(grid: Grid, header: ColumnNames) -> Marks:
    """The remarks in each line with an address, and the last line above it that has nothing but one text.

    Raises:
        UnreadableImport: as `check_rows`.
    """
    forms = {place: _FORMS[field] for place, field in enumerate(header.first_fields) if field in _FORMS}
    above: dict[int, str] = {}
    within: dict[int, str] = {}
    heading = ""

    def see(row: Cells) -> None:
        nonlocal heading
        if not any(map(is_contact, row.cells)):
            first, *others = dict.fromkeys(filter(None, row.cells))  # a merged cell repeats its text
            heading = heading if others else name_value(first)
            return
        if heading:
            above[row.line] = heading
        found = [form.search(row.cells[place]) for place, form in forms.items() if place < len(row.cells)]
        if any(found):
            within[row.line] = name_value(" ".join(one[0] for one in found if one))

    await check_rows(grid, header, see)
    return {kind: texts for kind, texts in ((ABOVE, above), (WITHIN, within)) if texts}
