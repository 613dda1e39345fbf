"""Finds a `+` that may be meant to add or to join.

Either one side is a number in quotes, or both are variables. Their result is then printed without a format,
converted, or compared with a number in quotes.
"""

import re
from typing import Final

from tidings.rendering.engine.coercion import FORMATS, OF_NUMBERS
from tidings.rendering.syntax.tags import NAME, STRING, tag_contents

_TOKEN: Final = re.compile(rf"{STRING}|\d[\w.]*+|(?:\|\s*+)?{NAME}(?:\.{NAME})*+|[=!<>]=|\S", re.DOTALL)
_DECIDING: Final = {*FORMATS, *OF_NUMBERS, "int", "float", "sum", "length", "count", "join"}
_COUNTING: Final = {"-", "*", "/", "%", "<", ">", "<=", ">=", "==", "!=", "is"}
_SEPARATORS: Final = {",", ":", "=", "~", "if", "else", "or", "and", "in"}
_CONVERSION: Final = re.compile(r"\|\s*+(?:string|text|trim|int|float)")
_CONDITION: Final = re.compile(r"\s*+(?:el)?if\b")
_NUMBER_FORMAT: Final = re.compile(r"%[-+#.0-9]*+[df]")
_QUOTED: Final = r"""["'](?:[1-9][0-9]*+|[0-9]++\.[0-9]++)["']"""
_WITH_QUOTED: Final = re.compile(rf"\+\s*+{_QUOTED}|{_QUOTED}\s*+\+")
_QUOTED_NUMBER: Final = re.compile(_QUOTED)
_ASSIGNMENT: Final = re.compile(r"\s*+(?:set|with|for)\s++([\w.]++)\s*+(?:=|in(?=\s*+\[))\s*+(.*)", re.DOTALL)
_FURTHER: Final = re.compile(r"(?:,|^namespace\()\s*+(\w++)\s*+=(?!=)")
# What is known about a value, from harmless to doubtful.
_CERTAIN, _VARIABLE, _SUM, _SUM_AS_TEXT = range(4)


class _BracketLevel:
    """Tracks whether the expressions in one pair of brackets contain a `+` that may either add or join."""

    def __init__(self) -> None:
        self.worst = _CERTAIN
        self.terms = [_CERTAIN]
        self.counts = False
        self.is_condition = False
        self.has_quoted = False

    def end_expression(self) -> None:
        """Record the ambiguity of the current expression in `worst`, and start the next expression."""
        self.worst = _SUM_AS_TEXT if _SUM_AS_TEXT in self.terms else self.worst  # no format helps
        if _CERTAIN in self.terms:
            known = _CERTAIN
        elif len(self.terms) > 1:
            known = _SUM
        else:
            known = self.terms[0]
        if known == _SUM and self.has_quoted:
            self.worst = _SUM_AS_TEXT
        elif not self.counts and not self.is_condition:
            self.worst = max(self.worst, known)
        self.terms = [_CERTAIN]
        self.counts = False
        self.has_quoted = False


def _rate_ambiguity(code: str, names: dict[str, int]) -> int:
    """Rate the risk that a `+` in a template expression may either add numbers or concatenate strings.

    The ratings rise from `_CERTAIN` (no doubt), through `_VARIABLE` (a value of unknown type) and `_SUM` (an
    ambiguous `+`), to `_SUM_AS_TEXT` (its result passed to a conversion filter such as `string`). `names`
    contains the ratings of the variables that the template has assigned.
    """
    levels = [_BracketLevel()]
    for word in _TOKEN.findall(code):
        level = levels[-1]
        if word in _SEPARATORS:
            level.end_expression()
            level.is_condition = word == "if"
        level.has_quoted |= _QUOTED_NUMBER.fullmatch(word) is not None
        if word in _COUNTING or _NUMBER_FORMAT.search(word):
            level.counts = True
        elif word == "+":
            level.terms.append(_CERTAIN)
        elif word in "([{":
            levels.append(_BracketLevel())
        elif word in ")]}" and len(levels) > 1:
            levels.pop().end_expression()
            levels[-1].terms[-1] = max(levels[-1].terms[-1], level.worst)
        elif level.terms[-1] == _SUM and not level.counts and _CONVERSION.fullmatch(word):
            level.terms[-1] = _SUM_AS_TEXT
        elif word[0] == "|" and word[1:].strip() in _DECIDING:
            level.counts = True
        elif word[0].isidentifier() and word not in _SEPARATORS and not word.startswith("loop."):
            level.terms[-1] = names.get(word, _VARIABLE)
    levels[0].end_expression()
    return levels[0].worst


def _uses_ambiguous_sum(code: str, names: dict[str, int], *, is_printed: bool) -> bool:
    """Whether a tag prints or tests the result of a `+` that may either add or join."""
    if not is_printed and not _CONDITION.match(code):
        return False
    return _rate_ambiguity(code, names) >= (_SUM if is_printed else _SUM_AS_TEXT)


def line_of_ambiguous_sum(source: str) -> int | None:
    """The first line that uses the result of a `+` that may either add or join.

    A use prints it, tests it or passes it to a macro. Assignments with `set` are followed.
    """
    names = dict[str, int]()
    for begin, written in tag_contents(source):
        code = written.strip("+-")
        is_printed = source.startswith("{{", begin)
        may_have_sum = names or "+" in code
        if _WITH_QUOTED.search(code) or (
            may_have_sum and _uses_ambiguous_sum(code, names, is_printed=is_printed)
        ):
            return source.count("\n", 0, begin) + 1
        if found := _ASSIGNMENT.match(code):
            owner = f"{found[1]}." if found[2].startswith("namespace") else ""
            parts = [found[1], *_FURTHER.split(found[2])]
            for name, value in zip(parts[::2], parts[1::2], strict=True):
                names[owner + name] = _rate_ambiguity(value, names)
    return None
