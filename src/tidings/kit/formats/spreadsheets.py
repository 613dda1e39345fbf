"""Lists as CSV (RFC 4180) of any length. No spreadsheet runs text in them as a formula."""

import csv
import re
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping, Sequence
from datetime import datetime
from io import StringIO
from typing import Final

from tidings.kit.formats.datetimes import format_time

FORMULA_SIGNS: Final = tuple("=+-@\t\r\n\0＝＋－＠")  # noqa: RUF001 - the wide forms are meant
"""Text that begins with one of these is a formula (https://owasp.org/www-community/attacks/CSV_Injection)."""
_LATER_FORMULA: Final = re.compile(r"""([;|\t\r\n]"*)(?=[=+\-@\0＝＋－＠])""")  # noqa: RUF001 - as above
"""A formula after a semicolon, where many European spreadsheets split cells, even inside
quotation marks."""
_AFTER_COMMA: Final = re.compile(rf"""(,"*)(?=[{re.escape("".join(FORMULA_SIGNS))}])""")
"""The same for a file with another separator, in a spreadsheet that splits cells at commas."""
_MARK: Final = re.compile(rf"""(\A|[,;|\t\r\n]"*)'(?=[{re.escape("".join(FORMULA_SIGNS))}])""")
_CHANGED_NUMBER: Final = re.compile(r"0[0-9]+|[0-9]{16,}|[0-9]+[eE][0-9]+")
"""Ids and postcodes that a spreadsheet would read as another number."""
BYTE_ORDER_MARK: Final = "\ufeff"
"""Without it, Excel reads a file in the code page of its computer."""
ROWS_AT_ONCE: Final = 200


def cell(value: object) -> str:
    """A value as a cell: times in ISO 8601, and text that looks like a formula marked as text."""
    match value:
        case None:
            return ""
        case bool():
            return str(value).lower()
        case datetime():
            return format_time(value)
    text = _LATER_FORMULA.sub(r"\1'", str(value))
    return f"'{text}" if text.startswith(FORMULA_SIGNS) else text


def with_digits_kept(value: object) -> object:
    """Prefix a text such as `007` with `'`, so that a spreadsheet does not read it as another number.

    Only use this in files for people, because a program would read the `'` as part of the value.
    """
    return f"'{value}" if isinstance(value, str) and _CHANGED_NUMBER.fullmatch(value) else value


def unescape_cell(text: str) -> str:
    """The text of a cell that `table_text` has written."""
    if text.startswith("'") and _CHANGED_NUMBER.fullmatch(text, 1):
        return text[1:]
    return _MARK.sub(r"\1", text)


def table_text(rows: Sequence[Sequence[object]], separator: str = ",") -> str:
    """The text of a file with these rows, which can have different lengths."""
    cells = [[cell(with_digits_kept(value)) for value in row] for row in rows]
    if separator != ",":
        cells = [[_AFTER_COMMA.sub(r"\1'", one) for one in row] for row in cells]
    return BYTE_ORDER_MARK + _format_csv_rows(cells, separator)


async def as_csv[T](
    rows: AsyncIterator[T], columns: Mapping[str, Callable[[T], object]]
) -> AsyncIterator[str]:
    """The text of a file in parts, as the rows arrive. `columns` maps each heading to its value.

    The first row is read now, so that a rejected request is noticed before anything is written.
    """
    return _stream_csv([row async for row in take_rows(rows, 1)], rows, columns)


async def _stream_csv[T](
    first: list[T], rows: AsyncIterator[T], columns: Mapping[str, Callable[[T], object]]
) -> AsyncGenerator[str]:
    yield BYTE_ORDER_MARK + _format_csv_rows([list(columns)])
    batch = first
    while batch:
        yield _format_csv_rows([[cell(value(row)) for value in columns.values()] for row in batch])
        batch = [row async for row in take_rows(rows, ROWS_AT_ONCE)]


async def take_rows[T](rows: AsyncIterator[T], most: int) -> AsyncGenerator[T]:
    """Yield the next rows of an iterator, up to the number `most`."""
    for _ in range(most):
        try:
            yield await anext(rows)
        except StopAsyncIteration:
            return


def _format_csv_rows(rows: list[list[str]], separator: str = ",") -> str:
    text = StringIO()
    csv.writer(text, delimiter=separator).writerows(rows)
    return text.getvalue()
