"""Reads the cells of a sheet in an .xlsx file, in a separate process and within limits."""

import zlib
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from datetime import datetime
from io import SEEK_END, BytesIO
from sys import intern
from typing import IO
from xml.etree.ElementTree import ParseError
from zipfile import BadZipFile, ZipFile

import msgspec
lazy from python_calamine import CalamineError, CalamineWorkbook, CellError, SheetVisibleEnum

from tidings.contracts.users.imports import Adjustment, ImportFault
from tidings.kit.concurrency.turns import WORKBOOK_BYTES, Demand, Turns, estimate_reading, open_turns
from tidings.kit.errors import suggest
from tidings.kit.heap import return_free_memory
from tidings.kit.subprocesses.limits import LimitExceeded, ProcessLimits
from tidings.kit.subprocesses.pool import ProcessPool, open_pool
from tidings.users.imports.advice import advise
from tidings.users.imports.batches import Report, note
from tidings.users.imports.lines import MAX_BYTES, UNCALCULATED, TooLargeImport, UnreadableImport
from tidings.users.imports.reading.cells import Cells, ListedGrid, Marks, is_contact
from tidings.users.imports.reading.sheet_marks import find_marks
from tidings.users.imports.reading.sheets import Sheet

MAX_PACKED = 16 * 1024 * 1024
MAX_UNPACKED = 128 * 1024 * 1024
LIMITS = ProcessLimits(seconds=8, memory=WORKBOOK_BYTES, expendable=True)
"""The gateway waits ten seconds for the columns of a sheet."""

_ROWS = msgspec.json.Decoder(Cells)
_EXACT = 10**15
"""Spreadsheets round numbers with more digits."""
_TOO_MANY_CELLS = (
    "The sheet is too large, or has cells far outside its table. Split it, or save it as CSV. A sheet can "
    "have about a million cells"
)
_HIDDEN = (
    "This row is hidden or filtered out, so it is not clear whether to import it. Hidden rows with data: "
    "{:,}. To leave them out, copy the visible rows to a new workbook. To import them, show all rows and "
    "save the file"
)
_STRUCK = (
    "This row's address is struck through, so it is not clear whether to import it. Such addresses: {:,}. "
    "Delete them, or remove that format and say in a column 'unsubscribed' who wants no messages"
)
_DAMAGED = (
    "This is not an .xlsx file, or it is damaged or has a password. Save it again as an Excel workbook, or "
    "as “CSV UTF-8”"
)
_OF_DAMAGE = (BadZipFile, EOFError, LookupError, ParseError, RuntimeError, ValueError, zlib.error)
"""The errors of a damaged archive. `zipfile` raises RuntimeError for unknown versions and for passwords."""
_OTHER_FORMATS = {"mimetype": "an OpenDocument file (.ods)", "xl/workbook.bin": "a binary workbook (.xlsb)"}
"""Other formats that are archives too, by a file that they contain."""

type _Range = tuple[tuple[int, int], tuple[int, int]]


class RefusedWorkbook(Exception):
    """The workbook cannot be read. The text says why."""


class UnclearRows(Exception):
    """Rows with data are hidden or struck through. The arguments are the first row, and the error."""


class _TooLarge(RefusedWorkbook):
    """The workbook is larger than a limit."""


class UnclearSheet(Exception):
    """It is not clear which sheet to read. The arguments are the names of the sheets."""


class SheetNeeded(UnreadableImport):
    """The caller must choose one of the `sheets`."""

    def __init__(self, sheets: list[str]) -> None:
        names = ", ".join(map(repr, sheets))
        choose = suggest("sheet", "<name>", "add ?sheet=")
        super().__init__(1, advise(f"The workbook has the sheets {names}. To choose one, {choose}", choose))
        self.sheets = sheets


class Workbooks:
    """Reads workbooks. A small file can describe a huge sheet, so that happens in a process with limits."""

    def __init__(self, pool: ProcessPool, turns: Turns) -> None:
        self._pool = pool
        self._turns = turns

    @asynccontextmanager
    async def open(
        self, file: IO[bytes], sheet: str | None, report: Report, *, with_marks: bool
    ) -> AsyncIterator[ListedGrid]:
        """The rows of a sheet, which count against the memory for large bodies during the block.

        Raises:
            TooLargeImport: the workbook exceeds a limit.
            UnreadableImport: it is not a workbook, or it is not clear which sheet or which rows to read.
            Unavailable: other large requests leave no memory.
        """
        size = estimate_reading(file.seek(0, SEEK_END))
        file.seek(0)
        await self._turns.take(file, size, Demand(size, peak=size))
        try:
            if size > WORKBOOK_BYTES // 2:
                return_free_memory()  # the reader is another process, and cannot use the holes of this one
            rows, marks = await self._read(file.read(), sheet, report, with_marks=with_marks)
            self._turns.lower(file, len(rows))
            yield ListedGrid(lambda: map(_ROWS.decode, BytesIO(rows)), marks)
        finally:
            self._turns.release(file)

    async def _read(
        self, content: bytes, sheet: str | None, report: Report, *, with_marks: bool
    ) -> tuple[bytes, Marks]:
        try:
            rows, notes, marks = await self._pool.run(read_sheet, content, sheet, with_marks=with_marks)
        except LimitExceeded as error:
            raise TooLargeImport(1, _TOO_MANY_CELLS) from error
        except _TooLarge as error:
            raise TooLargeImport(1, str(error)) from error
        except UnclearSheet as error:
            raise SheetNeeded(list(error.args)) from error
        except UnclearRows as error:
            raise UnreadableImport(*error.args) from error
        except RefusedWorkbook as error:
            raise UnreadableImport(1, str(error)) from error
        for warning, count in notes:
            report.adjust(warning, count)
        return rows, marks


@asynccontextmanager
async def open_workbooks() -> AsyncIterator[Workbooks]:
    async with open_pool(LIMITS, preload=[__name__], size=1) as pool, open_turns() as turns:
        yield Workbooks(pool, turns)


def read_sheet(
    content: bytes, sheet: str | None, *, with_marks: bool = False
) -> tuple[bytes, list[tuple[ImportFault, int]], Marks]:
    """The rows of a sheet, its adjustments with their counts, and its marks if they are wanted.

    Each row is a line of JSON, because receiving millions of separate cells would block the service.
    """
    try:
        with ZipFile(BytesIO(content)) as archive:
            if sum(part.file_size for part in archive.infolist()) > MAX_UNPACKED:
                raise _TooLarge(f"An .xlsx file can have up to {MAX_UNPACKED // 1024**2} MiB when unpacked")
            if other := next(filter(None, map(_OTHER_FORMATS.get, archive.namelist())), None):
                raise RefusedWorkbook(f"This is {other}. Save it as an .xlsx file, or as “CSV UTF-8”")
            name, rows, merged = _read_cells(content, sheet)
            source = Sheet(archive, name)
            _mark_uncalculated(rows, source.uncalculated())
            _fill_merged(rows, merged)
            _refuse_hidden(rows, source.hidden_rows())
            _refuse_struck(rows, source.struck_cells())
            adjustments = list(_find_adjustments(source, rows))
            marks = find_marks(content, source, rows) if with_marks else {}
            del source  # the XML is larger than the result
            return _encode_rows(rows), adjustments, marks
    except (CalamineError, *_OF_DAMAGE) as error:
        if "limit exceeded" in str(error):
            raise _TooLarge(_TOO_MANY_CELLS) from error
        raise RefusedWorkbook(_DAMAGED) from error


def _read_cells(content: bytes, sheet: str | None) -> tuple[str, list[list[object]], list[_Range]]:
    """The name, rows and merged cells of a sheet. Calamine's copy is freed before the XML is read."""
    with CalamineWorkbook.from_filelike(BytesIO(content)) as workbook:
        name = _choose_sheet(workbook, sheet)
        cells = workbook.get_sheet_by_name(name, load_merged_cells=True)
    _, left = cells.start or (0, 0)
    margin = [""] * left
    written = cells.iter_rows(preserve_errors=True) if cells.start else ()
    return name, [[*margin, *map(_compact_cell, row)] for row in written], cells.merged_cell_ranges or []


def _compact_cell(cell: object) -> object:
    """A cell's value. Equal texts share their memory, as they do in the file."""
    if isinstance(cell, str):
        return intern(cell)
    return cell.value if isinstance(cell, CellError) else cell


def _find_adjustments(source: Sheet, rows: list[list[object]]) -> Iterator[tuple[ImportFault, int]]:
    """The differences between the rows that are read and the workbook that a person sees."""
    for name in source.others_with_data():
        message = f"The sheet {name!r} has data too, and is not imported. If you do not see it, it is hidden"
        yield note(Adjustment.SKIPPED_SHEETS, 1, message), 1
    for column, (number, count) in source.padded().items():
        message = (
            f"The format of column {column} shows zeros before its numbers, but they are imported "
            "without the zeros. To keep the zeros, save the sheet as “CSV UTF-8”"
        )
        yield note(Adjustment.SHORTENED_CELLS, number, message), count
    if rounded := [number for number, row in enumerate(rows, 1) for cell in row if _is_rounded(cell)]:
        message = (
            "Numbers with more than 15 digits are rounded, as in 1.23456789012346E+15. To keep all digits, "
            "format their column as text, and enter them again"
        )
        yield note(Adjustment.SHORTENED_CELLS, rounded[0], message), len(rounded)


def _is_rounded(cell: object) -> bool:
    return isinstance(cell, (int, float)) and abs(cell) >= _EXACT


def _refuse_hidden(rows: list[list[object]], numbers: set[int]) -> None:
    if hidden := [one for one, row in enumerate(rows, 1) if one in numbers and row.count("") < len(row)]:
        raise UnclearRows(hidden[0], _HIDDEN.format(len(hidden)))


def _refuse_struck(rows: list[list[object]], places: list[tuple[int, int]]) -> None:
    # A format can lie outside the cells with values.
    cells = (
        (row, cell) for row, column in places if row < len(rows) for cell in rows[row][column : column + 1]
    )
    if struck := [row + 1 for row, cell in cells if is_contact(str(cell).strip())]:
        raise UnclearRows(struck[0], _STRUCK.format(len(struck)))


def _mark_uncalculated(rows: list[list[object]], places: list[tuple[int, int]]) -> None:
    width = len(rows[0]) if rows else 0
    for row, column in places:
        rows += ([] for _ in range(row + 1 - len(rows)))
        rows[row] += [""] * (max(width, column + 1) - len(rows[row]))
        rows[row][column] = UNCALCULATED


def _fill_merged(rows: list[list[object]], merged: list[_Range]) -> None:
    """Give merged cells the value that they show. The file has it only in the first of them.

    Empty rows stay empty, and so do columns without a header: they only make a cell higher or wider.
    """
    if not merged:
        return
    tops: dict[int, int] = {}
    for number, row in enumerate(rows):
        tops |= {column: number for column, cell in enumerate(row) if cell != "" and column not in tops}
    used = [any(cell != "" for cell in row) for row in rows]
    free = len(rows) * max(map(len, rows), default=0)
    for (top, left), (bottom, right) in merged:
        if top >= len(rows) or left >= len(rows[top]):
            continue
        for number in range(top, min(bottom + 1, len(rows))):
            for column in range(left, min(right + 1, len(rows[number]))):
                if (free := free - 1) < 0:  # only ranges that overlap cover more cells than the sheet has
                    raise RefusedWorkbook(_DAMAGED)
                if used[number] and rows[number][column] == "" and tops.get(column, number) < number:
                    rows[number][column] = rows[top][left]


def _choose_sheet(workbook: CalamineWorkbook, sheet: str | None) -> str:
    names = [one.name for one in workbook.sheets_metadata if one.visible == SheetVisibleEnum.Visible]
    if sheet in workbook.sheet_names:
        return str(sheet)
    if sheet is None and len(names) > 1:
        names = [
            name
            for name in names
            if workbook.get_sheet_by_name(name, load_merged_cells=False).start is not None
        ] or names[:1]
    if sheet is None and len(names) == 1:
        return names[0]
    raise UnclearSheet(*names)


def _encode_rows(rows: list[list[object]]) -> bytes:
    lines = bytearray()
    width = max(map(len, rows), default=0)
    for number, row in enumerate(rows, 1):
        if any(cells := [cell if isinstance(cell, str) else _format_cell(cell) for cell in row]):
            lines += msgspec.json.encode(Cells(number, cells + [""] * (width - len(cells)))) + b"\n"
            if len(lines) > MAX_BYTES:
                raise _TooLarge(f"The cells of a sheet can have up to {MAX_BYTES // 1024**2} MiB")
    return bytes(lines)


def _format_cell(cell: object) -> str:
    """A typed cell in the spelling that means the same in every country."""
    match cell:
        case bool():
            return "true" if cell else "false"
        case int() | float() if _is_rounded(cell):
            return f"{cell:.14E}"
        case float():
            return f"{cell:.15g}"
        case datetime():
            return cell.isoformat(" ", "seconds")
        case _:
            return str(cell)
