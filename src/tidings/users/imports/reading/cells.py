"""Reads the rows of CSV files, in RFC 4180 and with the usual deviations."""

import csv
import re
from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import NamedTuple

from tidings.users.imports.lines import MAX_LINE, TOO_LONG, Line

MAX_AGAIN = 100_000
"""Number of lines that are read a second time if a quotation mark is never closed."""
UNDECODED = "\ufffd"
"""Stands for an invalid byte in the cells of a rejected row."""

_SURROGATE = re.compile(r"[\ud800-\udfff]")
_QUOTED = r'"[^"]*+(?:""[^"]*+)*+'
"""A quoted cell up to the closing quotation mark. Doubled ones belong to the cell."""


class Cells(NamedTuple):
    """The cells of a row, or the error. `line` is the row's first line.

    With an error, `refused` contains the cells as well as they can be read. If the row has several lines,
    `apart` contains the number and the cells of each, as if its quotation marks were a mistake.
    """

    line: int
    cells: list[str]
    fault: str | None = None
    refused: tuple[str, ...] = ()
    apart: tuple[tuple[int, tuple[str, ...]], ...] = ()


class Quotes:
    """Tracks whether a line ends inside a quoted cell.

    Only a quotation mark at the beginning of a cell opens one: the one in `5" pipe` is text.
    """

    def __init__(self, separator: str) -> None:
        end = re.escape(separator)
        self._whole = re.compile(rf'(?: *{_QUOTED}"[^{end}]*+{end}| *[^{end}" ][^{end}]*+{end}| *{end})*+')
        self._open = re.compile(rf" *{_QUOTED}\Z")
        self._closed = re.compile(rf'[^"]*+(?:""[^"]*+)*+"[^{end}]*+(?:{end}|\Z)')
        self._cell = re.compile(rf'(?: *+({_QUOTED})" *|([^{end}]*+)){end}')
        self._separator = separator

    def split_loosely(self, text: str) -> tuple[str, ...]:
        """The cells of a damaged line. A quotation mark that does not enclose a whole cell is text."""
        cells = self._cell.findall(_SURROGATE.sub(UNDECODED, text.rstrip("\r\n")) + self._separator)
        return tuple(tidy(quoted[1:].replace('""', '"') or bare) for quoted, bare in cells)

    def left_open(self, text: str, *, inside: bool = False) -> bool:
        """Whether a cell is open at the end of `text`. `inside`: one was open at its beginning."""
        if '"' not in text:
            return inside
        start = 0
        if inside:
            closed = self._closed.match(text)
            if closed is None:
                return True
            start = closed.end()
        whole = self._whole.match(text, start)
        return self._open.match(text, whole.end() if whole else start) is not None


async def read_rows(
    lines: AsyncIterator[Line], separator: str, fits: Callable[[list[str]], bool]
) -> AsyncIterator[Cells]:
    """All rows that are not empty. Quoted cells can contain line breaks.

    A quotation mark that is never closed only invalidates its own line; the following lines are read again.
    The same applies if a row of several lines is invalid.
    """
    quotes = Quotes(separator)
    again = deque[Line]()
    left = MAX_AGAIN
    while (first := await _read_next_line(again, lines)) is not None:
        taken = [first]
        size = len(first.text)
        inside = quotes.left_open(first.text)
        while (
            inside
            and left > 0
            and size <= MAX_LINE
            and (more := await _read_next_line(again, lines)) is not None
        ):
            taken.append(more)
            size += len(more.text)
            inside = quotes.left_open(more.text, inside=True)
        row = _parse_row(taken, separator, closed=not inside)
        if len(taken) > 1 and (row.fault or not fits(row.cells)):
            left -= len(taken)
            again.extendleft(reversed(taken[1:]))
            row = _parse_row(taken[:1], separator, closed=False)
        if row.fault:
            yield row._replace(refused=quotes.split_loosely(first.text))
        elif len(taken) > 1 and any(row.cells):
            yield row._replace(apart=tuple((one.number, quotes.split_loosely(one.text)) for one in taken))
        elif any(row.cells):
            yield row


def split(text: str, separator: str) -> list[str]:
    """Split a row into its cells, without surrounding spaces.

    Raises:
        csv.Error: there is text after a closing quotation mark.
    """
    line = text.rstrip("\r\n")
    (cells,) = csv.reader([line], delimiter=separator, skipinitialspace=True, strict=True) if line else ([],)
    return [tidy(cell) for cell in cells]


def tidy(cell: str) -> str:
    """A cell without invisible characters around it, and without the `="…"` that keeps a number as text."""
    text = cell.strip(_UNSEEN)
    return text[2:-1].strip(_UNSEEN) if text.startswith('="') and text.endswith('"') else text


_UNSEEN = "".join(map(chr, [*range(33), 0x85, 0xA0, 0x200B, 0x200E, 0x200F, *range(0x2028, 0x202F), 0xFEFF]))
"""White space, and zero-width characters that are copied from web pages and emails."""


def _parse_row(lines: list[Line], separator: str, *, closed: bool) -> Cells:
    number = lines[0].number
    if any(line.too_long for line in lines):
        return Cells(number, [], TOO_LONG)
    if not all(line.is_text for line in lines):
        return Cells(number, [], "The line contains bytes that are not valid in the encoding of the file")
    if not closed:
        return Cells(number, [], "A quotation mark opens a cell of this line, but none closes it")
    try:
        return Cells(number, split("".join(line.text for line in lines), separator))
    except csv.Error:
        message = (
            "There is text after a closing quotation mark. Inside quotes, write each quotation mark "
            'twice: "5"" pipe"'
        )
        return Cells(number, [], message)


async def _read_next_line(again: deque[Line], lines: AsyncIterator[Line]) -> Line | None:
    return again.popleft() if again else await anext(lines, None)
