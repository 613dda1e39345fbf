"""Finds what sets the people in a sheet apart besides their cells: formats, notes and other sheets."""

from collections.abc import Iterable
from io import BytesIO

lazy from python_calamine import CalamineWorkbook

from tidings.users.imports.reading.cells import Marks, is_contact
from tidings.users.imports.reading.sheets import Sheet
from tidings.users.imports.reading.values import name_value

FORMATS = "Colours and formats of the rows"
NOTES = "Notes on the cells"
SHEETS = "Other sheets with the address"


def find_marks(content: bytes, source: Sheet, rows: list[list[object]]) -> Marks:
    """The marks of the rows with an address. A format is named after the first such row that has it."""

    def contacts_in(number: int) -> set[str]:
        return _select_contacts(rows[number - 1] if 0 < number <= len(rows) else ())

    names: dict[frozenset[str], str] = {}
    formats = {
        number: names.setdefault(own, f"like line {number}")
        for number, own in source.formatted_rows().items()
        if contacts_in(number)
    }
    notes = {number: name_value(text) for number, text in source.notes().items() if contacts_in(number)}
    sheets: dict[int, str] = {}
    for name in source.others_with_data():
        listed = _read_contacts(content, name)
        for number in range(1, len(rows) + 1) if listed else ():
            if not listed.isdisjoint(contacts_in(number)):
                sheets[number] = f"{sheets[number]}, {name}" if number in sheets else name
    return {kind: texts for kind, texts in ((FORMATS, formats), (NOTES, notes), (SHEETS, sheets)) if texts}


def _read_contacts(content: bytes, sheet: str) -> set[str]:
    with CalamineWorkbook.from_filelike(BytesIO(content)) as workbook:
        cells = workbook.get_sheet_by_name(sheet, load_merged_cells=False)
    return _select_contacts(cell for row in (cells.iter_rows() if cells.start else ()) for cell in row)


def _select_contacts(cells: Iterable[object]) -> set[str]:
    return {cell.strip().casefold() for cell in cells if isinstance(cell, str) and is_contact(cell.strip())}
