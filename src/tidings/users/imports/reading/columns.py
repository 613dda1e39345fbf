"""Maps the columns in the header of a CSV file to fields."""

import csv
import re
from collections import Counter
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property

from tidings.contracts.readings import FIRST_NAME, LAST_NAME
from tidings.contracts.users.imports import ImportProblem
from tidings.kit.errors import FieldFault, suggest
from tidings.users.imports.advice import advise, join_faults, read_as, rename_to, rename_to_attribute
from tidings.users.imports.lines import MAX_LINE, Line, UnreadableImport, chained
from tidings.users.imports.reading.cells import split
from tidings.users.imports.reading.confirmations import CONFIRMED, may_state_confirmation
from tidings.users.imports.reading.names import (
    ALSO_ATTRIBUTES,
    ATTRIBUTE,
    CONSENT,
    FIELDS,
    PHONE_NAMES,
    TEXTS,
    ColumnPart,
    ask_about_consent,
    attribute_named,
    field_of,
    is_about_texts,
    is_consent,
    may_be_address,
    may_refuse,
    plain,
    resembles_consent,
)

SEPARATORS = ",;\t|"
MAX_NAMED = 50
MAX_ABOVE = 20
"""Number of lines that can precede the header, such as a title, a date or an author."""
IDENTIFYING = frozenset({"external_id", "email", "phone", "token"})
IGNORED = ""
"""The field of an ignored column."""

_SEPARATOR_LINE = re.compile(r'"?sep=(.)"?\s*', re.IGNORECASE)
"""A first line that tells Excel the separator."""
_VALUE = re.compile(r"[-+\d ()./]+")
"""A number, a date or a phone number. It suggests that its line has data, and is not the header."""
_PHONE = re.compile(r"'?\+?(?:[- ()./]*+\d){7,15}")
_ACCOUNT_ID = re.compile(r"(user|account|customer|member|u)?[ _-]?id", re.IGNORECASE)
_LABEL_CELLS = 2
"""A label above the header has a name and a value."""
_ALSO_VALUES = {"email", "phone"}
"""Fields whose names are also usual in data, such as `Mobile` below `Preferred contact`."""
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


@dataclass(frozen=True)
class ColumnNames:
    """The field of each column (None if it has no name), and the separator of the file.

    A column can have two fields, which are separated by a line end. `unknown` lists the indexes of
    unknown columns whose names do not look like consent. `phones` lists the indexes of all phone numbers, the
    best first. `above` contains the lines before the header. `name` reads the names of a later header.
    """

    cells: list[str]
    fields: list[str | None]
    separator: str
    line: int
    warnings: Sequence[FieldFault] = ()
    unknown: Sequence[int] = ()
    phones: Sequence[int] = ()
    above: Sequence[Line] = ()
    name: "Names" = field_of

    @cached_property
    def first_fields(self) -> list[str]:
        """The first field of each column; empty if it has none."""
        return [(one or "").partition("\n")[0] for one in self.fields]

    @property
    def skipped(self) -> list[Line]:
        """The lines above the header that have any text."""
        return [one for one in self.above if plain(one.text) and not _SEPARATOR_LINE.fullmatch(one.text)]


Names = Callable[[str], str | None]
"""The field of a column; None if it is unknown."""


class NoHeader(UnreadableImport):
    """None of the first lines has a known column. `seen` contains those lines."""

    def __init__(self, seen: Sequence[Line], words: str) -> None:
        super().__init__(seen[0].number, advise(words, code=ImportProblem.NO_HEADER))
        self.seen = seen


def with_fields(header: ColumnNames, others: OtherColumns) -> ColumnNames:
    """The header of a file with users, with the field of each column.

    Raises:
        UnreadableImport: it has an unknown column, or the same one twice.
    """
    header = replace(header, fields=_map_columns(header.line, header.cells, others))
    has_phone = "phone" in map(field_of, header.cells)
    warnings = {
        place: name_warning(cell, drops_phone=has_phone and _hides_refused_texts(cell))
        for place, cell in enumerate(header.cells)
        if cell and field_of(cell) is None
    }
    unknown = [place for place, warning in warnings.items() if not warning]
    if "external_id" not in header.fields:
        warnings |= {place: _id_warning(header.cells[place], others) for place in unknown}
    uses_phone = any("phone" in (field or "").splitlines() for field in header.fields)
    phones = phone_column_indexes(header.cells) if uses_phone else []
    return replace(header, warnings=list(filter(None, warnings.values())), unknown=unknown, phones=phones)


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


def suggestions(cells: Sequence[str], examples: Sequence[Collection[str]]) -> dict[int, str]:
    """A correction for the first unknown column with addresses, if no known column has them."""
    if "email" not in map(field_of, cells):
        for place, some in enumerate(examples):
            if field_of(cells[place]) is None and sum(map(is_address, some)) * 2 > len(some):
                return {place: "email"}
    return {}


def name_warning(name: str, *, drops_phone: bool = False) -> FieldFault | None:
    """The warning for an unknown column; None if its name does not look like consent."""
    if not may_refuse(name) and not resembles_consent(name):
        return None
    effect = ", so phone numbers are not used" if drops_phone else ""
    return ask_about_consent(name, f"The column {name!r} is not read as consent{effect}")


async def first_header(
    lines: AsyncIterator[Line], name: Names, hint: str
) -> tuple[ColumnNames | None, AsyncIterator[Line]]:
    """The header with its unchecked fields, and the lines below it. An empty file has no header.

    The header is the first line that clearly names an id or an address, or whose column for addresses has one
    below it. Without such a line, it is the first with a known field. So a title can precede it, even one
    such as `Name,Spring guests`, and a row such as `Ada,Email` does not replace it.

    Raises:
        NoHeader: there is no header.
    """
    seen = list[Line]()
    separators = SEPARATORS
    header: ColumnNames | None = None
    latest: ColumnNames | None = None
    async for line in lines:
        if line.text.strip() or header or line.too_long:
            seen.append(line)
        if chosen := _SEPARATOR_LINE.fullmatch(line.text):
            separators = chosen[1]
            continue
        if latest and any(map(is_address_for, latest.fields, _split_header_line(line, latest.separator))):
            header = latest
            break
        if latest is None:
            _join_wrapped(seen, separators, name)
        cells, separator = best_split(seen[-1] if line.text.strip() else line, separators, name)
        this = ColumnNames(cells, list(map(name, cells)), separator, line.number, above=seen[:-1])
        fields = {field for field in this.fields if field and field not in CONSENT}
        has_values = any(is_address(one) or _VALUE.fullmatch(one) for one in cells)
        opens_table = len(seen) == 1 and sum(map(bool, cells)) > _LABEL_CELLS
        if fields & IDENTIFYING and (fields - _ALSO_VALUES or opens_table) and not has_values:
            header = this
            break
        is_data = any(map(is_contact, cells)) and fields <= _ALSO_VALUES and not this.fields[0]
        latest = this if fields else latest
        header = header or (this if fields and not is_data else None)
        if seen and line.number - seen[0].number >= MAX_ABOVE:
            break
    if header is None and seen:
        raise NoHeader(seen, f"The file has no header, such as {hint}")
    return header, chained(seen[len(header.above) + 1 :] if header else [], lines)


def _join_wrapped(seen: list[Line], separators: str, name: Names) -> None:
    """Make one line of the last ones if they are a header with line breaks inside quoted names."""
    odd = [place for place, line in enumerate(seen) if line.text.count('"') % 2]
    if len(odd) > 1 and odd[-1] == len(seen) - 1:
        joined = Line(seen[odd[-2]].number, "".join(line.text for line in seen[odd[-2] :]))
        if len(joined.text) <= MAX_LINE and any(map(name, best_split(joined, separators, name)[0])):
            seen[odd[-2] :] = [joined]


def best_split(line: Line, separators: str, name: Names) -> tuple[list[str], str]:
    """The cells, split by the separator that results in the most known columns."""
    found = [(_split_header_line(line, one), one) for one in separators]
    return max(found, key=lambda split: sum(name(cell) is not None for cell in split[0]))


def _split_header_line(line: Line, separator: str) -> list[str]:
    try:
        return split(line.text, separator)
    except csv.Error:
        # The open beginning of a name, as in `"Email`, is not a whole name.
        return [] if line.text.count('"') == 1 else [line.text.strip()]


def _map_columns(line: int, cells: Sequence[str], others: OtherColumns) -> list[str | None]:
    fields = with_one_phone(cells, _with_one_name(line, cells, [field_of(cell) for cell in cells]))
    unknown = [cell for cell, field in zip(cells, fields, strict=True) if cell and field is None]
    if others is not OtherColumns.REFUSE and any(map(_hides_refused_texts, unknown)):
        # The file does not say clearly who refuses text messages, so its phone numbers are not used.
        fields = [None if field == "phone" else field for field in fields]
        unknown = [cell for cell in unknown if not _hides_refused_texts(cell)]
    _refuse_unknown(line, unknown, others, has_address="email" in fields)
    refuse_twice(line, cells, fields)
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


def _hides_refused_texts(cell: str) -> bool:
    """Whether an unknown column may say who wants no text messages."""
    return is_about_texts(cell) and may_refuse(cell)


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


def _refuse_unknown(line: int, unknown: Sequence[str], others: OtherColumns, *, has_address: bool) -> None:
    if refusing := [cell for cell in unknown if may_refuse(cell)]:
        message = f"The column {refusing[0]!r} may contain opt-outs"
        raise UnreadableImport(line, ask_about_consent(refusing[0], message))
    if not has_address and (address := next(filter(may_be_address, unknown), None)):
        use = rename_to(address, "email")
        keep = rename_to_attribute(address, attribute_named(address))
        message = (
            f"The column {address!r} may contain the email address. If so, {use}. To store its text, {keep}"
        )
        raise UnreadableImport(line, advise(message, use, keep))
    if unknown and others is OtherColumns.REFUSE:
        raise UnreadableImport(line, _describe_unknown(unknown[:MAX_NAMED]))


def _describe_unknown(columns: Sequence[str]) -> FieldFault:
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
    if _ACCOUNT_ID.fullmatch(column):
        remedy = read_as(column, "external_id")
        return advise(f"If {column!r} has the ids of your accounts, {remedy}", remedy)
    return None


def _id_warning(column: str, others: OtherColumns) -> FieldFault | None:
    """The warning for an unknown column that may identify accounts; None for other columns."""
    if not _ACCOUNT_ID.fullmatch(column):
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
