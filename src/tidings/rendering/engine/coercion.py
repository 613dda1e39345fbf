"""Decides what values mean where a template compares them, calculates with them or passes them to a filter.

The engine misunderstands three kinds of values: null, an imported `Cell`, and a number that a client sends as
text to keep its digits. For the engine, null is less than every number, and every text is greater.
`operators` lets a source call these filters instead. Values without a meaning here go back to the engine.
"""

import operator
import re
from collections.abc import Callable, Mapping
from fractions import Fraction
from functools import partial
from math import isinf
from typing import Any, Final

from minijinja import Environment, TemplateError

from tidings.rendering.engine.imported_cells import Cell, items_of, value_of
from tidings.rendering.engine.values import DEFAULT, NO_DEFAULT, Null, NullError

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
ORDER: Final = frozenset({"<", "<=", ">", ">="})
FORMATS: Final = frozenset({"currency", "number", "percent"})
OF_NUMBERS: Final = frozenset({"round", "abs", "odd", "even", "divisibleby", "filesizeformat"})

# The uses of a carrier, by the name of a filter or test. All others get its text.
OF_DATES: Final = {"date", "time", "datetime"}
_OF_VALUES: Final = {*FORMATS, *OF_NUMBERS, "int", "float", "bool", "true", "false", "none", "integer"}
_OF_LISTS: Final = {
    *("sum", "min", "max", "sort", "reverse", "zip", "chain"),
    *("join", "length", "count", "first", "last", "list", "unique", "batch", "slice", "groupby", "in"),
    *("map", "select", "reject", "selectattr", "rejectattr"),
}
_NOT_FOR_NULL: Final = {*FORMATS, *OF_DATES, "round", "abs", "length", "count", "first", "last"}
_KEEP_NULL: Final = {*_OF_VALUES, *_OF_LISTS, "tojson", "text", "truncate", "wordwrap", "is"}

_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]{0,99})((?:\.[0-9]{1,100})?(?:[eE][+-][0-9]{1,3})?)")
_DIGITS: Final = re.compile(r"-?[0-9]+(?:\.[0-9]+)?")
_ZERO: Final = re.compile(rb'"-?0[.eE][0+-]')
_EQUALITY: Final = {"==": operator.eq, "!=": operator.ne}
_COMPARISONS: Final = {**_EQUALITY, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_DIVISIONS: Final = {"/": operator.truediv, "//": operator.floordiv, "%": operator.mod}
_ARITHMETIC: Final = {"+": operator.add, "-": operator.sub, "*": operator.mul, **_DIVISIONS}
_OF_TEXTS: Final = {**_COMPARISONS, "+": "{}{}".format}
ENGINE: Final = Environment(undefined_behavior="strict")


class OperatorError(ValueError):
    """An operator has no result for its values. `place`: its line, a space, and the names of its values."""

    def __init__(self, message: str, place: str = "") -> None:
        line, _, names = place.partition(" ")
        super().__init__(f"{names}: {message}" if names else message)
        self.line = int(line) if line else None


class CarriersNeeded(Exception):
    """The result of an operator is a carrier, but the source was not changed for carriers."""


class _Joined(Cell):
    """The result of `+` for texts of whole numbers. It prints as both texts, and counts as their sum."""

    __slots__ = ()


class _Concatenated(Cell):
    """The result of `+` for texts of numbers, in a version from before 1.0.

    It is both texts. It only counts as their sum where a text has no meaning, such as beside a number.
    """

    __slots__ = ()

    def __bool__(self) -> bool:
        return True

    def for_use(self, use: str) -> object:
        """Its value for a filter or test."""
        is_unreadable = use in {*FORMATS, "int", "float"} and not _DIGITS.fullmatch(str(self))
        return value_of(self) if use in {*OF_NUMBERS, "integer"} or is_unreadable else str(self)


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
    return value if number is None else for_engine(number)


def may_have_zeros(encoded: bytes) -> bool:
    """Whether JSON may contain a decimal zero as text."""
    return _ZERO.search(encoded) is not None


def for_use(value: object, use: str) -> object:
    """The value that a cell or a marked null has for a filter or test. Other values stay as they are."""
    if use in {"default", "d"}:  # `default(none)`, which asks for null
        return None if is_null(value) else value
    if isinstance(value, Null):
        if use in _NOT_FOR_NULL:
            raise NullError(value)
        return None if use in _KEEP_NULL else str(value)
    if isinstance(value, _Concatenated):
        return value.for_use(use)
    return _cell_for_use(value, use) if isinstance(value, Cell) else value


def _cell_for_use(value: Cell, use: str) -> object:
    is_empty_list = use in {"text", "tojson"} and value_of(value) == []
    if use in _OF_VALUES or is_empty_list or (use == "text" and is_null(value)):
        return value_of(value)
    if use in OF_DATES:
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


def is_null(value: object) -> bool:
    """Whether a value is null, its mark, or a cell that means nothing."""
    return value is None or isinstance(value, Null) or (isinstance(value, Cell) and value_of(value) is None)


def _default(value: object = None, other: object = "", lax: bool = False) -> object:  # noqa: FBT001, FBT002 - as the engine calls `default`
    """Works like `default`, but also replaces null. As `0.00` does, a cell counts as its text for `lax`."""
    if is_null(value) or (lax and not for_use(value, "text")):
        return NO_DEFAULT if other is None else other
    return value


def _truth(value: object) -> object:
    _check_given(value)
    # The text `0` stays true: it can be a floor or a comment, and clients send a whole zero as a number.
    number = number_of(value) if isinstance(value, str) else None
    return 0 if isinstance(number, Fraction) and not number else value


def _count(value: object = None) -> object:
    """A value for `pluralize`, which would count the characters of a text, and rejects decimals."""
    number = number_of(value)
    return for_use(value, "length") if number is None else int(number == 1)


def _add(left: object, right: object, place: str, *, carriers: bool) -> object:
    """The result of `+` for two variables, which may be amounts or the parts of a phone number."""
    first, second = (
        number_of(one if isinstance(one, _Joined) else str(one)) if isinstance(one, str | Cell) else None
        for one in (left, right)
    )
    if not isinstance(first, int) or not isinstance(second, int) or type(left) is type(right) is Cell:
        return _operate(left, right, "+", place)
    if not carriers:
        raise CarriersNeeded
    return _Joined(f"{left}{right}", {"number": first + second})


def _concatenate(left: object, right: object, place: str, *, carriers: bool) -> object:
    """Replaces `_add` in a version from before 1.0."""
    first, second = (number_of(one) if isinstance(one, str | Cell) else None for one in (left, right))
    if first is None or second is None or type(left) is type(right) is Cell:
        return _operate(left, right, "+", place)
    if not carriers:
        raise CarriersNeeded
    total = first + second
    return _Concatenated(f"{left}{right}", {"number": total if isinstance(total, int) else float(total)})


def _sliced(carrier: Cell | Null, text: str, items: list[str]) -> object:
    """A slice, given that of the `text` and that of the `items`. Its use decides which one counts."""
    if isinstance(carrier, Null):
        return Cell(str(carrier), {"tags": []})
    return Cell(text, {"tags": items}) if "tags" in carrier.reading else "".join(items)


def _passes(value: object, test: str, *arguments: object) -> object:
    """The result of one of the engine's tests, for `select` and the like."""
    given = [None if isinstance(one, Null) else for_use(one, test) for one in (value, *arguments)]
    value, *rest = map(as_number, given) if test in OF_NUMBERS else given
    return ENGINE.eval_expr(f"value is {test}(*rest)", value=value, rest=rest)


def _operate(left: Any, right: Any, sign: str, place: str = "", *, quoted: bool = False) -> object:  # noqa: ANN401 - templates pass anything
    """The result of an operator. `quoted`: the author wrote one of the values as a text."""
    _check_given(left, place)
    _check_given(right, place)
    if sign in ORDER and (is_null(left) or is_null(right)):
        return False
    if sign == "in":
        right = [] if is_null(right) else for_use(right, "in")
        return _is_among(left, right) or _by_engine(for_use(left, "is"), right, sign, place)
    if _is_carrier(left) or _is_carrier(right):
        if sign in _OF_TEXTS and _is_concatenated_beside_text(left, right):
            left = str(left)
            right = str(right)
            quoted = True
        left, right = _beside(left, sign, right, quoted=quoted), _beside(right, sign, left, quoted=quoted)
    if sign == "+" and quoted and all(isinstance(one, str) or type(one) is int for one in (left, right)):
        return f"{left}{right}"  # such as "#" + id, which clients send as a number if it is small enough
    if isinstance(left, str) and isinstance(right, str) and _stay_texts(left, sign, right, quoted=quoted):
        return _OF_TEXTS[sign](left, right)
    first, second = number_of(left), number_of(right)
    if first is not None and second is not None and (second or sign not in _DIVISIONS):
        return for_engine((_COMPARISONS.get(sign) or _ARITHMETIC[sign])(first, second))
    if sign == "*" or sign in _DIVISIONS:  # such as "★" * rating
        left, right = as_number(left), as_number(right)
    return _by_engine(left, right, sign, place)


def _is_concatenated_beside_text(*values: object) -> bool:
    return _Concatenated in map(type, values) and all(isinstance(one, str | Cell) for one in values)


def _beside(value: object, sign: str, other: object, *, quoted: bool) -> object:
    """The value of a carrier for an operator. A cell is a text if it is joined with one, or must equal it."""
    if isinstance(value, Null) and sign not in _EQUALITY:
        raise NullError(value)
    if not isinstance(value, Cell):
        return for_use(value, "is")
    if sign in ORDER and "date" in value.reading:
        return value.reading["date"]
    is_its_sum = isinstance(value, _Joined) and sign in _EQUALITY and number_of(value) == number_of(other)
    beside_text = isinstance(other, str) or (
        _Joined in {type(value), type(other)} and isinstance(other, Cell)
    )
    if not beside_text or sign not in _OF_TEXTS or is_its_sum:
        return value_of(value)
    is_text = sign in _EQUALITY or (quoted and sign == "+") or None in {number_of(value), number_of(other)}
    # A cell that is written as its number follows the rules for such texts: it may be a postcode.
    return str(value) if is_text or number_of(str(value)) == number_of(value) else value_of(value)


def _stay_texts(left: str, sign: str, right: str, *, quoted: bool) -> bool:
    if sign in _EQUALITY or sign not in _OF_TEXTS:
        return sign in _EQUALITY
    first, second = number_of(left), number_of(right)
    # Whole numbers may be a postcode and the start of one.
    may_be_codes = isinstance(first, int) and isinstance(second, int) and quoted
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
        return ENGINE.eval_expr(f"left {sign} right", left=left, right=right)
    except TemplateError as error:
        raise OperatorError(error.detail or "invalid operation", place) from error


def _check_given(value: object, place: str = "") -> None:
    if isinstance(value, str) and value.startswith(MISSING):
        raise OperatorError(f"`{value[1:]}` is undefined", place.partition(" ")[0])


def for_engine(number: object) -> object:
    """A number in a type that the engine knows."""
    return float(number) if isinstance(number, Fraction) else number


FILTERS: Final[Mapping[str, Callable[..., object]]] = {
    f"{PREFIX}operate": _operate,
    f"{PREFIX}truth": _truth,
    f"{PREFIX}number": as_number,
    f"{PREFIX}count": _count,
    f"{PREFIX}add": _add,
    f"{PREFIX}concatenate": _concatenate,
    f"{PREFIX}sliced": _sliced,
    f"{PREFIX}for": _all_for_use,
    DEFAULT: _default,
}
ENGINE_TESTS: Final[Mapping[str, Callable[..., Any]]] = {
    f"{PREFIX}carrier": _is_carrier,
    f"{PREFIX}nothing": lambda value: isinstance(value, Cell) and is_null(value),
    f"{PREFIX}passes": _passes,
    f"{PREFIX}none": is_null,
    f"{PREFIX}missing": _check_given,
    **{f"{PREFIX}{name}": partial(_operate, sign=sign) for name, sign in TESTS.items()},
}
