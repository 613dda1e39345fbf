"""No text can block a service through a regular expression, because the time grows only with its length."""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from types import ModuleType

import pytest

import tidings
from architecture.worst_cases import worst_text

pytestmark = pytest.mark.long

SCANS = {"search", "sub", "subn", "split", "findall", "finditer"}
STRING = r"\"(?:\\.|[^\"\\])*+\""
"""Patterns with this part only search sources that compile, in which every tag and string is closed."""
METHODS = SCANS | {"match", "fullmatch"}


def test_patterns_take_linear_time():
    """Whatever text a service receives, no regular expression's time grows faster than the text."""
    slow = {
        f"{module}: {pattern.pattern!r:.100}": text
        for module, pattern, method in patterns()
        if STRING not in str(pattern.pattern) and (text := worst_text(pattern, method))
    }
    assert slow == {}, "each with the beginning of a text that takes too long"


@pytest.mark.parametrize(
    "slow",
    [r"\s+$", r"([a-z])[a-z]*@", r"x.*y", r"^http://[^/\s]+\S*$", r"a*a*b", r"(a+)+b", r"(?:a|a)*b"],
)
def test_slow_expressions_are_found(slow):
    """For quadratic, cubic and exponential ones, a text is found that proves it."""
    assert worst_text(re.compile(slow), "search")


def patterns() -> list[tuple[str, re.Pattern, str]]:
    """All regular expressions in the source, with their modules and the methods that use them."""
    found = {}
    for info in walk_packages(tidings.__path__, "tidings."):
        if not info.name.endswith("__main__"):
            for pattern, method in _patterns_in(import_module(info.name)):
                way = "search" if method in SCANS else method
                found[pattern, way] = (info.name, pattern, way)
    return list(found.values())


def _patterns_in(module: ModuleType) -> Iterator[tuple[re.Pattern, str]]:
    tree = ast.parse(Path(module.__file__).read_text("utf-8"))
    used = defaultdict(set)
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Attribute(value=ast.Name(id="re"), attr=method), args=[first, *_]):
                if method in METHODS and isinstance(first, ast.Constant):
                    yield re.compile(first.value), method
            case ast.Attribute(value=ast.Name(id=name), attr=method):
                used[name].add(method)
            case ast.keyword(arg="pattern", value=value):
                text = getattr(module, value.id, None) if isinstance(value, ast.Name) else value
                if isinstance(text := getattr(text, "value", text), str):
                    yield re.compile(text), "search"  # as in msgspec
    for name, value in vars(module).items():
        for pattern in _compiled_in(value):
            for method in used[name] & METHODS or {"search"}:
                yield pattern, method


def _compiled_in(value: object) -> Iterator[re.Pattern]:
    """The expression, or all expressions in a table."""
    if isinstance(value, re.Pattern):
        yield value
    elif isinstance(value, tuple | list):
        for one in value:
            yield from _compiled_in(one)
