"""Turns the values in a line into a user's fields, whatever the format of the file."""

import re
from collections.abc import Mapping
from dataclasses import replace

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.readings import FIRST_NAME
from tidings.contracts.users import ImportFault, NewUser
from tidings.contracts.users.imports import Adjustment
from tidings.kit.errors import FieldFault
from tidings.kit.formats.phone_numbers import LONGEST
from tidings.kit.http.spellings import normalize_input
from tidings.users.imports.advice import advise, at_line
from tidings.users.imports.batches import note
from tidings.users.imports.reading.columns import IDENTIFYING
from tidings.users.imports.reading.confirmations import CONFIRMED, read_confirmation
from tidings.users.imports.reading.consent import Consent, clear_consent_in
from tidings.users.imports.reading.empty_cells import find_empty_keys
from tidings.users.imports.reading.languages import language_tag
from tidings.users.imports.reading.names import ATTRIBUTE, ColumnPart, is_consent
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.rows import Options, Row, at_fault, kept_note
from tidings.users.imports.reading.uploads import shape_fault
from tidings.users.readings.words import is_always_nothing
from tidings.users.validation import fit_user

_LOST_DIGITS = re.compile(r"[0-9](?:[.,][0-9]+)?E\+[0-9]+|[0-9]+\.0")
"""Numbers changed by a spreadsheet (4.9E+11), or by a data frame with an empty cell in the column (7.0)."""
_ADDRESS = re.compile(
    r"(?:mailto:|[^<>@]{0,200}<)?([^<>@\s;,:]+@[^<>@\s;,]+)>?[;,]?(?: ::: .*)?", re.IGNORECASE
)
"""An address as programs write it: as a link, with a name, or as the first in a list."""
_IN_LIST = " ::: "
"""Google Contacts separates several addresses in a cell like this."""
_ZONE_SIGNS = {"_slash_": "/", "_hyphen_": "-", "_plus_": "+"}
"""HubSpot spells them out, as in `america_slash_new_york`."""
_NEEDS_IDENTITY = "This line needs an external_id, an email address or a mobile phone number"
_WITHOUT_PHONE = "The line is accepted without the phone number"


def read_user(
    line: int,
    given: object,
    consent: Consent = Consent(),  # noqa: B008 - it cannot be changed
    *,
    phones: ImportedPhones,
    needs_phone: bool = True,
) -> Row:
    """The row for a user's fields. Unless it `needs_phone`, an invalid number is left out.

    Raises:
        msgspec.ValidationError: a field is unknown, or has the wrong type.
    """
    written = msgspec.convert(normalize_input(given, NewUser), NewUser)
    fitted, faults = fit_user(written, phones)
    notes = []
    if consent.suppressed and not fitted.email:
        message = "The line has a bounce or a complaint, but no email address to put on the suppression list"
        notes.append(note(Adjustment.DROPPED_CELLS, line, message, "$.email"))
    # Such files may contain landlines, and the caller may not know that Tidings reads this column.
    if not needs_phone and [fault.field for fault in faults] == ["$.phone"]:
        warning = msgspec.structs.replace(faults[0], message=f"{faults[0].message}. {_WITHOUT_PHONE}")
        notes.append(at_line(line, warning, Adjustment.DROPPED_PHONES))
        return Row(line, msgspec.structs.replace(fitted, phone=None), notes=notes, consent=consent)
    if faults:
        return at_fault(line, faults)
    guesses = phones.guesses(written.phone, fitted.phone)
    return Row(line, fitted, notes=notes, consent=consent, guesses=guesses, emptied=find_empty_keys(given))


def to_fields(given: dict[str, str], keys: Mapping[str, object] | None = None) -> dict[str, object]:
    """The fields of a user, from a row without errors. `keys` are those in its column `attributes`."""
    names = [given.pop(part) for part in (ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME) if part in given]
    attributes = dict(keys or ())
    for name in [name for name in given if name.startswith(ATTRIBUTE)]:
        attributes[name.removeprefix(ATTRIBUTE)] = given.pop(name)
    if len(names) > 1 and names[0].endswith(f" {names[1]}"):  # the first column contains the whole name
        whole_name = names[0]
        names[0] = whole_name.removesuffix(names[1]).rstrip()
        if attributes.get(FIRST_NAME) == whole_name:
            attributes[FIRST_NAME] = names[0]
    if "email" in given:
        given["email"] = bare_address(given["email"])
    if "phone" in given:
        given["phone"] = given["phone"].partition(_IN_LIST)[0][:LONGEST]
    for word, sign in _ZONE_SIGNS.items() if "time_zone" in given else ():
        given["time_zone"] = given["time_zone"].replace(word, sign)
    if "external_id" in given:
        # Shopify writes an apostrophe before numbers, so that spreadsheets treat them as text.
        given["external_id"] = given["external_id"].removeprefix("'")
    return {**({"name": " ".join(names)} if names else {}), **given, "attributes": attributes}


def read_identity(
    line: int, given: Mapping[str, str], phones: ImportedPhones
) -> tuple[dict[str, str], list[FieldFault], list[FieldFault]]:
    """The valid ones of an id and addresses by field, the errors of the others, and guesses about phones."""
    valid: dict[str, str] = {}
    faults: list[FieldFault] = []
    guesses: list[FieldFault] = []
    for name, cell in given.items():
        if name == "external_id" and (changed := find_id_faults(cell)):
            faults += changed
            continue
        try:
            row = read_user(line, to_fields({name: cell}), phones=phones)
        except msgspec.ValidationError as error:
            row = at_fault(line, [shape_fault(error)])
        faults += row.faults
        guesses += row.guesses
        if value := getattr(row.person, name, None):
            valid[name] = value
    return valid, faults, guesses


def find_id_faults(cell: str) -> list[FieldFault]:
    """The errors of an id that means "no value", or that a spreadsheet has changed."""
    if is_always_nothing(cell):
        # As an id, it would make one user of all such lines.
        message = f"{cell!r} is not an id. If this user has none, empty the cell"
    elif _LOST_DIGITS.fullmatch(cell):
        message = (
            f"A spreadsheet has changed this id to the number {cell}. Format the column as text, enter the "
            "ids again, and save the file"
        )
    else:
        return []
    return [FieldFault(field="$.external_id", message=message)]


def bare_address(cell: str) -> str:
    """The address alone, without the name or link around it."""
    found = _ADDRESS.fullmatch(cell)
    return found[1] if found else cell


def shorten(line: int, given: dict[str, str]) -> list[ImportFault]:
    """Replace a language's name by its tag, and warn about each cell of which only a part is read."""
    written = dict(given)
    read = {
        name: given[name].partition(_IN_LIST)[0]
        for name in ("email", "phone")
        if _IN_LIST in given.get(name, "")
    }
    if "locale" in given:
        given["locale"], is_shortened = language_tag(given["locale"])
        read |= {"locale": given["locale"]} if is_shortened else {}
    return [
        note(Adjustment.SHORTENED_CELLS, line, f"{written[name]!r} is read as {one!r}", f"$.{name}")
        for name, one in read.items()
    ]


def require_identity(row: Row) -> Row:
    """The row, or its error if it names no one. Such a user would be unreachable, and new in every import."""
    if row.person is None or row.person.external_id is not None or row.person.addresses:
        return row
    lost = [one for one in row.notes if one.kind == Adjustment.DROPPED_PHONES]
    if lost:
        message = f"{lost[0].message.removesuffix(f'. {_WITHOUT_PHONE}')}. {_NEEDS_IDENTITY}"
        return at_fault(row.line, [advise(message, *lost[0].remedies, field="$.phone")])
    return at_fault(row.line, [advise(_NEEDS_IDENTITY)])


def with_confirmation(row: Row, cell: str | None, options: Options) -> Row:
    """The row with `confirmed`, from its `cell` or from the option for the whole file."""
    try:
        confirmed = options.confirmed if cell is None else read_confirmation(cell)
    except ValueError as error:
        return at_fault(row.line, [*row.faults, FieldFault(field=f"$.{CONFIRMED}", message=str(error))])
    if confirmed is None or row.person is None or row.person.external_id is None:
        return row
    return replace(row, person=msgspec.structs.replace(row.person, confirmed=confirmed))


def with_opt_out(row: Row, cells: list[tuple[str, str]], options: Options) -> Row:
    """A rejected row with its clear opt-outs, and with the valid id and addresses to which they belong."""
    valid, _, _ = read_identity(
        row.line, {name: cell for name, cell in cells if name in IDENTIFYING}, options.phones
    )
    choices = [one for one in cells if is_consent(one[0])]
    consent = clear_consent_in(choices, has_phone="phone" in valid, category=options.subject.category)
    if not valid or not (consent.refused or (consent.suppressed and "email" in valid)):
        return row
    kept = kept_note(row.line, valid)
    if valid.keys() == {"phone"} and any(one.channel is Channel.EMAIL for one in consent.refused):
        message = f"{kept.message}. It only stops emails if a user already has this number"
        kept = msgspec.structs.replace(kept, message=message)
    return replace(row, person=msgspec.convert(valid, NewUser), consent=consent, notes=[kept])
