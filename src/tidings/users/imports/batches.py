"""Imports rows in batches. Each is stored as a whole or not at all, and every line is reported."""

from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Protocol
from uuid import UUID

import msgspec

from tidings.contracts.users import ImportColumn, ImportCounts, ImportEvent, ImportFault, ImportSummary
from tidings.contracts.users.imports import NOT_IMPORTED, Adjustment, ImportProblem
from tidings.kit.concurrency.fair_queuing import time_sliced
from tidings.kit.errors import Conflict, FieldFault, Forbidden, NotFound, Unavailable
from tidings.kit.http.callers import check_caller
from tidings.kit.ids import new_id
from tidings.users.imports.advice import advise, at_line
from tidings.users.imports.rejected_rows import RejectedRows

BATCH_ROWS = 500
BATCH_BYTES = 1024 * 1024
"""A batch ends when its rows have more bytes, because encoding a batch blocks other requests."""
MAX_ROWS = 100_000
MAX_TABLE_ROWS = 250_000
"""More than for NDJSON, which comes from programs that can split it."""
MAX_GUESSES = 100
MAX_WARNINGS = 100
"""The number of warnings for each kind of adjustment. The summary counts the others too."""
_MAX_WARNINGS_OF: dict[str, int] = {
    Adjustment.DROPPED_PHONES: MAX_TABLE_ROWS,
    Adjustment.OTHER_REASONS: 1,
}
_TO_CORRECT = {Adjustment.DROPPED_PHONES, Adjustment.DROPPED_CELLS}


class ReadRow(Protocol):
    """A line's content, or its errors."""

    @property
    def line(self) -> int:
        """The line number, from 1."""

    @property
    def faults(self) -> Sequence[FieldFault]:
        """The line's errors; empty if it can be stored."""

    @property
    def notes(self) -> Sequence[ImportFault]:
        """The line's adjustments. A line with errors only has one if a part of it is stored anyway."""

    @property
    def guesses(self) -> Sequence[FieldFault]:
        """Warnings about a phone number whose country is a guess."""

    @property
    def counted(self) -> Sequence[str]:
        """The fields of the summary that count this line."""


@dataclass(frozen=True, slots=True)
class Stored[Row: ReadRow]:
    """The numbers of items that a batch created and updated, and the adjustments that it made.

    `rejected` contains the rows that were read without errors, but now have some, by their lines.
    """

    created: int
    updated: int
    notes: Sequence[ImportFault] = ()
    rejected: Mapping[int, Row] = field(default_factory=dict)


@dataclass(slots=True)
class Report:
    """Facts about the whole file, which its reader adds: `warnings`, the `columns` and the `effects`.

    `rejected` is None unless the caller wants these rows back.
    """

    most_rows: int = MAX_TABLE_ROWS
    rejected: RejectedRows | None = None
    warnings: list[ImportFault] = field(default_factory=list)
    columns: Callable[[], list[ImportColumn]] = list
    effects: Callable[[], list[str]] = list
    adjustments: Counter[str] = field(default_factory=Counter)
    _warned: Counter[str] = field(default_factory=Counter)

    def adjust(self, warning: ImportFault, count: int = 1) -> None:
        """Count an adjustment by the `kind` of its warning, and warn. Every adjustment comes through here."""
        kind = str(warning.kind)
        self.adjustments[kind] += count
        self._warned[kind] += 1
        if self._warned[kind] <= _MAX_WARNINGS_OF.get(kind, MAX_WARNINGS):
            self.warnings.append(warning)


def note(kind: Adjustment, line: int, message: str, path: str = "$") -> ImportFault:
    """The warning about an adjustment. Without a `path`, it is about the file, not only about this line."""
    return ImportFault(line=line, field=path, message=message, kind=kind)


type Store[Row: ReadRow] = Callable[[Sequence[Row], UUID], Awaitable[Stored[Row]]]
"""Stores rows, all or none, under the id of their import."""


async def import_rows[Row: ReadRow](
    rows: AsyncIterator[Row | None], store: Store[Row], report: Report, *, dry_run: bool
) -> AsyncIterator[ImportEvent]:
    """Store rows, and report after each batch its errors and the progress. None only asks for the progress.

    The last event is the summary. If the import ends early, the error before it names the first line that was
    not stored. The causes are too many rows, a database that is not responding, a deleted audience, and a
    batch that the caller must not store.

    Raises:
        Forbidden: before the first event.
        UnreadableImport: before the first event, because readers check the whole file before its first row.
    """
    counts = ImportCounts()
    import_id = new_id()
    counted = Counter[str]()
    guesses = list[ImportFault]()
    has_reported = False
    async for batch, beyond in _split_into_batches(rows, report.most_rows):
        if batch is None:
            has_reported = True
            yield ImportEvent(progress=counts)
            continue
        kept = [row for row in batch if not row.faults or row.notes]
        try:
            stored = await store(kept, import_id) if kept else Stored(created=0, updated=0)
        except (Unavailable, NotFound, Forbidden, Conflict) as error:
            if isinstance(error, Forbidden) and not (has_reported or counts.lines):
                raise
            yield _build_abort_event(batch[0].line, error.detail)
            break
        outcomes = [stored.rejected.get(row.line, row) for row in batch]
        good = [row for row in outcomes if not row.faults]
        counts = ImportCounts(
            lines=counts.lines + len(batch),
            created=counts.created + stored.created,
            updated=counts.updated + stored.updated,
            failed=counts.failed + len(batch) - len(good),
        )
        counted.update(name for row in outcomes for name in row.counted)
        guessed = (at_line(row.line, guess) for row in good for guess in row.guesses)
        guesses += islice(guessed, MAX_GUESSES - len(guesses))
        for event in _report_batch(outcomes, stored, report):
            yield event
        if batch:
            yield ImportEvent(progress=counts)
        if beyond:
            yield _build_abort_event(beyond, f"An import can have up to {report.most_rows:,} rows")
        elif not counts.lines:
            yield _warn_of_empty_file()
    for event in _report_findings(report, dry_run=dry_run):
        yield event
    yield ImportEvent(
        summary=ImportSummary(
            **msgspec.structs.asdict(counts),
            **counted,
            guesses=guesses or msgspec.UNSET,
            dropped_phones=report.adjustments[Adjustment.DROPPED_PHONES] or msgspec.UNSET,
            adjustments=dict(report.adjustments) or msgspec.UNSET,
            rejected_separator=report.rejected.separator if report.rejected else msgspec.UNSET,
        )
    )


def _report_findings(report: Report, *, dry_run: bool) -> Iterator[ImportEvent]:
    if effects := report.effects():
        yield ImportEvent(effects=effects)
    if dry_run and (columns := report.columns()):
        yield ImportEvent(columns=columns)


def _report_batch[Row: ReadRow](
    batch: Sequence[Row], stored: Stored[Row], report: Report
) -> Iterator[ImportEvent]:
    for one in (*stored.notes, *(one for row in batch for one in row.notes)):
        report.adjust(one)
    while report.warnings:
        yield ImportEvent(warning=report.warnings.pop(0))
    for row in batch:
        yield from (ImportEvent(error=at_line(row.line, fault)) for fault in row.faults)
        yield from (ImportEvent(warning=at_line(row.line, one)) for one in row.guesses)
        if report.rejected:
            lost = [one for one in row.notes if one.kind in _TO_CORRECT]
            reasons = [one.message for one in row.faults or lost]
            yield from (ImportEvent(rejected=cells) for cells in report.rejected.release(row.line, reasons))


async def _split_into_batches[Row: ReadRow](
    rows: AsyncIterator[Row | None], most: int
) -> AsyncIterator[tuple[list[Row] | None, int | None]]:
    """Split the rows into batches. If there are more than `most`, the last one comes with the next line."""
    batch: list[Row] = []
    read = size = 0
    async for row in time_sliced(rows, check_caller):
        if row is None:
            yield None, None
            continue
        if len(batch) == BATCH_ROWS or size > BATCH_BYTES:
            yield batch, None
            batch = []
            size = 0
        size += len(msgspec.json.encode(row))
        read += 1
        if read > most:
            yield batch, row.line
            return
        batch.append(row)
    yield batch, None


def _warn_of_empty_file() -> ImportEvent:
    message = "The file has no lines with data, so nothing was imported"
    return ImportEvent(warning=ImportFault(line=1, field="$", message=message))


def _build_abort_event(line: int, cause: str) -> ImportEvent:
    fault = advise(f"{cause}. {NOT_IMPORTED}", code=ImportProblem.ENDED_EARLY)
    return ImportEvent(error=at_line(line, fault))
