"""Warns of times in `variables` that a template would probably show with the wrong hour."""

import re
from collections.abc import Mapping
from typing import Any, Final

from tidings.contracts.secrets import json_path
from tidings.contracts.warnings import RequestWarning
from tidings.rendering.lint.source import ShownTimes
from tidings.rendering.syntax.expressions import Path

_DATE_AND_TIME: Final = r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?"
_WITHOUT_OFFSET: Final = re.compile(_DATE_AND_TIME)
_IN_UTC: Final = re.compile(rf"{_DATE_AND_TIME}(Z|\+00(:?00)?)|\d{{9,10}}(\.\d+)?")
"""Seconds since 1970 are shown in UTC too."""

_IS_SHIFTED: Final = (
    "This time has no UTC offset, so it counts as UTC, and the template shows it in another time zone. Add "
    "the offset, as in 2027-01-31T19:00:00+01:00"
)
_STAYS_IN_UTC: Final = (
    "The template shows this time in UTC, and does not name the zone. Give its filter a time zone, as in "
    '`datetime("d MMMM, HH:mm (zzzz)", "Europe/London")`, or `recipient_time_zone` for the zone of the user. '
    "If you want UTC, say so in the text"
)


def warn_of_misleading_times(variables: Mapping[str, Any], shown: ShownTimes) -> list[RequestWarning]:
    """A warning for each such variable. Times in lists are not checked."""
    checks = (
        (shown.zoned, _WITHOUT_OFFSET, "time_without_offset", _IS_SHIFTED),
        (shown.unzoned, _IN_UTC, "time_shown_in_utc", _STAYS_IN_UTC),
    )
    return [
        RequestWarning(code=code, field=json_path(["variables", *path]), message=message)
        for paths, pattern, code, message in checks
        for path in paths
        if isinstance(value := _value_at(variables, path), str | int | float)
        and pattern.fullmatch(str(value))
    ]


def _value_at(value: object, path: Path) -> object:
    for name in path:
        value = value.get(name) if isinstance(value, Mapping) else None
    return value
