"""Scopes and roles: the services only use scopes that exist, and the docs list them."""

import re
from pathlib import Path

import tidings
from docs.markdown import ROOT, table_rows
from tidings.contracts.scopes import RECIPIENT_SCOPE, ROLE_SCOPES, Role, Scope

SOURCE = Path(tidings.__file__).parent
KEYS = ROOT / "docs" / "access.md"
SERVICE_SCOPES = frozenset(
    {
        "api-keys:check",
        "attachments:read",
        "audiences:read",
        "deliveries:rehearse",
        "emails:domains",
        "emails:test",
        "erasures:read",
        "sends:claim",
        "inboxes:follow",
        RECIPIENT_SCOPE,
    }
)
"""Scopes of requests between Tidings services. API keys cannot have them."""


def scopes_asked_for() -> set[str]:
    asked = re.compile(r"""(?:requires|ScopeGuard)\(\s*["']([^"']+)["']""")
    return {scope for path in SOURCE.rglob("*.py") for scope in asked.findall(path.read_text("utf-8"))}


def test_all_used_scopes_exist() -> None:
    """Every scope that a route needs is in `Scope`. Otherwise no key could have it."""
    widening = {Scope.EVERYTHING, Scope.BROADCASTS_READ, Scope.CONTENT_READ}  # no route needs them
    assert scopes_asked_for() == ({*Scope} - widening) | SERVICE_SCOPES


def test_the_documents_list_scopes_and_roles() -> None:
    """docs/access.md lists every scope, with its roles."""
    documented = {
        name: set(Role) if cells[-1].strip() == "all" else set(re.findall(r"`(\w+)`", cells[-1]))
        for (name, *_), cells in table_rows(KEYS).items()
        if ":" in name or name == Scope.EVERYTHING
    }
    held = {
        scope: {role for role in Role if ROLE_SCOPES[role] & {scope, Scope.EVERYTHING}} for scope in Scope
    }
    assert documented == held


def test_every_role_includes_the_viewer() -> None:
    """Every role can read everything that a viewer can read."""
    for scopes in ROLE_SCOPES.values():
        assert scopes >= ROLE_SCOPES[Role.VIEWER] or Scope.EVERYTHING in scopes
