"""Reads numbers as spreadsheets write them: `14.30`, `1.250,50`, `1.25E+03` and `$5`."""

import re
from decimal import Decimal
from typing import Final

from tidings.contracts.readings import DecimalMark

MAX_DIGITS: Final = 15
"""Longer numbers are ids, and would lose digits."""

_CURRENCY = re.compile(r"^(-?)[$€£¥₹]\s?|\s?[$€£¥₹]$")
_GROUPS = " '\u2019\u00a0\u202f"


def _compile_number_pattern(mark: str, group: str) -> re.Pattern[str]:
    # A zero or a plus in front marks a postcode or a phone number, and `12E45` is a code.
    grouped = rf"[1-9]\d{{0,2}}(?:[{group}{_GROUPS}]\d{{3}})+|[1-9]\d?(?:,\d\d)+{group}\d{{3}}"
    decimals = rf"(?:[{mark}]\d+)?"
    return re.compile(rf"-?(?:(?:0|[1-9]\d*|{grouped}){decimals}|\d{decimals}[eE][-+]\d\d?)", re.ASCII)


_FORMS = {
    DecimalMark.POINT: (_compile_number_pattern(".", ","), str.maketrans("", "", f",{_GROUPS}")),
    DecimalMark.COMMA: (_compile_number_pattern(",", r"\."), str.maketrans(",", ".", f".{_GROUPS}")),
}


def number_of(cell: str, mark: DecimalMark) -> int | float | None:
    """The number in a cell; None if it is not one with this decimal mark."""
    pattern, plain = _FORMS[mark]
    bare = _CURRENCY.sub(r"\1", cell.strip().replace("\u2212", "-"), count=1)
    if not pattern.fullmatch(bare):
        return None
    number = Decimal(bare.translate(plain))
    if number.adjusted() >= MAX_DIGITS:
        return None
    return int(number) if number == int(number) else float(number)
