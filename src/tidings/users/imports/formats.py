"""Reads users from the lines of an import."""

import re
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial

import msgspec
from babel import Locale

from tidings.contracts.readings import DateOrder, DecimalMark, Reading
from tidings.contracts.users import ImportFault, NewUser
from tidings.kit.errors import FieldFault
from tidings.kit.http.spellings import respelled
from tidings.kit.phone_numbers import LONGEST
from tidings.users.imports.batches import Report
from tidings.users.imports.columns import OtherColumns, name_warning
from tidings.users.imports.consent import Consent, cell_warning, consent_in
from tidings.users.imports.headers import Corrections, find_header
from tidings.users.imports.lines import Line
from tidings.users.imports.names import (
    ATTRIBUTE,
    CONSENT,
    TEXTS,
    ColumnPart,
    about_consent,
    field_of,
    may_refuse,
    plain,
)
from tidings.users.imports.phones import ImportedPhones
from tidings.users.imports.surveys import Table
from tidings.users.imports.uploads import read_objects, read_table
from tidings.users.readings.columns import readings_of
from tidings.users.readings.words import is_always_nothing
from tidings.users.validation import fit_user

_HEADERS_IN = ("en", "de", "fr", "es")
"""The names of all languages are recognised in these languages."""
_BY_THEMSELVES = "ar cs da el fi he hi hu id it ja ko nb nl pl pt ro ru sk sv th tr uk vi zh"
_DETAIL = re.compile(r"(?:\(| - ).*")

_LOST_DIGITS = re.compile(r"[0-9](?:[.,][0-9]+)?E\+[0-9]+|[0-9]+\.0")
"""Numbers changed by a spreadsheet (4.9E+11), or by a data frame with an empty cell in the column (7.0)."""
_ADDRESS = re.compile(
    r"(?:mailto:|[^<>@]{0,200}<)?([^<>@\s;,:]+@[^<>@\s;,]+)>?[;,]?(?: ::: .*)?", re.IGNORECASE
)
"""An address as programs write it: as a link, with a name, or as the first in a list."""
_IDENTIFYING = {"external_id", "email", "phone", "name", ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME}
_FIELDS = {plain(name) for name in NewUser.__struct_fields__}
_DROPPED = "The line is accepted without the phone number"
_MOST_WARNED = 100
"""The number of keys in NDJSON that get a warning."""


@dataclass(frozen=True, slots=True)
class Row:
    """The user in a line, or the line's errors. `notes` say why the phone number is left out."""

    line: int
    person: NewUser | None
    faults: Sequence[FieldFault] = ()
    notes: Sequence[FieldFault] = ()
    consent: Consent = Consent()  # noqa: RUF009 - it cannot be changed
    guesses: Sequence[FieldFault] = ()
    readings: Mapping[str, Reading | None] = field(default_factory=dict)

    @property
    def counted(self) -> list[str]:
        """The fields of the summary that count this line."""
        facts = {
            "opted_out": self.consent.refused,
            "suppressed": self.consent.suppressed and self.person and self.person.email,
            "guessed_phones": self.guesses,
            "dropped_phones": self.notes,
        }
        return [name for name, fact in facts.items() if fact]


@dataclass(frozen=True, slots=True)
class Options:
    """How the caller wants a file to be read."""

    phones: ImportedPhones
    others: OtherColumns = OtherColumns.REFUSE
    date_order: DateOrder | None = None
    decimal_mark: DecimalMark | None = None
    corrections: Corrections = field(default_factory=dict)


def read_ndjson(lines: AsyncIterator[Line], options: Options, report: Report) -> AsyncIterator[Row]:
    """Read a user from each line, in the format of `POST /users`.

    Raises:
        UnreadableImport: the file does not begin with a JSON object.
    """
    row_of = partial(_of_object, options=options, report=report, warned=set())
    return read_objects(lines, row_of=row_of, refuse=_at_fault)


async def read_csv(lines: AsyncIterator[Line], options: Options, report: Report) -> AsyncIterator[Row | None]:
    """Read CSV with a header: Tidings' fields, those of common exports, and `attributes.<name>`.

    Empty cells are left out, and empty rows are skipped.

    Raises:
        UnreadableImport: the header or the encoding is unknown.
    """
    header, lines = await find_header(lines, options.others, options.corrections)
    if header:
        table = Table(header, report, options.date_order, options.decimal_mark)
        row_of = partial(_of_cells, options=options, table=table)
        async for row in read_table(lines, table, row_of=row_of, refuse=_at_fault):
            yield row


def bare_address(cell: str) -> str:
    """The address alone, without the name or link around it."""
    found = _ADDRESS.fullmatch(cell)
    return found[1] if found else cell


def _at_fault(line: int, faults: Sequence[FieldFault]) -> Row:
    return Row(line, None, faults)


def _of_object(line: int, given: object, *, options: Options, report: Report, warned: set[str]) -> Row:
    if not isinstance(given, dict):
        return _row(line, given, phones=options.phones)
    if type(given.get("external_id")) is int:
        given["external_id"] = str(given["external_id"])
    if options.others is OtherColumns.REFUSE:
        return _row(line, given, phones=options.phones)
    others = {key: given.pop(key) for key in list(given) if plain(key) not in _FIELDS}
    choices = []
    for key, value in list(others.items()):
        if (name := field_of(key)) in CONSENT:
            choices.append((str(name), "" if value is None else str(value)))
        elif name is None and may_refuse(key):
            message = f"{key!r} may contain an opt-out. {about_consent(key)}"
            return _at_fault(line, [FieldFault(field="$", message=message)])
    _warn_about_keys(line, others, report, warned)
    try:
        consent = consent_in(choices, has_phone=bool(given.get("phone")))
    except ValueError as error:
        return _at_fault(line, [FieldFault(field="$", message=str(error))])
    if options.others is OtherColumns.ATTRIBUTES and isinstance(own := given.get("attributes") or {}, dict):
        given["attributes"] = {key.removeprefix(ATTRIBUTE): one for key, one in others.items()} | own
    return _row(line, given, consent, phones=options.phones)


def _warn_about_keys(line: int, others: Mapping[str, object], report: Report, warned: set[str]) -> None:
    """Warn once about each unknown key whose name or value looks like consent."""
    for key, value in others.items():
        if key in warned or len(warned) >= _MOST_WARNED or field_of(key):
            continue
        if warning := name_warning(key) or cell_warning(key, value if isinstance(value, str) else ""):
            warned.add(key)
            report.warnings.append(ImportFault(line=line, field="$", message=warning))


def _of_cells(line: int, cells: list[tuple[str, str]], *, options: Options, table: Table) -> Row:
    faults, keeps_others = list[FieldFault](), options.others is not OtherColumns.REFUSE
    given = {name: cell for name, cell in cells if name not in CONSENT}
    if "external_id" in given and is_always_nothing(given["external_id"]):
        # As an id, it would make one user of all such lines.
        message = f"{given['external_id']!r} is not an id. If this user has none, empty the cell"
        faults.append(FieldFault(field="$.external_id", message=message))
    if "name" in given and is_always_nothing(given["name"]) and not faults:
        table.warn(
            f"{given['name']!r} is stored as a name. If it means no value, empty those cells", "$.name"
        )
    if _LOST_DIGITS.fullmatch(given.get("external_id", "")):
        message = (
            f"A spreadsheet has changed this id to the number {given['external_id']}. Format the "
            "column as text, enter the ids again, and save the file"
        )
        faults.append(FieldFault(field="$.external_id", message=message))
    consent, unclear, notes = Consent(), "", list[FieldFault]()
    try:
        choices = [one for one in cells if one[0] in CONSENT]
        consent, unclear = _consent_of(choices, has_phone="phone" in given, keeps_others=keeps_others)
    except ValueError as error:
        faults.append(FieldFault(field="$", message=str(error)))
    if unclear and given.pop("phone", ""):
        message = f"{unclear}. {_DROPPED}"
        notes.append(FieldFault(field="$.phone", message=message))
    if not faults and not given.keys() & _IDENTIFYING:
        message = "This line needs an external_id, an email address, a phone number or a name"
        faults.append(FieldFault(field="$", message=message))
    if faults:
        return _at_fault(line, faults)
    texts = {name.removeprefix(ATTRIBUTE): cell for name, cell in given.items() if name.startswith(ATTRIBUTE)}
    row = _row(line, _fields(given), consent, phones=options.phones, needs_phone=not keeps_others)
    return replace(row, notes=[*row.notes, *notes], readings=readings_of(table.readers, texts))


def _consent_of(
    choices: Sequence[tuple[str, str]], *, has_phone: bool, keeps_others: bool
) -> tuple[Consent, str]:
    """The choices in a line, and the problem with those about text messages; empty if there is none.

    Raises:
        ValueError: another choice is unclear, or the caller does not expect unknown columns.
    """
    try:
        return consent_in(choices, has_phone=has_phone), ""
    except ValueError as error:
        if not keeps_others:
            raise
        others = [one for one in choices if not one[0].startswith(TEXTS)]
        return consent_in(others, has_phone=False), str(error)


def _fields(given: dict[str, str]) -> dict[str, object]:
    """The fields of a user, from a row without errors."""
    names = [given.pop(part) for part in (ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME) if part in given]
    attributes: dict[str, object] = {}
    if ColumnPart.ATTRIBUTES in given:
        attributes |= msgspec.json.decode(given.pop(ColumnPart.ATTRIBUTES), type=dict[str, object])
    for name in [name for name in given if name.startswith(ATTRIBUTE)]:
        attributes[name.removeprefix(ATTRIBUTE)] = given.pop(name)
    if "email" in given:
        given["email"] = bare_address(given["email"])
    if "phone" in given:
        given["phone"] = given["phone"].partition(" ::: ")[0][
            :LONGEST
        ]  # the first in a list of Google Contacts
    if "locale" in given:
        given["locale"] = language_tag(given["locale"])
    if "external_id" in given:
        # Shopify writes an apostrophe before numbers, so that spreadsheets treat them as text.
        given["external_id"] = given["external_id"].removeprefix("'")
    return {**({"name": " ".join(names)} if names else {}), **given, "attributes": attributes}


def _row(
    line: int,
    given: object,
    consent: Consent = Consent(),  # noqa: B008 - it cannot be changed
    *,
    phones: ImportedPhones,
    needs_phone: bool = True,
) -> Row:
    written = msgspec.convert(respelled(given, NewUser), NewUser)
    fitted, faults = fit_user(written, phones)
    # Such files may contain landlines, and the caller may not know that Tidings reads this column.
    if not needs_phone and [fault.field for fault in faults] == ["$.phone"]:
        message = f"{faults[0].message}. {_DROPPED}"
        notes = [FieldFault(field="$.phone", message=message)]
        return Row(line, msgspec.structs.replace(fitted, phone=None), notes=notes, consent=consent)
    if faults:
        return _at_fault(line, faults)
    return Row(line, fitted, consent=consent, guesses=phones.guesses(written.phone, fitted.phone))


def language_tag(cell: str) -> str:
    """The tag of a language that is written as a name; any other text unchanged."""
    return _tags().get(plain(_DETAIL.sub("", cell).strip()), cell)


@lru_cache(maxsize=1)
def _tags() -> Mapping[str, str]:
    own = {plain(str(Locale(tag).languages[tag])): tag for tag in _BY_THEMSELVES.split()}
    named = {
        plain(str(name)): tag.replace("_", "-")
        for tongue in reversed(_HEADERS_IN)
        for tag, name in Locale(tongue).languages.items()
    }
    # A short text can be both a name and a tag. It is then meant as a tag.
    return {name: tag for name, tag in (own | named).items() if len(name) > len("eng") or not name.isascii()}
