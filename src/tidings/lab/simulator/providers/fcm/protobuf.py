"""Checks JSON against a protocol buffer, with the same errors as Google's API front end.

Field names can be in snake_case and camelCase, and null counts as missing
(https://protobuf.dev/programming-guides/json/).
"""

import json
import re
from collections.abc import Callable, Iterator

from tidings.lab.simulator.providers.fcm.errors import FieldViolation

Check = Callable[[str, object], Iterator[FieldViolation]]

_DURATION = re.compile(r"-?\d{1,12}(\.\d{1,9})?s")
_TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)")
_CAPITAL = re.compile(r"(?<!^)([A-Z])")


def snake_case(name: str) -> str:
    """`collapseKey` and `collapse_key` are the same field."""
    return _CAPITAL.sub(r"_\1", name).lower()


def _of_type(python_type: type, kind: str) -> Check:
    def check(path: str, value: object) -> Iterator[FieldViolation]:
        if not isinstance(value, python_type):
            yield _build_type_violation(path, kind, value)

    return check


string = _of_type(str, "TYPE_STRING")
boolean = _of_type(bool, "TYPE_BOOL")
struct = _of_type(dict, "type.googleapis.com/google.protobuf.Struct")


def integer(path: str, value: object) -> Iterator[FieldViolation]:
    """A 32-bit integer, which may be a string in JSON."""
    if isinstance(value, bool) or not re.fullmatch(r"-?\d{1,10}", str(value)):
        yield _build_type_violation(path, "TYPE_INT32", value)


def number(path: str, value: object) -> Iterator[FieldViolation]:
    if isinstance(value, bool) or not isinstance(value, int | float):
        yield _build_type_violation(path, "TYPE_FLOAT", value)


def duration(path: str, value: object) -> Iterator[FieldViolation]:
    """Seconds with the unit: `"3.5s"`."""
    if not isinstance(value, str) or not _DURATION.fullmatch(value):
        text = "Illegal duration format; duration must end with 's'"
        yield _build_format_violation(path, "type.googleapis.com/google.protobuf.Duration", text)


def timestamp(path: str, value: object) -> Iterator[FieldViolation]:
    """RFC 3339, with a time zone."""
    if not isinstance(value, str) or not _TIMESTAMP.fullmatch(value):
        text = "Illegal timestamp format; timestamps must end with 'Z' or have a valid timezone offset."
        yield _build_format_violation(path, "type.googleapis.com/google.protobuf.Timestamp", text)


def strings(path: str, value: object) -> Iterator[FieldViolation]:
    """An object whose values are strings. In its errors, Google numbers the entries of a map."""
    if not isinstance(value, dict):
        yield _build_type_violation(path, "Map", value)
        return
    for index, entry in enumerate(value.values()):
        yield from string(f"{path}[{index}].value", entry)


def enum(type_name: str, *names: str) -> Check:
    """One of the names, in any case: FCM's own examples contain `"priority": "high"`."""

    def check(path: str, value: object) -> Iterator[FieldViolation]:
        if not isinstance(value, str) or value.upper() not in names:
            yield _build_type_violation(
                path, f"type.googleapis.com/google.firebase.fcm.v1.{type_name}", value
            )

    return check


def repeated(item: Check) -> Check:
    def check(path: str, value: object) -> Iterator[FieldViolation]:
        if not isinstance(value, list):
            yield _build_type_violation(path, "repeated", value)
            return
        for index, entry in enumerate(value):
            yield from item(f"{path}[{index}]", entry)

    return check


def message(type_name: str, /, **fields: Check) -> Check:
    """An object with only these fields."""

    def check(path: str, value: object) -> Iterator[FieldViolation]:
        if not isinstance(value, dict):
            yield _build_type_violation(
                path, f"type.googleapis.com/google.firebase.fcm.v1.{type_name}", value
            )
            return
        for name, entry in value.items():
            known = fields.get(snake_case(name))
            if known is None:
                place = f" at '{path}'" if path else ""
                yield FieldViolation(
                    path, f'Invalid JSON payload received. Unknown name "{name}"{place}: Cannot find field.'
                )
            elif entry is not None:
                yield from known(f"{path}.{snake_case(name)}" if path else snake_case(name), entry)

    return check


def _build_type_violation(path: str, kind: str, value: object) -> FieldViolation:
    return FieldViolation(path, f"Invalid value at '{path}' ({kind}), {json.dumps(value)}")


def _build_format_violation(path: str, kind: str, text: str) -> FieldViolation:
    field = path.rpartition(".")[2]
    return FieldViolation(path, f"Invalid value at '{path}' ({kind}), Field '{field}', {text}")
