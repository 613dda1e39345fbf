"""Watches all columns of a table of users for doubts about consent."""

from collections.abc import Iterator

from tidings.contracts.users.imports import AS_CATEGORY
from tidings.kit.errors import FieldFault
from tidings.users.imports.advice import advise
from tidings.users.imports.reading.attribute_keys import AttributeKeys
from tidings.users.imports.reading.cells import Cells
from tidings.users.imports.reading.columns import ACCOUNT_ID, ColumnNames, OtherColumns, describe_unknown
from tidings.users.imports.reading.confirmations import may_state_confirmation
from tidings.users.imports.reading.consent import is_about_consent, says_subscribed
from tidings.users.imports.reading.doubts import Watch
from tidings.users.imports.reading.exports import UNSUBSCRIBES, doubt_provider_list, find_export
from tidings.users.imports.reading.names import EVERYTHING, TEXTS, ColumnPart, is_consent
from tidings.users.imports.reading.subjects import Subject


class ColumnDoubts:
    """Sees every row before the first one is stored."""

    def __init__(
        self, header: ColumnNames, subject: Subject, keys: AttributeKeys, others: OtherColumns
    ) -> None:
        self._header = header
        self._others = others
        self._keys = keys
        self._choices = [(place, one) for place, one in enumerate(header.first_fields) if is_consent(one)]
        fields: dict[int, str | None] = dict.fromkeys(header.unknown) | dict(self._choices)
        is_export = find_export(header.cells) is not None  # its own columns say who gets messages
        self._watches = {
            place: Watch(
                header.cells[place],
                fields[place],
                subject,
                is_stated=place in header.stated,
                knows_empty=place in header.empty_cells,
                doubts_answers=not (is_export or self._has_own_advice(header.cells[place])),
                otherwise=others.meaning,
            )
            for place in sorted(fields)
        }
        emails = [place for place, one in enumerate(header.fields) if one == "email"]
        self._addresses = {
            place: header.phones if one.startswith(TEXTS) else emails
            for place, one in self._choices
            if not one.startswith((EVERYTHING, AS_CATEGORY))
        }
        """For each column about only one channel, the columns with that channel's addresses."""
        self._attributes = [place for place, one in enumerate(header.fields) if one == ColumnPart.ATTRIBUTES]

    def _has_own_advice(self, name: str) -> bool:
        """Whether a column may identify or confirm accounts, which another fault or a warning says."""
        is_advised = "external_id" in self._header.fields or self._others is OtherColumns.REFUSE
        return bool(ACCOUNT_ID.fullmatch(name)) or (is_advised and may_state_confirmation(name))

    def see(self, row: Cells) -> None:
        """Take note of a row's cells."""
        cells = row.cells + [""] * (len(self._header.cells) - len(row.cells))
        for place, watch in self._watches.items():
            # A line needs no answer about a channel whose address it leaves empty.
            addresses = self._addresses.get(place)
            if cells[place] or not addresses or any(cells[one] for one in addresses):
                watch.see(row.line, cells[place])
            if watch.gives_reasons and cells[place]:
                watch.see_reason(row.line, cells[place], ((one, cells[at]) for at, one in self._choices))
        for place in self._attributes:
            self._keys.see(row.line, cells[place])

    def settle_statuses(self) -> None:
        """Read a column `status` as the subscription's if one of its cells says `subscribed`."""
        for place, watch in list(self._watches.items()):
            if watch.consent and watch.has_subscribers:
                self._header.read_as_subscription(place)
                del self._watches[place]

    def list_faults(self) -> Iterator[FieldFault]:
        """All doubts. If unknown columns are refused, the last fault names the remaining ones."""
        names = self._header.cells
        if doubt := doubt_provider_list(names, [names[place] for place in self._header.stated]):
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
        for place, watch in self._watches.items():
            if doubt := watch.describe_doubt(names[place]):
                yield doubt
            elif watch.consent is None:
                unknown.append(names[place])
        yield from self._keys.describe_doubts()
        if unknown and self._others is OtherColumns.REFUSE:
            yield describe_unknown(unknown)
