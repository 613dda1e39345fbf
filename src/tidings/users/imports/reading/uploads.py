"""Reads an upload of NDJSON or CSV line by line, in limited memory."""

import re
from collections.abc import AsyncIterator, Callable, Iterator
from typing import TypeVar

import msgspec

from tidings.contracts.users.imports import Adjustment
from tidings.kit.errors import FieldFault
from tidings.kit.formats.spreadsheets import unescape_cell
from tidings.kit.formats.surrogates import replace_lone_surrogates
from tidings.kit.http.patterns import in_words
from tidings.users.imports.batches import ReadRow, note
from tidings.users.imports.lines import NOT_STORED, TOO_LONG, UNCALCULATED, Line, Unreadable, UnreadableImport
from tidings.users.imports.reading.cells import Cells, read_rows
from tidings.users.imports.reading.columns import ColumnNames, is_address_for, is_contact
from tidings.users.imports.reading.consent import count_reasons
from tidings.users.imports.reading.misfits import certain_cells, joins_rows, misfit, other_fields
from tidings.users.imports.reading.names import ColumnPart, is_added, is_consent, is_reason
from tidings.users.imports.reading.surveys import Table
from tidings.users.readings.words import is_always_nothing

Row = TypeVar("Row", bound=ReadRow)
RowOf = Callable[[int, list[tuple[str, str]]], Row]
Refuse = Callable[[int, list[FieldFault]], Row]
"""Creates the row for an invalid line."""

_NEVER_TEXT = {"email", "phone", "token", "locale", "time_zone", "expires_at", ColumnPart.ATTRIBUTES}
"""Fields in which `NULL` cannot be a value."""
_NAMING = {"external_id", "name", ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME}
_NULL = "\\N"
"""A missing value in exports of PostgreSQL and MySQL. Unlike `NULL`, it cannot be a name or an id."""
_ERROR_VALUE = re.compile(r"#(?:N/A|REF!|NAME\?|VALUE!|DIV/0!|NUM!|NULL!|SPILL!|CALC!)")
_MARKED_NUMBER = re.compile(r"'(?![0-9]{2}\Z)[-+(]?[0-9][-0-9 ()./]*")
"""A number with the apostrophe that marks it as text, as in Shopify's postcodes. `'68` is a year."""


async def read_objects(
    lines: AsyncIterator[Line], *, row_of: Callable[[int, object], Row], refuse: Refuse[Row]
) -> AsyncIterator[Row]:
    """Read a JSON object from each line. Empty lines are skipped.

    Raises:
        UnreadableImport: the file does not begin with a JSON object.
    """
    begun = False
    async for line in lines:
        if line.too_long:
            yield refuse(line.number, [FieldFault(field="$", message=TOO_LONG)])
            continue
        if not line.text.strip():
            continue
        if not begun:
            _refuse_other_text(line.number, line.text.strip())
            begun = True
        try:
            yield row_of(line.number, msgspec.json.decode(replace_lone_surrogates(line.text.encode())))
        except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
            why = shape_fault(error)
            yield refuse(line.number, [FieldFault(field=why.field, message=f"{why.message}. {NOT_STORED}")])


async def read_table(
    lines: AsyncIterator[Line],
    table: Table,
    *,
    row_of: RowOf[Row],
    refuse: Refuse[Row],
    rescue: Callable[[Row, list[tuple[str, str]]], Row],
) -> AsyncIterator[Row | None]:
    """Read the rows below a header. `row_of` gets the cells that are not empty, each with its field.

    `rescue` gets each rejected row with those cells, and adds the part that is stored anyway.
    """

    def kept_of(row: Cells) -> Row:
        return rescue(refuse(0, []), _list_filled_cells(row, table.header))

    reasons = [place for place in table.header.unknown if is_reason(table.header.cells[place])]
    async for whole in table.rows(_fit_rows_to_header(lines, table.header)):
        if whole is None:
            yield None
            continue
        for row in _keep_or_split_row(whole, table, kept_of) if whole.apart else [whole]:
            result = _parse_row(row, table.header, row_of, refuse)
            table.keep(row)
            if result.faults:
                result = rescue(result, _list_filled_cells(row, table.header))
            count_reasons(table.report, result, [row.cells[one] for one in reasons if one < len(row.cells)])
            yield result


def _parse_row(row: Cells, header: ColumnNames, row_of: RowOf[Row], refuse: Refuse[Row]) -> Row:
    if row.fault:
        return refuse(row.line, [FieldFault(field="$", message=row.fault)])
    if faults := list(_cell_faults(row, header)):
        return refuse(row.line, faults)
    try:
        return row_of(row.line, _list_filled_cells(row, header))
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        return refuse(row.line, [shape_fault(error)])


def _keep_or_split_row(row: Cells, table: Table, kept_of: Callable[[Cells], ReadRow]) -> list[Cells]:
    """A row that seems to join others, with a warning. If that would lose an opt-out, its lines as errors.

    The lines are never accepted on their own: the file is valid CSV, and they may be the text of a note.
    """
    message = (
        f"Quotation marks join lines {row.line} to {row.apart[-1][0]} into one row, but they look like "
        "separate rows. If they are, remove the quotation marks"
    )
    lines = [Cells(number, [], message, cells) for number, cells in row.apart if any(cells)]
    kept = kept_of(row)
    if any(one.notes and one != kept for one in map(kept_of, lines)):
        return lines
    table.report.adjust(note(Adjustment.JOINED_LINES, row.line, message), len(lines) - 1)
    return [row]


async def _fit_rows_to_header(lines: AsyncIterator[Line], header: ColumnNames) -> AsyncIterator[Cells]:
    is_marked = any(map(is_added, header.cells))
    other = 0
    fields = list[str | None]()
    async for row in read_rows(lines, header.separator, lambda cells: misfit(cells, header) is None):
        if named := other_fields(row.cells, header):
            other = row.line
            fields = named
        # `Email` can also be data, so it only begins a table if the next address stands below it.
        if "external_id" in named or any(map(is_address_for, fields, row.cells)):
            raise Unreadable(row.line, f"Line {other} begins another table, which needs its own file")
        fields = [] if any(map(is_contact, row.cells)) else fields
        fault = row.fault or misfit(row.cells, header)
        cells = list(map(unescape_cell, row.cells)) if is_marked else row.cells
        if fault:
            yield Cells(row.line, [], fault, row.refused or tuple(cells))
        else:
            apart = row.apart if joins_rows(row, header) else ()
            yield Cells(row.line, list(map(_clean_cell, header.first_fields, cells)), apart=apart)


def _clean_cell(field: str, cell: str) -> str:
    """The cell, or an empty one if it says that the field has no value. `#N/A` stays an error."""
    if _MARKED_NUMBER.fullmatch(cell):
        return cell[1:]
    is_missing = is_always_nothing(cell) if field in _NEVER_TEXT else field in _NAMING and cell == _NULL
    return "" if is_missing and not cell.startswith("#") else cell


def _cell_faults(row: Cells, header: ColumnNames) -> Iterator[FieldFault]:
    """One error for each cell that is read, and contains a spreadsheet error or a formula without result."""
    for name, fields, cell in zip(header.cells, header.fields, row.cells, strict=False):
        if not fields or not cell.startswith("#"):
            continue
        if cell == UNCALCULATED:
            message = (
                f"The formula in the column {name!r} has no result in the file. Open the file in a "
                "spreadsheet program, recalculate it and save it, or replace the formula with its value"
            )
        elif _ERROR_VALUE.fullmatch(cell):
            message = f"{cell} in the column {name!r} is a spreadsheet error. Correct or empty the cell"
        else:
            continue
        field = fields.partition("\n")[0]
        field = "name" if field in {ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME} else field
        yield FieldFault(field="$" if is_consent(field) else f"$.{field}", message=message)


def _list_filled_cells(row: Cells, header: ColumnNames) -> list[tuple[str, str]]:
    """The cells with a value, each with its field. Without a mobile number, the next phone column counts."""
    found = (
        map(_clean_cell, header.first_fields, certain_cells(row.refused, header)) if row.fault else row.cells
    )
    cells = {
        place: cell
        for place, cell in enumerate(found)
        if cell and not (cell[0] == "#" and (cell == UNCALCULATED or _ERROR_VALUE.fullmatch(cell)))
    }
    filled = [
        (one, cell) for place, cell in cells.items() for one in (header.fields[place] or "").splitlines()
    ]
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
        except (msgspec.DecodeError, UnicodeError) as error:
            message = (
                "This is not JSON. Each line must be an object, {…}. For a CSV file, send "
                "Content-Type: text/csv"
            )
            raise UnreadableImport(line, message) from error


def shape_fault(error: Exception) -> FieldFault:
    """The error of a line that msgspec rejects."""
    if isinstance(error, UnicodeError):
        return FieldFault(field="$", message="This line is not in UTF-8, which JSON needs")
    # msgspec's own words end in the path: "Expected `str`, got `int` - at `$.name`".
    message, _, path = in_words(str(error)).partition(" - at `")
    return FieldFault(field=path.removesuffix("`") or "$", message=message or "It is nested too deeply")
