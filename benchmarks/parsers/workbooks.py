"""Sheets of .xlsx files."""

from collections.abc import Callable
from contextlib import suppress
from io import BytesIO
from zipfile import ZipFile

from xlsxwriter import Workbook

from tidings.users.imports.reading.workbooks import RefusedWorkbook, UnclearRows, read_sheet

Shape = Callable[[int], Callable[[], object]]


def _read(content: bytes) -> None:
    with suppress(UnclearRows, RefusedWorkbook):
        read_sheet(content, None)


def _sheet(row: str, merged: str = "") -> Shape:
    """A sheet with this XML for each row and its merged cells. `{0}` is the row, and `{1}` the last."""

    def build(scale: int) -> Callable[[], object]:
        empty, content, last = BytesIO(), BytesIO(), 1_000 * scale
        with Workbook(empty, {"in_memory": True}) as book:
            book.add_worksheet().write(0, 0, 1, book.add_format({"num_format": "00000"}))
        data, ranges = ("".join(one.format(n, last) for n in range(1, last + 1)) for one in (row, merged))
        sheet = f"<worksheet><sheetData>{data}</sheetData><mergeCells>{ranges}</mergeCells></worksheet>"
        with ZipFile(empty) as source, ZipFile(content, "w") as archive:
            for name in source.namelist():
                archive.writestr(name, sheet if name.endswith("sheet1.xml") else source.read(name))
        return lambda: _read(content.getvalue())

    return build


_NUMBER = '<row r="{0}"><c r="A{0}"><v>7</v></c></row>'
SHAPES: dict[str, Shape] = {
    "hidden rows": _sheet('<row r="{0}" hidden="1"><c r="A{0}"><v>7</v></c></row>'),
    "numbers with zeros": _sheet('<row r="{0}"><c r="A{0}" s="1"><v>7</v></c></row>'),
    "errors": _sheet('<row r="{0}"><c r="A{0}" t="e"><v>#N/A</v></c></row>'),
    "formulas without a result": _sheet('<row r="{0}"><c r="A{0}"><f>1</f></c></row>'),
    "merged cells": _sheet(_NUMBER, '<mergeCell ref="A{0}:B{0}"/>'),
    "overlapping merged cells": _sheet(_NUMBER, '<mergeCell ref="A1:A{1}"/>'),
}
