"""Lists of any length as CSV files to download."""

from collections.abc import AsyncIterator, Callable, Mapping
from functools import partial

from litestar.response import Stream

from tidings.kit.formats.spreadsheets import as_csv, with_digits_kept
from tidings.kit.ids import now


async def download[T](
    name: str, rows: AsyncIterator[T], columns: Mapping[str, Callable[[T], object]]
) -> Stream:
    """A file with all rows, which are written as they arrive. `columns` maps each heading to its value."""
    headers = {
        "Content-Disposition": f'attachment; filename="{name}-{now():%Y-%m-%d}.csv"',
        "Cache-Control": "no-store",
        "X-Content-Type-Options": "nosniff",
    }
    marked = {heading: partial(_format_cell, value) for heading, value in columns.items()}
    return Stream(await as_csv(rows, marked), media_type="text/csv; charset=utf-8", headers=headers)


def _format_cell[T](value: Callable[[T], object], row: T) -> object:
    return with_digits_kept(value(row))
