"""Imported cells print as their text, but conditions and calculations use their typed value.

The engine has no value that prints as `14,30` and is less than 20. So the source is changed: where it tests,
calculates with or formats `person.total`, it reads a view of `person` that contains the meaning.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from enum import StrEnum
from typing import Any, Final, NamedTuple

import msgspec

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.readings import READINGS, Reading
from tidings.rendering.meaning import as_number
from tidings.rendering.tags import NAME, STRING, codes


class _View(StrEnum):
    """A variable that is `person`, with other values for imported cells."""

    GIVEN = "person__given"  # without cells that mean nothing
    TRUTH = "person__truth"  # the cell if it is true, so that `or` still prints it
    VALUE = "person__value"
    DATE = "person__date"
    LIST = "person__list"


# Translated Handlebars writes `(person|default({})).plan`.
_TOKEN: Final = re.compile(
    rf"(?P<open>\()?(?P<person>{PERSON})(?(open)\|default\(\{{\}}\)\))"
    rf"(?:\.(?P<name>{NAME})(?!\s*\()|\[\s*(?P<quote>[\"'])(?P<key>[^\"'\\]+)(?P=quote)\s*\])"
    rf"|{STRING}|\d[\d_.]*+|{NAME}|[=!<>]=|//|\*\*|\S",
    re.DOTALL,
)
_FILTERS: Final = {
    **dict.fromkeys(("number", "percent", "currency", "int", "float", "round", "abs", "bool"), _View.VALUE),
    **dict.fromkeys(("date", "time", "datetime"), _View.DATE),
    **dict.fromkeys(("join", "length", "count", "first", "last", "list", "sort", "unique"), _View.LIST),
    **dict.fromkeys(("map", "select", "reject"), _View.LIST),
    "text": _View.GIVEN,
}
_TESTS: Final = {
    **dict.fromkeys(("defined", "undefined"), _View.GIVEN),
    **dict.fromkeys(("true", "false", "none", "number", "odd", "even", "divisibleby"), _View.VALUE),
}
_ORDER: Final = {"<", ">", "<=", ">="}
_OPERATORS: Final = {*_ORDER, "==", "!=", "+", "-", "*", "/", "//", "%", "**", "~"}
_KEYWORDS: Final = {"if", "elif", "else", "not", "and", "or", "in"}
_NOT_TEXT: Final = re.compile(r"-|\d.*|true|false|none", re.IGNORECASE)


class DetailUse(NamedTuple):
    """A place where a source reads a detail of `person`, and whether it allows for a missing or null one."""

    name: str
    allows_missing: bool
    allows_null: bool


def without_readings(variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """The variables as the author of a template knows them."""
    person = variables.get(PERSON)
    if not isinstance(person, dict) or READINGS not in person:
        return variables
    return {**variables, PERSON: {name: value for name, value in person.items() if name != READINGS}}


def views_of(variables: Mapping[str, Any]) -> dict[str, Any]:
    """The variables that a source needs after `with_views`; none if `person` has no readings."""
    person = variables.get(PERSON)
    if not isinstance(person, dict) or READINGS not in person:
        return {}
    try:
        readings = msgspec.convert(person[READINGS], dict[str, Reading])
    except msgspec.ValidationError:
        return {}
    views = {view: dict(without_readings(variables)[PERSON]) for view in _View}
    for name in (readings.keys() & person.keys()) - {READINGS}:
        reading: Mapping[str, Any] = readings[name]
        value = next((reading[key] for key in ("number", "boolean", "date", "tags") if key in reading), None)
        views[_View.VALUE][name] = value
        views[_View.TRUTH][name] = person[name] if value else value
        views[_View.DATE][name] = reading.get("date", person[name])
        views[_View.LIST][name] = reading.get("tags", person[name])
        if value is None:
            del views[_View.GIVEN][name]
            views[_View.LIST][name] = []
    return {view.value: values for view, values in views.items()}


def has_local_numbers(views: Mapping[str, Any]) -> bool:
    """Whether a cell looks like another number than it means, as `1.250` does in a German file."""
    return any(
        (number := as_number(cell)) is not cell and number != views[_View.VALUE][name]
        for name, cell in views.get(_View.GIVEN, {}).items()
        if cell != views[_View.VALUE][name]
    )


def with_views(source: str) -> str:
    """The source, which reads a view of `person` wherever the meaning of a detail counts."""
    tags = list(_tags(source))
    bound = [name for tag in tags for name in tag.bound()]
    if PERSON in bound:
        return source
    pieces, done, aliases = list[str](), 0, dict[str, str]()
    for tag in tags:
        for at, token in enumerate(tag.tokens):
            meant = token[0] if token["person"] else aliases.get(token[0])
            if meant and (view := tag.view_at(at)):
                pieces += [source[done : token.start()], meant.replace(PERSON, view, 1)]
                done = token.end()
        if (alias := tag.alias()) and bound.count(tag.word(1)) == 1:
            aliases[tag.word(1)] = alias
    return "".join(pieces) + source[done:]


def without_views(text: str) -> str:
    """An error message with the names that the author of the template wrote."""
    return re.sub("|".join(_View), PERSON, text)


def details_used(source: str) -> list[DetailUse]:
    """The uses of details of `person` in a source."""
    tags = list(_tags(source))
    if any(PERSON in tag.bound() for tag in tags):
        return []
    return [
        DetailUse(token["name"] or token["key"], tag.allows_missing(at), tag.view_at(at) is _View.TRUTH)
        for tag in tags
        for at, token in enumerate(tag.tokens)
        if token["person"] and tag.word(at - 1) != "."
    ]


def hides_details(source: str) -> bool:
    """Whether a source may read details that `details_used` misses, as after `set p = person`."""
    return any(
        token[0] == PERSON
        and tag.word(at - 1) != "."
        and (tag.word(at + 1), tag.word(at + 2)) != (".", "get")
        and not (tag.word(at - 1) in {"if", "elif"} and tag.word(at + 1) in {"", "and", "is"})
        for tag in _tags(source)
        for at, token in enumerate(tag.tokens)
    )


def _tags(source: str) -> Iterator["_Tag"]:
    for begin, code in codes(source):
        start = begin + 2 + code.startswith(("-", "+"))
        end = begin + 2 + len(code) - code.endswith(("-", "+"))
        yield _Tag(list(_TOKEN.finditer(source, start, end)), is_statement=source.startswith("{%", begin))


class _Tag:
    """The words, signs and literals in a tag. A detail of `person` is one token."""

    def __init__(self, tokens: Sequence[re.Match[str]], *, is_statement: bool) -> None:
        self.tokens = tokens
        self._statement = self.word(0) if is_statement else ""

    def word(self, at: int) -> str:
        return self.tokens[at][0] if 0 <= at < len(self.tokens) else ""

    def bound(self) -> list[str]:
        """The names that the tag gives a value."""
        words = [token[0] for token in self.tokens]
        if self._statement in {"for", "set"}:
            return words[1 : next((at for at, word in enumerate(words) if word in {"in", "="}), None)]
        if self._statement == "with":
            return [word for at, word in enumerate(words) if self.word(at + 1) == "="]
        return words if self._statement in {"macro", "call", "import", "from"} else []

    def alias(self) -> str | None:
        """The value in `set name = person.detail`, with its defaults; None for other tags."""
        is_detail = (
            self._statement == "set" and self.word(2) == "=" and self.word(3) and self.tokens[3]["person"]
        )
        if not is_detail or self._after_defaults(4) < len(self.tokens):
            return None
        return f"({' '.join(token[0] for token in self.tokens[3:])})"

    def allows_missing(self, at: int) -> bool:
        return self._after_defaults(at + 1) > at + 1 or self.view_at(at) is _View.GIVEN

    def view_at(self, at: int) -> _View | None:
        """The view for the detail at a place; None where it is printed, or treated as a text."""
        if self.word(at - 1) in {".", "|", "is"} or self.word(at + 1) == "=":
            return None
        before, after = at - 1, self._after_defaults(at + 1)
        has_default = after > at + 1
        while (self.word(before), self.word(after)) == ("(", ")") and not self._is_call(before):
            before, after = before - 1, self._after_defaults(after + 1)
        return self._view_between(before, after) or (_View.GIVEN if has_default else None)

    def _view_between(self, before: int, after: int) -> _View | None:
        left, right = self.word(before), self.word(after)
        if right in {"|", "is"}:
            name = self.word(after + 1 + (self.word(after + 1) == "not"))
            return (_FILTERS if right == "|" else _TESTS).get(name)
        if right in {".", "[", "(", "~"} or left == "~":
            return None
        if right in _OPERATORS or left in _OPERATORS:
            sign, other = (right, after + 1) if right in _OPERATORS else (left, before - 1)
            return self._view_beside(sign, other)
        if right in {"in", "not"}:
            return self._view_beside("==", after + 2 + (right == "not"))
        if left == "in":
            return _View.LIST
        is_tested = left in {"if", "elif", "not"} or (left in {"and", "or"} and self._is_in_test(before))
        return _View.TRUTH if is_tested or right in {"and", "or"} else None

    def _view_beside(self, sign: str, other: int) -> _View | None:
        """The view for an operator. Beside a text, and beside what may be one, a cell stays a text."""
        word = self.word(other)
        if word.startswith(('"', "'")) and sign != "*":
            return _View.DATE if sign in _ORDER else None
        if sign in {"==", "!=", "+"}:
            is_detail = bool(word and self.tokens[other]["person"])
            return _View.VALUE if is_detail or _NOT_TEXT.fullmatch(word) else None
        return _View.VALUE

    def _is_call(self, bracket: int) -> bool:
        return self.word(bracket - 1).isidentifier() and self.word(bracket - 1) not in _KEYWORDS

    def _is_in_test(self, at: int) -> bool:
        words = (self.word(place) for place in range(at, -1, -1))
        return next((word for word in words if word in {"if", "elif", "else"}), "else") != "else"

    def _after_defaults(self, at: int) -> int:
        """The place after the filters at `at` that only replace a missing value."""
        while self.word(at) == "|" and self.word(at + 1) in {"default", "d"}:
            at, depth = at + 2, 0
            while self.word(at) and (depth or self.word(at) == "("):
                depth += {"(": 1, ")": -1}.get(self.word(at), 0)
                at += 1
        return at
