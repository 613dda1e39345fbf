"""Decides what values mean where a template compares them, calculates with them or passes them to a filter.

The engine misunderstands three kinds of values: null, an imported `Cell`, and a number that a client sends as
text to keep its digits. For the engine, null is less than every number, and every text is greater.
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

from tidings.rendering.readings import Cell, items_of, value_of
from tidings.rendering.values import DEFAULT, NO_DEFAULT, Null, NullError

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
ORDER: Final = frozenset({"<", "<=", ">", ">="})
FORMATS: Final = frozenset({"currency", "number", "percent"})
OF_NUMBERS: Final = frozenset({"round", "abs", "odd", "even", "divisibleby"})

# The uses of a carrier, by the name of a filter or test. All others get its text.
_OF_DATES: Final = {"date", "time", "datetime"}
_OF_VALUES: Final = {*FORMATS, *OF_NUMBERS, "int", "float", "bool", "true", "false", "none", "filesizeformat"}
_OF_LISTS: Final = {
    *AGGREGATES,
    *("join", "length", "count", "first", "last", "list", "unique", "batch", "slice", "groupby", "in"),
    *("map", "select", "reject", "selectattr", "rejectattr"),
}
_NOT_FOR_NULL: Final = {*FORMATS, *_OF_DATES, "round", "abs", "length", "count", "first", "last"}
_KEEP_NULL: Final = {*_OF_VALUES, *_OF_LISTS, "tojson", "pprint", "text", "is"}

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
    """An operator has no result for its values. `place`: its line, a space, and the names of its values."""

    def __init__(self, message: str, place: str = "") -> None:
        line, _, names = place.partition(" ")
        super().__init__(f"{names}: {message}" if names else message)
        self.line = int(line) if line else None


def number_of(value: object) -> int | Fraction | None:
    """The exact number that a value means, if any. `007` is a code, and `1e+999` is too large."""
    if isinstance(value, Cell):
        return number_of(value.reading.get("number"))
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


def for_use(value: object, use: str) -> object:
    """The value that a cell or a marked null has for a filter or test. Other values stay as they are."""
    if use in {"default", "d"}:  # `default(none)`, which asks for null
        return None if _is_null(value) else value
    if isinstance(value, Null):
        if use in _NOT_FOR_NULL:
            raise NullError(value)
        return None if use in _KEEP_NULL else str(value)
    if not isinstance(value, Cell):
        return value
    if use in _OF_VALUES or (use == "text" and _is_null(value)):
        return value_of(value)
    if use in _OF_DATES:
        return value.reading.get("date", str(value))
    return items_of(value) if use in _OF_LISTS else str(value)


def _all_for_use(value: object, use: str, depth: int) -> object:
    if isinstance(value, dict) and depth:
        return {key: _all_for_use(item, use, depth - 1) for key, item in value.items()}
    if isinstance(value, list) and depth:
        return [_all_for_use(item, use, depth - 1) for item in value]
    return for_use(value, use)


def _is_carrier(value: object, depth: int = 0) -> bool:
    """Whether a value is a carrier, or has one within `depth` levels."""
    if depth and isinstance(value, dict | list):
        return any(
            _is_carrier(one, depth - 1) for one in (value.values() if isinstance(value, dict) else value)
        )
    return isinstance(value, Cell | Null)


def _is_null(value: object) -> bool:
    return value is None or isinstance(value, Null) or (isinstance(value, Cell) and value_of(value) is None)


def _default(value: object = None, other: object = "", lax: bool = False) -> object:  # noqa: FBT001, FBT002 - as the engine calls `default`
    """Works like `default`, but also replaces null. As `0.00` does, a cell counts as its text for `lax`."""
    if _is_null(value) or (lax and not for_use(value, "string")):
        return NO_DEFAULT if other is None else other
    return value


def _truth(value: object) -> object:
    _check_given(value)
    # The text `0` stays true: it can be a floor or a comment, and clients send a whole zero as a number.
    number = number_of(value) if isinstance(value, str) else None
    return 0 if isinstance(number, Fraction) and not number else value


def _operate(left: Any, right: Any, sign: str, place: str = "", *, quoted: bool = False) -> object:  # noqa: ANN401 - templates pass anything
    """The result of an operator. `quoted`: the author wrote one of the values as a text."""
    _check_given(left, place)
    _check_given(right, place)
    if sign in ORDER and (_is_null(left) or _is_null(right)):
        return False
    if sign == "in":
        right = for_use(right, "in")
        return _is_among(left, right) or _by_engine(for_use(left, "is"), right, sign, place)
    if _is_carrier(left) or _is_carrier(right):
        left, right = _beside(left, sign, right, quoted=quoted), _beside(right, sign, left, quoted=quoted)
    if sign == "+" and quoted and all(isinstance(one, str) or type(one) is int for one in (left, right)):
        return f"{left}{right}"  # such as "#" + id, which clients send as a number if it is small enough
    if isinstance(left, str) and isinstance(right, str) and _stay_texts(left, sign, right, quoted=quoted):
        return _OF_TEXTS[sign](left, right)
    first, second = number_of(left), number_of(right)
    if first is not None and second is not None and (second or sign not in _DIVISIONS):
        return _plain((_COMPARISONS.get(sign) or _ARITHMETIC[sign])(first, second))
    if sign == "*" or sign in _DIVISIONS:  # such as "★" * rating
        left, right = as_number(left), as_number(right)
    return _by_engine(left, right, sign, place)


def _beside(value: object, sign: str, other: object, *, quoted: bool) -> object:
    """The value of a carrier for an operator. A cell is a text if it is joined with one, or must equal it."""
    if isinstance(value, Null) and sign not in _EQUALITY:
        raise NullError(value)
    if not isinstance(value, Cell):
        return for_use(value, "is")
    if sign in ORDER and "date" in value.reading:
        return value.reading["date"]
    if not isinstance(other, str) or sign not in _OF_TEXTS:
        return value_of(value)
    is_text = sign in _EQUALITY or (quoted and sign == "+") or None in {number_of(value), number_of(other)}
    # A cell that is written as its number follows the rules for such texts: it may be a postcode.
    return str(value) if is_text or number_of(str(value)) == number_of(value) else value_of(value)


def _stay_texts(left: str, sign: str, right: str, *, quoted: bool) -> bool:
    if sign in _EQUALITY or sign not in _OF_TEXTS:
        return sign in _EQUALITY
    first, second = number_of(left), number_of(right)
    # Whole numbers may be the parts of a phone number, or a postcode and the start of one.
    may_be_codes = isinstance(first, int) and isinstance(second, int) and (quoted or sign == "+")
    return first is None or second is None or may_be_codes


def _is_among(value: object, values: object) -> bool:
    """Whether a list has a number for this text, or a text for this number. Keys must match, as in `a[b]`."""
    if not isinstance(values, list | tuple):
        return False
    if _is_carrier(value) or not {Cell, Null}.isdisjoint(map(type, values)):
        return any(_operate(value, item, "==") for item in values)
    if number_of(value) is None:
        return False
    return (as_number(value) if isinstance(value, str) else str(value)) in values


def _by_engine(left: object, right: object, sign: str, place: str) -> object:
    if sign in _EQUALITY and (left is None or right is None):
        return _EQUALITY[sign](left, right)
    if sign in ORDER and isinstance(left, str) != isinstance(right, str):
        raise OperatorError("a text that is not a number can only be ordered with another text", place)
    try:
        return _ENGINE.eval_expr(f"left {'+' if sign == SUM else sign} right", left=left, right=right)
    except TemplateError as error:
        raise OperatorError(error.detail or "invalid operation", place) from error


def _needs_meaning(items: object = None, attribute: object = None, **_: object) -> bool:
    """Whether a list has only numbers and nulls, and the engine would misunderstand some of them."""
    keys = [_field(item, attribute) for item in items] if isinstance(items, list | tuple) else []
    others = [key for key in keys if type(key) not in {int, float}]
    return bool(others) and all(_is_null(key) or number_of(key) is not None for key in others)


def _aggregate(name: str, items: list[object], attribute: object = None, **named: object) -> object:
    def key(item: object) -> int | Fraction:
        return number_of(_field(item, attribute)) or 0

    if not _needs_meaning(items, attribute):
        named |= {} if attribute is None else {"attribute": attribute}
        return _ENGINE.eval_expr(f"items|{name}(**named)", items=items, named=named)
    nulls = [item for item in items if _is_null(_field(item, attribute))]
    numbers = [item for item in items if not _is_null(_field(item, attribute))]
    if name == SUM and nulls:
        if isinstance(null := _field(nulls[0], attribute), Null):
            raise NullError(null)
        lacking = f"`{attribute}`" if attribute else "a value"
        raise OperatorError(
            f"sum: an item lacks {lacking}. To count it as 0, write map(attribute=…, default=0)"
        )
    if name == SUM:
        return _plain(sum(map(key, items), number_of(named.get("start")) or 0))
    if name != "sort":
        return AGGREGATES[name](numbers or nulls, key=key)
    ordered = sorted(numbers, key=key, reverse=bool(named.get("reverse")))
    return ordered + nulls if named.get("reverse") else nulls + ordered


def _field(item: object, attribute: object) -> object:
    names = [] if attribute is None else str(attribute).split(".")
    return reduce(lambda one, name: one.get(name) if isinstance(one, dict) else None, names, item)


def _check_given(value: object, place: str = "") -> None:
    if isinstance(value, str) and value.startswith(MISSING):
        raise OperatorError(f"`{value[1:]}` is undefined", place.partition(" ")[0])


def _plain(number: object) -> object:
    return float(number) if isinstance(number, Fraction) else number


FILTERS: Final[Mapping[str, Callable[..., object]]] = {
    f"{PREFIX}operate": _operate,
    f"{PREFIX}truth": _truth,
    f"{PREFIX}number": as_number,
    f"{PREFIX}numbers": _needs_meaning,
    f"{PREFIX}for": _all_for_use,
    DEFAULT: _default,
    **{f"{PREFIX}{name}": partial(_aggregate, name) for name in AGGREGATES},
}
ENGINE_TESTS: Final[Mapping[str, Callable[..., Any]]] = {
    f"{PREFIX}carrier": _is_carrier,
    f"{PREFIX}nothing": lambda value: isinstance(value, Cell) and _is_null(value),
    f"{PREFIX}none": _is_null,
    **{f"{PREFIX}{name}": partial(_operate, sign=sign) for name, sign in TESTS.items()},
}
