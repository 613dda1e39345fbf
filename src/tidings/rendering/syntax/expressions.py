"""Finds which variables an expression of a template reads, without rendering it."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from tidings.rendering.syntax.tags import NAME, STRING

ITEM: Final = "[]"
"""The part of a path that means every item of a list."""
VALUE: Final = "{}"
"""The part of a path that means every value of an object in a loop."""
NUMBER: Final = 3
TIME: Final = "2026-03-16T18:00:00Z"
MAX_DEPTH: Final = 150
"""Maximum nesting of brackets, and length of a path. The engine rejects deeper brackets."""

Path = tuple[str, ...]

_TOKEN: Final = re.compile(rf"{STRING}|\d[\d_]*+(?:\.\d++)?+|{NAME}|[=!<>]=|//|\*\*|\S", re.DOTALL)
_NAME: Final = re.compile(rf"{NAME}\Z")
_LITERALS: Final = {"true": True, "false": False, "none": None, "True": True, "False": False, "None": None}
_ENDS: Final = frozenset(["", *")]},:="])
_JOINING: Final = frozenset({"and", "or", "not", "if", "else", "~"})
_ARITHMETIC: Final = frozenset({"+", "-", "*", "/", "//", "%", "**", "<", ">", "<=", ">="})
_OPERATORS: Final = _ARITHMETIC | {"==", "!=", "in"}

_FORMATS: Final = {
    "currency": 12.5,
    "number": 12.5,
    "percent": 0.25,
    "date": TIME[:10],
    "datetime": TIME,
    "time": TIME,
}
"""Filters that print values of one type, with an example of the type."""
_PRINTING: Final = frozenset(
    {"upper", "lower", "title", "capitalize", "trim", "escape", "e", "safe", "urlencode", *_FORMATS}
)
"""Filters that print any value, in some form."""
_OF_TIMES: Final = frozenset({"date", "datetime", "time"})
_DEFAULTS: Final = frozenset({"default", "d", "text"})
_FOR_MISSING: Final = {"|": _DEFAULTS, "is": frozenset({"defined", "undefined"})}
"""Filters and tests that work for a variable without a value."""
_NUMERIC: Final = frozenset({"abs", "float", "int", "round"})
_LIST_KEEPING: Final = frozenset({"rejectattr", "selectattr", "sort", "unique"})
_OF_LISTS: Final = frozenset({"groupby", "join", "map", "sum", *_LIST_KEEPING})
_BY_ATTRIBUTE: Final = frozenset({"groupby", "rejectattr", "selectattr"})
"""Filters whose first argument is an attribute of the items."""


@dataclass(slots=True)
class VariableUse:
    """A place where a template reads a variable. `path` is the variable's name, then the fields accessed.

    `example` is a value of the expected type: True if the value is only a condition, None if the type is
    unknown. `optional` means that the template renders without the variable, and `always_printed` that it
    prints the variable whatever its value. `has_fallback` means that this place tolerates a missing value, as
    with `default`. `is_tested` means that this place is a condition, and so tolerates null.
    `is_zoned` means that a filter converts the value to a time zone that may differ from UTC. `default_from`
    is the path of the variable that a `default` uses instead, as in `name|default(person.name)`.
    `is_unconditional` means that this place prints the value outside all conditions and loops, and has no
    other text for a missing one.
    """

    path: Path
    example: Any = None
    optional: bool = False
    always_printed: bool = False
    has_fallback: bool = False
    is_tested: bool = False
    is_zoned: bool = False
    default_from: Path | None = None
    is_unconditional: bool = False


class Operand(NamedTuple):
    """A value in an expression: read from a variable, or a literal. Neither, if it is not known."""

    use: VariableUse | None = None
    literal: Any = None
    is_none: bool = False

    @property
    def path(self) -> Path | None:
        """The path to the value, from its variable on."""
        return self.use.path if self.use else None


_UNKNOWN: Final = Operand()


class ExpressionReader:
    """Parses the code in one template tag (`{{ }}` or `{% %}`), and lists the variables it reads in `uses`.

    `names` are the template's local names, such as loop variables. Each maps to the path of the input
    variable that it stands for, or to None if its value does not come from the input.
    """

    def __init__(self, code: str, names: Mapping[str, Path | None]) -> None:
        self.uses: list[VariableUse] = []
        self._names = names
        self._tokens = _TOKEN.findall(code)
        self._at = 0
        self._depth = 0

    def peek(self, ahead: int = 0) -> str:
        """Return the next token without consuming it; an empty string at the end."""
        at = self._at + ahead
        return self._tokens[at] if at < len(self._tokens) else ""

    def next(self) -> str:
        """Consume and return the next token."""
        part = self.peek()
        self._at += 1
        return part

    def read_names_until(self, end: str) -> list[str]:
        """Consume tokens up to and including `end`, and return the identifiers among them.

        If `end` is `)`, the tokens are a parameter list. Default values are then read as expressions, and
        their identifiers are not returned.
        """
        names = list[str]()
        while (part := self.next()) not in {"", end}:
            names += [part] if _NAME.match(part) else []
            if part == "=" and end == ")":
                self.read_expression()
        return names

    def record_use(self, path: Path, example: object = None) -> VariableUse:
        """Record that the template reads the variable at `path`."""
        self.uses.append(VariableUse(path[:MAX_DEPTH], example))
        return self.uses[-1]

    def read_expression(self, *, tested: bool = False, ends: Collection[str] = ()) -> Operand:
        """Parse a template expression up to a comma, a closing bracket or a keyword in `ends`.

        Returns the variable or literal that it stands for: `a` for `a or b`, and an unknown operand for a
        calculation. Set `tested` if the expression is a condition, as in an `if`.
        """
        value = _UNKNOWN
        left = _UNKNOWN
        operator = ""
        count = 0
        is_test = tested
        while (part := self.peek()) not in _ENDS and part not in ends:
            count += 1
            if part in _JOINING:
                if part == "or" and left.use and count == 2:  # noqa: PLR2004 - the second part
                    value = left
                    left.use.always_printed = False
                is_test = {"if": True, "else": tested}.get(part, is_test)
                operator = ""
            elif part in _OPERATORS:
                operator = part
            else:
                right = self._read_operand()
                if operator:
                    _infer_examples(left, operator, right)
                elif right.use:
                    is_alone = self.peek() not in {*_OPERATORS, "not"}
                    right.use.is_tested |= is_alone and (is_test or self.peek() in {"and", "or"})
                    if is_test and right.use.example is None:
                        right.use.example = True
                left = right
                operator = ""
                continue
            self._at += 1
        return left if count == 1 else value

    def read_arguments(self) -> dict[str | int, Operand]:
        """Read arguments up to the closing bracket, by position or name.

        The opening bracket has been read.
        """
        found = dict[str | int, Operand]()
        self._depth += 1
        if self._depth > MAX_DEPTH:
            self._at = len(self._tokens)
        while part := self.peek():
            if part in _ENDS:
                self._at += 1
                if part in {")", "]", "}"}:
                    break
                if part == ":":
                    found[part] = _UNKNOWN
            elif self.peek(1) == "=":
                self._at += 2
                found[part] = self.read_expression()
            else:
                found[len(found)] = self.read_expression()
        self._depth -= 1
        return found

    def _read_operand(self) -> Operand:
        """Read a value with everything that follows it: attributes, calls, filters and tests."""
        part = self.next()
        value = _UNKNOWN
        if part in _LITERALS:
            value = Operand(literal=_LITERALS[part], is_none=_LITERALS[part] is None)
        elif _NAME.match(part):
            path = self._names.get(part, (part,))
            if path and self.peek() != "(":
                value = Operand(self.record_use(path))
                self.uses[-1].always_printed = path == (part,)
        elif part in {"(", "[", "{"}:
            inside = self.read_arguments()
            value = (
                inside[0] if part == "(" and inside.keys() == {0} else Operand(literal=_first_literal(inside))
            )
        elif part:
            value = Operand(literal=_parse_literal(part))
        while (sign := self.peek()) in {".", "[", "(", "|", "is"}:
            value = self._read_index_or_call(value) if sign in {"(", "["} else self._read_postfix(value)
        return value

    def _read_index_or_call(self, value: Operand) -> Operand:
        """Read the index, slice or call after a value, and return the resulting operand."""
        sign = self.next()
        inside = self.read_arguments()
        use = value.use
        if use and ":" in inside:  # a part of a list is a list
            use.always_printed = False
            return value
        return _access_member(use, _first_literal(inside) if sign == "[" else None)

    def _read_postfix(self, value: Operand) -> Operand:
        """Read the attribute, method, filter or test after a value, and return the resulting operand."""
        before = self._tokens[self._at - 1]
        sign = self.next()
        use = value.use
        name = self.next()
        if sign == "is" and name == "not":
            name = self.next()
        if use and name in _FOR_MISSING.get(sign, ()):
            use.optional |= use.path == (before,)
            use.has_fallback = True
        if sign == "is":
            return _UNKNOWN
        is_called = self.peek() == "("
        if sign == "." and not is_called:
            return _access_member(use, 0 if name.isdecimal() else name)
        self._at += is_called
        arguments = self.read_arguments() if is_called else {}
        if name == "items":
            return _access_member(use, VALUE)
        if sign == "|" and use:
            return self._infer_from_filter(use, name, arguments)
        member = _access_member(use, _first_literal(arguments) if name == "get" else None)
        if member.use:
            member.use.has_fallback = True
        return member

    def _infer_from_filter(
        self, use: VariableUse, name: str, arguments: Mapping[str | int, Operand]
    ) -> Operand:
        """Record what a filter reveals about a variable's type, and return the resulting operand."""
        use.always_printed &= name in _PRINTING
        if name in {"default", "d"} and 0 in arguments:
            use.default_from = use.default_from or arguments[0].path
        if name in _OF_LISTS:
            attribute = arguments.get("attribute", arguments.get(0) if name in _BY_ATTRIBUTE else None)
            steps = str(attribute.literal).split(".") if attribute and attribute.literal else []
            self.record_use((*use.path, ITEM, *steps), NUMBER if name == "sum" else None)
            return Operand(use) if name in _LIST_KEEPING else _UNKNOWN
        if name in {"first", "last"} and (self.peek(), self.peek(1)) == (")", "."):
            return _access_member(use, 0)
        if name in _FORMATS or name in _NUMERIC:
            use.example = _FORMATS.get(name, NUMBER)
        if name in _OF_TIMES and (zone := arguments.get("zone", arguments.get(1))):
            use.is_zoned = zone.literal != "UTC" and not zone.is_none
        return Operand(use) if name in _PRINTING | _DEFAULTS | _NUMERIC else _UNKNOWN


def _access_member(use: VariableUse | None, key: object) -> Operand:
    """Extend a variable's path by a field or index.

    All indexes become `ITEM`, which stands for every item.
    """
    if use is None or len(use.path) == MAX_DEPTH or not isinstance(key, str | int):
        return _UNKNOWN
    use.path = (*use.path, key if isinstance(key, str) else ITEM)
    use.always_printed = False
    use.has_fallback = use.is_tested = False
    return Operand(use)


def _infer_examples(left: Operand, operator: str, right: Operand) -> None:
    """Infer an example value for a template variable from the literal that it is compared or combined with.

    For example, `count > 3` shows that `count` is a number.
    """
    for one, other in ((left, right), (right, left))[: 1 if operator == "in" else 2]:
        if one.use and (one.use.example is None or one.use.example is True):
            one.use.example = _example_for_operand(operator, other.literal)


def _example_for_operand(operator: str, literal: object) -> object:
    """An example value for a variable that the operator combines with `literal`; None if it is unknown."""
    if literal and operator in {"==", "in"}:
        return literal
    is_number = isinstance(literal, int | float) and not isinstance(literal, bool)
    return NUMBER if is_number or (literal is None and operator in _ARITHMETIC) else None


def _first_literal(values: Mapping[str | int, Operand]) -> Any:  # noqa: ANN401 - any literal
    """The value of the first positional argument, if it is a literal."""
    return values[0].literal if 0 in values else None


def _parse_literal(part: str) -> object:
    """Parse a string or number token; None for a stray symbol."""
    if not part[0].isdigit():
        return part[1:-1] if len(part) > 1 else None
    # Python refuses to read numbers of more than 4,300 digits.
    digits = part.replace("_", "")[:15]
    return float(digits) if "." in digits else int(digits)
