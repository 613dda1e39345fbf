"""Reads users from the lines of NDJSON."""

from collections.abc import AsyncIterator, Mapping, Sequence
from functools import partial

import msgspec

from tidings.contracts.users import ImportFault
from tidings.kit.errors import FieldFault
from tidings.users.addresses import FIELDS
from tidings.users.imports.advice import at_line
from tidings.users.imports.batches import MAX_WARNINGS, Report
from tidings.users.imports.lines import Line
from tidings.users.imports.reading.columns import OtherColumns, name_warning
from tidings.users.imports.reading.confirmations import CONFIRMED, describe_unread_key, may_state_confirmation
from tidings.users.imports.reading.consent import cell_warning, consent_in, count_reasons
from tidings.users.imports.reading.exports import describe_export
from tidings.users.imports.reading.names import (
    ATTRIBUTE,
    CONSENT,
    ask_about_consent,
    field_of,
    is_reason,
    may_refuse,
    plain,
)
from tidings.users.imports.reading.rows import Options, Row, at_fault
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.reading.uploads import read_objects, shape_fault
from tidings.users.imports.reading.user_fields import read_user, with_confirmation, with_opt_out

_FIELDS = {plain(name) for name in FIELDS}
_FIRST_LINE = ""
"""Marks among the keys with a warning that the first line was compared with known exports."""


def read_ndjson(lines: AsyncIterator[Line], options: Options, report: Report) -> AsyncIterator[Row]:
    """Read a user from each line, in the format of `POST /users`.

    Raises:
        UnreadableImport: the file does not begin with a JSON object.
    """
    row_of = partial(_of_object, options=options, report=report, warned=set())
    return read_objects(lines, row_of=row_of, refuse=at_fault)


def _of_object(line: int, given: object, *, options: Options, report: Report, warned: set[str]) -> Row:
    if isinstance(given, dict) and type(given.get("external_id")) is int:
        given["external_id"] = str(given["external_id"])
    if not isinstance(given, dict):
        return read_user(line, given, phones=options.phones)
    if options.others is OtherColumns.REFUSE:
        stated = str(given.pop(CONFIRMED)) if CONFIRMED in given else None
        return with_confirmation(read_user(line, given, phones=options.phones), stated, options)
    others = {key: given.pop(key) for key in list(given) if plain(key) not in _FIELDS}
    choices = [
        (str(name), "" if value is None else str(value))
        for key, value in others.items()
        if (name := field_of(key)) in CONSENT
    ]
    doubtful = next(filter(may_state_confirmation, others), None) if given.get("external_id") else None
    _warn_about_export(line, [*given, *others], options.subject, report, warned)
    _warn_about_keys(line, others, options.subject, report, warned)
    if doubtful and CONFIRMED not in warned:
        warned.add(CONFIRMED)
        report.warnings.append(ImportFault(line=line, field="$", message=describe_unread_key(doubtful)))
    if options.others is OtherColumns.ATTRIBUTES and isinstance(own := given.get("attributes") or {}, dict):
        given["attributes"] = {key.removeprefix(ATTRIBUTE): one for key, one in others.items()} | own
    if unclear := next((key for key in others if field_of(key) is None and may_refuse(key)), None):
        fault = ask_about_consent(unclear, f"{unclear!r} may contain an opt-out")
        row = at_fault(line, [_without_corrections(fault)])
    elif options.confirmed and doubtful:
        row = at_fault(line, [FieldFault(field="$", message=describe_unread_key(doubtful))])
    else:
        try:
            consent = consent_in(
                choices, has_phone=bool(given.get("phone")), category=options.subject.category
            )
            row = with_confirmation(read_user(line, given, consent, phones=options.phones), None, options)
        except msgspec.ValidationError as error:
            row = at_fault(line, [shape_fault(error)])
        except ValueError as error:
            row = at_fault(line, [FieldFault(field="$", message=str(error))])
    texts = [(field_of(key) or key, one) for key, one in given.items() if isinstance(one, str)]
    row = with_opt_out(row, [*texts, *choices], options) if row.faults else row
    count_reasons(report, row, [str(one) for key, one in others.items() if one and is_reason(key)])
    return row


def _warn_about_export(
    line: int, keys: Sequence[str], subject: Subject, report: Report, warned: set[str]
) -> None:
    """Warn if the first line has the keys of a known export."""
    if _FIRST_LINE not in warned and (advice := describe_export(keys, subject)):
        report.warnings.append(at_line(line, advice))
    warned.add(_FIRST_LINE)


def _warn_about_keys(
    line: int, others: Mapping[str, object], subject: Subject, report: Report, warned: set[str]
) -> None:
    """Warn once about each key that is named like a category, or is unknown and looks like consent."""
    for key, value in others.items():
        if key in warned or len(warned) > MAX_WARNINGS:
            continue
        warning = subject.doubt_about(key, None)
        if not warning and not field_of(key):
            warning = name_warning(key) or cell_warning(key, value if isinstance(value, str) else "")
        if warning:
            warned.add(key)
            report.warnings.append(at_line(line, _without_corrections(warning)))


def _without_corrections(fault: FieldFault) -> FieldFault:
    """A fault without the remedies that correct a column, because only tables have columns."""
    remedies = tuple(one for one in fault.remedies if one.parameter != "column")
    return msgspec.structs.replace(fault, remedies=remedies)
