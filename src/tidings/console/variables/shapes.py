"""The fields of a form, derived from a template's JSON Schema. If no field fits, a value is typed as JSON."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from tidings.contracts.codes import Channel
from tidings.contracts.templates import Template

DEEPEST = 5
"""The deepest nesting of groups. Deeper values, and schemas that refer to themselves, are typed as JSON."""
REFERENCE = "#/$defs/"


class FieldKind(StrEnum):
    """The kind of form field for a value."""

    TEXT = "text"
    DATE = "date"
    NUMBER = "number"
    TRUTH = "truth"
    CHOICE = "choice"
    GROUP = "group"
    LIST = "list"
    JSON = "json"


@dataclass(frozen=True, slots=True)
class Shape:
    """One value. A group has `members`, a list the shape of each `item`, and a choice `options`.

    `secret`: only the recipient of a notification can read it.
    """

    kind: FieldKind
    label: str = ""
    hint: str = ""
    required: bool = True
    nullable: bool = False
    options: tuple[object, ...] = ()
    members: Mapping[str, Shape] = field(default_factory=dict)
    item: Shape | None = None
    secret: bool = False


def shape_of(template: Template, channel: Channel, values: Mapping[str, Any]) -> Shape:
    """A template's variables on a channel. The shape of others comes from `values` or the sample."""
    schema = template.schema or {}
    members = dict(_build_shape(schema, schema, 0).members)
    needed = template.variables.get(channel, [])
    for name in [*needed, *(name for name in template.sample if not template.schema)]:
        if name not in members and name not in template.provided:
            like = _infer_schema(values.get(name, template.sample.get(name, "")))
            members[name] = _build_shape(like, like, 1, required=name in needed)
    return Shape(FieldKind.GROUP, members=members)


def shape_like(values: Mapping[str, Any]) -> Shape:
    """The shape of these values, all of them required."""
    likes = {name: _infer_schema(value) for name, value in values.items()}
    return Shape(FieldKind.GROUP, members={name: _build_shape(like, like, 1) for name, like in likes.items()})


def _build_shape(schema: object, whole: Mapping[str, Any], depth: int, *, required: bool = True) -> Shape:
    if not isinstance(schema, dict) or depth > DEEPEST:
        return Shape(FieldKind.JSON, required=required)
    schema, nullable = _resolve_references(schema, whole)
    kind = _choose_field_kind(schema)
    members = {}
    item = None
    if kind is FieldKind.GROUP:
        needed = schema.get("required", ())
        known = schema["properties"]
        # Required fields first, in their order: PostgreSQL does not keep the order of properties.
        names = [*(name for name in needed if name in known), *(name for name in known if name not in needed)]
        members = {
            name: _build_shape(known[name], whole, depth + 1, required=name in needed) for name in names
        }
    if kind is FieldKind.LIST:
        item = _build_shape(schema["items"], whole, depth + 1)
    return Shape(
        kind,
        label=str(schema.get("title", "")),
        hint=str(schema.get("description", "")),
        required=required,
        nullable=nullable,
        options=tuple(schema.get("enum", [schema["const"]] if "const" in schema else ())),
        members=members,
        item=item,
        secret=schema.get("writeOnly") is True,
    )


def _resolve_references(schema: dict[str, Any], whole: Mapping[str, Any]) -> tuple[dict[str, Any], bool]:
    """The schema with its references resolved, and whether it also allows null."""
    nullable = False
    for _ in range(DEEPEST):
        reference = schema.get("$ref")
        either = schema.get("anyOf") or schema.get("oneOf") or []
        present = [one for one in either if one != {"type": "null"}]
        if isinstance(reference, str) and reference.startswith(REFERENCE):
            definition = whole.get("$defs", {}).get(reference.removeprefix(REFERENCE))
            found = definition if isinstance(definition, dict) else {}
        elif len(present) == 1 < len(either) and isinstance(present[0], dict):
            found = present[0]
            nullable = True
        else:
            break
        own = {name: value for name, value in schema.items() if name not in {"$ref", "anyOf", "oneOf"}}
        schema = found | own
    types = schema.get("type")
    if isinstance(types, list) and "null" in types:
        rest = [one for one in types if one != "null"]
        schema = schema | {"type": rest[0] if len(rest) == 1 else rest}
        nullable = True
    return schema, nullable


def _choose_field_kind(schema: Mapping[str, Any]) -> FieldKind:
    kind = FieldKind.JSON
    match schema:
        case {"enum": _} | {"const": _}:
            kind = FieldKind.CHOICE
        case {"type": "string"}:
            kind = FieldKind.DATE if schema.get("format") == "date" else FieldKind.TEXT
        case {"type": "number" | "integer"}:
            kind = FieldKind.NUMBER
        case {"type": "boolean"}:
            kind = FieldKind.TRUTH
        case {"type": "object", "properties": dict()}:
            kind = FieldKind.GROUP
        case {"type": "array", "items": dict()} if "prefixItems" not in schema:
            kind = FieldKind.LIST
    return kind


def _infer_schema(value: object) -> dict[str, Any]:
    """A schema for values like this one."""
    match value:
        case bool():
            return {"type": "boolean"}
        case int() | float():
            return {"type": "number"}
        case str():
            return {"type": "string"}
        case dict() if value:
            return {
                "type": "object",
                "properties": {name: _infer_schema(one) for name, one in value.items()},
                "required": list(value),
            }
        case [first, *others] if all(_infer_schema(one) == _infer_schema(first) for one in others):
            return {"type": "array", "items": _infer_schema(first)}
    return {}
