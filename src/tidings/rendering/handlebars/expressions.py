"""Translates values and conditions: paths, literals, and the helpers of SendGrid."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from tidings.rendering.handlebars.scopes import NameScope
from tidings.rendering.handlebars.tokens import ConvertError

_WORDS = re.compile(r"\"[^\"]*+\"|'[^']*+'|[()]|(?:\[[^\[\]]*+\]|[^\s()\"'=\[])++=?|=")
_NUMBER = re.compile(r"-?\d+(?:\.\d+)?\Z")
_CONSTANTS = {"true": "true", "false": "false", "null": "none", "undefined": "none"}
_OPERATORS = {
    **dict.fromkeys(("equals", "equal", "eq"), "=="),
    **dict.fromkeys(("notEquals", "notEqual", "ne", "neq"), "!="),
    **dict.fromkeys(("greaterThan", "gt"), ">"),
    **dict.fromkeys(("lessThan", "lt"), "<"),
    "gte": ">=",
    "lte": "<=",
}
_JOINED = {"and": " and ", "or": " or "}

CONDITIONS = frozenset({"if", "unless", "not", *_OPERATORS, *_JOINED})
"""Helpers that return true or false. They are used as blocks and in parentheses."""

# The date tokens of SendGrid's `formatDate`, and those of CLDR.
_DATE_TOKENS = re.compile(
    r"YYYY|YY|MMMM|MMM|MM|M|DD|D|dddd|ddd|HH|H|hh|h|mm|m|ss|s|A|ZZ|Z|[A-Za-z]+|[^A-Za-z]+"
)
_CLDR = {
    **{token: token for token in ("MMMM", "MMM", "MM", "M", "HH", "H", "hh", "h", "mm", "m", "ss", "s")},
    "YYYY": "y",
    "YY": "yy",
    "DD": "dd",
    "D": "d",
    "dddd": "EEEE",
    "ddd": "EEE",
    "A": "a",
    "ZZ": "xx",
    "Z": "xxx",
}
_OFFSET = re.compile(r"([+-])(\d\d):?00\Z")


@dataclass(frozen=True, slots=True)
class Call:
    """A call of a Handlebars helper. Each argument is a word or another call."""

    name: str
    arguments: tuple[str | Call, ...]


Value = str | Call


def parse_tag(text: str, line: int) -> Call:
    """Parse the words of a tag into a helper with arguments, or a path without any.

    Raises:
        ConvertError: parentheses do not match, or an argument is named (`key=value`).
    """
    words = _WORDS.findall(text)
    call, rest = _parse_call(words, line)
    if rest:
        raise ConvertError(f"`{text}` has a ) too many", line)
    return call


def translate_output(call: Call, scope: NameScope, line: int, filter_: str) -> str:
    """Translate a Handlebars output tag, such as `{{name}}`, into an expression for a Tidings template.

    `filter_` names the template filter that formats values like the service from which the template comes.

    Raises:
        ConvertError: the tag has no equivalent.
    """
    if not call.arguments and call.name != "length":
        if call.name in _CONSTANTS:
            return f"{_CONSTANTS[call.name]}|{filter_}"
        return call.name if _is_literal(call.name) else scope.find(call.name, line).printed(filter_)
    if call.name in _VALUES:
        return f"{_VALUES[call.name](call.arguments, scope, line)}|{filter_}"
    if call.name in CONDITIONS:
        return f"({translate_condition(call, scope, line)})|{filter_}"
    return _PRINTED.get(call.name, partial(_reject_unknown_helper, call.name))(call.arguments, scope, line)


def translate_condition(value: Value, scope: NameScope, line: int) -> str:
    """Translate a Handlebars value or helper call into the condition of an `if`.

    Raises:
        ConvertError: the value has no equivalent.
    """
    if isinstance(value, str):
        return value if _is_literal(value) else scope.find(value, line).or_default()
    name = value.name
    arguments = value.arguments
    match name, len(arguments):
        case ("if", 1):
            translated = translate_condition(arguments[0], scope, line)
        case ("unless" | "not", 1):
            translated = f"not {_translate_nested_condition(arguments[0], scope, line)}"
        case ("length", _):
            translated = _translate_length_helper(arguments, scope, line)
        case (_, 0):
            translated = translate_condition(name, scope, line)
        case (_, 2) if name in _OPERATORS:
            translated = _translate_comparison(_OPERATORS[name], arguments, scope, line)
        case _ if name in _JOINED:
            # The engine copies the left side of each `and` and `or`, so a flat chain is soon too complex.
            *others, last = (_translate_nested_condition(each, scope, line) for each in arguments)
            opened = "(".join(one + _JOINED[name] for one in others)
            translated = opened + last + ")" * (len(others) - 1)
        case _:
            translated = _reject_unknown_helper(name, arguments, scope, line)
    return translated


def _parse_call(words: list[str], line: int) -> tuple[Call, list[str]]:
    if not words or words[0] in "()=":
        raise ConvertError("a tag without a name", line)
    name = words[0]
    rest = words[1:]
    arguments = list[Value]()
    while rest and rest[0] != ")":
        word = rest[0]
        rest = rest[1:]
        if word == "(":
            inner, rest = _parse_call(rest, line)
            if not rest:
                raise ConvertError("a ( is not closed", line)
            arguments.append(inner)
            rest = rest[1:]
        elif word.endswith("="):
            raise ConvertError(f"`{word}…` is not translated", line)
        else:
            arguments.append(word)
    return Call(name, tuple(arguments)), rest


def _is_literal(word: str) -> bool:
    return word[0] in "\"'" or word in _CONSTANTS or _NUMBER.match(word) is not None


def _translate_operand(value: Value, default: str, scope: NameScope, line: int) -> str:
    if isinstance(value, Call):
        return _translate_nested_condition(value, scope, line)
    return _CONSTANTS.get(value, value) if _is_literal(value) else scope.find(value, line).or_default(default)


def _translate_comparison(operator: str, arguments: tuple[Value, ...], scope: NameScope, line: int) -> str:
    if operator not in {"==", "!="}:
        return f" {operator} ".join(_translate_numeric_operand(each, scope, line) for each in arguments)
    left, right = (_translate_operand(each, "default", scope, line) for each in arguments)
    if any(isinstance(each, str) and _is_literal(each) and not _is_number(each) for each in arguments):
        return f"{left} {operator} {right}"
    # For SendGrid, 3, 3.0 and "3" are equal.
    return f"{left}|text {operator} {right}|text"


def _translate_numeric_operand(value: Value, scope: NameScope, line: int) -> str:
    translated = _translate_operand(value, "default(0)", scope, line)
    # For the engine, a number that was sent as text is greater than any other number.
    return translated if isinstance(value, Call) or _NUMBER.match(value) else f"{translated}|float"


def _is_number(literal: str) -> bool:
    return _NUMBER.match(literal.strip("\"'")) is not None


def _translate_nested_condition(value: Value, scope: NameScope, line: int) -> str:
    translated = translate_condition(value, scope, line)
    return f"({translated})" if isinstance(value, Call) and value.name in CONDITIONS else translated


def _translate_length_helper(arguments: tuple[Value, ...], scope: NameScope, line: int) -> str:
    if len(arguments) != 1:
        raise ConvertError("`length` takes one value", line)
    return f"{_translate_operand(arguments[0], 'default([])', scope, line)}|length"


def _translate_insert_helper(arguments: tuple[Value, ...], scope: NameScope, line: int) -> str:
    match arguments:
        case (str() as path,):
            return scope.find(path, line).or_default()
        case (str() as path, str() as default) if default[0] in "\"'":
            quote = default[0]
            text = default[1:-1].removeprefix("default=")
            return scope.find(path, line).or_default(f"default({quote}{text}{quote}, true)")
    raise ConvertError('`insert` takes a name and "default=…"', line)


def _translate_format_date_helper(arguments: tuple[Value, ...], scope: NameScope, line: int) -> str:
    value, *literals = arguments
    texts = [each[1:-1] for each in literals if isinstance(each, str) and each[0] in "\"'"]
    if not isinstance(value, str) or len(texts) != len(literals) or len(texts) not in {1, 2}:
        raise ConvertError("`formatDate` is translated where its format is written in the template", line)
    zone = f'"{_zone_for_offset(texts[1], line)}"' if texts[1:] else "none"
    pattern = _translate_date_pattern(texts[0], line).replace('"', '\\"')
    return f'{scope.find(value, line).required()}|datetime("{pattern}", {zone})'


def _translate_date_pattern(format_: str, line: int) -> str:
    """Translate a SendGrid date format into a CLDR pattern.

    Raises:
        ConvertError: it contains a token that SendGrid does not document.
    """
    pattern = ""
    for token in _DATE_TOKENS.findall(format_):
        if token in _CLDR:
            pattern += _CLDR[token]
        elif token[0].isalpha():
            raise ConvertError(f"`{token}` in a date's format is not translated", line)
        else:
            pattern += token.replace("'", "''")
    return pattern


def _zone_for_offset(offset: str, line: int) -> str:
    """A time zone with this constant offset from UTC.

    Raises:
        ConvertError: the offset is not in whole hours.
    """
    found = _OFFSET.match(offset)
    if found is None:
        raise ConvertError(f"`{offset}` is not an offset in whole hours; name a time zone instead", line)
    # These names use the sign of POSIX, which is reversed.
    hours = int(found[2])
    return f"Etc/GMT{'-' if found[1] == '+' else '+'}{hours}" if hours else "UTC"


def _translate_lookup_helper(arguments: tuple[Value, ...], scope: NameScope, line: int) -> str:
    match arguments:
        case (str() as path, str() as key):
            found = scope.find(path, line).or_default("default([])")
            return f"({found})[{_translate_operand(key, 'default', scope, line)}]"
    raise ConvertError("`lookup` takes a list or object, and a key", line)


def _reject_unknown_helper(name: str, _given: tuple[Value, ...], _scope: NameScope, line: int) -> str:
    message = f"`{name}` is not a helper that can be translated; have the caller send the finished value"
    raise ConvertError(message, line)


Helper = Callable[[tuple[Value, ...], NameScope, int], str]
_VALUES: dict[str, Helper] = {"insert": _translate_insert_helper, "lookup": _translate_lookup_helper}
"""Helpers that return a value of any type."""
_PRINTED: dict[str, Helper] = {
    "formatDate": _translate_format_date_helper,
    "length": _translate_length_helper,
}
