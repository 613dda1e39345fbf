"""Hints for invalid values: the values of an enum, how to write a time, where a misplaced field belongs."""

import re
from collections.abc import Iterator

from msgspec import inspect

_MISPLACED = re.compile(r"Object contains unknown field `(.+)`", re.DOTALL)
_REFUSED = re.compile(r"Invalid enum value ('.*'|\d+)")
_NO_TIME = re.compile(r"Invalid RFC3339 encoded datetime|Expected `datetime` with.*")
_LOCAL = "This is not a local time such as `2027-01-31T09:00:00`, without an offset"
MOMENT = "This is not a time with an offset, such as `2027-01-31T09:00:00Z`"
_BASE64 = "This is not base64, such as `JVBERi0xLjc=`"
_FROM = "Leave out `{}` to send from `TIDINGS_EMAIL_SENDER`, or give another address in `email.from`"
_FOLLOWERS = "This request has one recipient, and cannot send to followers. Name a user in `to`"
DEEPEST_HINT = 3
"""How many levels of objects are searched for a misplaced field."""
_STEP = re.compile(r"\w+|\[(?:\d+|\.\.\.)\]")


def add_validation_hint(message: str, kind: object, path: str) -> str:
    """Rewrite a validation error of msgspec with a hint, such as the allowed values.

    `path`, such as `also[0]`, leads to the invalid value within the type `kind`.

    Messages for which there is no hint are returned unchanged.
    """
    if message == "Invalid base64 encoded string":
        return _BASE64
    if _NO_TIME.fullmatch(message):
        # Msgspec names a standard that requires an offset, even for fields that must not have one.
        local = any(
            isinstance(one, inspect.DateTimeType) and one.tz is False for one in _types_at_path(kind, path)
        )
        return _LOCAL if local else MOMENT
    if misplaced := _MISPLACED.fullmatch(message):
        if (path.rpartition(".")[2], misplaced[1]) == ("to", "followers"):
            return _FOLLOWERS
        return _explain_unknown_field(kind, misplaced[1]) or message
    refused = _REFUSED.fullmatch(message)
    values = _allowed_values_at(kind, path) if refused else ()
    if refused is None or not values:
        return message
    return f"{refused[1]} is not one of {', '.join(f'`{value}`' for value in values)}"


def _explain_unknown_field(kind: object, name: str) -> str | None:
    if name in {"from", "from_email"} and _paths_with_field(kind, "from_name"):  # the request sends emails
        return _FROM.format(name)
    paths = " or ".join(f"`{parent}`" for parent in _paths_with_field(kind, name))
    return f"`{name}` belongs in {paths}" if paths else None


def _paths_with_field(kind: object, name: str) -> list[str]:
    """Find where a misplaced field `name` belongs in the request type `kind`, for a hint in the error.

    Returns the paths of the least deeply nested objects that have the field, such as `content.email`.
    """
    level = [("", one) for one in _flatten_union(inspect.type_info(kind))]
    for _ in range(DEEPEST_HINT):
        level = [
            (f"{path}.{field.encode_name}".removeprefix("."), inner)
            for path, one in level
            if isinstance(one, inspect.StructType)
            for field in one.fields
            for inner in _flatten_union(field.type)
        ]
        found = [
            path
            for path, one in level
            if isinstance(one, inspect.StructType) and any(name == field.encode_name for field in one.fields)
        ]
        if found:
            return found
    return []


def _allowed_values_at(kind: object, path: str) -> tuple[str, ...]:
    return tuple(
        dict.fromkeys(str(value) for one in _types_at_path(kind, path) for value in _enum_values(one))
    )


def _types_at_path(kind: object, path: str) -> list[inspect.Type]:
    found = list(_flatten_union(inspect.type_info(kind)))
    for step in _STEP.findall(path):
        found = [inner for one in found for inner in _child_types(one, step)]
    return found


def _flatten_union(kind: inspect.Type) -> Iterator[inspect.Type]:
    match kind:
        case inspect.Metadata():
            yield from _flatten_union(kind.type)
        case inspect.UnionType():
            for one in kind.types:
                yield from _flatten_union(one)
        case _:
            yield kind


def _child_types(kind: inspect.Type, step: str) -> Iterator[inspect.Type]:
    match kind:
        case inspect.StructType():
            for field in kind.fields:
                if field.encode_name == step:
                    yield from _flatten_union(field.type)
        case inspect.CollectionType():
            yield from _flatten_union(kind.item_type)
        case inspect.DictType():
            yield from _flatten_union(kind.value_type)


def _enum_values(kind: inspect.Type) -> Iterator[object]:
    match kind:
        case inspect.EnumType():
            yield from (member.value for member in kind.cls)
        case inspect.LiteralType():
            yield from kind.values
        # a repeated query parameter: the message does not say which value is invalid
        case inspect.CollectionType():
            for one in _flatten_union(kind.item_type):
                yield from _enum_values(one)
