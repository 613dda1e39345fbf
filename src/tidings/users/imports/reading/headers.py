"""Finds the header of a file with users, even an unknown one, and applies the caller's corrections to it."""

import re
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from dataclasses import replace

from tidings.contracts.users import ImportOutline, OutlinedColumn
from tidings.contracts.users.imports import AS_ATTRIBUTE, AS_CATEGORY, AS_NOTHING
from tidings.kit.errors import FieldFault, invalid_field
from tidings.users.imports.advice import advise, join_faults
from tidings.users.imports.lines import Line, UnreadableImport, chained
from tidings.users.imports.reading.cells import read_rows
from tidings.users.imports.reading.columns import (
    HINT,
    IDENTIFYING,
    IGNORED,
    SEPARATORS,
    ColumnNames,
    NoHeader,
    OtherColumns,
    best_split,
    first_header,
    is_contact,
    refuse_twice,
    suggestions,
    with_fields,
)
from tidings.users.imports.reading.confirmations import (
    CONFIRMED,
    describe_unread_column,
    find_confirming_column,
    find_doubtful_column,
)
from tidings.users.imports.reading.exports import describe_export
from tidings.users.imports.reading.names import (
    ATTRIBUTE,
    CONSENT,
    ColumnPart,
    attribute_named,
    field_of,
    is_added,
)
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.reading.surveys import LONGEST_EXAMPLE, MAX_EXAMPLES

OUTLINED_LINES = 200

_NUMBERED = "Column {}"
_WORDS = re.compile(r"[^\d@]{2,}")

Corrections = Mapping[str, str]
"""How to read columns, by their name or by `#` and their number."""
Lines = AsyncIterator[Line]


def read_corrections(written: Sequence[str]) -> Corrections:
    """The corrections in the parameter `column`.

    Raises:
        Unprocessable: one is not valid.
    """
    corrections = {}
    for one in written:
        column, _, meaning = (part.strip() for part in one.rpartition("="))
        is_special = meaning in {AS_ATTRIBUTE, AS_NOTHING, CONFIRMED} or meaning.startswith(AS_CATEGORY)
        if not column or not (is_special or field_of(meaning)):
            message = (
                f"{one[:100]!r} does not say how to read a column. Write its name, =, and then "
                f"{AS_NOTHING}, {AS_ATTRIBUTE}, {AS_CATEGORY}<id> or the name of a known column, such as "
                "Number=external_id"
            )
            raise invalid_field("$.column", message, code="unreadable_import")
        corrections[column] = meaning
    return corrections


async def find_header(
    lines: Lines, others: OtherColumns, corrections: Corrections, subject: Subject, *, confirms_all: bool
) -> tuple[ColumnNames | None, Lines]:
    """The header with the field of each column, and the lines below it. An empty file has no header.

    Raises:
        UnreadableImport: there is no header, or it has an unknown column or the same one twice. Or the
            caller `confirms_all` addresses, and a column that is not read may contradict that.
    """
    header, below = await locate_header(lines, guess=bool(corrections))
    if header is None:
        return None, below
    meant = meanings_by_index(header, corrections)
    for place, cell in enumerate(header.cells):
        if subject.names_category(cell):
            meant.setdefault(place, f"{AS_CATEGORY}{subject.category}")
    advice = _warn_about_header(header, meant, subject)
    try:
        read = _read_columns(header, meant, others, confirms_all=confirms_all)
    except UnreadableImport as error:
        raise UnreadableImport(error.line, join_faults([*advice, error.fault])) from error
    return replace(
        read, warnings=[*advice, *read.warnings, *_warn_of_missing_header(read, corrections)]
    ), below


def _warn_about_header(header: ColumnNames, meant: Mapping[int, str], subject: Subject) -> list[FieldFault]:
    """The warnings for a known export, and for columns that are named like a category."""
    doubts = [
        subject.doubt_about(cell, cell) for place, cell in enumerate(header.cells) if place not in meant
    ]
    return list(filter(None, [describe_export(header.cells, subject), *doubts]))


def _read_columns(
    header: ColumnNames, meant: Mapping[int, str], others: OtherColumns, *, confirms_all: bool
) -> ColumnNames:
    names = corrected_names(header, meant, others)
    categories = {place: meaning for place, meaning in meant.items() if meaning.startswith(AS_CATEGORY)}
    confirming = [place for place, meaning in meant.items() if meaning == CONFIRMED]
    warnings = []
    is_strict = others is OtherColumns.REFUSE
    find_column = find_confirming_column if is_strict else find_doubtful_column
    if not confirming and (found := find_column([name or "" for name in names])) is not None:
        if is_strict:
            confirming.append(found)
        elif confirms_all:
            raise UnreadableImport(header.line, describe_unread_column(header.cells[found]))
        else:
            warnings.append(describe_unread_column(header.cells[found]))
    names = [None if place in confirming or place in categories else name for place, name in enumerate(names)]
    read = with_fields(replace(header, cells=[name or "" for name in names]), others)
    fields = [IGNORED if name is None else field for name, field in zip(names, read.fields, strict=True)]
    for place in confirming:
        fields[place] = CONFIRMED
        refuse_twice(header.line, header.cells, fields)
    for place, meaning in categories.items():
        fields[place] = meaning
    return replace(read, cells=header.cells, fields=fields, warnings=[*read.warnings, *warnings])


def _warn_of_missing_header(header: ColumnNames, corrections: Corrections) -> Iterator[FieldFault]:
    """A warning if the header may be a row: a column for ids or addresses has no word as its name."""
    for place, (cell, field) in enumerate(zip(header.cells, header.first_fields, strict=True), 1):
        is_named = field_of(cell) or cell in corrections or cell == _NUMBERED.format(place)
        if field in IDENTIFYING and not is_named and not _WORDS.fullmatch(cell):
            yield advise(f"Line {header.line} is read as the header. If it is a user, add a header above it")


async def outline(lines: Lines) -> ImportOutline:
    """The columns of a file with their first cells, whether or not the file can be imported."""
    header, below = await locate_header(lines, guess=True)
    if header is None:
        return ImportOutline()
    examples: list[dict[str, None]] = [{} for _ in header.cells]
    async for row in read_rows(below, header.separator, lambda _: True):
        for some, cell in zip(examples, row.cells, strict=False):
            if cell and len(some) < MAX_EXAMPLES:
                some[cell[:LONGEST_EXAMPLE]] = None
        if row.line > header.line + OUTLINED_LINES:
            break
    suggested = suggestions(header.cells, examples)
    return ImportOutline(
        columns=[
            OutlinedColumn(name=name, examples=list(examples[place]), suggested=suggested.get(place))
            for place, name in enumerate(header.cells)
        ]
    )


async def locate_header(lines: Lines, *, guess: bool) -> tuple[ColumnNames | None, Lines]:
    """The header and the lines below it. With `guess`, the header needs no known column."""
    try:
        return await first_header(lines, field_of, HINT)
    except NoHeader as error:
        if not guess:
            raise
        header, first_row = _guess_header(error.seen)
        return header, chained(error.seen[first_row:], lines)


def _guess_header(lines: Sequence[Line]) -> tuple[ColumnNames, int]:
    """The header, and the place of the line below it. Without a header, the columns are numbered.

    The header is above the first address, and unlike a title, it fills nearly all columns.
    """
    splits = [best_split(line, SEPARATORS, str) for line in lines]
    first = next((place for place, (cells, _) in enumerate(splits) if any(map(is_contact, cells))), None)
    filled = [sum(map(bool, cells)) for cells, _ in splits]
    row = filled.index(max(filled)) if first is None else first
    cells, separator = splits[row]
    for place, line in enumerate(lines[:first]):
        names, _ = best_split(line, separator, str)
        if len(names) >= len(cells) and sum(map(bool, names)) >= max(filled[row] - 1, min(filled[row], 2)):
            return ColumnNames(names, [], separator, line.number, above=lines[:place]), place + 1
    numbered = [_NUMBERED.format(place + 1) for place in range(len(cells))]
    return ColumnNames(numbered, [], separator, lines[row].number, above=lines[:row]), row


def meanings_by_index(header: ColumnNames, corrections: Corrections) -> dict[int, str]:
    """The corrections by the index of their column. Those for keys in `attributes` are left out.

    Raises:
        UnreadableImport: the file has no such column.
    """
    has_keys = ColumnPart.ATTRIBUTES in map(field_of, header.cells)
    meant: dict[int, str] = {}
    for column, meaning in corrections.items():
        places = [
            place
            for place, cell in enumerate(header.cells)
            if column.casefold() in {cell.casefold(), f"#{place + 1}"}
        ]
        if not places and not (has_keys and column.startswith(ATTRIBUTE)):
            raise UnreadableImport(header.line, f"The file has no column {column[:100]!r}")
        meant |= dict.fromkeys(places, meaning)
    return meant


def corrected_names(header: ColumnNames, meant: Mapping[int, str], others: OtherColumns) -> list[str | None]:
    """The name under which each column is read; None if it is left out."""
    # A corrected column takes its field from the one that would have had it.
    taken = {field for field in map(field_of, meant.values()) if field and field not in CONSENT}
    displaced = AS_NOTHING if others is OtherColumns.IGNORE else AS_ATTRIBUTE
    names: list[str | None] = []
    for place, cell in enumerate(header.cells):
        usual = AS_NOTHING if is_added(cell) else displaced if field_of(cell) in taken else None
        special = {None: cell, AS_NOTHING: None, AS_ATTRIBUTE: attribute_named(cell or f"column {place + 1}")}
        chosen = meant.get(place, usual)
        names.append(special.get(chosen, chosen))
    return names
