"""Warns of times without a UTC offset that a template would shift into another time zone."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from tidings.contracts.secrets import json_path
from tidings.contracts.warnings import RequestWarning
from tidings.rendering.syntax.expressions import Path

_WITHOUT_OFFSET: Final = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?")
_MESSAGE: Final = (
    "This time has no UTC offset, so it counts as UTC, and the template shows it in another time zone. Add "
    "the offset, as in 2027-01-31T19:00:00+01:00"
)


def warn_of_naive_times(variables: Mapping[str, Any], zoned_times: Sequence[Path]) -> list[RequestWarning]:
    """A warning for each such variable among `zoned_times`. Times in lists are not checked."""
    return [
        RequestWarning(code="time_without_offset", field=json_path(["variables", *path]), message=_MESSAGE)
        for path in zoned_times
        if isinstance(value := _value_at(variables, path), str) and _WITHOUT_OFFSET.fullmatch(value)
    ]


def _value_at(value: object, path: Path) -> object:
    for name in path:
        value = value.get(name) if isinstance(value, Mapping) else None
    return value
