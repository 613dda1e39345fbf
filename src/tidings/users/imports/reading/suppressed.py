"""Reads entries of the suppression list from an import, including exports of providers."""

from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

import msgspec

from tidings.contracts.channels import ADDRESS_KINDS
from tidings.contracts.readings import DateOrder
from tidings.contracts.users import ImportFault, NewSuppression, SuppressionReason
from tidings.contracts.users.imports import Adjustment
from tidings.kit.errors import FieldFault, Unprocessable
from tidings.kit.formats.phone_numbers import is_phone
from tidings.kit.http.spellings import normalize_input
from tidings.users.addresses import IMPORT_SOURCE
from tidings.users.imports.batches import Report, note
from tidings.users.imports.lines import TextFile
from tidings.users.imports.reading.cells import Grid
from tidings.users.imports.reading.columns import IDENTIFYING, IGNORED, phone_column_indexes
from tidings.users.imports.reading.json_lists import cell_of
from tidings.users.imports.reading.misfits import check_rows
from tidings.users.imports.reading.names import plain
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.provider_lists import (
    ORIGIN,
    REASON,
    describe_other_reason,
    find_list_header,
    list_field_of,
    list_fields,
    reason_in,
)
from tidings.users.imports.reading.rows import kept_note
from tidings.users.imports.reading.surveys import Table
from tidings.users.imports.reading.uploads import RowOf, read_objects, read_table
from tidings.users.imports.reading.user_fields import bare_address, shorten
from tidings.users.readings.dates import date_of, date_since_1970
from tidings.users.suppressions.rules import checked_suppression

_OWN_ADDRESSES = {kind.name for kind in ADDRESS_KINDS}
_ABOUT_PEOPLE = {SuppressionReason.UNSUBSCRIBE, SuppressionReason.MANUAL}
"""Reasons that apply to both the address and the phone number in a line."""
_OPT_OUTS = {SuppressionReason.UNSUBSCRIBE, SuppressionReason.COMPLAINT, SuppressionReason.STOPPED}


@dataclass(frozen=True, slots=True)
class SuppressionRow:
    """The entries in a line, or the line's errors."""

    line: int
    entries: Sequence[NewSuppression] = ()
    faults: Sequence[FieldFault] = ()
    notes: Sequence[ImportFault] = ()
    guesses: Sequence[FieldFault] = ()

    @property
    def counted(self) -> list[str]:
        """The fields of the summary that count this line."""
        return ["guessed_phones"] if self.guesses else []


def read_ndjson(
    file: TextFile, phones: ImportedPhones, reason: SuppressionReason | None
) -> AsyncIterator[SuppressionRow]:
    """Read an entry from each line, in the format of `POST /suppressions`. `reason` is the default.

    A line with a provider's name for the address, such as `EmailAddress`, is read like a row of a table.
    """
    return read_objects(file, row_of=partial(_of_object, phones=phones, reason=reason), refuse=_at_fault)


async def read_entries(
    grid: Grid, phones: ImportedPhones, reason: SuppressionReason | None, report: Report
) -> AsyncIterator[SuppressionRow | None]:
    """Read a table with a column for addresses, phone numbers or tokens. `reason` is the default.

    Raises:
        UnreadableImport: the header is unknown, or a row is broken.
    """
    header = await find_list_header(grid, list_field_of, "email,reason")
    if header:
        header = replace(
            header, fields=list_fields(header.line, header.cells), phones=phone_column_indexes(header.cells)
        )
        header = replace(header, name=lambda cell: list_field_of(cell) or IGNORED)
        row_of = partial(_of_cells, phones=phones, reason=reason)
        await check_rows(grid, header)
        table = Table(header, report)
        rescue = partial(_with_opt_out, row_of=row_of)
        async for row in read_table(grid, table, row_of=row_of, refuse=_at_fault, rescue=rescue):
            yield row


def _with_opt_out(
    row: SuppressionRow, cells: list[tuple[str, str]], *, row_of: RowOf[SuppressionRow]
) -> SuppressionRow:
    """A rejected row with the entries that its recipient has asked for."""
    needed = {field: cell for field, cell in cells if field in IDENTIFYING}
    with suppress(msgspec.ValidationError):
        read = row_of(row.line, [one for one in cells if one[0] in needed or one[0] in {REASON, ORIGIN}])
        if entries := [one for one in read.entries if one.reason in _OPT_OUTS]:
            owner = {field: value for one in entries for field in needed if (value := getattr(one, field))}
            return replace(row, entries=entries, notes=[kept_note(row.line, owner or needed)])
    return row


def _at_fault(line: int, faults: Sequence[FieldFault]) -> SuppressionRow:
    return SuppressionRow(line, faults=faults)


def _of_object(
    line: int, given: object, *, phones: ImportedPhones, reason: SuppressionReason | None
) -> SuppressionRow:
    if isinstance(given, dict) and _OWN_ADDRESSES.isdisjoint(map(plain, given)):
        cells = [(field, cell_of(value)) for key, value in given.items() if (field := list_field_of(key))]
        if any(field in IDENTIFYING for field, _ in cells):
            return _of_cells(line, [one for one in cells if one[1]], phones=phones, reason=reason)
    row = _build_row(line, given, phones=phones, reason=reason)
    if reason and row.entries and row.entries[0].reason is not reason:
        return replace(row, notes=[describe_other_reason(line, row.entries[0].reason, f"reason={reason}")])
    return row


def _of_cells(
    line: int, cells: list[tuple[str, str]], *, phones: ImportedPhones, reason: SuppressionReason | None
) -> SuppressionRow:
    given = {field: cell for field, cell in cells if field != ORIGIN}
    notes = shorten(line, {"email": given.get("email", "")})
    if "email" in given:
        address = bare_address(given.pop("email"))
        given["phone" if is_phone(address) else "email"] = address
    if known := reason_in(cells) or reason:
        given[REASON] = known
    if reason and known and known is not reason:
        notes.append(describe_other_reason(line, known, f"reason={reason}"))
    if cell := given.get("expires_at"):
        times = {date_of(cell, order) for order in DateOrder} | {date_since_1970(cell)}
        if len(found := list(filter(None, times))) != 1:
            message = f"{cell!r} is not a clear date. Write the year first, as in 2027-01-31"
            return _at_fault(line, [FieldFault(field="$.expires_at", message=message)])
        given["expires_at"] = found[0] if "T" in found[0] else f"{found[0]}T00:00:00Z"
    row = _of_fields(line, given, phones, known)
    return replace(row, notes=[*row.notes, *notes]) if row.entries else row


def _of_fields(
    line: int, given: dict[str, str], phones: ImportedPhones, known: SuppressionReason | None
) -> SuppressionRow:
    if not {"email", "phone"} <= given.keys():
        return _build_row(line, given, phones=phones, reason=None)
    email, phone = (
        _build_row(line, {key: given[key] for key in given if key != other}, phones=phones, reason=None)
        for other in ("phone", "email")
    )
    if known is SuppressionReason.STOPPED:
        return phone
    if known not in _ABOUT_PEOPLE or (email.faults and phone.faults):
        return email
    notes = [
        note(kind, line, f"{fault.message}. Only the {other} is on the list", fault.field)
        for row, kind, other in (
            (email, Adjustment.DROPPED_CELLS, "phone number"),
            (phone, Adjustment.DROPPED_PHONES, "email address"),
        )
        for fault in row.faults
    ]
    return SuppressionRow(line, [*email.entries, *phone.entries], notes=notes, guesses=phone.guesses)


def _build_row(
    line: int, given: object, *, phones: ImportedPhones, reason: SuppressionReason | None
) -> SuppressionRow:
    if isinstance(given, dict):
        given = {"source": IMPORT_SOURCE, **({"reason": reason} if reason else {}), **given}
    given = normalize_input(given, NewSuppression)
    if isinstance(given, dict) and (named := given.get(REASON)) and named not in list(SuppressionReason):
        message = f"{str(named)[:100]!r} is not a reason. Write one of these: {', '.join(SuppressionReason)}"
        return _at_fault(line, [FieldFault(field=f"$.{REASON}", message=message)])
    written = msgspec.convert(given, NewSuppression)
    try:
        entry = checked_suppression(written, phones)
    except Unprocessable as error:
        return _at_fault(line, error.errors)
    # With the default expiry, one broadcast would later go to the dead addresses of many years.
    entry = msgspec.structs.replace(entry, expires_at=written.expires_at)
    return SuppressionRow(line, [entry], guesses=phones.guesses(written.phone, entry.phone))
