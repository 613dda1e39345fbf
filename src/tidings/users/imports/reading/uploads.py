"""Turns the lines of NDJSON, or the rows of a table, into the rows of an import."""

from collections.abc import AsyncIterator, Callable, Iterator

import msgspec

from tidings.kit.errors import FieldFault
from tidings.kit.formats.surrogates import replace_lone_surrogates
from tidings.kit.http.patterns import in_words
from tidings.users.imports.batches import ReadRow
from tidings.users.imports.lines import (
    MAX_LINE,
    TOO_LONG,
    TextFile,
    UnreadableImport,
    take_turns,
)
from tidings.users.imports.reading.cells import Cells, Grid, describe_error, is_error, unmark
from tidings.users.imports.reading.columns import ColumnNames, read_below
from tidings.users.imports.reading.consent import Answer, read_answer
from tidings.users.imports.reading.misfits import describe_without_data
from tidings.users.imports.reading.names import ColumnPart, is_consent
from tidings.users.imports.reading.surveys import Table
from tidings.users.readings.words import is_always_nothing

type RowOf[Row] = Callable[[int, list[tuple[str, str]]], Row]
type Refuse[Row] = Callable[[int, list[FieldFault]], Row]
"""Creates the row for an invalid line."""

_NOT_STORED = "Nothing of this line is stored, not even an opt-out"
_NEVER_TEXT = {"email", "phone", "token", "locale", "time_zone", "expires_at", ColumnPart.ATTRIBUTES}
"""Fields in which `NULL` cannot be a value."""
_NAMING = {"external_id", "name", ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME}
_NULL = "\\N"
"""A missing value in exports of PostgreSQL and MySQL. Unlike `NULL`, it cannot be a name or an id."""


async def check_ndjson(file: TextFile) -> None:
    """Read all lines once, so that a file which cannot be read is refused before its first line is stored.

    Raises:
        UnreadableImport: the file does not begin with JSON, has a wrong encoding, or has too many lines.
    """
    begun = False
    async for line, text in take_turns(file.read_lines()):
        if not begun and text.strip():
            _refuse_other_text(line, text.strip())
            begun = True


async def read_objects[Row: ReadRow](
    file: TextFile, *, row_of: Callable[[int, object], Row], refuse: Refuse[Row]
) -> AsyncIterator[Row]:
    """Read a JSON object from each line, after `check_ndjson`. Empty lines are skipped."""
    async for line, text in take_turns(file.read_lines()):
        if len(text) > MAX_LINE:
            yield refuse(line, [FieldFault(field="$", message=f"{TOO_LONG}. {_NOT_STORED}")])
            continue
        if not text.strip():
            continue
        try:
            yield row_of(line, msgspec.json.decode(replace_lone_surrogates(text.encode())))
        except (msgspec.DecodeError, RecursionError) as error:
            why = shape_fault(error)
            yield refuse(line, [FieldFault(field=why.field, message=f"{why.message}. {_NOT_STORED}")])


async def read_table[Row: ReadRow](
    grid: Grid,
    table: Table,
    *,
    row_of: RowOf[Row],
    refuse: Refuse[Row],
    rescue: Callable[[Row, list[tuple[str, str]]], Row],
) -> AsyncIterator[Row | None]:
    """Read the rows below a header, after `check_rows`.

    `row_of` gets the cells that are not empty, each with its field. `rescue` gets each rejected row with
    those cells, and adds the part that is stored anyway.
    """
    header = table.header
    async for row in table.rows(lambda: _read_clean_rows(grid, header)):
        if row is None:
            yield None
            continue
        table.keep(row)
        if reason := describe_without_data(row.cells, header):
            yield refuse(row.line, [FieldFault(field="$", message=reason)])
            continue
        result = _parse_row(row, header, row_of, refuse)
        yield rescue(result, _list_filled_cells(row, header)) if result.faults else result


def _parse_row[Row: ReadRow](row: Cells, header: ColumnNames, row_of: RowOf[Row], refuse: Refuse[Row]) -> Row:
    if faults := list(_cell_faults(row, header)):
        return refuse(row.line, faults)
    try:
        return row_of(row.line, _list_filled_cells(row, header))
    except (msgspec.DecodeError, RecursionError) as error:
        return refuse(row.line, [shape_fault(error)])


async def _read_clean_rows(grid: Grid, header: ColumnNames) -> AsyncIterator[Cells]:
    """The rows with exactly one cell for each column."""
    async for line, written, _ in read_below(grid, header):
        unmarked = [unmark(cell, is_ours=header.is_ours) if "'" in cell else cell for cell in written]
        cells = list(map(_clean_cell, header.first_fields, unmarked, strict=False))
        cells += [""] * (len(header.cells) - len(cells))
        for place, default in header.empty_cells.items():
            if default and read_answer(cells[place]) is Answer.EMPTY and not cells[place].startswith("#"):
                cells[place] = default
        yield Cells(line, cells)


def _clean_cell(field: str, cell: str) -> str:
    """The cell, or an empty one if it says that the field has no value. `#N/A` stays an error."""
    is_missing = is_always_nothing(cell) if field in _NEVER_TEXT else field in _NAMING and cell == _NULL
    return "" if is_missing and not cell.startswith("#") else cell


def _cell_faults(row: Cells, header: ColumnNames) -> Iterator[FieldFault]:
    """One error for each cell without a column, and for each spreadsheet error or formula without result."""
    for place, (name, fields, cell) in enumerate(zip(header.cells, header.fields, row.cells, strict=True)):
        if cell and fields is None:
            yield FieldFault(field="$", message=f"The column with {cell!r} has no name in the header")
        if fields and cell.startswith("#") and is_error(cell) and place not in header.values:
            field = header.first_fields[place]
            field = "name" if field in {ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME} else field
            yield FieldFault(
                field="$" if is_consent(field) else f"$.{field}", message=describe_error(cell, name)
            )


def _list_filled_cells(row: Cells, header: ColumnNames) -> list[tuple[str, str]]:
    """The cells with a value, each with its field. Without a mobile number, the next phone column counts."""
    cells = {
        place: cell
        for place, cell in enumerate(row.cells)
        if cell and not (cell[0] == "#" and is_error(cell))
    }
    filled = [
        (one, cell)
        for place, cell in cells.items()
        for one in (header.fields[place] or "").splitlines()
        if place not in header.values or not is_consent(one)
    ]
    for place, values in header.values.items():
        field = header.first_fields[place]
        if is_consent(field) and (word := values.translate(field, row.cells[place]) or row.cells[place]):
            filled.append((field, word))
    phones = [place for place in header.phones if not is_always_nothing(cells.get(place, ""))]
    return [*filled, ("phone", cells[phones[0]])] if phones and phones[0] != header.phones[0] else filled


def _refuse_other_text(line: int, text: str) -> None:
    """Reject a file in another format as a whole, instead of line by line."""
    if text.startswith("["):
        message = "This is a JSON array. Put each object on its own line: jq -c '.[]' file.json"
        raise UnreadableImport(line, message)
    if not text.startswith("{"):
        try:
            msgspec.json.decode(text)
        except msgspec.DecodeError as error:
            message = (
                "This is not JSON. Each line must be an object, {…}. For a CSV file, send "
                "Content-Type: text/csv"
            )
            raise UnreadableImport(line, message) from error


def shape_fault(error: Exception) -> FieldFault:
    """The error of a line that msgspec rejects."""
    # msgspec's own words end in the path: "Expected `str`, got `int` - at `$.name`".
    message, _, path = in_words(str(error)).partition(" - at `")
    return FieldFault(field=path.removesuffix("`") or "$", message=message or "It is nested too deeply")
