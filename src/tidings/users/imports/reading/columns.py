"""Finds the header of a table, and maps its columns to fields."""

import dataclasses
import re
from collections import Counter
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property

from tidings.contracts.readings import FIRST_NAME, LAST_NAME
from tidings.contracts.users.imports import AS_ATTRIBUTE, AS_NOTHING, ImportProblem
from tidings.kit.errors import FieldFault, suggest
from tidings.users.imports.advice import advise, join_faults, read_as, rename_to, rename_to_attribute
from tidings.users.imports.lines import UnreadableImport
from tidings.users.imports.reading.cells import Cells, Grid, Marks, is_address, is_contact
from tidings.users.imports.reading.confirmations import CONFIRMED, may_state_confirmation
from tidings.users.imports.reading.consent import part_of
from tidings.users.imports.reading.names import (
    ALSO_ATTRIBUTES,
    ATTRIBUTE,
    CONSENT,
    FIELDS,
    PHONE_NAMES,
    TEXTS,
    ColumnPart,
    attribute_named,
    field_of,
    is_added,
    is_consent,
    looks_like_consent,
    may_be_address,
    plain,
)
from tidings.users.imports.reading.values import ColumnValues

MAX_NAMED = 50
IDENTIFYING = frozenset({"external_id", "email", "phone", "token"})
IGNORED = ""
"""The field of an ignored column."""

ACCOUNT_ID = re.compile(r"(user|account|customer|member|u)?[ _-]?id", re.IGNORECASE)
_NUMBERED = "Column {}"
_PARTS: dict[str, str] = {ColumnPart.GIVEN_NAME: FIRST_NAME, ColumnPart.FAMILY_NAME: LAST_NAME}
_GIVEN_BESIDE_FAMILY = {"name", "nombre"}
"""Columns with the given name if another has the family name. Alone, they contain the whole name."""
_FAMILY_BESIDE = {"prenom": {"nom"}, "vorname": {"name"}}
"""Columns with the family name, by the column for the given name. Only French and German have them."""


class OtherColumns(StrEnum):
    """How to treat columns that are not fields of Tidings."""

    REFUSE = "refuse"
    IGNORE = "ignore"
    ATTRIBUTES = "attributes"

    @property
    def meaning(self) -> str:
        """The correction that treats one column like the other columns."""
        return AS_NOTHING if self is OtherColumns.IGNORE else AS_ATTRIBUTE


@dataclass(frozen=True)
class ColumnNames:
    """The field of each column (None if it has no name), and the separator of the file.

    A column can have two fields, which are separated by a line end. `unknown` lists the indexes of unknown
    columns, and `stated` of those whose meaning the caller has named. `empty_cells` has the cell that an
    empty one stands for, where that is known. `phones` lists the indexes of phone numbers, the best first.
    `values` has the meanings that the caller has given to the values of a column. The last columns are the
    `marks`.

    `above` contains the rows before the header. If the file has no header, `first_row` has the cells of its
    `line`, and the columns are numbered. `name` reads the names of a later header.
    """

    cells: list[str]
    fields: list[str | None]
    separator: str
    line: int
    warnings: Sequence[FieldFault] = ()
    unknown: Sequence[int] = ()
    phones: Sequence[int] = ()
    stated: Collection[int] = ()
    empty_cells: Mapping[int, str] = dataclasses.field(default_factory=dict)
    values: Mapping[int, ColumnValues] = dataclasses.field(default_factory=dict)
    marks: Marks = frozendict()
    above: Sequence[Cells] = ()
    first_row: Sequence[str] = ()
    name: Names = field_of

    @cached_property
    def first_fields(self) -> list[str]:
        """The first field of each column; empty if it has none."""
        return [(one or "").partition("\n")[0] for one in self.fields]

    @cached_property
    def is_ours(self) -> bool:
        """Whether Tidings has written this file, with the rejected rows of another."""
        return any(map(is_added, self.cells))

    def settle_status(self, place: int, part: ColumnPart) -> None:
        """Read a column `status` as the state of the subscription, or as that of the account."""
        unsettled = part_of(self.first_fields[place])
        for fields in (self.fields, self.first_fields):
            fields[place] = str(fields[place]).replace(unsettled, part, 1)


Names = Callable[[str], str | None]
"""The field of a column; None if it is unknown."""


def with_fields(header: ColumnNames, others: OtherColumns) -> ColumnNames:
    """The header of a file with users, with the field of each column.

    Raises:
        UnreadableImport: it has the same column twice, or an unknown one may contain the address.
    """
    cells = header.cells
    known = with_one_phone(cells, _with_one_name(header.line, cells, list(map(field_of, cells))))
    unknown = [place for place, cell in enumerate(cells) if cell and known[place] is None]
    if "email" not in known:
        _refuse_unread_address(header.line, [cells[place] for place in unknown])
    refuse_twice(header.line, cells, known)
    warnings = [] if "external_id" in known else [_id_warning(cells[place], others) for place in unknown]
    return replace(
        header,
        fields=_add_attributes(cells, known, others),
        warnings=list(filter(None, warnings)),
        unknown=unknown,
        phones=phone_column_indexes(cells),
    )


def suggestions(cells: Sequence[str], examples: Sequence[Collection[str]]) -> dict[int, str]:
    """A correction for the first unknown column with addresses, if no known column has them."""
    if "email" not in map(field_of, cells):
        for place, some in enumerate(examples):
            if field_of(cells[place]) is None and sum(map(is_address, some)) * 2 > len(some):
                return {place: "email"}
    return {}


async def find_header(grid: Grid, name: Names) -> ColumnNames | None:
    """The header with its unchecked fields. An empty file has none.

    The header is the first row that names a column for ids or addresses. Otherwise it is the first row with
    several cells, unless that has an address. The separator is the one that gives the most known columns.
    """
    beginnings = await grid.read_beginning()
    headers = [_choose_header(rows, separator, name) for separator, rows in beginnings.items() if rows]
    return max(headers, key=lambda one: (sum(map(bool, one.fields)), len(one.cells)), default=None)


def _choose_header(rows: Sequence[Cells], separator: str, name: Names) -> ColumnNames:
    naming = (
        row
        for row in rows
        if not any(map(is_contact, row.cells)) and IDENTIFYING.intersection(map(name, row.cells))
    )
    wide = (row for row in rows if sum(map(bool, row.cells)) > 1 or any(map(is_contact, row.cells)))
    row = next(naming, None) or next(wide, rows[0])
    above = rows[: rows.index(row)]
    if not any(map(is_contact, row.cells)):
        return ColumnNames(row.cells, list(map(name, row.cells)), separator, row.line, above=above)
    numbered = [_NUMBERED.format(number) for number in range(1, len(row.cells) + 1)]
    return ColumnNames(
        numbered, [None] * len(numbered), separator, row.line, above=above, first_row=row.cells
    )


def require_known_column(header: ColumnNames, example: str) -> None:
    """Raise `UnreadableImport` if no column of a header has a known name."""
    if not any(header.fields):
        fault = advise(f"The file has no header, such as {example}", code=ImportProblem.NO_HEADER)
        raise UnreadableImport(header.line, fault)


async def read_below(grid: Grid, header: ColumnNames) -> AsyncIterator[Cells]:
    """The rows below a header."""
    rows = grid.read_rows(header.separator, header.line)
    if not header.first_row:
        await anext(rows, None)
    async for row in rows:
        if header.marks:
            width = len(header.cells) - len(header.marks)
            padded = (row.cells + [""] * width)[:width]
            row.cells[:] = [*padded, *(texts.get(row.line, "") for texts in header.marks.values())]
        yield row


def _add_attributes(cells: Sequence[str], fields: list[str | None], others: OtherColumns) -> list[str | None]:
    """The fields, with an attribute for each column that is stored as one."""
    # Some known columns are also attributes, because templates and audiences use them.
    named = [
        f"{field}\n{ATTRIBUTE}{_PARTS[field]}"
        if field in _PARTS and f"{ATTRIBUTE}{_PARTS[field]}" not in fields
        else field
        for field in fields
    ]
    if others is OtherColumns.IGNORE:
        return [
            IGNORED if field is None and cell else field for cell, field in zip(cells, named, strict=True)
        ]
    both = [
        field if field and _is_also_attribute(cell, field, others) else None
        for cell, field in zip(cells, named, strict=True)
    ]
    kept = _assign_attribute_names(
        cells, [None if twice else field for field, twice in zip(named, both, strict=True)]
    )
    return [f"{field}\n{name}" if field else name for field, name in zip(both, kept, strict=True)]


def _is_also_attribute(cell: str, field: str, others: OtherColumns) -> bool:
    if field in CONSENT and field.endswith(ColumnPart.ANY_STATUS):
        return True
    is_kept = field == "phone" or field.startswith(TEXTS) or plain(cell) in ALSO_ATTRIBUTES
    return is_kept and others is OtherColumns.ATTRIBUTES


def with_one_phone(cells: Sequence[str], fields: list[str | None]) -> list[str | None]:
    """The same fields, but of several phone numbers only a mobile one, or the first."""
    others = set(phone_column_indexes(cells)[1:])
    return [None if place in others else field for place, field in enumerate(fields)]


def phone_column_indexes(cells: Sequence[str]) -> list[int]:
    """The indexes of the columns with phone numbers, mobile ones first."""
    places = [place for place, cell in enumerate(cells) if plain(cell) in PHONE_NAMES]
    return sorted(places, key=lambda place: PHONE_NAMES.index(plain(cells[place])))


def _with_one_name(line: int, cells: Sequence[str], fields: list[str | None]) -> list[str | None]:
    """The same fields, but `name` becomes a part of the name if the other part has its own column.

    If there are a whole name and both parts, the whole name is used, and the parts only where it is empty.
    """
    parts = [part for part in _PARTS if part in fields]
    if len(parts) != 1:
        return fields
    piece = cells[fields.index(parts[0])]
    if ColumnPart.FAMILY_NAME in parts:
        missing = ColumnPart.GIVEN_NAME
        names = _GIVEN_BESIDE_FAMILY
    else:
        missing = ColumnPart.FAMILY_NAME
        names = _FAMILY_BESIDE.get(plain(piece), set())
    fields = [missing if plain(cell) in names else field for cell, field in zip(cells, fields, strict=True)]
    if "name" in fields and missing not in fields:
        whole = cells[fields.index("name")]
        message = f"The columns {whole!r} and {piece!r} both contain the name. Remove one of them"
        raise UnreadableImport(line, advise(message, code=ImportProblem.UNCLEAR_COLUMN))
    return fields


def _refuse_unread_address(line: int, unknown: Sequence[str]) -> None:
    if address := next((one for one in unknown if may_be_address(one) and not looks_like_consent(one)), None):
        use = rename_to(address, "email")
        keep = rename_to_attribute(address, attribute_named(address))
        message = (
            f"The column {address!r} may contain the email address. If so, {use}. To store its text, {keep}"
        )
        raise UnreadableImport(line, advise(message, use, keep))


def describe_unknown(columns: Sequence[str]) -> FieldFault:
    """The fault of a file with unknown columns."""
    columns = columns[:MAX_NAMED]
    ignore = suggest("other_columns", OtherColumns.IGNORE, "add ?other_columns=ignore to the URL")
    keep = suggest("other_columns", OtherColumns.ATTRIBUTES, "add ?other_columns=attributes")
    message = (
        f"To leave such columns out, {ignore}. If none contains a secret, and you want them all as "
        f"attributes ({', '.join(map(attribute_named, columns))}), {keep}. {_describe_known_columns()}"
    )
    named = advise(f"Unknown column: {', '.join(map(repr, columns))}")
    return join_faults([named, *filter(None, map(_suggest_meaning, columns)), advise(message, ignore, keep)])


def _suggest_meaning(column: str) -> FieldFault | None:
    """The advice for an unknown column that may identify or confirm accounts; None for other columns."""
    if may_state_confirmation(column):
        remedy = read_as(column, CONFIRMED)
        return advise(f"If {column!r} says whether a line's addresses are confirmed, {remedy}", remedy)
    if ACCOUNT_ID.fullmatch(column):
        remedy = read_as(column, "external_id")
        return advise(f"If {column!r} has the ids of your accounts, {remedy}", remedy)
    return None


def _id_warning(column: str, others: OtherColumns) -> FieldFault | None:
    """The warning for an unknown column that may identify accounts; None for other columns."""
    if not ACCOUNT_ID.fullmatch(column):
        return None
    remedy = read_as(column, "external_id")
    state = "left out" if others is OtherColumns.IGNORE else "only an attribute"
    message = (
        f"The column {column!r} is {state}, so you cannot send to these ids. If it has the ids of "
        f"your accounts, {remedy}"
    )
    return advise(message, remedy)


def refuse_twice(line: int, cells: Sequence[str], fields: Sequence[str | None]) -> None:
    """Check that no two columns have the same field.

    Raises:
        UnreadableImport: two columns do.
    """
    known: dict[str, str] = {}
    for cell, field in zip(cells, fields, strict=True):
        if not field or is_consent(field):
            continue
        if field in known:
            message = (
                f"The column {field!r} appears twice, as {known[field]!r} and {cell!r}. Remove one of them"
            )
            raise UnreadableImport(line, advise(message, code=ImportProblem.UNCLEAR_COLUMN))
        known[field] = cell


def _assign_attribute_names(cells: Sequence[str], fields: Sequence[str | None]) -> list[str | None]:
    """The fields, with a different attribute for each unknown column."""
    kept = list[str | None]()
    numbers = Counter[str]()
    taken = {one for field in fields if field for one in field.splitlines()}
    for cell, field in zip(cells, fields, strict=True):
        if field is None and cell:
            name = attribute_named(cell)
            while (unique := f"{name}_{numbers[name] + 1}" if numbers[name] else name) in taken:
                numbers[name] += 1
            taken.add(unique)
            kept.append(unique)
        else:
            kept.append(field)
    return kept


def _describe_known_columns() -> str:
    ours = [field for field in FIELDS if not isinstance(field, ColumnPart) and field != "external_id"]
    return (
        f"The known columns are external_id (your own id of a user), {', '.join(ours)}, first "
        f"name, last name, unsubscribed, and {ATTRIBUTE}<name> for anything else"
    )


HINT = f"external_id,name,email. {_describe_known_columns()}"
