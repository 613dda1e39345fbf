"""Reads the header of a file with users, with the caller's corrections."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from tidings.contracts.users import ImportOutline, OutlinedColumn
from tidings.contracts.users.imports import (
    AS_ACCOUNT_STATUS,
    AS_ATTRIBUTE,
    AS_CATEGORY,
    AS_NOTHING,
    EMPTY_MEANS_NO,
    EMPTY_MEANS_NOTHING,
)
from tidings.kit.errors import FieldFault, invalid_field
from tidings.users.imports.advice import advise
from tidings.users.imports.lines import UnreadableImport
from tidings.users.imports.reading.cells import Grid, Marks
from tidings.users.imports.reading.columns import (
    IDENTIFYING,
    IGNORED,
    ColumnNames,
    OtherColumns,
    find_header,
    read_below,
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
from tidings.users.imports.reading.consent import part_of
from tidings.users.imports.reading.doubts import split_empty_meaning
from tidings.users.imports.reading.exports import describe_export, find_export
from tidings.users.imports.reading.names import (
    ATTRIBUTE,
    CONSENT,
    ColumnPart,
    attribute_named,
    field_of,
    is_added,
    is_consent,
    plain,
)
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.reading.surveys import LONGEST_EXAMPLE, MAX_EXAMPLES
from tidings.users.imports.reading.values import StatedValues

OUTLINED_LINES = 200

_WORDS = re.compile(r"[^\d@]{2,}")
_EMPTY_CELLS = {EMPTY_MEANS_NO: "no", EMPTY_MEANS_NOTHING: ""}
_STATUSES: dict[str, str] = {AS_ACCOUNT_STATUS: "status", ColumnPart.STATUS: ColumnPart.STATED_STATUS}


@dataclass(frozen=True, slots=True)
class Corrections:
    """How to read columns, by their name or by `#` and their number.

    `empty_cells` has the cell that an empty one stands for, if a correction says so. `unsettled` has the
    columns that are only called a status, which leaves open whether they are about the subscription.
    `values` says what single values mean.
    """

    meanings: Mapping[str, str] = field(default_factory=dict)
    empty_cells: Mapping[str, str] = field(default_factory=dict)
    unsettled: Mapping[str, str] = field(default_factory=dict)
    values: StatedValues = field(default_factory=StatedValues)

    def __bool__(self) -> bool:
        return bool(self.meanings)

    def find_field(self, name: str) -> str | None:
        """The field for a column name, after its correction; None if it is unknown."""
        meanings = (one for column, one in self.meanings.items() if column.casefold() == name.casefold())
        return field_of(next(meanings, "")) or field_of(name)


def read_corrections(written: Sequence[str], values: Sequence[str]) -> Corrections:
    """The corrections in the parameters `column` and `value`.

    Raises:
        Unprocessable: one is not valid.
    """
    meanings = {}
    empty_cells = {}
    unsettled = {}
    for one in written:
        column, _, text = (part.strip() for part in one.rpartition("="))
        meaning, ending = split_empty_meaning(text)
        known = meaning if meaning.startswith(AS_CATEGORY) else field_of(meaning) or ""
        if ending:
            is_valid = is_consent(known) and part_of(known) is ColumnPart.SUBSCRIBED
            empty_cells[column] = _EMPTY_CELLS[ending]
        else:
            is_valid = bool(known) or meaning in {AS_ACCOUNT_STATUS, AS_ATTRIBUTE, AS_NOTHING, CONFIRMED}
        if not column or not is_valid:
            message = (
                f"{one[:100]!r} does not say how to read a column. Write its name, =, and then "
                f"{AS_NOTHING}, {AS_ATTRIBUTE}, {AS_CATEGORY}<id> or the name of a known column, such as "
                "Number=external_id"
            )
            if ending:
                message = f"In {one[:100]!r}, {ending} can only follow subscribed or {AS_CATEGORY}<id>"
            raise invalid_field("$.column", message, code="unreadable_import")
        if known.endswith(ColumnPart.ANY_STATUS):
            unsettled[column] = meaning
        meanings[column] = _STATUSES.get(meaning, meaning)
    return Corrections(meanings, empty_cells, unsettled, StatedValues(values))


def read_header(
    header: ColumnNames, others: OtherColumns, corrections: Corrections, subject: Subject
) -> ColumnNames:
    """The header with the field of each column.

    Raises:
        UnreadableImport: it has the same column twice, or a column that is not read may say whose addresses
            are confirmed.
    """
    meant = by_index(header, corrections.meanings)
    for place, cell in enumerate(header.cells):
        if subject.names_category(cell):
            meant.setdefault(place, f"{AS_CATEGORY}{subject.category}")
    read = _read_columns(header, meant, others)
    empty_cells = by_index(header, corrections.empty_cells)
    stated = meant.keys() - by_index(header, corrections.unsettled).keys()
    export = find_export(header.cells)
    for place, letters in enumerate(map(plain, header.cells)):
        if export and letters in export.optional:
            empty_cells.setdefault(place, "")
        if not read.first_fields[place].endswith(ColumnPart.ANY_STATUS):
            continue
        if place in stated:
            read.settle_status(place, ColumnPart.ACCOUNT_STATUS)
        elif export and place not in meant:
            is_own = export.has_status and letters == "status"
            read.settle_status(place, ColumnPart.STATED_STATUS if is_own else ColumnPart.CUSTOM_STATUS)
    hint = describe_export(header.cells, subject)
    warnings = [*filter(None, [hint]), *read.warnings, *_warn_of_missing_header(read, corrections)]
    return replace(read, warnings=warnings, stated=stated, empty_cells=empty_cells)


def add_marks(header: ColumnNames, marks: Marks) -> ColumnNames:
    """The header with an unknown column for each kind of mark. These never become attributes."""
    places = range(len(header.cells), len(header.cells) + len(marks))
    return replace(
        header,
        cells=[*header.cells, *marks],
        fields=[*header.fields, *(IGNORED for _ in marks)],
        unknown=[*header.unknown, *places],
        marks=marks,
    )


def add_values(header: ColumnNames, stated: StatedValues, others: OtherColumns) -> ColumnNames:
    """The header with the meanings of values. An unknown column in which one means no is read as consent."""
    fields = list(header.fields)
    values = {}
    for place, (name, own) in enumerate(zip(header.cells, header.first_fields, strict=True)):
        if own and not is_consent(own) and not own.startswith(ATTRIBUTE):
            continue
        column = stated.select(name, f"#{place + 1}", has_known_words=is_consent(own))
        if not column.meanings:
            continue
        values[place] = column
        if not column.has_known_words:
            is_refused = place in header.unknown and others is OtherColumns.REFUSE
            fields[place] = "\n".join(filter(None, [column.added_field, None if is_refused else own]))
    return replace(header, fields=fields, values=values)


def _read_columns(header: ColumnNames, meant: Mapping[int, str], others: OtherColumns) -> ColumnNames:
    names = corrected_names(header, meant, others)
    categories = {place: meaning for place, meaning in meant.items() if meaning.startswith(AS_CATEGORY)}
    confirming = [place for place, meaning in meant.items() if meaning == CONFIRMED]
    confirming = confirming or _find_confirmations(header, [name or "" for name in names], others)
    names = [None if place in confirming or place in categories else name for place, name in enumerate(names)]
    read = with_fields(replace(header, cells=[name or "" for name in names]), others)
    fields = [IGNORED if name is None else one for name, one in zip(names, read.fields, strict=True)]
    for place in confirming:
        fields[place] = CONFIRMED
        refuse_twice(header.line, header.cells, fields)
    for place, meaning in categories.items():
        fields[place] = meaning
    return replace(read, cells=header.cells, fields=fields)


def _find_confirmations(header: ColumnNames, names: Sequence[str], others: OtherColumns) -> list[int]:
    """The index of the column that confirms addresses by its name; empty if there is none."""
    keeps_others = others is not OtherColumns.REFUSE
    if (found := find_confirming_column(names, is_exact=keeps_others)) is not None:
        return [found]
    if keeps_others and (found := find_doubtful_column(names)) is not None:
        raise UnreadableImport(header.line, describe_unread_column(header.cells[found], others.meaning))
    return []


def _warn_of_missing_header(header: ColumnNames, corrections: Corrections) -> Iterator[FieldFault]:
    """A warning if the header may be a row: a column for ids or addresses has no word as its name."""
    for cell, known in zip(header.cells, header.first_fields, strict=True):
        is_named = header.first_row or corrections.find_field(cell)
        if known in IDENTIFYING and not is_named and not _WORDS.fullmatch(cell):
            yield advise(f"Line {header.line} is read as the header. If it is a user, add a header above it")


async def outline(grid: Grid) -> ImportOutline:
    """The columns of a file with their first cells, whether or not the file can be imported."""
    header = await find_header(grid, field_of)
    if header is None:
        return ImportOutline()
    examples: list[dict[str, None]] = [{} for _ in header.cells]
    with suppress(UnreadableImport):  # the import names a broken row, and the file may be only a beginning
        async for row in read_below(grid, header):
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


def by_index(header: ColumnNames, corrections: Mapping[str, str]) -> dict[int, str]:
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
    taken = {one for one in map(field_of, meant.values()) if one and one not in CONSENT}
    names: list[str | None] = []
    for place, cell in enumerate(header.cells):
        usual = AS_NOTHING if is_added(cell) else others.meaning if field_of(cell) in taken else None
        special = {None: cell, AS_NOTHING: None, AS_ATTRIBUTE: attribute_named(cell or f"column {place + 1}")}
        chosen = meant.get(place, usual)
        names.append(special.get(chosen, chosen))
    return names
