"""Decides the kind of a whole column, and then reads each of its cells as that kind."""

import re
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import lru_cache, partial

from tidings.contracts.readings import FIRST_NAME, LAST_NAME, ColumnKind, DateOrder, DecimalMark, Reading
from tidings.kit.errors import Remedy, suggest
from tidings.users.readings.dates import date_of, date_since_1970
from tidings.users.readings.numbers import number_of
from tidings.users.readings.words import boolean_of, is_always_nothing, is_nothing, listed_in, tags_of

_LONGEST = 50
"""Longer cells are not booleans, numbers or dates."""

# These match the words of a column's name, joined by `_`.
_NAME_OR_ID = re.compile(
    r"(?:^|_)(?:(?:first|last|sur|nick|user|full|middle|vor|nach)?name|nom|nombre|apellidos?|initials?|"
    r"(?:e|le|uu|gu|user|customer)?id|(?:zip|post|postal)?code|zip|plz|sku|ean|isbn|iban|ref|reference|"
    r"version|(?:account|customer|order|invoice|member|phone|house|serial|card|tracking)_(?:number|no|nr)|"
    r"[^\W_]*nummer|phone|fax)(?:_?\d+)?$"
)
_ASKS = re.compile(r"(?:is|has|was|can|wants|accepts|show|hide|use|verified|valid|confirmed)_")
_ABBREVIATED = re.compile(r"(?:^|_)(?:country|land|pays|language|lang|locale|region|state)$")
_TAGS = re.compile(
    r"(?:^|_)(?:tags?|labels|groups|lists|segments|interests|topics|categories|roles|keywords|"
    r"group_membership|schlagw\w+|[eé]tiquettes|etiquetas)$"
)
_TIMES = re.compile(r"(?:^|_)(?:at|on|date|time|timestamp|ts|since|until|seen|last|created|updated)(?:_|$)")
_LOOKS_OTHERWISE = re.compile(r"[-\d.]+|true|false", re.IGNORECASE)
"""Texts that a filter would read as something else if they had no reading."""

_BOOLEAN, _SECONDS, _LIST = "boolean", "seconds", "list"
_WAYS: Mapping[str, Callable[[str], object]] = {
    _BOOLEAN: boolean_of,
    **{mark: partial(number_of, mark=mark) for mark in DecimalMark},
    **{order: partial(date_of, order=order) for order in DateOrder},
    _SECONDS: date_since_1970,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class ColumnReader:
    """Reads the cells of one column. `problem` tells the caller what could not be decided.

    A `literal` column contains names or ids. With `bits`, `0` and `1` are also booleans.
    """

    name: str
    kind: ColumnKind
    problem: str | None = None
    remedies: tuple[Remedy, ...] = ()
    date_order: DateOrder | None = None
    decimal_mark: DecimalMark | None = None
    literal: bool = False
    bits: bool = False

    def read(self, cell: str) -> Reading | None:
        """The reading of a cell; None for a text that needs none."""
        if self.literal:
            is_part = self.name in {FIRST_NAME, LAST_NAME}
            return Reading(cell=cell, name=True) if is_part else Reading(cell=cell)
        among_texts = self.kind in {ColumnKind.TEXT, ColumnKind.TAGS, ColumnKind.EMPTY}
        if (is_always_nothing if among_texts else is_nothing)(cell):
            is_text = self.kind in {ColumnKind.TEXT, ColumnKind.EMPTY}
            reading = Reading(cell=cell, nothing=True)
            return reading if is_text else reading | Reading(kind=self.kind)
        if self.kind is ColumnKind.TAGS:
            return Reading(cell=cell, tags=tags_of(cell))
        if among_texts:
            return Reading(cell=cell) if _LOOKS_OTHERWISE.fullmatch(cell) else None
        return self._read_value(cell)

    def _read_value(self, cell: str) -> Reading:
        reading = Reading(cell=cell)
        if self.decimal_mark and (number := number_of(cell, self.decimal_mark)) is not None:
            reading["number"] = number
        if (self.bits or self.kind is ColumnKind.BOOLEAN) and (boolean := boolean_of(cell)) is not None:
            reading["boolean"] = boolean
        if self.kind is ColumnKind.DATE:
            day = date_of(cell, self.date_order) if self.date_order else date_since_1970(cell)
            if day:
                reading["date"] = day
        return reading


def readings_of(readers: Mapping[str, ColumnReader], cells: Mapping[str, str]) -> dict[str, Reading | None]:
    """The readings of a line, by attribute. None replaces the reading of an earlier import."""
    return {name: readers[name].read(cell) for name, cell in cells.items() if name in readers}


def _read_in_all_ways(cell: str) -> Mapping[str, object]:
    short = len(cell) <= _LONGEST
    has_digit = short and any(map(str.isdigit, cell))
    return {
        way: read(cell) if has_digit or (short and way == _BOOLEAN) else None for way, read in _WAYS.items()
    } | {_LIST: listed_in(cell)}


class ColumnSurvey:
    """Looks at all cells of the column for an attribute, in constant memory."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._words = re.sub(r"(?<=[a-z])(?=[A-Z])|\W+", "_", name).lower().strip("_")
        self._literal = bool(_NAME_OR_ID.search(self._words)) and not _ASKS.match(self._words)
        self._values = 0
        self._doubtful = 0
        self._fits = Counter[str]()
        self._misfit: dict[str, str] = {}
        self._ambiguous: dict[ColumnKind, str] = {}
        self._booleans: set[str] = set()
        self._placeholder: str | None = None
        # Most columns repeat a few values.
        self._read_short = lru_cache(maxsize=32)(_read_in_all_ways)

    def see(self, cell: str) -> None:
        """Take a cell into account."""
        if is_nothing(cell):
            if not is_always_nothing(cell):
                self._doubtful += 1
            elif cell.strip():
                self._placeholder = cell
            return
        self._values += 1
        if self._literal:
            return
        found = (self._read_short if len(cell) <= _LONGEST else _read_in_all_ways)(cell)
        for way, value in found.items():
            if value is None:
                self._misfit.setdefault(way, cell[:_LONGEST])
            else:
                self._fits[way] += 1
        if found[_BOOLEAN] is not None:
            self._booleans.add(cell.strip().casefold())
        for kind, ways in ((ColumnKind.NUMBER, DecimalMark), (ColumnKind.DATE, DateOrder)):
            one, other = (found[way] for way in ways)
            if one is not None and other is not None and one != other:
                self._ambiguous.setdefault(kind, cell)

    def decide(
        self, *, date_order: DateOrder | None = None, decimal_mark: DecimalMark | None = None
    ) -> ColumnReader:
        """The reader for the cells that were seen. The arguments decide where the cells allow both ways."""
        reader = partial(ColumnReader, name=self._name)
        if self._literal:
            problem = self._placeholder and (
                f"{self._name} contains names or ids, so {self._placeholder!r} is stored as one. If it means "
                "that there is no value, empty those cells"
            )
            return reader(kind=ColumnKind.TEXT, literal=True, problem=problem)
        if not self._values:
            return reader(kind=ColumnKind.TEXT if self._doubtful else ColumnKind.EMPTY)
        return self._of_values(date_order, decimal_mark) or reader(
            kind=ColumnKind.TEXT, problem=self._describe_mixed_kinds()
        )

    def _of_values(self, order: DateOrder | None, mark: DecimalMark | None) -> ColumnReader | None:
        reader = partial(ColumnReader, name=self._name)
        is_boolean = _BOOLEAN not in self._misfit
        marks = [one for one in DecimalMark if one not in self._misfit]
        orders = [one for one in DateOrder if one not in self._misfit]
        if _LIST not in self._misfit or (_TAGS.search(self._words) and not self._is_not_tags()):
            return reader(kind=ColumnKind.TAGS)
        if _SECONDS not in self._misfit and _TIMES.search(self._words):
            return reader(kind=ColumnKind.DATE, decimal_mark=DecimalMark.POINT)
        if marks:
            return self._of_numbers([mark] if mark in marks else marks, bits=is_boolean)
        if orders:
            return self._of_dates([order] if order in orders else orders)
        return reader(kind=ColumnKind.BOOLEAN) if is_boolean and self._has_clear_booleans() else None

    def _is_not_tags(self) -> bool:
        """Whether the column only says if there are tags, or how many."""
        return bool(_ASKS.match(self._words)) or self._fits[DecimalMark.POINT] == self._values

    def _has_clear_booleans(self) -> bool:
        """`F` alone can be a gender, and `NO` a country."""
        if _ABBREVIATED.search(self._words):
            return False
        has_both = len(set(map(boolean_of, self._booleans))) > 1
        return has_both or bool(_ASKS.match(self._words)) or any(len(word) > 1 for word in self._booleans)

    def _of_numbers(self, marks: list[DecimalMark], *, bits: bool) -> ColumnReader:
        example = self._ambiguous.get(ColumnKind.NUMBER) if len(marks) > 1 else None
        if example is None:
            return ColumnReader(name=self._name, kind=ColumnKind.NUMBER, decimal_mark=marks[0], bits=bits)
        doubt = f"In {self._name}, {example!r} can have decimals or thousands"
        point = suggest("decimal_mark", DecimalMark.POINT)
        comma = suggest("decimal_mark", DecimalMark.COMMA)
        if "." in example:  # programs write decimals in this way
            return ColumnReader(
                name=self._name,
                kind=ColumnKind.NUMBER,
                decimal_mark=DecimalMark.POINT,
                problem=f"{doubt}. It is read with decimals. Otherwise, {comma}",
                remedies=(comma,),
            )
        problem = f"{doubt}, so the column is text. To read numbers, {point} or {comma}"
        return ColumnReader(name=self._name, kind=ColumnKind.TEXT, problem=problem, remedies=(point, comma))

    def _of_dates(self, orders: list[DateOrder]) -> ColumnReader:
        example = self._ambiguous.get(ColumnKind.DATE) if len(orders) > 1 else None
        if example is None:
            return ColumnReader(name=self._name, kind=ColumnKind.DATE, date_order=orders[0])
        day = suggest("date_order", DateOrder.DAY_FIRST)
        month = suggest("date_order", DateOrder.MONTH_FIRST)
        problem = (
            f"In {self._name}, {example!r} can begin with the day or the month, so the column is text. "
            f"To read dates, {day} or {month}"
        )
        return ColumnReader(name=self._name, kind=ColumnKind.TEXT, problem=problem, remedies=(day, month))

    def _describe_mixed_kinds(self) -> str | None:
        """The problem of a column in which at least half of the cells have one kind, but not all."""
        ways = {_BOOLEAN: "true or false"} if any(len(word) > 1 for word in self._booleans) else {}
        ways |= {
            way: "a number" if way in set(DecimalMark) else "a date" for way in (*DecimalMark, *DateOrder)
        }
        way = max(ways, key=self._fits.__getitem__)
        if way not in self._misfit or self._fits[way] * 2 < self._values:
            return None
        return (
            f"In {self._name}, {self._misfit[way]!r} is not {ways[way]} in the form of the other cells, so "
            "the column is text. Correct or empty such cells"
        )
