"""How the console writes and draws results."""

from datetime import UTC, datetime, timedelta

import pytest

from tidings.console.layout.measures import COMPLAINED, DELIVERED
from tidings.console.results.trends import trend_of
from tidings.contracts.results import COMPLAINT_LIMITS, ResultCounts, ResultPeriod, Results, ResultShares
from tidings.contracts.statistics import Interval
from tidings.kit.formats.wall_clock import zone_named

TUESDAY_IN_INDIA = datetime(2026, 3, 30, 18, tzinfo=UTC)
"""The hour in which that day begins."""


def day_with(count, share):
    return {
        "since": TUESDAY_IN_INDIA,
        "until": TUESDAY_IN_INDIA + timedelta(days=1),
        "counts": ResultCounts(complained=count),
        "shares": ResultShares(complained=share),
    }


@pytest.mark.parametrize(
    ("count", "share", "value", "tone"),
    [
        (0, 0.0, "0.00%", ""),
        (9, 0.0002, "0.02%", ""),
        (9, 0.001, "0.10%", "late"),
        (9, 0.003, "0.30%", "bad"),
        (1, 0.5, "50.00%", "late"),
    ],
)
def test_spam_reports_stand_out_from_their_limits(count, share, value, tone):
    """Shares below the limit are not rounded up to it, and a single report is never red."""
    reading = COMPLAINED.read(ResultPeriod(**day_with(count, share)), COMPLAINT_LIMITS)
    assert (reading.value, reading.tone) == (value, tone)


def test_chart_of_spam_reports_always_shows_both_limits():
    """The scale includes the limits, and days are those of the reader."""
    day = day_with(2, 0.0002)
    results = Results(**day, complaint_limits=COMPLAINT_LIMITS, periods=[ResultPeriod(**day)])
    chart = trend_of(results, [COMPLAINED], Interval.DAY, zone_named("Asia/Kolkata"))
    assert [(one.words, one.at) for one in chart.limits] == [("0.1%", 75), ("0.3%", 25)]
    assert [bar.words for bar in chart.bars] == ["Tue 31 Mar: Spam reports 0.02% (2)"]


def test_no_receipts_are_not_shown_as_no_deliveries():
    """Emails without any receipt have a dash instead of 0%."""
    day = day_with(0, 0.0) | {"counts": ResultCounts(sent=9), "shares": ResultShares(delivered=0)}
    assert DELIVERED.read(ResultPeriod(**day), COMPLAINT_LIMITS).value == "\N{EN DASH}"
