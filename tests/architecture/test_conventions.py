"""House rules that no linter checks."""

import ast
import importlib
import re
import typing
from collections.abc import Iterator
from itertools import accumulate

import msgspec
import pytest

from architecture.sources import PACKAGE, ROOT, SERVICES, functions, shown, sources
from tidings.kit.settings import Settings

TESTS = ROOT / "tests"
EVERYTHING = sources(PACKAGE, TESTS)
# Written in two halves, so that the search does not find this file.
UNFINISHED = re.compile(r"\b(TO" r"DO|FIX" r"ME|XX" r"X|HA" r"CK)\b")
MOCKS = re.compile(r"unittest\.mo" r"ck|\bMagicMo" r"ck\b|monkeypatch\.(set|del)attr|\bmocke" r"r\b")
SUPPRESSION = re.compile(r"# (noqa|type: ignore)")
WITH_CODE_AND_REASON = re.compile(
    r"# (noqa: [A-Z]+\d+(, ?[A-Z]+\d+)* - |type: ignore\[[a-z-]+(, ?[a-z-]+)*\] +# )\S"
)


def lines_with(pattern: re.Pattern[str]) -> list[str]:
    return [
        f"{shown(path)}:{number}: {line.strip()}"
        for path in EVERYTHING
        for number, line in enumerate(path.read_text().splitlines(), start=1)
        if pattern.search(line)
    ]


def test_tests_have_a_docstring() -> None:
    """Each test has a docstring of one line that states the behaviour."""
    silent = []
    for path in sources(TESTS):
        for node in functions(path):
            first = node.body[0]
            documented = isinstance(first, ast.Expr) and first.lineno == first.end_lineno
            if node.name.startswith("test_") and not documented:
                silent.append(f"{shown(path)}:{node.lineno}: {node.name}")
    assert silent == []


def test_own_code_is_never_mocked() -> None:
    """Tests run the code as it is deployed, against real servers."""
    assert lines_with(MOCKS) == []


def test_source_has_no_unfinished_remarks() -> None:
    """Unfinished work belongs in an issue, not in a remark in the source."""
    assert lines_with(UNFINISHED) == []


def test_suppressed_warnings_have_a_reason() -> None:
    """A check is turned off for one line, by its code, and the line says why."""
    unexplained = [line for line in lines_with(SUPPRESSION) if not WITH_CODE_AND_REASON.search(line)]
    assert unexplained == []


def test_locking_subselects_run_once() -> None:
    """They are in `any(array(…))`, because PostgreSQL may run one after `in` for each row."""
    repeated = [
        f"{shown(path)}: {chosen[:60]}"
        for path in sources(PACKAGE)
        for chosen in behind_in(path.read_text().lower())
        if "for update" in chosen
    ]
    assert repeated == []


def behind_in(text: str) -> Iterator[str]:
    """The text in the parentheses of each `in (select …)`."""
    for found in re.finditer(r"\bin\s*\(\s*select\b", text):
        start = text.index("(", found.start())
        ends = accumulate({"(": 1, ")": -1}.get(letter, 0) for letter in text[start:])
        yield text[start : start + next(place for place, depth in enumerate(ends) if not depth)]


@pytest.mark.parametrize("service", SERVICES)
def test_settings_have_a_description_and_example(service: str) -> None:
    """The error for a missing variable shows both."""
    module = importlib.import_module(f"tidings.{service.replace('/', '.')}.settings")
    kinds = [kind for kind in vars(module).values() if isinstance(kind, type) and issubclass(kind, Settings)]
    assert kinds
    silent = {
        f"{kind.__name__}.{name}"
        for kind in kinds
        for name, hint in typing.get_type_hints(kind, include_extras=True).items()
        for meta in [meta_of(hint)]
        if name in kind.__struct_fields__ and (meta is None or not (meta.description and meta.examples))
    }
    assert silent == set()


def meta_of(hint: object) -> msgspec.Meta | None:
    """The `Meta` of a setting; for an optional setting, that of its value."""
    parts = [part for member in (hint, *typing.get_args(hint)) for part in typing.get_args(member)]
    return next((part for part in parts if isinstance(part, msgspec.Meta)), None)
