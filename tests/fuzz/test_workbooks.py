"""Properties of the reader of .xlsx files. They call the part that runs in the limited process."""

import json
from contextlib import suppress
from datetime import UTC, datetime
from io import BytesIO
from zipfile import ZIP_DEFLATED, ZipFile

import pytest
from hypothesis import given
from hypothesis import strategies as st
from xlsxwriter import Workbook

from tidings.users.imports.reading.workbooks import RefusedWorkbook, UnclearRows, UnclearSheet, read_sheet

ERRORS = ["#N/A", "#REF!", "#DIV/0!"]
CELLS = st.text('aé <>&",\n0', max_size=6) | st.integers(0, 10**6) | st.booleans() | st.sampled_from(ERRORS)
ROWS = st.lists(st.tuples(st.lists(CELLS, min_size=3, max_size=3), st.booleans()), min_size=1, max_size=5)
DAMAGE = st.sampled_from(
    [
        *[b"", b"<", b">", b'"', b"&", b"/", b"0", b"9", b"99999", b"-1", b"A", b"\xff", b"\0", b"x:", b".."],
        *[b' t="e"', b' t="s"', b' t="d"', b' s="1"', b' s="2"', b' hidden="1"', b"<f/>", b"<v>#\xff</v>"],
        *[b"<c>", b"</c>", b"<row>", b"</row>", b"<v>1e999</v>", b"<v>NaN</v>", b' encoding="x"'],
    ]
)


def workbook(rows, *, merged=False):
    """A workbook whose first column has a format with five zeros. A row can be hidden."""
    content = BytesIO()
    with Workbook(content, {"in_memory": True}) as book:
        book.set_properties({"created": datetime(2020, 1, 1, tzinfo=UTC)})  # the same bytes every time
        sheet = book.add_worksheet()
        formats = [book.add_format({"num_format": "00000"}), None, None]
        if merged:
            formats[1] = book.add_format({"num_format": "yyyy-mm-dd hh:mm"})
            sheet.merge_range("D1:E2", "merged")
        for number, (cells, is_hidden) in enumerate(rows):
            sheet.set_row(number, options={"hidden": is_hidden})
            for column, cell in enumerate(cells):
                if cell in ERRORS:
                    sheet.write_formula(number, column, "=NA()", formats[column], cell)
                else:
                    sheet.write(number, column, cell, formats[column])
    return content.getvalue()


@given(ROWS)
def test_every_cell_and_hidden_row_is_found(rows):
    """Hidden rows with data are found. Otherwise the rows have their cells, and lost zeros count."""
    texts = [[str(one).lower() if isinstance(one, bool) else str(one) for one in cells] for cells, _ in rows]
    expected = {number: cells for number, cells in enumerate(texts, 1) if any(cells)}
    if hidden := [number for number in expected if rows[number - 1][1]]:
        with pytest.raises(UnclearRows) as refused:
            read_sheet(workbook(rows), None)
        line, message = refused.value.args
        assert (line, f"Hidden rows with data: {len(hidden)}." in message) == (hidden[0], True)
    lines, notes, _ = read_sheet(workbook([(cells, False) for cells, _ in rows]), None)
    assert {row[0]: [*row[1], "", ""][:3] for row in map(json.loads, lines.splitlines())} == expected
    short = [row for row, (cells, _) in enumerate(rows, 1) if type(cells[0]) is int and cells[0] < 10_000]
    assert [(one.line, count) for one, count in notes] == ([(short[0], len(short))] if short else [])


@given(ROWS, st.randoms(), st.lists(DAMAGE, min_size=1, max_size=3))
def test_damaged_xml_has_only_documented_errors(rows, chance, damage):
    """A workbook with a damaged part is read or rejected."""
    content = BytesIO()
    with ZipFile(BytesIO(workbook(rows, merged=True))) as source, ZipFile(content, "w") as archive:
        parts = {name: source.read(name) for name in source.namelist() if "theme" not in name}
        for piece in damage:
            name = chance.choice(["xl/worksheets/sheet1.xml"] * 9 + [one for one in parts if "xl/" in one])
            # Values begin after these signs, so that most damage leaves the XML well-formed.
            place = chance.choice([place for place, byte in enumerate(parts[name], 1) if byte in b'">'])
            parts[name] = parts[name][:place] + piece + parts[name][place + chance.randrange(3) :]
        for name, part in parts.items():
            archive.writestr(name, part, ZIP_DEFLATED)
    with suppress(UnclearRows, RefusedWorkbook, UnclearSheet):
        read_sheet(content.getvalue(), None)


@given(st.randoms(), st.binary(min_size=1, max_size=4))
def test_damaged_archive_has_only_documented_errors(chance, damage):
    """A file with other bytes anywhere is read or rejected. Most land in the directory at its end."""
    content = workbook([(["email", 7, "#N/A"], False)])
    place = len(content) - 1 - chance.randrange(chance.choice([700, len(content)]))
    with suppress(UnclearRows, RefusedWorkbook, UnclearSheet):
        read_sheet(content[:place] + damage + content[place + len(damage) :], None)
