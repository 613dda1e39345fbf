"""Marks for list items in plain text, with the same numbers that readers of the HTML see.

https://html.spec.whatwg.org/multipage/grouping-content.html#the-ol-element and the `li` element there
"""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import repeat

_NUMBER = re.compile(r"\s*([-+]?\d{1,9})")
_LIST_STYLE = re.compile(r"list-style(?:-type)?\s*:\s*([^;]*)", re.IGNORECASE)
_TYPES = {"a": "lower-alpha", "A": "upper-alpha", "i": "lower-roman", "I": "upper-roman"}
_ROMAN = (
    *((1000, "m"), (900, "cm"), (500, "d"), (400, "cd"), (100, "c"), (90, "xc"), (50, "l"), (40, "xl")),
    *((10, "x"), (9, "ix"), (5, "v"), (4, "iv"), (1, "i")),
)
_MOST_ROMAN = 3_999


@dataclass(frozen=True, slots=True)
class Item:
    """A list item: the position of its mark, its `value`, and whether it can be repeated or missing.

    `loops`: number of loops around the item inside the list. `branched`: the item depends on a condition.
    """

    place: int
    value: str
    loops: int
    branched: bool


@dataclass(frozen=True, slots=True)
class ItemList:
    """A list with its attributes. `loops` and `branches` are the numbers of those around the list."""

    ordered: bool
    given: Mapping[str, str]
    loops: int
    branches: int
    items: list[Item] = field(default_factory=list)

    def marks(self) -> Iterator[tuple[int, str]]:
        """The position and the mark of each item.

        All marks are dashes if a number is not known before rendering.
        """
        numbers = list(self._numbers()) if self.ordered else [None]
        known = numbers if None not in numbers else repeat(None)
        for item, number in zip(self.items, known, strict=False):
            yield item.place, "- " if number is None else f"{number}. "

    def _numbers(self) -> Iterator[str | None]:
        write, step = _numerals(self.given), -1 if "reversed" in self.given else 1
        first = "1" if step > 0 else str(len(self.items))
        number = _number(self.given.get("start", first))
        for item in self.items:
            if item.value:
                number = _number(item.value)
            if item.value.startswith("{{"):
                yield item.value
            elif number is None or write is None:
                yield None
            elif not item.loops:
                yield write(number)
            else:
                counts = item.loops == 1 and not (item.branched or item.value) and step > 0 and write is str
                yield _counted(number) if counts else None
            # The number of items that a loop or a condition creates is not known before rendering.
            number = None if number is None or item.loops or item.branched else number + step


def _counted(first: int) -> str:
    return "{{ loop.index }}" if first == 1 else f"{{{{ loop.index + {first - 1} }}}}"


def _number(given: str) -> int | None:
    found = _NUMBER.match(given)
    return int(found[1]) if found else None


def _numerals(given: Mapping[str, str]) -> Callable[[int], str] | None:
    """The function that writes the list's numbers; None if the list shows none."""
    style = _LIST_STYLE.search(given.get("style", ""))
    kind = style[1].lower() if style else _TYPES.get(given.get("type", ""), "")
    if "none" in kind:
        return None
    write = _roman if "roman" in kind else _letters if "alpha" in kind or "latin" in kind else str
    return (lambda number: write(number).upper()) if "upper" in kind else write


def _letters(number: int) -> str:
    written = ""
    while number > 0:
        number, letter = divmod(number - 1, 26)
        written = chr(ord("a") + letter) + written
    return written or "0"


def _roman(number: int) -> str:
    if not 0 < number <= _MOST_ROMAN:
        return str(number)
    written = ""
    for value, letters in _ROMAN:
        times, number = divmod(number, value)
        written += letters * times
    return written
