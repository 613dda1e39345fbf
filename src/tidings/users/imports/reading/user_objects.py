"""Reads users from the lines of NDJSON."""

from collections.abc import AsyncIterator, Mapping, Sequence
from functools import partial
from itertools import islice

import msgspec

from tidings.users.addresses import FIELDS
from tidings.users.imports.advice import at_line
from tidings.users.imports.batches import MAX_ROWS, Report
from tidings.users.imports.lines import TextFile, refuse_file
from tidings.users.imports.reading.columns import OtherColumns
from tidings.users.imports.reading.confirmations import CONFIRMED, describe_unread_key, may_state_confirmation
from tidings.users.imports.reading.consent import consent_in
from tidings.users.imports.reading.doubts import MAX_DOUBTS, KeyWatches, Watch
from tidings.users.imports.reading.exports import describe_export, doubt_provider_list, find_export
from tidings.users.imports.reading.json_lists import cell_of
from tidings.users.imports.reading.names import ATTRIBUTE, CONSENT, field_of, plain
from tidings.users.imports.reading.rows import Options, Row, at_fault
from tidings.users.imports.reading.uploads import read_objects, shape_fault
from tidings.users.imports.reading.user_fields import (
    read_user,
    require_identity,
    with_confirmation,
    with_opt_out,
)

_FIELDS = {plain(name) for name in FIELDS}
_KEEPS_OTHERS = {OtherColumns.ATTRIBUTES, OtherColumns.IGNORE}


async def read_ndjson(file: TextFile, options: Options, report: Report) -> AsyncIterator[Row]:
    """Read a user from each line, in the format of `POST /users`.

    Raises:
        UnreadableImport: before the first row, if one of the other keys is in doubt.
    """
    watches = await _check_keys(file, options, report) if options.others in _KEEPS_OTHERS else KeyWatches()
    refuse_file([(1, one) for one in options.corrections.values.describe_unused()])
    row_of = partial(_of_object, options=options, watches=[one for one in watches.values() if one.consent])
    async for row in read_objects(file, row_of=row_of, refuse=at_fault):
        yield row


async def _check_keys(file: TextFile, options: Options, report: Report) -> KeyWatches:
    """Refuse a file whose other keys are in doubt. Only the first line is compared with known exports."""
    watches = KeyWatches()
    first_line = 0

    def see(line: int, given: object) -> Row:
        nonlocal first_line
        if isinstance(given, dict):
            if not first_line:
                first_line = line
                if doubt := doubt_provider_list(given, is_table=False):
                    refuse_file([(line, doubt)])
                if hint := describe_export(given, options.subject):
                    report.warnings.append(at_line(line, hint))
            _watch_keys(line, given, watches, options)
            if given.get("external_id") and CONFIRMED not in given:
                _refuse_unread_confirmation(line, given)
        return Row(line, None)

    count = 0
    async for _ in read_objects(file, row_of=see, refuse=at_fault):
        count += 1
        if count > MAX_ROWS:
            break
    faults = watches.describe_doubts(is_nested=False)
    refuse_file([(first_line, one) for one in islice(faults, MAX_DOUBTS)])
    return watches


def _refuse_unread_confirmation(line: int, given: Mapping[str, object]) -> None:
    if key := next(filter(may_state_confirmation, given), None):
        refuse_file([(line, describe_unread_key(key))])


def _watch_keys(line: int, given: Mapping[str, object], watches: KeyWatches, options: Options) -> None:
    for key in given:
        if key not in watches and watches.admits(key):
            known = field_of(key)
            is_field = plain(key) in _FIELDS or (known is not None and known not in CONSENT)
            is_confirmation = "external_id" in given and may_state_confirmation(key)
            names = () if is_field else (key,)
            values = options.corrections.values.select(*names, has_known_words=known in CONSENT)
            watches[key] = Watch(
                key,
                known if known in CONSENT else values.added_field,
                options.subject,
                values,
                is_stated=is_field,
                doubts_answers=not (is_confirmation or find_export(given)),
            )
    cells = [(watches[key], cell_of(value)) for key, value in given.items() if key in watches]
    for watch, cell in cells:
        watch.see(line, cell)
        if watch.gives_reasons:
            watch.see_reason(line, cell, ((one.consent, text) for one, text in cells if one.consent))


def _of_object(line: int, given: object, *, options: Options, watches: Sequence[Watch]) -> Row:
    if isinstance(given, dict) and type(given.get("external_id")) is int:
        given["external_id"] = str(given["external_id"])
    if not isinstance(given, dict):
        return read_user(line, given, phones=options.phones)
    # Without an account, `confirmed` is one of the other keys, as it is in a table.
    is_read = CONFIRMED in given and ("external_id" in given or options.others not in _KEEPS_OTHERS)
    stated = str(given.pop(CONFIRMED)) if is_read else None
    if options.others not in _KEEPS_OTHERS:
        row = with_confirmation(read_user(line, given, phones=options.phones), stated, options)
        return require_identity(row)
    others = {key: given.pop(key) for key in list(given) if plain(key) not in _FIELDS}
    choices = [(str(watch.consent), watch.translate(cell_of(others.get(watch.name)))) for watch in watches]
    if options.others is OtherColumns.ATTRIBUTES and isinstance(own := given.get("attributes") or {}, dict):
        given["attributes"] = {key.removeprefix(ATTRIBUTE): one for key, one in others.items()} | own
    try:
        consent = consent_in(choices, has_phone=bool(given.get("phone")), category=options.subject.category)
        row = with_confirmation(read_user(line, given, consent, phones=options.phones), stated, options)
        row = require_identity(row)
    except msgspec.ValidationError as error:
        row = at_fault(line, [shape_fault(error)])
    texts = [(field_of(key) or key, one) for key, one in given.items() if isinstance(one, str)]
    return with_opt_out(row, [*texts, *choices], options) if row.faults else row
