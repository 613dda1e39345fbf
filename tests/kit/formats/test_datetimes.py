"""Times in texts."""

from datetime import UTC, datetime, timedelta, timezone

import pytest

from tidings.kit.formats.datetimes import format_time


@pytest.mark.parametrize(
    "moment",
    [
        datetime(2026, 2, 1, 6, 0, 0, tzinfo=UTC),
        datetime(2026, 2, 1, 6, 0, 0, 987_654, tzinfo=UTC),
        datetime(2026, 2, 1, 7, 0, 0, tzinfo=timezone(timedelta(hours=1))),
    ],
)
def test_format_of_times_in_texts(moment: datetime) -> None:
    """Whatever its zone and precision, a time has the format of the API, to the second."""
    assert format_time(moment) == "2026-02-01T06:00:00Z"
