"""Reads a file of unsubscribes, bounces or complaints. Its lines stop messages, and are not users."""

from collections.abc import AsyncIterator
from dataclasses import replace

import msgspec

from tidings.contracts.users import ImportFault, ImportMeaning, NewUser, SuppressionReason
from tidings.contracts.users.imports import ADD_CATEGORY, AS_CATEGORY, Adjustment, ImportProblem
from tidings.kit.errors import FieldFault, suggest
from tidings.kit.formats.phone_numbers import is_phone
from tidings.users.imports.advice import advise, at_line, read_as
from tidings.users.imports.batches import Report
from tidings.users.imports.lines import TextFile, UnreadableImport
from tidings.users.imports.reading.cells import Grid
from tidings.users.imports.reading.columns import (
    IGNORED,
    ColumnNames,
    OtherColumns,
    find_header,
    phone_column_indexes,
    refuse_twice,
)
from tidings.users.imports.reading.consent import Consent, clear_consent_in, states_consent
from tidings.users.imports.reading.exports import describe_contacts
from tidings.users.imports.reading.headers import by_index, corrected_names
from tidings.users.imports.reading.json_lists import cell_of
from tidings.users.imports.reading.misfits import check_rows
from tidings.users.imports.reading.names import EVERYTHING, TEXTS, ColumnPart, field_of, is_consent, plain
from tidings.users.imports.reading.provider_lists import (
    ORIGIN,
    REASON,
    describe_other_reason,
    find_list_header,
    list_field_of,
    list_fields,
    reason_in,
)
from tidings.users.imports.reading.rows import Options, Row, at_fault, kept_note
from tidings.users.imports.reading.surveys import Table
from tidings.users.imports.reading.uploads import read_objects, read_table
from tidings.users.imports.reading.user_fields import bare_address, read_identity

_GROUP = "group"
"""The field of SendGrid's `group_id`."""
_NAMING = ("external_id", "email", "phone")
_REASONS = {
    ImportMeaning.BOUNCES: SuppressionReason.HARD_BOUNCE,
    ImportMeaning.COMPLAINTS: SuppressionReason.COMPLAINT,
    ImportMeaning.UNSUBSCRIBES: SuppressionReason.UNSUBSCRIBE,
}
_CONTRADICTION = (
    "{!r} says that this person is still subscribed, and no import can remove an opt-out. If the file also "
    "has subscribers, {}. Otherwise ignore the column with this cell"
)
_GROUPS = (
    "The lines are about several of SendGrid's unsubscribe groups, but all stop {}. To keep the groups "
    "apart, import a file for each group, and {}"
)


class LeaverReader:
    """Reads one file. Columns that say neither who a person is nor what they chose are ignored."""

    def __init__(self, options: Options, report: Report) -> None:
        self._options = options
        self._report = report
        self._category = options.subject.category
        self._reason = _REASONS[options.subject.means]
        self._groups: set[str] = set()

    def read_ndjson(self, file: TextFile) -> AsyncIterator[Row]:
        """Read a person from each line. The keys are read like columns."""
        return read_objects(file, row_of=self._of_object, refuse=at_fault)

    async def read_table(self, grid: Grid) -> AsyncIterator[Row | None]:
        """Read a table. A list of addresses needs no header.

        Raises:
            UnreadableImport: a row is broken, or no column has addresses or ids.
        """
        if corrections := self._options.corrections:
            header = await find_header(grid, corrections.find_field)
        else:
            header = await find_list_header(grid, _field_of, "email")
        if header:
            table = Table(self._with_fields(header), self._report, category=self._category)
            await check_rows(grid, table.header)
            rows = read_table(grid, table, row_of=self._of_cells, refuse=at_fault, rescue=self._rescue_row)
            async for row in rows:
                yield row

    def _with_fields(self, header: ColumnNames) -> ColumnNames:
        meant = by_index(header, self._options.corrections.meanings)
        names = [name or "" for name in corrected_names(header, meant, OtherColumns.IGNORE)]
        fields: list[str | None] = [*_map_columns(header.line, names)]
        for place, meaning in meant.items():
            if meaning.startswith(AS_CATEGORY):
                fields[place] = meaning
        if not set(fields).intersection(_NAMING):
            remedy = read_as("#1", "email")
            message = f"No column has addresses, phone numbers or ids. Name one. For example, {remedy}"
            raise UnreadableImport(header.line, advise(message, remedy))
        unread = [name for name, field in zip(names, fields, strict=True) if name and not field]
        says_why = any(field == REASON or is_consent(field or "") for field in fields)
        doubt = None if says_why else describe_contacts(unread, self._options.subject)
        phones = phone_column_indexes(names)
        return replace(
            header, fields=fields, phones=phones, name=_field_of, warnings=[doubt] if doubt else []
        )

    def _of_object(self, line: int, given: object) -> Row:
        keys = msgspec.convert(given, dict[str, object])
        try:
            fields = _map_columns(line, list(keys))
        except UnreadableImport as error:
            return at_fault(line, [error.fault])
        cells = zip(fields, map(cell_of, keys.values()), strict=True)
        return self._of_cells(line, [(field, cell) for field, cell in cells if field and cell])

    def _of_cells(self, line: int, cells: list[tuple[str, str]]) -> Row:
        given = {field: cell for field, cell in cells if field in _NAMING}
        if "phone" not in given and is_phone(bare_address(given.get("email", ""))):
            given["phone"] = given.pop("email")
        # Only a phone can be stopped, which the opt-out from text messages covers.
        own = reason_in(cells)
        reason = own if own and own is not SuppressionReason.STOPPED else self._reason
        is_opt_out = reason is SuppressionReason.UNSUBSCRIBE
        if not is_opt_out:
            given.pop("phone", None)  # bounces and complaints are about emails
        valid, faults, guesses = read_identity(line, given, self._options.phones)
        if not (valid if is_opt_out else "email" in valid):
            needed = (
                "an email address, a phone number or an external_id" if is_opt_out else "an email address"
            )
            return at_fault(line, faults or [advise(f"This line needs {needed}")])
        choices = [one for one in cells if is_consent(one[0])]
        if is_opt_out and (agreed := states_consent(choices)):
            remedy = suggest("means", ImportMeaning.SUBSCRIBERS)
            message = _CONTRADICTION.format(agreed[:100], remedy)
            return at_fault(line, [advise(message, remedy, code=ImportProblem.UNCLEAR_COLUMN)])
        if is_opt_out:
            about = TEXTS if valid.keys() == {"phone"} else EVERYTHING
            choices.append((f"{about}{ColumnPart.UNSUBSCRIBED}", "yes"))
            self._see_group(line, dict(cells).get(_GROUP))
        consent = clear_consent_in(choices, has_phone="phone" in valid, category=self._category)
        notes = [_warn_of_dropped(line, fault) for fault in faults]
        if reason is not self._reason:
            notes.append(describe_other_reason(line, reason, f"the file's reason, {self._reason},"))
        if not is_opt_out:
            consent |= Consent(suppressed=reason)
        return Row(
            line,
            NewUser(external_id=valid.get("external_id"), email=valid.get("email"), phone=valid.get("phone")),
            notes=notes,
            consent=consent,
            guesses=guesses,
        )

    def _rescue_row(self, row: Row, cells: list[tuple[str, str]]) -> Row:
        """A rejected row, with the effect of its valid cells."""
        read = self._of_cells(row.line, cells)
        if read.person is None:
            return row
        owner = {field: value for field in _NAMING if (value := getattr(read.person, field))}
        return replace(row, person=read.person, consent=read.consent, notes=[kept_note(row.line, owner)])

    def _see_group(self, line: int, group: str | None) -> None:
        if group is None or group in self._groups or len(self._groups) > 1:
            return
        self._groups.add(group)
        if len(self._groups) > 1:
            stopped = f"the category {self._category}" if self._category else "every optional email"
            warning = advise(_GROUPS.format(stopped, ADD_CATEGORY), ADD_CATEGORY)
            self._report.warnings.append(at_line(line, warning))


def _field_of(name: str) -> str | None:
    if plain(name) == "groupid":
        return _GROUP
    field = list_field_of(name) or field_of(name)
    return field if field in {*_NAMING, REASON, ORIGIN} or is_consent(field or "") else None


def _map_columns(line: int, names: list[str]) -> list[str]:
    """The field of each column.

    Raises:
        UnreadableImport: two columns have the same address or id.
    """
    fields = [
        (_field_of(name) if listed or not list_field_of(name) else None) or IGNORED
        for name, listed in zip(names, list_fields(line, names), strict=True)
    ]
    refuse_twice(line, names, [field if field in _NAMING else None for field in fields])
    return fields


def _warn_of_dropped(line: int, fault: FieldFault) -> ImportFault:
    kind = Adjustment.DROPPED_PHONES if fault.field == "$.phone" else Adjustment.DROPPED_CELLS
    message = f"{fault.message}. The line is accepted without this cell"
    return at_line(line, msgspec.structs.replace(fault, message=message), kind)
