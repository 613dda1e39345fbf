"""Converts typed texts to values."""

import json
import re
from typing import Any

from msgspec import UNSET

from tidings.console.variables.shapes import FieldKind, Shape
from tidings.console.variables.typed import JSON, NO, ROOT, YES, Typed, as_json, rows_of
from tidings.contracts.secrets import HIDDEN

_NUMBER = re.compile(r"[+-]?(\d{1,300})?(\.\d{1,300})?([eE][+-]?\d{1,3})?")


def values_of(shape: Shape, typed: Typed) -> tuple[dict[str, Any], dict[str, str]]:
    """The typed variables, and errors by the name of the field."""
    faults = dict[str, str]()
    values = _read_value(shape, typed, ROOT, faults)
    others = _parse_json_field(typed, ROOT, faults) if ROOT + JSON in typed else {}
    if not isinstance(others, dict):
        if others is not UNSET:
            faults[ROOT] = 'Enter an object, such as {"name": "Ada"}'
        others = {}
    return {**others, **values}, faults


def _read_value(shape: Shape, typed: Typed, name: str, faults: dict[str, str]) -> Any:  # noqa: ANN401 - any JSON
    """The value of one field; UNSET if it is empty."""
    if name + JSON in typed and name != ROOT:
        return _parse_json_field(typed, name, faults)
    match shape.kind:
        case FieldKind.GROUP:
            found = {
                key: _read_value(member, typed, f"{name}.{key}", faults)
                for key, member in shape.members.items()
            }
            group = {key: one for key, one in found.items() if one is not UNSET}
            return group if group or shape.required else UNSET
        case FieldKind.LIST if shape.item is not None:
            rows = [
                _read_value(shape.item, typed, f"{name}[{row}]", faults)
                for row in range(rows_of(typed, name))
            ]
            return [one for one in rows if one is not UNSET] if rows or shape.required else UNSET
    text = typed.get(name, "")
    if not text and (shape.nullable or not shape.required):
        return None if shape.nullable and shape.required else UNSET
    return _parse_scalar(shape, text, name, faults)


def _parse_scalar(shape: Shape, text: str, name: str, faults: dict[str, str]) -> object:
    match shape.kind:
        case _ if shape.secret and text == HIDDEN:  # the value itself, whatever its type
            return text
        case FieldKind.NUMBER:
            if text and text != "." and (found := _NUMBER.fullmatch(text.strip())) and (found[1] or found[2]):
                return int(text) if not found[2] and not found[3] else float(text)
            faults[name] = "Enter a number, such as 12.5"
        case FieldKind.TRUTH if text in {YES, NO}:
            return text == YES
        case FieldKind.CHOICE if text in map(as_json, shape.options):
            return json.loads(text)
        case FieldKind.TRUTH | FieldKind.CHOICE:
            faults[name] = "Choose one"
        case FieldKind.TEXT | FieldKind.DATE if text or not shape.secret:
            return text
        case _:
            faults[name] = "This field is required"
    return UNSET


def _parse_json_field(typed: Typed, name: str, faults: dict[str, str]) -> Any:  # noqa: ANN401 - any JSON
    text = typed[name + JSON]
    if not text.strip():
        return UNSET
    try:
        return json.loads(text, parse_constant=_reject_json_constant)
    except json.JSONDecodeError as error:
        faults[name] = (
            f"This is not valid JSON at line {error.lineno}, column {error.colno}: {error.msg.lower()}"
        )
    except (ValueError, RecursionError) as error:
        faults[name] = f"This is not valid JSON: {error}"
    return UNSET


def _reject_json_constant(word: str) -> None:
    raise ValueError(f"{word} is not a number in JSON")
