"""Values as texts in form fields.

The name of a field is the JSONPath of its value, as in errors of the API, such as
`$.variables.items[0].price`. `…#rows` is the number of rows of a list, and `…#json` is typed as JSON.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Final

from tidings.console.layout.forms import whole_number
from tidings.console.variables.shapes import FieldKind, Shape

ROOT: Final = "$.variables"
ROWS: Final = "#rows"
JSON: Final = "#json"
MAX_ROWS: Final = 50
"""Longer lists are typed as JSON."""

YES, NO = "yes", "no"
_ROW = re.compile(r"(?P<list>.*)\[(?P<number>\d{1,3})\]")

Typed = Mapping[str, str]


def typed_of(shape: Shape, value: object, name: str = ROOT) -> Iterator[tuple[str, str]]:
    """The text to type for this value."""
    match shape.kind, value:
        case FieldKind.GROUP, dict() if name == ROOT or _fits_shape(shape, value):
            for key, member in shape.members.items():
                if key in value:
                    yield from typed_of(member, value[key], f"{name}.{key}")
            if others := {key: one for key, one in value.items() if key not in shape.members}:
                yield name + JSON, as_json(others)
        case FieldKind.LIST, list() if len(value) <= MAX_ROWS and shape.item is not None:
            yield name + ROWS, str(len(value))
            for number, one in enumerate(value):
                yield from typed_of(shape.item, one, f"{name}[{number}]")
        case _, None if shape.nullable or shape.secret:  # a deleted secret has to be typed again
            return
        case _:
            text = _format_scalar(shape, value)
            yield (name + JSON, as_json(value)) if text is None else (name, text)


def _fits_shape(shape: Shape, group: Mapping[str, object]) -> bool:
    """Whether form fields can show the value. An optional group without values becomes no group at all."""
    return group.keys() <= shape.members.keys() and (shape.required or bool(group))


def _format_scalar(shape: Shape, value: object) -> str | None:
    """The fields of one value; None if it can only be typed as JSON."""
    match shape.kind, value:
        case FieldKind.TRUTH, bool():
            return YES if value else NO
        case FieldKind.CHOICE, _ if value in shape.options:
            return as_json(value)
        case ((FieldKind.TEXT | FieldKind.DATE | FieldKind.NUMBER), str()) if value or shape.required:
            return value
        case ((FieldKind.TEXT | FieldKind.NUMBER), int() | float()) if not isinstance(value, bool):
            return as_json(value)
    return None


def rows_of(typed: Typed, name: str) -> int:
    """The number of rows in a list."""
    return min(whole_number(typed.get(name + ROWS, "")) or 0, MAX_ROWS)


def turned(typed: Typed, do: str) -> dict[str, str]:
    """The fields with a row more or less in a list, if such a button was pressed."""
    action, _, name = do.partition(" ")
    if action == "add":
        return with_row(typed, name)
    return without_row(typed, name) if action == "remove" else dict(typed)


def with_row(typed: Typed, name: str) -> dict[str, str]:
    """The fields with an empty row at the end of a list."""
    return {**typed, name + ROWS: str(rows_of(typed, name) + 1)}


def without_row(typed: Typed, row: str) -> dict[str, str]:
    """The fields without one row, named as `$.variables.items[0]`. The rows below it move up."""
    found = _ROW.fullmatch(row)
    if found is None or int(found["number"]) >= rows_of(typed, found["list"]):
        return dict(typed)
    name = found["list"]
    gone = int(found["number"])
    moved = dict[str, str]()
    for field, text in typed.items():
        inside = (
            re.match(r"\[(\d{1,3})\]", field.removeprefix(name)) if field.startswith(f"{name}[") else None
        )
        number = int(inside[1]) if inside else -1
        if inside and number > gone:
            moved[f"{name}[{number - 1}]{field.removeprefix(name)[inside.end() :]}"] = text
        elif number != gone:
            moved[field] = text
    return {**moved, name + ROWS: str(rows_of(typed, name) - 1)}


def as_json(value: object) -> str:
    """JSON that is easy to read and edit."""
    return json.dumps(value, ensure_ascii=False, indent=2 if isinstance(value, dict | list) else None)
