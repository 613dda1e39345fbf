"""Refuses a variable that a template would show with the wrong hour."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from tidings.contracts.secrets import VARIABLES, json_path
from tidings.kit.errors import invalid_field
from tidings.rendering.syntax.expressions import ITEM, VALUE, Path

_WITHOUT_OFFSET: Final = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?")


def check_offsets(variables: Mapping[str, Any], zoned: Sequence[Path]) -> None:
    """Check the times at the paths `zoned`, which a template converts to a time zone.

    Raises:
        Unprocessable: `time_without_offset`.
    """
    for path in zoned:
        for field in _find_naive_times(variables, path, (VARIABLES,)):
            message = (
                "This time has no UTC offset, so the template cannot convert it to its time zone. Add the "
                "offset, as in 2027-01-31T19:00:00+01:00"
            )
            raise invalid_field(json_path(field), message, code="time_without_offset")


def _find_naive_times(value: object, rest: Path, at: Path) -> Iterator[Path]:
    """Yield where the path `rest` leads to a time without an offset. `at` is the path of `value`."""
    if not rest:
        if isinstance(value, str) and _WITHOUT_OFFSET.fullmatch(value):
            yield at
    elif isinstance(value, list) and rest[0] == ITEM:
        for index, item in enumerate(value):
            yield from _find_naive_times(item, rest[1:], (*at, str(index)))
    elif isinstance(value, Mapping):
        for name in value if rest[0] == VALUE else rest[:1]:
            yield from _find_naive_times(value.get(name), rest[1:], (*at, name))
