"""Surveys the columns of attributes before the first row is stored, and reports how each column is read."""

from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import dataclass, field

from msgspec import UNSET

from tidings.contracts.readings import DateOrder, DecimalMark
from tidings.contracts.users import ImportColumn
from tidings.contracts.users.imports import AS_CATEGORY, Adjustment
from tidings.kit.errors import FieldFault
from tidings.users.imports.advice import advise, at_line
from tidings.users.imports.batches import BATCH_ROWS, Report, note
from tidings.users.imports.reading.cells import Cells
from tidings.users.imports.reading.columns import ColumnNames
from tidings.users.imports.reading.consent import category_of, part_of
from tidings.users.imports.reading.misfits import describe_without_data
from tidings.users.imports.reading.names import ATTRIBUTE, EVERYTHING, TEXTS, ColumnPart, is_consent
from tidings.users.readings.columns import ColumnReader, ColumnSurvey

CELLS_IN_SILENCE = 50_000
"""After so many cells, the response gets a line, so that proxies keep waiting."""
MAX_EXAMPLES = 3
LONGEST_EXAMPLE = 100

_ABOUT_A_CATEGORY = {
    ColumnPart.UNSUBSCRIBED,
    ColumnPart.OPT_OUT_REASON,
    ColumnPart.NO_MARKETING,
    ColumnPart.SUBSCRIBED,
    ColumnPart.STATUS,
    ColumnPart.STATED_STATUS,
    ColumnPart.ANY_STATUS,
    ColumnPart.ACCOUNT_STATUS,
    ColumnPart.CUSTOM_STATUS,
}
_SHOWN_AS = {
    ColumnPart.BLOCKED: ColumnPart.UNSUBSCRIBED,
    ColumnPart.OPT_OUT_REASON: ColumnPart.UNSUBSCRIBED,
    ColumnPart.STATED_STATUS: ColumnPart.STATUS,
}


@dataclass(slots=True)
class Table:
    """The columns of a file. `readers` has one for each attribute, as soon as `rows` returns a row.

    `category` is the one that the columns of consent are about. `left_out` counts the commonest values of the
    ignored columns, by their index.
    """

    header: ColumnNames
    report: Report
    date_order: DateOrder | None = None
    decimal_mark: DecimalMark | None = None
    category: str | None = None
    left_out: Mapping[int, dict[str, int]] = field(default_factory=dict)
    readers: dict[str, ColumnReader] = field(default_factory=dict)
    _warned: set[str] = field(default_factory=set)

    async def rows(self, read_rows: Callable[[], AsyncIterator[Cells]]) -> AsyncIterator[Cells | None]:
        """The rows that `read_rows` returns. While the attributes are surveyed, None is a sign of life."""
        for warning in self.header.warnings:
            self.warn(warning)
        for line, cells, _ in self.header.above:
            text = self.header.separator.join(filter(None, cells))[:LONGEST_EXAMPLE]
            message = f"{text!r} is above the header, so it is not imported"
            self.report.adjust(note(Adjustment.SKIPPED_LINES, line, message))
        examples: list[dict[str, None]] = [{} for _ in self.header.cells]
        self.report.columns = lambda: [
            self._describe_column(place, list(some))
            for place, some in enumerate(examples)
            if self.header.cells[place]
        ]
        async for _ in self._survey_attributes(read_rows()):
            yield None
        async for row in read_rows():
            for some, cell in zip(examples, row.cells, strict=False):
                if cell and len(some) < MAX_EXAMPLES:
                    some[cell[:LONGEST_EXAMPLE]] = None
            yield row

    async def _survey_attributes(self, rows: AsyncIterator[Cells]) -> AsyncIterator[None]:
        surveys = [
            (place, one.removeprefix(ATTRIBUTE), ColumnSurvey(one.removeprefix(ATTRIBUTE)))
            for place, some in enumerate(self.header.fields)
            for one in (some or "").splitlines()
            if one.startswith(ATTRIBUTE)
        ]
        count = 0
        silent_rows = max(1, CELLS_IN_SILENCE // len(self.header.cells))
        while surveys and count <= self.report.most_rows and (row := await anext(rows, None)):
            if not describe_without_data(row.cells, self.header):
                for place, _, survey in surveys:
                    survey.see(row.cells[place])
            count += 1
            # The first batch can still end in a 403, so the response to a small file must not begin yet.
            if count % silent_rows == 0 and count > BATCH_ROWS:
                yield None
        for _, name, survey in surveys:
            reader = survey.decide(date_order=self.date_order, decimal_mark=self.decimal_mark)
            self.readers[name] = reader
            if reader.problem:
                self.warn(advise(reader.problem, *reader.remedies, field=f"$.{ATTRIBUTE}{name}"))

    def keep(self, row: Cells) -> None:
        """Keep the cells of a row, if the caller wants rejected rows back."""
        if self.report.rejected:
            self.report.rejected.keep(
                row.line, row.cells, names=self.header.cells, separator=self.header.separator
            )

    def warn(self, warning: FieldFault) -> None:
        """Warn about a column, once."""
        if warning.message not in self._warned:
            self._warned.add(warning.message)
            self.report.warnings.append(at_line(self.header.line, warning))

    def _describe_column(self, place: int, examples: list[str]) -> ImportColumn:
        fields = (self.header.fields[place] or "").splitlines()
        attribute = next((one.removeprefix(ATTRIBUTE) for one in fields if one.startswith(ATTRIBUTE)), "")
        reader = self.readers.get(attribute)
        parts = {ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME}
        return ImportColumn(
            name=self.header.cells[place],
            fields=["name" if one in parts else one for one in fields if not is_consent(one)],
            consent=next((_consent_of(one, self.category) for one in fields if is_consent(one)), None),
            kind=reader.kind if reader else None,
            date_order=reader.date_order if reader else None,
            decimal_mark=reader.decimal_mark if reader else None,
            examples=examples,
            values=self.left_out.get(place, UNSET),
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
    return f"{_SHOWN_AS.get(part, part)} ({messages})"
