"""Importing people and entries of the suppression list over HTTP."""

from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import replace
from typing import Annotated
from uuid import UUID

from litestar import Request
from litestar.di import NamedDependency
from litestar.params import QueryParameter
from litestar.types import HTTPScope

from tidings.contracts.base import is_slug
from tidings.contracts.readings import DateOrder, DecimalMark, EmptyCells
from tidings.contracts.users import ImportFault, ImportMeaning, ImportOutline, SuppressionReason
from tidings.contracts.users.imports import AS_CATEGORY
from tidings.kit.concurrency.turns import Demand, estimate_reading
from tidings.kit.errors import UnsupportedMediaType, invalid_field
from tidings.kit.formats.phone_numbers import unknown_country
from tidings.kit.http.dry_runs import DryRunFlag, is_dry_run
from tidings.kit.http.duplex import DuplexResponse
from tidings.kit.http.durability import CONFIRMS_ITSELF, READS_ONLY
from tidings.kit.http.routes import Routes
from tidings.kit.http.slow_clients import TAKES_TURNS
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users import examples
from tidings.users.audiences.store import AudienceStore
from tidings.users.categories.store import CategoryStore
from tidings.users.imports.batches import MAX_ROWS, MAX_TABLE_ROWS, Report, Stored, import_rows
from tidings.users.imports.lines import JSON, MAX_BYTES, XLSX, Chunks, TextFile, spool
from tidings.users.imports.reading import suppressed
from tidings.users.imports.reading.cells import CsvGrid, Grid
from tidings.users.imports.reading.columns import OtherColumns
from tidings.users.imports.reading.headers import Corrections, outline, read_corrections
from tidings.users.imports.reading.json_lists import MAX_JSON_BYTES, read_json_list
from tidings.users.imports.reading.leavers import LeaverReader
from tidings.users.imports.reading.phones import ImportedPhones
from tidings.users.imports.reading.rows import Options, Row
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.reading.suppressed import SuppressionRow
from tidings.users.imports.reading.uploads import check_ndjson
from tidings.users.imports.reading.user_objects import read_ndjson
from tidings.users.imports.reading.user_tables import read_users
from tidings.users.imports.reading.workbooks import MAX_PACKED, SheetNeeded, Workbooks
from tidings.users.imports.rejected_rows import RejectedRows
from tidings.users.imports.responses import (
    CSV,
    ERRORS,
    NDJSON,
    RESPONSES,
    refusing,
    stream_events,
    upload_of,
)
from tidings.users.imports.storing.effects import Effects
from tidings.users.imports.storing.leaver_store import LeaverStore
from tidings.users.imports.storing.list_categories import ListCategory, add_own_category
from tidings.users.imports.storing.overlaps import Overlaps
from tidings.users.imports.storing.store import ImportStore
from tidings.users.imports.storing.writer import BatchWriter
from tidings.users.phone_numbers import PhoneNumbers
from tidings.users.suppressions.causes_store import CauseStore
from tidings.users.suppressions.store import SuppressionStore

Means = Annotated[
    ImportMeaning | None,
    QueryParameter(
        description="Who is in the file. The default is `subscribers`, who are stored as users. "
        "`unsubscribes` opt out, and `bounces` and `complaints` are put on the suppression list",
    ),
]
AboutCategory = Annotated[
    str | None,
    QueryParameter(
        description="Id of the optional category that the unsubscribes, the complaints or the columns of "
        "consent are about. An `audience` without a category gets this one. If both have the same id, a "
        "missing list and a missing category are created. With a category, a line without `confirmed` "
        "does not replace an account's address"
    ),
]
Others = Annotated[
    OtherColumns | None,
    QueryParameter(
        description="What to do with unknown columns, or keys in NDJSON: `refuse` the file, `ignore` "
        "them, or store them as `attributes`. Ignore them in a table of accounts, which may contain secrets. "
        "The default is `attributes` for an export of Mailchimp, Kit, Brevo, Klaviyo, beehiiv, Substack or "
        "listmonk, and otherwise `refuse`",
    ),
]
List = Annotated[
    str | None,
    QueryParameter(
        description="Id of a list (an audience without a filter). The users in the file are added to it"
    ),
]
DefaultReason = Annotated[
    SuppressionReason | None,
    QueryParameter(description="Reason for lines without one, such as a provider's list of bounces"),
]
Sheet = Annotated[
    str | None, QueryParameter(description="Name of the sheet, if an .xlsx file has several with data")
]
Order = Annotated[
    DateOrder | None,
    QueryParameter(description="How to read dates such as 11/5/2026, if a column allows both"),
]
Mark = Annotated[
    DecimalMark | None,
    QueryParameter(description="How to read numbers such as 1,250, if a column allows both"),
]
Empty = Annotated[
    EmptyCells,
    QueryParameter(
        description="Whether an empty cell clears a stored attribute, name, locale or time zone. It never "
        "removes an id, an address or an opt-out"
    ),
]
PhoneCountry = Annotated[
    str | None,
    QueryParameter(
        description="Country of phone numbers without a country code, such as `DE`. The default is "
        "`TIDINGS_USERS_PHONE_COUNTRY`",
    ),
]
Columns = Annotated[
    list[str] | None,
    QueryParameter(
        description="How to read a column of a table: its name or `#` and its number, then `=`, and then "
        "`ignore`, `attribute`, `category.<id>` or the name of a known column. After `subscribed` or a "
        "category, `:empty_means_no` or `:empty_means_nothing` says what an empty cell means. Repeat it for "
        "each column",
    ),
]
Values = Annotated[
    list[str] | None,
    QueryParameter(
        description="What a value in a column or key means: the column's name or `#` and its number, `:`, "
        "the value, `=`, and then `subscribed`, `unsubscribed`, `non-subscribed` or `bounced`, as in "
        "`Status:Left=unsubscribed`. The value can be `(empty)`, `(date)`, or `(other)` for all unknown "
        "ones. An unknown column is then read as consent too. Repeat it for each value",
    ),
]
Review = Annotated[
    bool,
    QueryParameter(
        description="Refuse a table until `value` or `column` explains each unknown column that can sort "
        "people: one with few values, a repeated text, or cells in only some rows. Remarks between rows or "
        "in names count as such a column, and so do the formats, notes and other sheets of an .xlsx file. "
        "The columns of a known export need nothing"
    ),
]
FirstRows = Annotated[
    int | None,
    QueryParameter(ge=1, description="A lower limit for the rows, to try the beginning of a large file"),
]
Confirmed = Annotated[
    bool | None,
    QueryParameter(
        description="Whether the accounts in the file have confirmed their addresses. A column or key "
        "`confirmed` takes precedence. Without either, a new address is unconfirmed. Confirming an address "
        "merges its guest into the account"
    ),
]
Rejected = Annotated[
    bool, QueryParameter(description="Return the cells of the rejected rows of a table, as `rejected`")
]

_Opening = AbstractAsyncContextManager[Grid | TextFile]


def _estimate_memory(scope: HTTPScope, size: int) -> Demand:
    """An upload counts as memory, because the only writable folder of a container is usually a tmpfs."""
    media_type, _ = Request(scope).content_type
    if media_type == XLSX:
        own = min(size, MAX_PACKED)
        return Demand(own, peak=own + estimate_reading(own), lasting=True)
    own = min(8 * size if media_type == JSON else size, MAX_BYTES)  # a JSON list is parsed at once
    return Demand(own, peak=own, lasting=True)


routes = Routes(
    guards=[requires("users:write")],
    status_code=200,
    errors=ERRORS,
    request_max_body_size=None,  # lines and their length are limited
)


@routes.post(
    "/users/import",
    tags=["users"],
    summary="Import users",
    responses=RESPONSES,
    operation_class=upload_of({NDJSON: examples.NDJSON, CSV: examples.CSV}),
    errors={
        422: "`unreadable_import`, `unknown_audience` or `audience_has_filter`",
    },
    opt={**CONFIRMS_ITSELF, TAKES_TURNS: _estimate_memory},
)
async def import_users(
    request: AuthenticatedRequest,
    *,
    workbooks: NamedDependency[Workbooks],
    import_store: NamedDependency[ImportStore],
    phone_numbers: NamedDependency[PhoneNumbers],
    category_store: NamedDependency[CategoryStore],
    cause_store: NamedDependency[CauseStore],
    audience_store: NamedDependency[AudienceStore],
    means: Means = None,
    category: AboutCategory = None,
    other_columns: Others = None,
    audience: List = None,
    confirmed: Confirmed = None,
    dry_run: DryRunFlag = False,
    sheet: Sheet = None,
    date_order: Order = None,
    decimal_mark: Mark = None,
    empty_cells: Empty = EmptyCells.KEEP,
    phone_country: PhoneCountry = None,
    column: Columns = None,
    value: Values = None,
    review_columns: Review = False,
    with_rejected: Rejected = False,
    max_rows: FirstRows = None,
) -> DuplexResponse:
    """Creates or updates one user for each line, in the format of `POST /users`.

    Users are identified by their `external_id`, otherwise by their email address, otherwise by their phone
    number. The formats are NDJSON, CSV and .xlsx. A table has a header with our field names and
    `attributes.<name>`. CSV can have any usual separator, in UTF-8, UTF-16 or the `charset` of its
    Content-Type. The usual column names of other services' exports work too, in English, German, French and
    Spanish. Users who have unsubscribed there are opted out here. A table can have 250,000 rows, and NDJSON
    100,000.

    If a file `means` unsubscribes, bounces or complaints, its lines only stop messages, also for users who
    are added later. Such a file can also be a list from a provider's API, as `application/json`.
    With `means` or `category`, the response says in `effects` who gets what afterwards. Only a live
    key can import opt-outs.

    Fields that a line leaves out do not change. Nor do null or empty ones, unless `empty_cells` is `clear`.
    A line is rejected if it would bring back an erased user, or if an earlier line has its `external_id` with
    another address.

    The whole file is checked before its first line is stored. It is refused if a row is broken or hidden, or
    if a column may say who wants no messages and its meaning is not clear. So is a file with an unknown value
    in a column of consent. Each error lists as `remedies` the choices that settle it.

    Lines are stored in groups of up to 500, each in one transaction. The response has a line of progress
    after each group, a line for each error and warning, and a summary at the end. If the summary is missing,
    the import was interrupted, and you can send it again.
    """
    dry_run = dry_run or is_dry_run(request)
    upload = request.stream()
    report = Report(_max_rows(request, max_rows), RejectedRows() if with_rejected else None)

    known = await category_store.all()
    own_list = audience if audience and audience == category and is_slug(audience) else None
    categories = await add_own_category(audience_store, own_list, known) if own_list else known
    subject = Subject(means or ImportMeaning.SUBSCRIBERS, category, categories)
    _refuse_users_as_json(request, subject)
    reviews = review_columns and subject.adds_users
    opening = _open_upload(request, upload, workbooks, sheet, report, with_marks=reviews)
    corrections = read_corrections(column or (), value or ())
    subject.check(
        audience=audience, confirmed=confirmed, meanings=corrections.meanings.values(), values=value
    )
    list_category = await _check_list(import_store, audience_store, audience, may_be_new=bool(own_list))

    phones = _build_phone_reader(phone_country or phone_numbers.country)
    subject = replace(subject, implied=_find_implied_category(list_category, subject, corrections))
    options = Options(
        phones, other_columns, date_order, decimal_mark, corrections, confirmed, subject, reviews
    )
    rows = _read_rows(opening, options, report)

    assignment = None
    if audience and category:
        assignment = ListCategory(
            audience_store, audience, category, report, is_missing=category not in known
        )
    writer = BatchWriter(
        subject=subject,
        audience=audience,
        caller=request.user,
        dry_run=dry_run,
        users=import_store,
        leavers=LeaverStore(import_store, cause_store, subject),
        overlaps=Overlaps(empty_cells, is_mailing_list=bool(category or list_category)),
        implied_category=subject.implied,
        assignment=assignment,
        effects=Effects(subject) if means or category else None,
    )
    report.effects = writer.describe_effects
    return await stream_events(upload, import_rows(rows, writer.write, report, dry_run=dry_run))


@routes.post(
    "/users/import/columns",
    tags=["users"],
    summary="List the columns of a table",
    operation_class=upload_of({CSV: examples.CSV}, answer=examples.CSV_OUTLINE),
    opt={**READS_ONLY, TAKES_TURNS: _estimate_memory},
)
async def outline_user_import(
    request: AuthenticatedRequest, *, workbooks: NamedDependency[Workbooks], sheet: Sheet = None
) -> ImportOutline:
    """Returns the columns of a CSV or .xlsx file with their first cells, even if an import would reject them.

    Use it to offer corrections for the parameter `column` of an import. The beginning of a CSV file is
    enough. Nothing is stored.
    """
    upload = request.stream()
    async with refusing(upload):
        try:
            async with _open_upload(request, upload, workbooks, sheet, Report()) as file:
                return await outline(CsvGrid(file) if isinstance(file, TextFile) else file)
        except SheetNeeded as error:
            return ImportOutline(sheets=error.sheets)


@routes.post(
    "/suppressions/import",
    tags=["suppressions"],
    summary="Import suppressions",
    responses=RESPONSES,
    operation_class=upload_of({NDJSON: examples.SUPPRESSED_NDJSON, CSV: examples.SUPPRESSED_CSV}),
    opt={**CONFIRMS_ITSELF, TAKES_TURNS: _estimate_memory},
)
async def import_suppressions(
    request: AuthenticatedRequest,
    *,
    workbooks: NamedDependency[Workbooks],
    import_store: NamedDependency[ImportStore],
    suppression_store: NamedDependency[SuppressionStore],
    phone_numbers: NamedDependency[PhoneNumbers],
    reason: DefaultReason = None,
    dry_run: DryRunFlag = False,
    sheet: Sheet = None,
    phone_country: PhoneCountry = None,
) -> DuplexResponse:
    """Adds one entry for each line, in the format of `POST /suppressions`.

    An entry that is already on the list is not an error. The formats and the response are those of `POST
    /users/import`. A table can have the columns `email`, `phone`, `token`, `reason`, `source` and
    `expires_at`, so you can send lists exported from providers unchanged, also as `application/json`.
    An entry without `expires_at` does not expire, whatever its reason.
    """
    dry_run = dry_run or is_dry_run(request)
    upload = request.stream()
    report = Report(_max_rows(request))
    seen = set[str]()
    opening = _open_upload(request, upload, workbooks, sheet, report)
    phones = _build_phone_reader(phone_country or phone_numbers.country)

    async def store(rows: Sequence[SuppressionRow], import_id: UUID) -> Stored[SuppressionRow]:
        entries = [entry for row in rows for entry in row.entries]
        created = await (
            import_store.count_new_suppressions(entries, seen=seen)
            if dry_run
            else suppression_store.import_all(entries, import_id=import_id, actor=request.user.owner)
        )
        return Stored(created=created, updated=len(entries) - created)

    rows = _read_entries(opening, phones, reason, report)
    return await stream_events(upload, import_rows(rows, store, report, dry_run=dry_run))


routes.add_dry_run(
    import_users,
    name="dryRunUserImport",
    summary="Try an import of users",
    text="Responds as the import would, shows how the `columns` are read, and stores nothing.",
)
routes.add_dry_run(
    import_suppressions,
    name="dryRunSuppressionImport",
    summary="Try an import of suppressions",
    text="Responds as the import would, and stores nothing.",
)


async def _read_rows(opening: _Opening, options: Options, report: Report) -> AsyncIterator[Row | None]:
    async with opening as file:
        rows: AsyncIterator[Row | None]
        if isinstance(file, TextFile) and options.corrections:
            message = (
                "`column` only applies to tables, so the keys of NDJSON are read by their own names. "
                "Rename or remove the keys in the file, or send it as CSV"
            )
            report.warnings.append(ImportFault(line=1, field="$", message=message))
        if not options.subject.adds_users:
            reader = LeaverReader(options, report)
            rows = reader.read_ndjson(file) if isinstance(file, TextFile) else reader.read_table(file)
        elif isinstance(file, TextFile):
            rows = read_ndjson(file, options, report)
        else:
            rows = read_users(file, options, report)
        async for row in rows:
            yield row


async def _read_entries(
    opening: _Opening, phones: ImportedPhones, reason: SuppressionReason | None, report: Report
) -> AsyncIterator[SuppressionRow | None]:
    async with opening as file:
        async for row in (
            suppressed.read_ndjson(file, phones, reason)
            if isinstance(file, TextFile)
            else suppressed.read_entries(file, phones, reason, report)
        ):
            yield row


def _refuse_users_as_json(request: AuthenticatedRequest, subject: Subject) -> None:
    if request.content_type[0] == JSON and subject.adds_users:
        message = (
            f"Send users as {NDJSON} or {CSV}, or as {XLSX} for an .xlsx spreadsheet. If this JSON file is a "
            "provider's list, add means=unsubscribes, means=bounces or means=complaints"
        )
        raise UnsupportedMediaType(message, code="unsupported_media_type")


async def _check_list(
    imports: ImportStore, audiences: AudienceStore, audience: str | None, *, may_be_new: bool
) -> str | None:
    """Check that an import can add users to its list, and return the category that the list has so far."""
    if audience is None or (may_be_new and await audiences.find(audience) is None):
        return None
    await imports.check_audience(audience)
    return (await audiences.read(audience)).category or None


def _find_implied_category(
    list_category: str | None, subject: Subject, corrections: Corrections
) -> str | None:
    """The optional category of the list, unless the caller has named a category, or a column for this one."""
    category = subject.categories.get(list_category or "")
    if category is None or category.required:
        return None
    is_named = subject.category or AS_CATEGORY + category.id in corrections.meanings.values()
    return None if is_named else category.id


def _build_phone_reader(country: str | None) -> ImportedPhones:
    if country and (message := unknown_country([country.upper()[:100]])):
        raise invalid_field("$.phone_country", message, code="unreadable_import")
    return ImportedPhones(country.upper() if country else None)


def _max_rows(request: AuthenticatedRequest, asked: int | None = None) -> int:
    most = MAX_ROWS if request.content_type[0] == NDJSON else MAX_TABLE_ROWS
    return min(most, asked or most)


@asynccontextmanager
async def _open_upload(
    request: AuthenticatedRequest,
    upload: Chunks,
    workbooks: Workbooks,
    sheet: str | None,
    report: Report,
    *,
    with_marks: bool = False,
) -> AsyncIterator[Grid | TextFile]:
    """The table in an upload, or the text of NDJSON. `with_marks` also reads a sheet's formats and notes."""
    media_type, parameters = request.content_type
    if media_type == XLSX:
        async with (
            spool(upload, MAX_PACKED, "An .xlsx file") as file,
            workbooks.open(file, sheet, report, with_marks=with_marks) as grid,
        ):
            yield grid
    elif media_type == JSON:
        async with spool(upload, MAX_JSON_BYTES, "A JSON list, unlike CSV or NDJSON,") as file:
            yield await read_json_list(TextFile(file, parameters.get("charset")))
    elif media_type == CSV:
        async with spool(upload) as file:
            yield CsvGrid(TextFile(file, parameters.get("charset")))
    elif media_type == NDJSON:
        async with spool(upload) as file:
            text = TextFile(file, parameters.get("charset"))
            await check_ndjson(text)
            yield text
    else:
        message = f"Send {NDJSON} or {CSV} as Content-Type, or {XLSX} for an .xlsx spreadsheet"
        raise UnsupportedMediaType(message, code="unsupported_media_type")
