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
_MAX_ROMAN = 3_999


@dataclass(frozen=True, slots=True)
class ListItem:
    """An `<li>`: the position of its marker in the output, its `value`, and whether it may repeat or vanish.

    `loops`: number of loops around the item inside the list. `branched`: the item depends on a condition.
    """

    position: int
    value: str
    loops: int
    branched: bool


@dataclass(frozen=True, slots=True)
class HtmlList:
    """An `<ol>` or `<ul>` with its attributes. `loops` and `branches` count the template blocks around it."""

    ordered: bool
    attributes: Mapping[str, str]
    loops: int
    branches: int
    items: list[ListItem] = field(default_factory=list)

    def marks(self) -> Iterator[tuple[int, str]]:
        """The output position and the marker, such as `- ` or `2. `, of each item.

        All marks are dashes if a number is not known before rendering.
        """
        numbers = list(self._item_numbers()) if self.ordered else [None]
        known = numbers if None not in numbers else repeat(None)
        for item, number in zip(self.items, known, strict=False):
            yield item.position, "- " if number is None else f"{number}. "

    def _item_numbers(self) -> Iterator[str | None]:
        """The number of each item as text; None if it is hidden, or not known before rendering."""
        write = _numeral_formatter(self.attributes)
        step = -1 if "reversed" in self.attributes else 1
        first = "1" if step > 0 else str(len(self.items))
        number = _parse_integer(self.attributes.get("start", first))
        for item in self.items:
            if item.value:
                number = _parse_integer(item.value)
            if item.value.startswith("{{"):
                yield item.value
            elif number is None or write is None:
                yield None
            elif not item.loops:
                yield write(number)
            else:
                counts = item.loops == 1 and not (item.branched or item.value) and step > 0 and write is str
                yield _loop_index_tag(number) if counts else None
            # The number of items that a loop or a condition creates is not known before rendering.
            number = None if number is None or item.loops or item.branched else number + step


def _loop_index_tag(first: int) -> str:
    """A template tag that numbers the items of a loop, starting at `first`."""
    return "{{ loop.index }}" if first == 1 else f"{{{{ loop.index + {first - 1} }}}}"


def _parse_integer(attributes: str) -> int | None:
    found = _NUMBER.match(attributes)
    return int(found[1]) if found else None


def _numeral_formatter(attributes: Mapping[str, str]) -> Callable[[int], str] | None:
    """The function that writes the list's numbers; None if the list shows none."""
    style = _LIST_STYLE.search(attributes.get("style", ""))
    kind = style[1].lower() if style else _TYPES.get(attributes.get("type", ""), "")
    if "none" in kind:
        return None
    write = (
        _format_as_roman
        if "roman" in kind
        else _format_as_letters
        if "alpha" in kind or "latin" in kind
        else str
    )
    return (lambda number: write(number).upper()) if "upper" in kind else write


def _format_as_letters(number: int) -> str:
    written = ""
    while number > 0:
        number, letter = divmod(number - 1, 26)
        written = chr(ord("a") + letter) + written
    return written or "0"


def _format_as_roman(number: int) -> str:
    if not 0 < number <= _MAX_ROMAN:
        return str(number)
    written = ""
    for value, letters in _ROMAN:
        times, number = divmod(number, value)
        written += letters * times
    return written
