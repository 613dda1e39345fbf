"""Reads users from the rows of a CSV file or a sheet."""

from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import chain, islice

import msgspec

from tidings.contracts.users import ImportFault
from tidings.contracts.users.imports import Adjustment
from tidings.users.imports.advice import advise
from tidings.users.imports.batches import Report, note
from tidings.users.imports.lines import refuse_file
from tidings.users.imports.reading.attribute_keys import AttributeKeys
from tidings.users.imports.reading.cells import Grid, ListedGrid
from tidings.users.imports.reading.column_doubts import ColumnDoubts
from tidings.users.imports.reading.columns import HINT, OtherColumns, find_header, require_known_column
from tidings.users.imports.reading.confirmations import CONFIRMED
from tidings.users.imports.reading.consent import Consent, consent_in
from tidings.users.imports.reading.doubts import MAX_DOUBTS
from tidings.users.imports.reading.empty_cells import DetailColumns
from tidings.users.imports.reading.exports import find_export
from tidings.users.imports.reading.headers import add_marks, add_values, read_header
from tidings.users.imports.reading.misfits import check_rows
from tidings.users.imports.reading.names import ATTRIBUTE, ColumnPart, is_consent
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.remarks import find_remarks
from tidings.users.imports.reading.rows import Options, Row, at_fault
from tidings.users.imports.reading.surveys import Table
from tidings.users.imports.reading.uploads import read_table
from tidings.users.imports.reading.user_fields import (
    find_id_faults,
    read_user,
    require_identity,
    shorten,
    to_fields,
    with_confirmation,
    with_opt_out,
)
from tidings.users.readings.columns import readings_of
from tidings.users.readings.words import is_always_nothing

_DETAILS = {"locale": "language", "time_zone": "time zone"}
_NO_CHOICES = Consent()


async def read_users(grid: Grid, options: Options, report: Report) -> AsyncIterator[Row | None]:
    """Read a table with a header: Tidings' fields, those of common exports, and `attributes.<name>`.

    Empty cells are left out, and empty rows are skipped.

    Raises:
        UnreadableImport: before the first row, for an unknown header, a broken row or a doubt.
    """
    header = await find_header(grid, options.corrections.find_field)
    if header is None:
        return
    if not options.corrections:
        require_known_column(header, HINT)
    others = options.others or (OtherColumns.ATTRIBUTES if find_export(header.cells) else OtherColumns.REFUSE)
    options = replace(options, others=others)
    subject = options.subject
    header = read_header(header, others, options.corrections, subject)
    if options.reviews_columns:
        of_sheet = grid.marks if isinstance(grid, ListedGrid) else {}
        header = add_marks(header, {**of_sheet, **await find_remarks(grid, header)})
    header = add_values(header, options.corrections.values, others)
    keys = AttributeKeys(header, subject, options.corrections)

    doubts = ColumnDoubts(header, subject, keys, others, reviews=options.reviews_columns)
    await check_rows(grid, header, doubts.see)
    doubts.settle_statuses()
    faults = chain(options.corrections.values.describe_unused(), doubts.list_faults())
    refuse_file([(header.line, fault) for fault in islice(faults, MAX_DOUBTS)])

    left_out = doubts.count_left_out()
    table = Table(header, report, options.date_order, options.decimal_mark, subject.category, left_out)
    row_of = partial(_of_cells, options=options, table=table, keys=keys, columns=DetailColumns(header))

    def rescue(row: Row, cells: list[tuple[str, str]]) -> Row:
        return with_opt_out(row, [*cells, *keys.choices_among(cells)], options)

    async for row in read_table(grid, table, row_of=row_of, refuse=at_fault, rescue=rescue):
        yield row


def _of_cells(
    line: int,
    cells: list[tuple[str, str]],
    *,
    options: Options,
    table: Table,
    keys: AttributeKeys,
    columns: DetailColumns,
) -> Row:
    keeps_others = options.others is not OtherColumns.REFUSE
    given, attributes, choices = _sort_cells(cells, keys)
    stated = given.pop(CONFIRMED, "") if CONFIRMED in table.header.fields else None
    faults = find_id_faults(given["external_id"]) if "external_id" in given else []
    if "name" in given and is_always_nothing(given["name"]) and not faults:
        message = f"{given['name']!r} is stored as a name. If it means no value, empty those cells"
        table.warn(advise(message, field="$.name"))
    consent = _NO_CHOICES
    try:
        if choices:
            consent = consent_in(choices, has_phone="phone" in given, category=options.subject.category)
    except ValueError as error:  # only in a row that names no one, which the check of the file skips
        faults.append(advise(str(error)))
    notes = shorten(line, given)
    if faults:
        return at_fault(line, faults)
    if keeps_others:
        notes += _drop_unknown_details(line, given, options.phones)
    texts = {name.removeprefix(ATTRIBUTE): cell for name, cell in given.items() if name.startswith(ATTRIBUTE)}
    notes += keys.replaced(line, attributes, texts) if attributes else []
    row = read_user(
        line, to_fields(given, attributes), consent, phones=options.phones, needs_phone=not keeps_others
    )
    row = with_confirmation(row, stated, options)
    if row.person is None:
        return row
    readings = readings_of(table.readers, texts)
    emptied = columns.find_empty(cells)
    return require_identity(replace(row, notes=[*row.notes, *notes], readings=readings, emptied=emptied))


def _sort_cells(
    cells: list[tuple[str, str]], keys: AttributeKeys
) -> tuple[dict[str, str], dict[str, object], list[tuple[str, str]]]:
    """The cells about the user by field, the keys in the column `attributes`, and all that is consent."""
    given: dict[str, str] = {}
    choices = []
    for name, cell in cells:
        if is_consent(name):
            choices.append((name, cell))
        else:
            given[name] = cell
    attributes, among_keys = keys.read(given.pop(ColumnPart.ATTRIBUTES, ""))
    return given, attributes, choices + among_keys


def _drop_unknown_details(line: int, given: dict[str, str], phones: ImportedPhones) -> list[ImportFault]:
    """Remove a language or a time zone that is not valid. Messages reach the user without them."""
    notes = []
    for name, noun in _DETAILS.items():
        with suppress(msgspec.ValidationError):
            if name not in given or read_user(line, to_fields({name: given[name]}), phones=phones).person:
                continue
        message = f"{given.pop(name)!r} is not a known {noun}. The line is accepted without it"
        notes.append(note(Adjustment.DROPPED_CELLS, line, message, f"$.{name}"))
    return notes
