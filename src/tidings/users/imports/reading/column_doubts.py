"""Watches all columns of a table of users for doubts about consent."""

from collections import Counter
from collections.abc import Iterator

from tidings.contracts.users.imports import AS_CATEGORY
from tidings.kit.errors import FieldFault
from tidings.users.imports.advice import advise
from tidings.users.imports.reading.attribute_keys import AttributeKeys
from tidings.users.imports.reading.cells import Cells, unmark
from tidings.users.imports.reading.columns import (
    ACCOUNT_ID,
    IDENTIFYING,
    IGNORED,
    ColumnNames,
    OtherColumns,
    describe_unknown,
)
from tidings.users.imports.reading.confirmations import may_state_confirmation
from tidings.users.imports.reading.consent import is_about_consent, says_subscribed
from tidings.users.imports.reading.doubts import MAX_REMEMBERED, Watch
from tidings.users.imports.reading.exports import UNSUBSCRIBES, doubt_provider_list, find_export
from tidings.users.imports.reading.names import EVERYTHING, TEXTS, ColumnPart, is_consent
from tidings.users.imports.reading.subjects import Subject
from tidings.users.imports.reading.values import FEW_VALUES, ColumnValues, ValueCounts

MAX_REVIEWED = 20_000
"""Number of different cells that a review counts, in all columns together."""
MAX_REVIEWED_OF_COLUMN = 500


class ColumnDoubts:
    """Sees every row before the first one is stored."""

    def __init__(
        self,
        header: ColumnNames,
        subject: Subject,
        keys: AttributeKeys,
        others: OtherColumns,
        *,
        reviews: bool,
    ) -> None:
        """With `reviews`, each column that can sort people is a doubt, and the ignored ones are counted."""
        self._header = header
        self._subject = subject
        self._others = others
        self._keys = keys
        self._reviews = reviews
        self._export = find_export(header.cells)
        self._choices = [(place, one) for place, one in enumerate(header.first_fields) if is_consent(one)]
        self._left_out = [place for place, one in enumerate(header.fields) if reviews and one == IGNORED]
        self._nameless = [place for place, one in enumerate(header.fields) if reviews and one is None]
        self._naming = [place for place, one in enumerate(header.first_fields) if one in IDENTIFYING]
        self._naming += header.phones
        places = {*header.unknown, *header.values, *dict(self._choices), *self._left_out, *self._nameless}
        self._watches = {place: self._watch_column(place) for place in sorted(places)}
        emails = [place for place, one in enumerate(header.fields) if one == "email"]
        self._addresses = {
            place: header.phones if one.startswith(TEXTS) else emails
            for place, one in self._choices
            if not one.startswith((EVERYTHING, AS_CATEGORY))
        }
        """For each column about only one channel, the columns with that channel's addresses."""
        self._attributes = [place for place, one in enumerate(header.fields) if one == ColumnPart.ATTRIBUTES]

    def _watch_column(self, place: int) -> Watch:
        header = self._header
        name = header.cells[place] or f"#{place + 1}"
        consent = header.first_fields[place] if is_consent(header.first_fields[place]) else None
        # An export's own columns say who gets messages. But any table can have the common names of some.
        is_export = self._export and not (self._reviews and self._export.among_first)
        is_doubtful = not (is_export or self._has_own_advice(name))
        is_unknown = place in header.unknown or place in self._nameless
        most = min(max(MAX_REMEMBERED, MAX_REVIEWED // len(header.cells)), MAX_REVIEWED_OF_COLUMN)
        return Watch(
            name,
            consent,
            self._subject,
            header.values.get(place) or ColumnValues({}, has_known_words=bool(consent)),
            is_stated=place in header.stated or not (consent or is_unknown),
            knows_empty=place in header.empty_cells,
            doubts_answers=is_doubtful and name not in header.marks,
            doubts_sorting=self._reviews and (is_doubtful or name in header.marks),
            otherwise=self._others.meaning,
            counts=ValueCounts(most, groups_dates=True) if self._reviews and not consent else None,
        )

    def _has_own_advice(self, name: str) -> bool:
        """Whether a column may identify or confirm accounts, which another fault or a warning says."""
        is_advised = "external_id" in self._header.fields or self._others is OtherColumns.REFUSE
        return bool(ACCOUNT_ID.fullmatch(name)) or (is_advised and may_state_confirmation(name))

    def see(self, row: Cells) -> None:
        """Take note of a row's cells."""
        cells = row.cells + [""] * (len(self._header.cells) - len(row.cells))
        if self._naming and not any(map(cells.__getitem__, self._naming)):
            return  # it is rejected anyway, and may be a remark or a sum
        for place, watch in self._watches.items():
            # A line needs no answer about a channel whose address it leaves empty.
            cell = unmark(cells[place], is_ours=self._header.is_ours) if "'" in cells[place] else cells[place]
            if cell or not (addresses := self._addresses.get(place)) or any(cells[one] for one in addresses):
                watch.see(row.line, cell)
            if watch.gives_reasons and cell:
                choices = ((one, self._watches[at].translate(cells[at])) for at, one in self._choices)
                watch.see_reason(row.line, cell, choices)
        for place in self._attributes:
            self._keys.see(row.line, cells[place])

    def settle_statuses(self) -> None:
        """Read a column `status` as the subscription's if one of its cells says `subscribed`."""
        for place, watch in self._watches.items():
            if watch.has_subscribers:
                self._header.settle_status(place, ColumnPart.STATUS)
                watch.consent = self._header.first_fields[place]

    def count_left_out(self) -> dict[int, dict[str, int]]:
        """In a review, the commonest values of each ignored column, by its index."""
        counts = {place: self._watches[place].counts for place in self._left_out}
        return {place: one.list_values(most=FEW_VALUES) for place, one in counts.items() if one}

    def list_faults(self) -> Iterator[FieldFault]:
        """All doubts. If unknown columns are refused, the last fault names the remaining ones."""
        names = self._header.cells
        own_names = [name for name in names if name not in self._header.marks]
        if doubt := doubt_provider_list(own_names, [names[place] for place in self._header.stated]):
            yield doubt
            return
        for title in (cell for row in self._header.above for cell in row.cells):
            if is_about_consent(title) and not says_subscribed(title):
                yield advise(
                    f"The title {title!r} may say that these people want no messages. If so, {UNSUBSCRIBES}. "
                    "Otherwise remove the title",
                    UNSUBSCRIBES,
                )
        unknown = []
        lower_names = Counter(map(str.casefold, names))
        for place, watch in self._watches.items():
            # An answer about a name would apply to all columns with that name.
            is_unique = names[place] and lower_names[names[place].casefold()] == 1
            if doubt := watch.describe_doubt(names[place] if is_unique else f"#{place + 1}"):
                yield doubt
            elif place in self._header.unknown and place not in self._header.values:
                unknown.append(names[place])
        yield from self._keys.describe_doubts()
        if unknown and self._others is OtherColumns.REFUSE:
            yield describe_unknown(unknown)
