"""The values of a column: how many lines have each, and what the caller says that they mean."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache

from tidings.contracts.readings import DateOrder
from tidings.contracts.users.imports import ANY_DATE, EMPTY_VALUE, OTHER_VALUES, ValueMeaning
from tidings.kit.errors import FieldFault, invalid_field
from tidings.users.imports.advice import advise
from tidings.users.imports.reading.cells import is_error
from tidings.users.imports.reading.consent import is_about_consent, is_clear
from tidings.users.imports.reading.names import EVERYTHING, ColumnPart
from tidings.users.readings.dates import date_of

MAX_VALUE = 100
"""Cells that begin with so many equal characters have the same value."""
FEW_VALUES = 10

_LONGEST_DATE = 40
_ALL_ONES = str.maketrans("0123456789", "1" * 10)


def name_value(cell: str) -> str:
    """The value of a cell, as errors show it and as the caller names it."""
    return " ".join(cell.split())[:MAX_VALUE].rstrip() or EMPTY_VALUE


def key_of_value(cell: str) -> str:
    """The form in which values are compared. It is shortened again, because `ß` becomes longer."""
    return name_value(name_value(cell).casefold())


def looks_like_date(cell: str) -> bool:
    """Whether a cell is written like a date. All dates of one form are judged once."""
    return len(cell) <= _LONGEST_DATE and _is_form_of_date(cell.translate(_ALL_ONES))


@lru_cache
def _is_form_of_date(form: str) -> bool:
    return "1" in form and date_of(form, DateOrder.DAY_FIRST) is not None


@dataclass(frozen=True, slots=True)
class ColumnValues:
    """The meanings that the caller has given to the values of one column, by the values in lower case.

    With `has_known_words`, the column is read as consent anyway, so Tidings' own words count in it too.
    """

    meanings: Mapping[str, str]
    has_known_words: bool

    def translate(self, consent: str | None, cell: str) -> str | None:
        """The cell as it is read in a column with the field `consent`; None if its meaning is unknown."""
        if self.meanings and (stated := self._find_meaning(cell)):
            return stated
        if not cell:
            # If only `yes` is explained in an unknown column, its empty cells may be the people who said no.
            return cell if self.has_known_words or OTHER_VALUES in self.meanings else None
        if self.has_known_words and consent and not is_error(cell) and is_clear(consent, cell):
            return cell
        return self.meanings.get(OTHER_VALUES)

    def _find_meaning(self, cell: str) -> str | None:
        own = self.meanings.get(key_of_value(cell))
        return own or (self.meanings.get(ANY_DATE) if looks_like_date(cell) else None)

    def list_needed(self) -> set[str]:
        """The values that must occur. If one is misspelt, its people would be among the subscribed others."""
        if self.meanings.get(OTHER_VALUES) != ValueMeaning.SUBSCRIBED:
            return set()
        refusing = {value for value, one in self.meanings.items() if one != ValueMeaning.SUBSCRIBED}
        return refusing - {EMPTY_VALUE, ANY_DATE}

    @property
    def added_field(self) -> str | None:
        """The field of a column that is only about consent because one of its values means no."""
        if self.has_known_words or set(self.meanings.values()) <= {ValueMeaning.SUBSCRIBED}:
            return None
        return EVERYTHING + ColumnPart.STATUS


class StatedValues:
    """The parameter `value` of one import.

    Raises:
        Unprocessable: one of them has no meaning.
    """

    def __init__(self, written: Sequence[str] = ()) -> None:
        self._meanings = dict(map(_parse_value, written))
        self._unused = dict.fromkeys(self._meanings)

    def __bool__(self) -> bool:
        return bool(self._meanings)

    def select(self, *names: str, has_known_words: bool) -> ColumnValues:
        """The values of the column that has these names. Both a name and a value can contain a colon."""
        meanings = {}
        for prefix in (f"{name.casefold()}:" for name in names):
            for written, meaning in self._meanings.items():
                if written.startswith(prefix):
                    meanings[name_value(written.removeprefix(prefix))] = meaning
                    self._unused.pop(written, None)
        return ColumnValues(meanings, has_known_words)

    def describe_unused(self) -> Iterator[FieldFault]:
        """A fault for each value that `select` has not returned, because its column may be misspelt."""
        for written in self._unused:
            yield advise(f"The value {written[:MAX_VALUE]!r} names no column that can be about consent")


def _parse_value(written: str) -> tuple[str, str]:
    value, _, meaning = (part.strip() for part in written.rpartition("="))
    if ":" not in value or meaning not in ValueMeaning:
        message = (
            f"{written[:MAX_VALUE]!r} does not say what a value means. Write its column, a colon, the value, "
            f"=, and then one of {', '.join(ValueMeaning)}, such as Status:Left=unsubscribed"
        )
        raise invalid_field("$.value", message, code="unreadable_import")
    return value.casefold(), meaning


@dataclass(slots=True)
class ValueCounts:
    """The number of lines with each cell of a column. Beyond `most` different cells, there are `others`."""

    most: int
    groups_dates: bool = False
    cells: dict[str, int] = field(default_factory=dict)
    others: int = 0
    _date: str = ""
    """The first date, which stands for all."""

    def add(self, cell: str, *, is_notable: bool = False) -> bool:
        """Count a cell, and return whether it begins a new count. A notable cell is never among `others`."""
        if len(cell) > MAX_VALUE:
            cell = name_value(cell)
        if self.groups_dates and looks_like_date(cell):
            self._date = self._date or cell
            cell = self._date
        elif len(self.cells) >= self.most and cell and cell not in self.cells and not is_notable:
            self.others += 1
            return False
        self.cells[cell] = self.cells.get(cell, 0) + 1
        return self.cells[cell] == 1

    def can_sort_people(self) -> bool:
        """Whether the column has groups of lines: by few values, dates, empty cells or remarks."""
        values = self._count_values(self.cells)
        if len(values) <= 1:
            return False
        in_few = sum(count for _, count in values.most_common(FEW_VALUES))
        if EMPTY_VALUE in values or ANY_DATE in values or in_few * 2 > values.total() + self.others:
            return True
        # A repeated text, or one with brackets, may be a remark in a column of names or notes.
        texts = (value for value, count in values.items() if count > 1 or "(" in value)
        return any(map(str.isalpha, "".join(texts)))

    def list_values(
        self, is_wanted: Callable[[str], bool] = lambda _: True, *, most: int = 0
    ) -> dict[str, int]:
        """The commonest values with their counts, but before them those with words such as `unsubscribe`.

        Equally common values are in the order of the alphabet, so that an odd note stands out.
        """
        values = self._count_values(filter(is_wanted, self.cells))
        ordered = sorted(values, key=lambda one: (not is_about_consent(one), -values[one], one.casefold()))
        named = {one: values[one] for one in ordered[: most or None]}
        others = self.others + values.total() - sum(named.values())
        return named | {OTHER_VALUES: others} if others else named

    def _count_values(self, cells: Iterable[str]) -> Counter[str]:
        """The counts of these cells by value, each in its first spelling."""
        spellings: dict[str, str] = {}
        values = Counter[str]()
        for cell in cells:
            value = ANY_DATE if cell and cell == self._date else name_value(cell)
            values[spellings.setdefault(value.casefold(), value)] += self.cells[cell]
        return values
