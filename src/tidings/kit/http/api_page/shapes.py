"""Explains a JSON Schema to people who have to write a matching value."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from tidings.kit.http.patterns import LINE_END, WORDS

Schema = Mapping[str, Any]

LONGEST_ENUM = 8
"""The values of longer enums are only listed in the description of the type."""


@dataclass(frozen=True, slots=True)
class Part:
    """A piece of a type's name on the API reference page. With an `anchor`, it links to a definition."""

    text: str
    anchor: str | None = None


def anchor_of(name: str) -> str:
    """The anchor of a named type on the page."""
    return f"type-{name}"


def describe_type(schema: Schema) -> list[Part]:
    match schema:
        case {"$ref": str(ref)}:
            name = ref.rpartition("/")[2]
            parts = [Part(name, anchor_of(name))]
        case {"oneOf": [*options]} | {"anyOf": [*options]} | {"allOf": [*options]}:
            parts = _join_alternatives([describe_type(option) for option in options])
        case {"type": "array", "items": dict(items)}:
            parts = [Part("list of "), *describe_type(items)]
        case {"type": "object", "additionalProperties": dict(values)} if values:
            parts = [Part("object of "), *describe_type(values)]
        case _:
            parts = [Part(_describe_simple_type(schema))]
    return parts


def _describe_simple_type(schema: Schema) -> str:
    match schema:
        case {"const": value}:
            return json.dumps(value)
        case {"enum": [*values]} if len(values) <= LONGEST_ENUM:
            return " | ".join(json.dumps(value) for value in values)
        case {"format": str(kind)} | {"type": str(kind)}:
            return kind
    return "anything"


def without_null(schema: Schema) -> Schema:
    """Remove null from a JSON Schema's alternatives, for places where it is impossible, such as a query."""
    match schema:
        case {"oneOf": [*options], **rest}:
            return {**rest, "oneOf": [option for option in options if option != {"type": "null"}]}
    return schema


def limits_of(schema: Schema) -> list[str]:
    """Describe a JSON Schema's length, range, pattern and default in words, with one phrase for each."""
    phrases = [
        _describe_range(schema.get("minLength"), schema.get("maxLength"), "character"),
        _describe_range(schema.get("minItems"), schema.get("maxItems"), "item"),
        _describe_range(schema.get("minimum"), schema.get("maximum"), ""),
        _describe_pattern(schema["pattern"]) if "pattern" in schema else None,
        f"default {json.dumps(schema['default'])}" if schema.get("default") is not None else None,
    ]
    return [phrase for phrase in phrases if phrase]


def _describe_pattern(expression: str) -> str:
    words = WORDS.get(expression) or WORDS.get(expression.removesuffix("$") + LINE_END)
    return f"text {words}" if words else f"matches {expression}"


def _join_alternatives(options: Sequence[Sequence[Part]]) -> list[Part]:
    parts: list[Part] = []
    for option in options:
        parts += [Part(" or "), *option] if parts else option
    return parts


def _describe_range(least: float | None, most: float | None, of_what: str) -> str | None:
    match least, most:
        case None, None:
            return None
        case _, None:
            words = f"at least {least:,.15g}"
        case None, _:
            words = f"at most {most:,.15g}"
        case _:
            words = f"{least:,.15g} to {most:,.15g}" if least != most else f"exactly {most:,.15g}"
    plural = "" if not of_what or (most or least) == 1 else "s"
    return f"{words} {of_what}{plural}".strip()
