"""Replaces variables that the engine would misunderstand: nulls, and objects with fields named like methods.

The engine prints null as nothing or as "None", and does not apply defaults to it. So sources that are
rendered with nulls get their own defaults. If they may have printed a null, they are rendered a second
time with markers instead of nulls. A marker in the result shows which variable has left an empty space.
The text always comes from the first time, because the engine sorts and groups markers differently.

If `order` has no field `items`, the engine finds the method: `order.items` would be true, and printed as
Python shows it. Calls of methods, such as `order.items()`, still work.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import quote

from tidings.rendering.syntax.tags import EXPANDED_FIRST_NAME, STRING, TAGS, tag_contents

DEFAULT = "default_for_null"
"""The filter that replaces `default`."""

MAX_DEPTH = 255
"""Maximum nesting of lists and objects in which nulls are searched."""

METHODS = frozenset(name for name in dir(dict) if not name.startswith("_"))
_MEMBER = re.compile(rf"\.(?:{'|'.join(sorted(METHODS))})\b(?!\s*+\()")

# Noncharacters (Unicode, section 23.7), which no filter changes and no text contains.
_BEGIN = "\ufdd0"
_END = "\ufdd1"
_BEGIN_IN_URL = quote(_BEGIN)
_MARK = re.compile(f"(?:{_BEGIN}|{_BEGIN_IN_URL})(\\d{{1,9}})(?:{_END}|{quote(_END)})")

_DEFAULTS = re.compile(rf"{STRING}|(\|\s*)(?:default|d)\b(?!\s*\(\s*none\s*\))", re.DOTALL | re.IGNORECASE)
_LETTER = r"[\w\x80-\U0010ffff]"  # `\w` lacks the combining marks of scripts such as Devanagari
_NAME_WITH_FIELD = re.compile(rf"({_LETTER}+)(?:\.((?!\d){_LETTER}+))?")
_PASSING = re.compile(
    rf"[-+]?(?:{STRING}|[\s(,]|\)(?!\s*+\()|\{{\}}|is defined\b"
    r"|\|default\(|\|text\b(?!\s*+\()"
    r"|(?:and|or|not|if|elif|else)\b|(?!(?:is|in|set|with)\b)\.?\w++(?!\s*+\())*+[-+]?",
    re.DOTALL,
)
"""A tag that only tests values, gives them a default, or prints them. It cannot turn a null into a text."""

ReadVariables = dict[str, set[str] | None]
"""Names of variables, each with the fields that a source reads; None means all."""


class Null:
    """Stands in for null, to detect where it is printed: it is false and empty, and prints as a marker.

    `null_path` names its variable.
    """

    __slots__ = ("_number", "null_path")

    def __init__(self, number: int, path: str | None = None) -> None:
        self._number = number
        self.null_path = path

    def __bool__(self) -> bool:
        return False

    def __iter__(self) -> Iterator[Any]:
        return iter(())

    def __str__(self) -> str:
        return f"{_BEGIN}{self._number}{_END}"


NO_DEFAULT = Null(0)


class NullError(ValueError):
    """A null is printed, or has no result in a calculation."""

    def __init__(self, null: Null) -> None:
        self.path = null.null_path
        named = f"`{self.path}` is null. Give it a value, or a `default` in the template"
        super().__init__(named if self.path else "a variable and its default have no value")


class NullTracker:
    """Replaces nulls in variables with markers, and traces a printed one to its path, such as `user.name`."""

    def __init__(self, variables: Mapping[str, Any]) -> None:
        self._found = [NO_DEFAULT]
        self._variables = variables
        self._marked = self._marked_fields(variables, "", 0)

    def __bool__(self) -> bool:
        return bool(self._marked)

    def marked_variables(self, watched: ReadVariables) -> dict[str, Any]:
        """Return the variables in which a template may read a null, with a `Null` marker for each null.

        `watched` names the variables and fields that the template reads.
        """
        return {
            name: marked
            for name, marked in self._marked.items()
            if name in watched and _has_null_in_fields(marked, self._variables[name], watched[name])
        }

    def find_printed_null(self, text: str) -> Null | None:
        """The first null whose marker appears in a rendered text."""
        found = (_BEGIN in text or _BEGIN_IN_URL in text) and _MARK.search(text)  # the pattern is slow
        return self._found[int(found[1])] if found and int(found[1]) < len(self._found) else None

    def _marked_fields(self, fields: Mapping[str, Any], prefix: str, depth: int) -> dict[str, Any]:
        """The fields that contain nulls, with a `Null` marker instead of each null."""
        return {
            name: marked
            for name, value in fields.items()
            if type(value) is not str
            and (marked := self._mark_nulls(value, f"{prefix}{name}", depth)) is not value
        }

    def _mark_nulls(self, value: Any, path: str, depth: int) -> Any:  # noqa: ANN401 - what JSON holds
        """Replace each null in a value with a `Null` marker, recursively."""
        if value is None:
            self._found.append(Null(len(self._found), path))
            return self._found[-1]
        if depth == MAX_DEPTH or not isinstance(value, (dict, list)):
            return value
        if isinstance(value, dict):
            marks = self._marked_fields(value, f"{path}.", depth + 1)
            return type(value)({**value, **marks}) if marks else value
        items = [self._mark_nulls(item, f"{path}[{number}]", depth + 1) for number, item in enumerate(value)]
        return items if any(new is not old for new, old in zip(items, value, strict=True)) else value


def has_truncated_marker(marked: str, text: str) -> bool:
    """Whether a template prints a part of a null, as `x|upper|first` prints the "N" of "None".

    `text` is the normal output. `marked` was rendered with markers for nulls, and then contains a piece of a
    marker.
    """
    return any(sign in marked and sign not in text for sign in (_BEGIN, _END))


def _has_null_in_fields(marked: object, value: object, fields: set[str] | None) -> bool:
    """Whether one of the `fields` that a template reads contains a null. None means all fields."""
    if fields is None or not isinstance(marked, dict) or not isinstance(value, dict):
        return True
    return any(marked[field] is not value[field] for field in fields if field in value)


def find_nulls(variables: Mapping[str, Any], encoded: bytes) -> NullTracker | None:
    """Return a tracker for the nulls in template variables; None if they contain no null.

    `encoded` is the same variables as JSON. If it lacks the text `null`, the slower search is skipped.
    """
    return (NullTracker(variables) or None) if b"null" in encoded else None


def with_null_defaults(source: str) -> str:
    """Rewrite a template's `default` filters, so that they also replace null."""

    def replace_default(found: re.Match[str]) -> str:
        return f"{found[1]}{DEFAULT}" if found[1] else found[0]

    return TAGS.sub(
        lambda tag: tag[0] if tag[0].startswith("{#") else _DEFAULTS.sub(replace_default, tag[0]), source
    )


def find_read_variables(sources: Sequence[str]) -> ReadVariables:
    """Find the variables and fields that template sources may read.

    Only nulls in these need the extra rendering that detects printed nulls. The result may contain too many
    names, because every word inside `{{ }}` or `{% %}` is taken for a variable.
    """
    return _find_names(code for source in sources for _, code in tag_contents(source))


def find_changed_variables(sources: Sequence[str]) -> ReadVariables:
    """Like `find_read_variables`, but only in the tags that can turn a null into something else."""
    codes = (code for source in sources for _, code in tag_contents(source))
    return _find_names(
        code.replace(EXPANDED_FIRST_NAME, "") for code in codes if not _PASSING.fullmatch(code)
    )


def _find_names(codes: Iterable[str]) -> ReadVariables:
    watched: ReadVariables = {}
    for code in codes:
        for name, field in _NAME_WITH_FIELD.findall(code):
            if not field or field in METHODS:
                watched[name] = None
            elif (fields := watched.setdefault(name, set())) is not None:
                fields.add(field)
    return watched


class Members(dict[str, Any]):
    """A dict for which a template's `order.items` is undefined, not the method, if the key is missing."""

    __slots__ = ("_missed",)

    def __missing__(self, key: str) -> Any:  # noqa: ANN401 - what JSON holds
        self._missed = key
        raise KeyError(key)

    def __getattribute__(self, name: str) -> Any:  # noqa: ANN401 - an attribute may be anything
        # The engine looks for the attribute immediately after the field.
        if name in METHODS and getattr(self, "_missed", None) == name:
            self._missed = ""
            raise AttributeError(name)
        return super().__getattribute__(name)


def reads_method_names(source: str) -> bool:
    """Whether a template reads a field that is named like a dict method, such as `order.items`."""
    return any(_MEMBER.search(code) for _, code in tag_contents(source))


def hide_dict_methods(variables: Mapping[str, Any]) -> dict[str, Any]:
    """Wrap every object in the variables, so that a missing field such as `items` is not read as a method."""
    return {name: _wrap_dicts(value, 0) for name, value in variables.items()}


def _wrap_dicts(value: Any, depth: int) -> Any:  # noqa: ANN401 - what JSON holds
    """Convert every dict in a value to `Members`, recursively."""
    if depth == MAX_DEPTH:
        return value
    if isinstance(value, dict):
        return Members((key, _wrap_dicts(item, depth + 1)) for key, item in value.items())
    if isinstance(value, list):
        return [_wrap_dicts(item, depth + 1) for item in value]
    return value
