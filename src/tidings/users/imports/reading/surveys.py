"""Looks at whole columns before the first row is stored, and reports how each column is read."""

from collections import Counter
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, field
from tempfile import SpooledTemporaryFile

import msgspec

from tidings.contracts.readings import DateOrder, DecimalMark
from tidings.contracts.users import ImportColumn
from tidings.contracts.users.imports import AS_CATEGORY, Adjustment
from tidings.kit.errors import FieldFault
from tidings.users.imports.advice import advise, at_line, rename_to
from tidings.users.imports.batches import BATCH_ROWS, Report, note
from tidings.users.imports.lines import Unreadable
from tidings.users.imports.reading.cells import Cells
from tidings.users.imports.reading.columns import ColumnNames
from tidings.users.imports.reading.consent import (
    category_of,
    cell_warning,
    is_ticked,
    may_be_refusal,
    part_of,
    says_subscribed,
)
from tidings.users.imports.reading.names import (
    ATTRIBUTE,
    EVERYTHING,
    TEXTS,
    ColumnPart,
    is_consent,
    plain,
)
from tidings.users.readings.columns import ColumnReader, ColumnSurvey

CELLS_IN_SILENCE = 50_000
"""After so many cells, the response gets a line, so that proxies keep waiting."""
IN_MEMORY = 1024 * 1024
MAX_EXAMPLES = 3
LONGEST_EXAMPLE = 100

_ANY_STATUS = f"{EVERYTHING}{ColumnPart.ANY_STATUS}"
_ABOUT_A_CATEGORY = {
    ColumnPart.UNSUBSCRIBED,
    ColumnPart.NO_MARKETING,
    ColumnPart.SUBSCRIBED,
    ColumnPart.STATUS,
    ColumnPart.ANY_STATUS,
    ColumnPart.SUBSCRIBER_TYPE,
}

_Surveys = list[tuple[int, str, ColumnSurvey]]
_Statuses = dict[int, set[str]]
"""The words about consent in each column `status`, by its place."""
_Ticks = dict[int, Counter[bool | None]]
"""The numbers of cells with yes, with another value and with none, in each column that asks for consent."""


@dataclass(slots=True)
class Table:
    """The columns of a file. `readers` has one for each attribute, as soon as `rows` returns a row.

    `category` is the one that the columns of consent are about. Without `surveys`, each cell counts alone.
    """

    header: ColumnNames
    report: Report
    date_order: DateOrder | None = None
    decimal_mark: DecimalMark | None = None
    category: str | None = None
    surveys: bool = True
    readers: dict[str, ColumnReader] = field(default_factory=dict)
    _warned: set[str] = field(default_factory=set)

    async def rows(self, rows: AsyncIterator[Cells]) -> AsyncIterator[Cells | None]:
        """The same rows. If columns need a survey, rows wait in a file, and None is a sign of life."""
        for warning in self.header.warnings:
            self.warn(warning)
        for line in self.header.skipped:
            message = f"{line.text.strip()[:LONGEST_EXAMPLE]!r} is above the header, so it is not imported"
            self.report.adjust(note(Adjustment.SKIPPED_LINES, line.number, message))
        examples: list[dict[str, None]] = [{} for _ in self.header.cells]
        unknown = set(self.header.unknown)
        self.report.columns = lambda: [
            _describe_column(name, (fields or "").splitlines(), list(some), self.readers, self.category)
            for name, fields, some in zip(self.header.cells, self.header.fields, examples, strict=True)
            if name
        ]
        needs_survey = self.surveys and (
            self._list_attribute_columns() or self._list_status_columns() or self._list_opt_in_columns()
        )
        async for row in self._survey_rows(rows) if needs_survey else rows:
            if row and unknown:
                unknown -= self._warn_about_cells(row.cells, unknown)
            for some, cell in zip(examples, row.cells if row else (), strict=False):
                if cell and len(some) < MAX_EXAMPLES:
                    some[cell[:LONGEST_EXAMPLE]] = None
            yield row

    def _warn_about_cells(self, cells: list[str], places: set[int]) -> set[int]:
        """Warn about the cells at these indexes that look like consent, and return their indexes."""
        found = set()
        for place, (name, cell) in enumerate(zip(self.header.cells, cells, strict=False)):
            if place in places and (warning := cell_warning(name, cell)):
                self.warn(warning)
                found.add(place)
        return found

    async def _survey_rows(self, rows: AsyncIterator[Cells]) -> AsyncIterator[Cells | None]:
        surveys = [(place, name, ColumnSurvey(name)) for place, name in self._list_attribute_columns()]
        statuses = {place: set[str]() for place in self._list_status_columns()}
        ticks = {place: Counter[bool | None]() for place in self._list_opt_in_columns()}
        end = None
        count = 0
        silent_rows = max(1, CELLS_IN_SILENCE // len(self.header.cells))
        with SpooledTemporaryFile(IN_MEMORY) as waiting:
            try:
                while count <= self.report.most_rows and (row := await anext(rows, None)):
                    waiting.write(msgspec.json.encode(row) + b"\n")
                    _survey_cells(dict(enumerate(row.cells)), surveys, statuses, ticks)
                    count += 1
                    # An error in the first batch rejects the file, so the response must not begin before.
                    if count % silent_rows == 0 and count > BATCH_ROWS:
                        yield None
            except Unreadable as error:
                end = error
            self._decide_columns(surveys, statuses, ticks)
            waiting.seek(0)
            for line in waiting:
                yield msgspec.json.decode(line, type=Cells)
        if end:
            raise end

    def _decide_columns(self, surveys: _Surveys, statuses: _Statuses, ticks: _Ticks) -> None:
        for _, name, survey in surveys:
            reader = survey.decide(date_order=self.date_order, decimal_mark=self.decimal_mark)
            self.readers[name] = reader
            if reader.problem:
                self.warn(advise(reader.problem, *reader.remedies, field=f"$.{ATTRIBUTE}{name}"))
        for place, words in statuses.items():
            self._decide_status(place, words)
        for place, cells in ticks.items():
            if cells[True] and cells[None] and not cells[False]:
                message = (
                    f"The column {self.header.cells[place]!r} has only yes and empty cells, so it opts out "
                    "no users. If an empty cell means no, write no in it"
                )
                self.report.adjust(note(Adjustment.EMPTY_CHOICES, self.header.line, message), cells[None])

    def _decide_status(self, place: int, words: set[str]) -> None:
        """A column `status` is about subscriptions if a cell says `subscribed`, and else about accounts."""
        if any(map(says_subscribed, words)):
            fields = self.header.fields
            fields[place] = str(fields[place]).replace(ColumnPart.ANY_STATUS, ColumnPart.STATUS, 1)
        elif words:
            remedy = rename_to(self.header.cells[place], "subscription status")
            message = (
                f"In the column {self.header.cells[place]!r}, {', '.join(map(repr, sorted(words)[:10]))} may "
                "describe an account, so these users are not opted out. If the column is about consent, "
                f"{remedy}"
            )
            self.warn(advise(message, remedy))

    def _list_attribute_columns(self) -> list[tuple[int, str]]:
        return [
            (place, one.removeprefix(ATTRIBUTE))
            for place, one in self._list_column_fields()
            if one.startswith(ATTRIBUTE)
        ]

    def _list_status_columns(self) -> list[int]:
        return [place for place, one in self._list_column_fields() if one == _ANY_STATUS]

    def _list_opt_in_columns(self) -> list[int]:
        return [
            place
            for place, one in self._list_column_fields()
            if is_consent(one) and part_of(one) is ColumnPart.SUBSCRIBED
        ]

    def _list_column_fields(self) -> list[tuple[int, str]]:
        return [
            (place, one) for place, some in enumerate(self.header.fields) for one in (some or "").splitlines()
        ]

    def keep(self, row: Cells) -> None:
        """Keep the cells of a row, if the caller wants rejected rows back."""
        if self.report.rejected:
            cells = row.refused or row.cells
            self.report.rejected.keep(
                row.line, cells, names=self.header.cells, separator=self.header.separator
            )

    def warn(self, warning: FieldFault) -> None:
        """Warn about a column, once."""
        if warning.message not in self._warned:
            self._warned.add(warning.message)
            self.report.warnings.append(at_line(self.header.line, warning))


def _survey_cells(cells: Mapping[int, str], surveys: _Surveys, statuses: _Statuses, ticks: _Ticks) -> None:
    for place, _, survey in surveys:
        survey.see(cells.get(place, ""))
    for place, words in statuses.items():
        if says_subscribed(cell := cells.get(place, "")) or may_be_refusal(cell):
            words.add(plain(cell))
    for place, counts in ticks.items() if cells else ():
        counts[is_ticked(cells.get(place, ""))] += 1


def _describe_column(
    name: str,
    fields: list[str],
    examples: list[str],
    readers: Mapping[str, ColumnReader],
    category: str | None,
) -> ImportColumn:
    reader = next((readers.get(one[len(ATTRIBUTE) :]) for one in fields if one.startswith(ATTRIBUTE)), None)
    parts = {ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME}
    return ImportColumn(
        name=name,
        fields=["name" if one in parts else one for one in fields if not is_consent(one)],
        consent=next((_consent_of(one, category) for one in fields if is_consent(one)), None),
        kind=reader.kind if reader else None,
        date_order=reader.date_order if reader else None,
        decimal_mark=reader.decimal_mark if reader else None,
        examples=examples,
    )


def _consent_of(column: str, category: str | None) -> str:
    part = part_of(column)
    if column.startswith((EVERYTHING, AS_CATEGORY)):
        messages = "emails and text messages"
    else:
        messages = "text messages" if column.startswith(TEXTS) else "emails"
    category = category_of(column) or category
    if category and part in _ABOUT_A_CATEGORY:
        messages += f" of the category {category}"
    return f"{ColumnPart.UNSUBSCRIBED if part is ColumnPart.BLOCKED else part} ({messages})"
