"""docs/reference/audit-actions.md lists every action in the audit log."""

import re

import tidings
from docs.audit_actions_page import NOTES, PAGE, audit_actions_page
from docs.markdown import ROOT
from tidings.console.audit.words import ACTIONS

RECORDING = ("gateway", "users", "templates", "inbox", "kit/audit")
ACTION = re.compile(r'"([a-z_]+\.(?:[a-z]+_)?[a-z]+(?:ed|wn))"')
"""Actions are named `<noun>.<past participle>`. No other strings in these services have this form."""


def test_every_audit_action_has_a_sentence() -> None:
    """The console and the page have a sentence for all recorded actions, and for no others."""
    sources = [
        path.read_text("utf-8")
        for service in RECORDING
        for path in (ROOT / "src" / tidings.__name__ / service).rglob("*.py")
    ]
    recorded = {action for source in sources for action in ACTION.findall(source)}
    of_earlier_releases = {"user.replaced"}
    assert recorded | of_earlier_releases == ACTIONS.keys()


def test_page_is_current() -> None:
    """The page is the one that `make reference` writes, and each note belongs to an action."""
    assert PAGE.read_text("utf-8") == audit_actions_page(), "make reference"
    assert NOTES.keys() <= ACTIONS.keys()
