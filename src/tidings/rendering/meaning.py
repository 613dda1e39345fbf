"""Decides what values mean where a template compares them or calculates with them.

Clients send a decimal as text, to keep its digits. For the engine, every text is greater than every number.
`operators` lets a source call these filters instead. Values without a meaning here go back to the engine.
"""

import operator
import re
from collections.abc import Callable, Mapping
from fractions import Fraction
from functools import partial, reduce
from math import isinf
from typing import Any, Final

from minijinja import Environment, TemplateError

PREFIX: Final = "meaning_"
MISSING: Final = "\ufdd2"
"""A noncharacter before the name of a missing value. The engine would pass the value to filters as null."""
TESTS: Final = {
    **dict.fromkeys(("eq", "equalto", "=="), "=="),
    **dict.fromkeys(("ne", "!="), "!="),
    **dict.fromkeys(("lt", "lessthan", "<"), "<"),
    **dict.fromkeys(("gt", "greaterthan", ">"), ">"),
    **dict.fromkeys(("le", "<="), "<="),
    **dict.fromkeys(("ge", ">="), ">="),
    "in": "in",
}
AGGREGATES: Final[Mapping[str, Callable[..., Any]]] = {"sum": sum, "min": min, "max": max, "sort": sorted}
SUM: Final = "sum"
"""The sign for a `+` whose result must be a number, so that it never joins texts."""

_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]{0,99})((?:\.[0-9]{1,100})?(?:[eE][+-][0-9]{1,3})?)")
_ZERO: Final = re.compile(rb'"-?0[.eE][0+-]')
_EQUALITY: Final = {"==": operator.eq, "!=": operator.ne}
_COMPARISONS: Final = {**_EQUALITY, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_DIVISIONS: Final = {"/": operator.truediv, "//": operator.floordiv, "%": operator.mod}
_ARITHMETIC: Final = {
    "+": operator.add,
    SUM: operator.add,
    "-": operator.sub,
    "*": operator.mul,
    **_DIVISIONS,
}
_OF_TEXTS: Final = {**_COMPARISONS, "+": "{}{}".format, SUM: "{}{}".format}
_ENGINE: Final = Environment(undefined_behavior="strict")


class OperatorError(ValueError):
    """An operator has no result for its values."""

    def __init__(self, message: str, line: int | None) -> None:
        super().__init__(message)
        self.line = line


def number_of(value: object) -> int | Fraction | None:
    """The exact number that a value means, if any. `007` is a code, and `1e+999` is too large."""
    if isinstance(value, str):
        found = _NUMBER.fullmatch(value)
        return None if found is None or isinf(float(value)) else Fraction(value) if found[1] else int(value)
    if type(value) is float:
        return Fraction(repr(value))
    return value if type(value) is int else None


def as_number(value: object = None) -> object:
    """A text that is a number as that number, and other values unchanged."""
    number = number_of(value) if isinstance(value, str) else None
    return value if number is None else _plain(number)


def may_have_zeros(encoded: bytes) -> bool:
    """Whether JSON may contain a decimal zero as text."""
    return _ZERO.search(encoded) is not None


def _truth(value: object) -> object:
    _check_given(value, None)
    # The text `0` stays true: it can be a floor or a comment, and clients send a whole zero as a number.
    number = number_of(value) if isinstance(value, str) else None
    return 0 if isinstance(number, Fraction) and not number else value


def _operate(left: Any, right: Any, sign: str, line: int | None = None, *, quoted: bool = False) -> object:  # noqa: ANN401 - templates pass anything
    """The result of an operator. `quoted`: the author wrote one of the values as a text."""
    _check_given(left, line)
    _check_given(right, line)
    if sign == "in":
        return _is_among(left, right) or _by_engine(left, right, sign, line)
    if sign == "+" and quoted and all(isinstance(one, str) or type(one) is int for one in (left, right)):
        return f"{left}{right}"  # such as "#" + id, which clients send as a number if it is small enough
    if isinstance(left, str) and isinstance(right, str) and _stay_texts(left, sign, right, quoted=quoted):
        return _OF_TEXTS[sign](left, right)
    first, second = number_of(left), number_of(right)
    if first is not None and second is not None and (second or sign not in _DIVISIONS):
        return _plain((_COMPARISONS.get(sign) or _ARITHMETIC[sign])(first, second))
    if sign == "*" or sign in _DIVISIONS:  # such as "★" * rating
        left, right = as_number(left), as_number(right)
    return _by_engine(left, right, sign, line)


def _stay_texts(left: str, sign: str, right: str, *, quoted: bool) -> bool:
    if sign in _EQUALITY or sign not in _OF_TEXTS:
        return sign in _EQUALITY
    first, second = number_of(left), number_of(right)
    # Whole numbers may be the parts of a phone number, or a postcode and the start of one.
    may_be_codes = isinstance(first, int) and isinstance(second, int) and (quoted or sign == "+")
    return first is None or second is None or may_be_codes


def _is_among(value: object, values: object) -> bool:
    """Whether a list has a number for this text, or a text for this number. Keys must match, as in `a[b]`."""
    if not isinstance(values, list | tuple) or number_of(value) is None:
        return False
    return (as_number(value) if isinstance(value, str) else str(value)) in values


def _by_engine(left: object, right: object, sign: str, line: int | None) -> object:
    try:
        return _ENGINE.eval_expr(f"left {'+' if sign == SUM else sign} right", left=left, right=right)
    except TemplateError as error:
        raise OperatorError(error.detail or "invalid operation", line) from error


def _has_numbers_as_text(items: object = None, attribute: object = None, **_: object) -> bool:
    """Whether a list has only numbers, and some of them are texts."""
    keys = [_field(item, attribute) for item in items] if isinstance(items, list | tuple) else []
    return any(isinstance(key, str) for key in keys) and all(number_of(key) is not None for key in keys)


def _aggregate(name: str, items: list[object], attribute: object = None, **named: object) -> object:
    def key(item: object) -> int | Fraction:
        return number_of(_field(item, attribute)) or 0

    if not _has_numbers_as_text(items, attribute):
        named |= {} if attribute is None else {"attribute": attribute}
        return _ENGINE.eval_expr(f"items|{name}(**named)", items=items, named=named)
    if name == SUM:
        return _plain(sum(map(key, items), number_of(named.get("start")) or 0))
    return AGGREGATES[name](items, key=key, **({"reverse": True} if named.get("reverse") else {}))


def _field(item: object, attribute: object) -> object:
    names = [] if attribute is None else str(attribute).split(".")
    return reduce(lambda one, name: one.get(name) if isinstance(one, dict) else None, names, item)


def _check_given(value: object, line: int | None) -> None:
    if isinstance(value, str) and value.startswith(MISSING):
        raise OperatorError(f"`{value[1:]}` is undefined", line)


def _plain(number: object) -> object:
    return float(number) if isinstance(number, Fraction) else number


FILTERS: Final[Mapping[str, Callable[..., object]]] = {
    f"{PREFIX}operate": _operate,
    f"{PREFIX}truth": _truth,
    f"{PREFIX}number": as_number,
    f"{PREFIX}numbers": _has_numbers_as_text,
    **{f"{PREFIX}{name}": partial(_aggregate, name) for name in AGGREGATES},
}
ENGINE_TESTS: Final[Mapping[str, Callable[..., Any]]] = {
    f"{PREFIX}{name}": partial(_operate, sign=sign) for name, sign in TESTS.items()
}
