"""The lists in docs/ are complete."""

import re
import tomllib
from collections.abc import Mapping
from fnmatch import fnmatch
from importlib.metadata import packages_distributions

from docs.markdown import ROOT, table_rows
from docs.problem_codes import problem_codes
from docs.settings_page import COMMAND, PAGE, settings_page
from tidings.contracts.codes import Reason, Status

ERRORS = ROOT / "docs" / "errors.md"
DEPENDENCIES = ROOT / "docs" / "design" / "foundations.md"
STATES = ROOT / "docs" / "states.md"


def test_settings() -> None:
    """docs/reference/settings.md is the same as the page that the settings classes generate."""
    assert PAGE.read_text("utf-8") == settings_page(), (
        f"docs/reference/settings.md is old; write it with: {COMMAND}"
    )


def test_settings_are_explained() -> None:
    """No setting lacks a description."""
    assert [names for names, (meaning, *_) in table_rows(PAGE).items() if not meaning] == []


def test_problem_codes() -> None:
    """docs/errors.md lists every problem code of the source with its statuses, and no others."""
    found = problem_codes()
    documented = {
        code: {int(status) for status in re.findall(r"\d+", statuses)}
        for (code, *_), (statuses, *_) in table_rows(ERRORS).items()
    }
    right = {code: _statuses(code, found) for code in documented}
    assert documented == right
    assert [pattern for pattern in found if not any(fnmatch(code, pattern) for code in documented)] == []


def test_dependencies() -> None:
    """docs/design/foundations.md gives a reason for every dependency, and for nothing else."""
    assert {
        name for names in table_rows(DEPENDENCIES, under="## Dependencies") for name in names
    } == _dependencies()


def test_dependencies_are_used() -> None:
    """The source imports every dependency or starts its server."""
    source = "\n".join(path.read_text("utf-8") for path in (ROOT / "src").rglob("*.py"))
    used = set(
        re.findall(r'^\s*(?:lazy )?(?:import|from) (\w+)|find_in_wheel\("(\w+)"', source, re.MULTILINE)
    )
    packages = packages_distributions()
    found = {name for modules in used for module in modules for name in packages.get(module, ())}
    assert _dependencies() - {name.lower().replace("_", "-") for name in found} == set()


def test_states() -> None:
    """docs/states.md lists every state and every reason."""
    page = STATES.read_text("utf-8")
    assert [word for word in (*Status, *Reason) if f"`{word}`" not in page] == []


def _dependencies() -> set[str]:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    return {re.split(r"[^\w.-]", requirement)[0] for requirement in project["dependencies"]}


def _statuses(code: str, found: Mapping[str, set[int]]) -> set[int] | None:
    """The statuses of a code in the source, by its full name or a pattern."""
    return found.get(code) or next(
        (statuses for pattern, statuses in found.items() if fnmatch(code, pattern)), None
    )
