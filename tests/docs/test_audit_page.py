"""docs/reference/audit-log.md lists every action in the audit log."""

import re

import tidings
from docs.markdown import ROOT, table_rows

PAGE = ROOT / "docs" / "reference/audit-log.md"
RECORDING = ("gateway", "users", "templates", "inbox", "kit/audit")
ACTION = re.compile(r'"([a-z_]+\.(?:[a-z]+_)?[a-z]+(?:ed|wn))"')
"""Actions are named `<noun>.<past participle>`. No other strings in these services have this form."""


def test_audit_actions_are_documented() -> None:
    """The table lists all recorded actions, and no others."""
    sources = [
        path.read_text("utf-8")
        for service in RECORDING
        for path in (ROOT / "src" / tidings.__name__ / service).rglob("*.py")
    ]
    recorded = {action for source in sources for action in ACTION.findall(source)}
    assert {name for names in table_rows(PAGE) for name in names if "." in name} == recorded
