"""Properties of the reader of .xlsx files. They call the part that runs in the limited process."""

import csv
from contextlib import suppress
from datetime import UTC, datetime
from io import BytesIO
from zipfile import ZIP_DEFLATED, ZipFile

from hypothesis import given
from hypothesis import strategies as st
from xlsxwriter import Workbook

from tidings.users.imports.reading.workbooks import RefusedWorkbook, UnclearSheet, read_sheet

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
    """The lines have the cells that were written, and the hidden rows and lost zeros are counted."""
    lines, notes = read_sheet(workbook(rows), None)
    texts = [[str(one).lower() if isinstance(one, bool) else str(one) for one in cells] for cells, _ in rows]
    expected = {number: cells for number, cells in enumerate(texts, 1) if any(cells)}
    assert {number: [*next(csv.reader([text])), "", ""][:3] for number, text in lines} == expected
    hidden = [number for number in expected if rows[number - 1][1]]
    short = [row for row, (cells, _) in enumerate(rows, 1) if type(cells[0]) is int and cells[0] < 10_000]
    counted = [
        (kind, some[0], len(some))
        for kind, some in (("hidden_rows", hidden), ("shortened_cells", short))
        if some
    ]
    assert [(one.kind, one.line, count) for one, count in notes] == counted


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
    with suppress(RefusedWorkbook, UnclearSheet):
        read_sheet(content.getvalue(), None)


@given(st.randoms(), st.binary(min_size=1, max_size=4))
def test_damaged_archive_has_only_documented_errors(chance, damage):
    """A file with other bytes anywhere is read or rejected. Most land in the directory at its end."""
    content = workbook([(["email", 7, "#N/A"], False)])
    place = len(content) - 1 - chance.randrange(chance.choice([700, len(content)]))
    with suppress(RefusedWorkbook, UnclearSheet):
        read_sheet(content[:place] + damage + content[place + len(damage) :], None)
