"""Reads the cells of a table, row by row and as often as needed."""

import csv
import re
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple, Protocol

from tidings.kit.formats.spreadsheets import unescape_cell
from tidings.users.imports.lines import (
    MAX_LINE,
    TOO_LONG,
    UNCALCULATED,
    TextFile,
    UnreadableImport,
    take_turns,
)

SEPARATORS = ",;\t|"
MAX_ABOVE = 20
"""Number of lines that can precede the header, such as a title, a date or an author."""

_SEPARATOR_LINE = re.compile(r'"?sep=([^\s"]|\t)"?\s*', re.IGNORECASE)
"""A first line that tells Excel the separator."""
_PHONE = re.compile(r"'?\+?(?:[- ()./]*+\d){7,15}")
_ERROR_VALUE = re.compile(r"#(?:N/A|REF!|NAME\?|VALUE!|DIV/0!|NUM!|NULL!|SPILL!|CALC!)")
_MARKED_NUMBER = re.compile(r"'(?![0-9]{2}\Z)[-+(]?[0-9][-0-9 ()./]*")
"""A number with the apostrophe that marks it as text, as in Shopify's postcodes. `'68` is a year."""
_BROKEN_QUOTES = (
    "A quotation mark opens a cell of this row, but none closes it at the end of a cell. Remove the mark, or "
    'put the whole cell in quotation marks and write each one inside it twice: "5"" pipe"'
)
_UNSEEN = "".join(map(chr, [*range(33), 0x85, 0xA0, 0x200B, 0x200E, 0x200F, *range(0x2028, 0x202F), 0xFEFF]))
"""White space, and zero-width characters that are copied from web pages and emails."""


class Cells(NamedTuple):
    """The cells of a row. `line` is the row's first line.

    If the row has several lines of a CSV file, `quoted` contains its cells with all their line breaks.
    """

    line: int
    cells: list[str]
    quoted: Sequence[str] = ()


class Grid(Protocol):
    """The rows of a CSV file, a sheet or a JSON list, without the empty ones."""

    async def read_beginning(self) -> dict[str, list[Cells]]:
        """The rows that can be the header, for each separator that the file may have."""

    def read_rows(self, separator: str, first_line: int) -> AsyncIterator[Cells]:
        """The rows from a line on.

        Raises:
            UnreadableImport: a row is too long, or has a wrong encoding or broken quotation marks.
        """


class CsvGrid:
    """The rows of a CSV file. Quoted cells can contain line breaks."""

    def __init__(self, file: TextFile) -> None:
        self._file = file

    async def read_beginning(self) -> dict[str, list[Cells]]:
        separators = SEPARATORS
        lines = dict[int, str]()
        async for number, text in take_turns(self._file.read_lines()):
            if chosen := _SEPARATOR_LINE.fullmatch(text):
                separators = chosen[1]
            elif text.strip(_UNSEEN + SEPARATORS):
                lines[number] = text
            if len(lines) > MAX_ABOVE:
                break
        return {one: _split_loosely(lines, one) for one in separators}

    async def read_rows(self, separator: str, first_line: int) -> AsyncIterator[Cells]:
        async for row in take_turns(self._parse_rows(separator, first_line)):
            if any(row.cells):
                yield row

    def _parse_rows(self, separator: str, first_line: int) -> Iterator[Cells]:
        line = 1  # the first of the row that is being read
        size = 0

        def read_texts() -> Iterator[str]:
            nonlocal size
            for number, text in self._file.read_lines():
                size += len(text)
                if size > MAX_LINE:
                    raise UnreadableImport(line, TOO_LONG if len(text) > MAX_LINE else _BROKEN_QUOTES)
                # A title above the header need not be valid CSV.
                yield text if number >= first_line else ""

        reader = csv.reader(read_texts(), delimiter=separator, skipinitialspace=True, strict=True)
        try:
            for cells in reader:
                yield Cells(line, list(map(tidy, cells)), cells if reader.line_num > line else ())
                line = reader.line_num + 1
                size = 0
        except csv.Error as error:
            raise UnreadableImport(line, _BROKEN_QUOTES) from error


type Marks = Mapping[str, Mapping[int, str]]
"""What sets rows apart besides their cells, such as a colour: for each kind, a text for each marked line."""


class ListedGrid:
    """Rows that another reader has already split into cells. `list_rows` begins with the first each time."""

    def __init__(self, list_rows: Callable[[], Iterable[Cells]], marks: Marks = frozendict()) -> None:
        self._list_rows = list_rows
        self.marks = marks

    async def read_beginning(self) -> dict[str, list[Cells]]:
        rows = list[Cells]()
        async for row in self.read_rows(",", 1):
            rows.append(row)
            if len(rows) > MAX_ABOVE:
                break
        return {",": rows}

    async def read_rows(self, separator: str, first_line: int) -> AsyncIterator[Cells]:  # noqa: ARG002 - it has none
        async for line, written, _ in take_turns(iter(self._list_rows())):
            if sum(map(len, written)) > MAX_LINE:
                raise UnreadableImport(line, TOO_LONG)
            if line >= first_line and any(cells := list(map(tidy, written))):
                yield Cells(line, cells)


def is_address(cell: str) -> bool:
    """Whether a cell looks like an email address."""
    local, _, domain = cell.rpartition("@")
    return bool(local) and "." in domain


def is_address_for(field: str | None, cell: str) -> bool:
    """Whether a cell looks like the email address or the phone number that its column should have."""
    return is_address(cell) if field == "email" else field == "phone" and bool(_PHONE.fullmatch(cell))


def is_contact(cell: str) -> bool:
    """Whether a cell looks like an email address or an international phone number."""
    return is_address(cell) or (cell.startswith("+") and is_address_for("phone", cell))


def is_error(cell: str) -> bool:
    """Whether a cell has the error of a spreadsheet, or a formula without a result."""
    return cell.startswith("#") and (cell == UNCALCULATED or bool(_ERROR_VALUE.fullmatch(cell)))


def describe_error(cell: str, column: str) -> str:
    """The advice for a cell that `is_error`."""
    if cell == UNCALCULATED:
        return (
            f"The formula in the column {column!r} has no result in the file. Open the file in a "
            "spreadsheet program, recalculate it and save it, or replace the formula with its value"
        )
    return f"{cell} in the column {column!r} is a spreadsheet error. Correct or empty the cell"


def unmark(cell: str, *, is_ours: bool) -> str:
    """A cell without the apostrophe that keeps it as text. `is_ours` is for a file of rejected rows."""
    text = unescape_cell(cell) if is_ours else cell
    return text[1:] if _MARKED_NUMBER.fullmatch(text) else text


def tidy(cell: str) -> str:
    """A cell without invisible characters around it, and without the `="…"` that keeps a number as text."""
    text = cell.strip(_UNSEEN)
    return text[2:-1].strip(_UNSEEN) if text.startswith('="') and text.endswith('"') else text


def _split_loosely(lines: Mapping[int, str], separator: str) -> list[Cells]:
    """The rows in some lines, although the separator may be wrong, and the last row may be cut off."""
    reader = csv.reader(lines.values(), delimiter=separator, skipinitialspace=True)
    numbers = list(lines)
    rows = []
    first = 0
    with suppress(csv.Error):
        for cells in reader:
            rows.append(Cells(numbers[first], list(map(tidy, cells))))
            first = reader.line_num
    return [row for row in rows if any(row.cells)]
