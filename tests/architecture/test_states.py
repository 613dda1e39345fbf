"""One module owns the states of notifications, so no change can forget a timeline, fallback or callback."""

import re

import pytest

from architecture.sources import PACKAGE, sources

NOTIFICATIONS = PACKAGE / "gateway" / "notifications"
SETS_STATUS = re.compile(
    r"\bupdate\s+(?:only\s+)?(?:gateway\.)?notifications\b(?:(?!\"\"\").)*?"
    r"\bset\s(?:(?!\"\"\"|\bwhere\b).)*?(?<![\w.])(?<!when )status\b\s*[=,)]",
    re.DOTALL | re.IGNORECASE,
)
ADDS_EVENTS = re.compile(r"\binsert\s+into\s+(?:gateway\.)?events\b", re.IGNORECASE)
SAYS_UNTOUCHED = re.compile(
    r"(?:and|where)\s+(?:\w+\.)?(?:dispatch_at = (?:\w+\.)?send_at|send_at = \S*dispatch_at)"
)


@pytest.mark.parametrize(
    ("statement", "owner"),
    [(SETS_STATUS, "states.py"), (ADDS_EVENTS, "timeline.py"), (SAYS_UNTOUCHED, "states.py")],
    ids=["state", "timeline", "untouched"],
)
def test_only_the_owner_has_the_statement(statement, owner):
    """Other code calls a verb of `notifications/states.py`, or uses its `UNTOUCHED` and `HELD`."""
    found = [path for path in sources(PACKAGE) if statement.search(path.read_text())]
    assert found == [NOTIFICATIONS / owner]


@pytest.mark.parametrize(
    ("statement", "sets_status"),
    [
        ("update notifications set status = 'cancelled'", True),
        ("update notifications n\nset updated_at = $1,\n    status = $2 where id = $3", True),
        ("UPDATE notifications SET (status, reason) = ($1, $2)", True),
        ("update notifications set send_at = $1 where status = 'scheduled'", False),
        ("update broadcasts set status = 'paused'", False),
    ],
)
def test_changes_of_state_are_recognised(statement, sets_status):
    """The search finds the status at any place of an update, but not in its conditions."""
    assert bool(SETS_STATUS.search(statement)) is sets_status
