"""One module owns the states of broadcasts."""

import ast
import re

from architecture.sources import PACKAGE, shown, sources

GATEWAY = PACKAGE / "gateway"
OWNER = shown(GATEWAY / "sending" / "broadcasts" / "states.py")
UPDATE = r"\bupdate\s+broadcasts\b(?:(?!\breturning\b)[^;])*"
SETS_STATE = rf"{UPDATE}(\bset|,)\s*status\s*=|\binsert\s+into\s+broadcasts\b"
LISTS_STATES = rf"{UPDATE}\bstatus\s+(not\s+)?in\s*\("


def texts_in(path):
    """The text of a migration, or the strings in a module."""
    text = path.read_text()
    if path.suffix == ".sql" or "broadcasts" not in text:
        return [text]
    return [
        "{}".join(part.value for part in getattr(node, "values", [node]) if isinstance(part, ast.Constant))
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.JoinedStr) or (isinstance(node, ast.Constant) and isinstance(node.value, str))
    ]


def files_with(pattern):
    paths = [*sources(PACKAGE), *GATEWAY.rglob("*.sql")]
    return {shown(path) for path in paths if any(re.search(pattern, text) for text in texts_in(path))}


def test_one_module_sets_the_state_of_broadcasts():
    """Other code applies a transition, so that the audit entry and the callback cannot be forgotten."""
    assert files_with(SETS_STATE) == {OWNER}


def test_updates_of_broadcasts_list_no_states():
    """An update uses a condition that `states.py` names, so that a new state is added in one place."""
    assert files_with(LISTS_STATES) <= {OWNER}
