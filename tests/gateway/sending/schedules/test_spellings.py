"""Recurrence rules in other spellings than the standard's."""

import pytest

from tidings.gateway.sending.schedules.rule import normalize_rule, parse_rule


@pytest.mark.parametrize(
    ("written", "rule"),
    [
        ("FREQ=WEEKLY;BYDAY=MO,TH", "FREQ=WEEKLY;BYDAY=MO,TH"),
        ("FREQ=WEEKLY;BYDAY=Monday", "FREQ=WEEKLY;BYDAY=MO"),
        ("freq=monthly; byday=2Tues, -1Fri;", "FREQ=MONTHLY;BYDAY=2TU,-1FR"),
        ("RRULE:FREQ=YEARLY;BYMONTH=January,sept;BYMONTHDAY=1", "FREQ=YEARLY;BYMONTH=1,9;BYMONTHDAY=1"),
        ("FREQ=WEEKLY;WKST=Sunday;UNTIL=2027-12-31", "FREQ=WEEKLY;WKST=SU;UNTIL=20271231"),
        ("FREQ=DAILY;UNTIL=2027-12-31T23:59Z", "FREQ=DAILY;UNTIL=20271231T235900Z"),
        ("FREQ=DAILY;UNTIL=2027-12-31 23:59:59", "FREQ=DAILY;UNTIL=20271231T235959"),
    ],
)
def test_equivalent_spellings(written: str, rule: str) -> None:
    """Full names, dates with hyphens, spaces and the prefix `RRULE:` are accepted."""
    assert normalize_rule(written) == rule
    parse_rule(rule)


@pytest.mark.parametrize(
    ("written", "words"),
    [
        ("every monday", "Parts look like FREQ=DAILY"),
        ("FREQ=WEEKLY;BYDAY=M", "use the days MO, TU"),
        ("FREQ=WEEKLY;BYDAY=Montag", "BYDAY=MONTAG: use the days MO, TU"),
        ("FREQ=MONTHLY;BYDAY=60MO", "BYDAY=60: use numbers from 1 to 53"),
        ("FREQ=YEARLY;BYMONTH=JU", "use numbers from 1 to 12"),
        ("FREQ=DAILY;UNTIL=31.12.2027", "write a time as 20271231"),
        ("", "Parts look like FREQ=DAILY"),
    ],
)
def test_ambiguous_rules(written: str, words: str) -> None:
    """An ambiguous or meaningless rule is rejected with a form that would work."""
    with pytest.raises(ValueError, match=words):
        parse_rule(normalize_rule(written))
