"""Writes numbers in variables in the form that a schema asks for: as numbers, or as texts.

Clients send a decimal as a number or as text, depending on its digits. Both must pass the same schema.
"""

import re
from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Any

from tidings.rendering.engine.coercion import coerce_to_number


def coerce_to_schema(
    schema: Mapping[str, Any], values: Mapping[str, Any], *, whole: bool = False
) -> Mapping[str, Any]:
    """Convert template variables from `"7"` to `7`, or the reverse, where their JSON Schema requires it.

    With `whole`, the only conversion is from a string that contains an integer to that integer.
    """
    try:
        coerced: Mapping[str, Any] = _SchemaNode(schema, [schema]).coerce(dict(values), whole=whole)
    except RecursionError:
        return values
    return coerced


class _SchemaNode:
    """All subschemas that apply at one path in the variables, including those behind `$ref` or `allOf`."""

    def __init__(self, root: Mapping[str, Any], given: Iterable[object]) -> None:
        found = dict[int, Mapping[str, Any]]()
        left = list(given)
        while left:
            one = left.pop()
            if isinstance(one, Mapping) and id(one) not in found:
                found[id(one)] = one
                left += [part for word in ("allOf", "anyOf", "oneOf") for part in one.get(word, ())]
                left += [one.get("then"), one.get("else"), _resolve_reference(root, one.get("$ref", ""))]
        self._root = root
        self._schemas = list(found.values())
        self._named = {key for one in self._schemas for key in _subschemas_by_key(one)}
        self._inner: dict[str | int | None, _SchemaNode] = {}

    def coerce(self, value: Any, *, whole: bool) -> Any:  # noqa: ANN401 - any JSON
        """Convert the numbers and numeric strings in a value, recursively, to the types in the schema."""
        if not self._schemas:
            return value
        if isinstance(value, dict):
            return {name: self._child_node(name).coerce(one, whole=whole) for name, one in value.items()}
        if isinstance(value, list):
            return [self._child_node(index).coerce(one, whole=whole) for index, one in enumerate(value)]
        if whole and not (isinstance(value, str) and re.fullmatch(r"-?[0-9]{1,38}", value)):  # 128 bits
            return value
        if self._allowed_types == {str} and type(value) is int:
            return str(value)
        return coerce_to_number(value) if self._allowed_types == {int} else value

    @cached_property
    def _allowed_types(self) -> set[type]:
        """The types that the JSON Schema allows for this value, out of `str` and `int` (for any number)."""
        kinds = {"string": str, "integer": int, "number": int}
        values = [type(value) for one in self._schemas for value in one.get("enum", [one.get("const")])]
        named = [kind for one in self._schemas for name, kind in kinds.items() if name in one.get("type", ())]
        return {int if kind is float else kind for kind in (*values, *named)} & {str, int}

    def _child_node(self, key: str | int) -> _SchemaNode:
        """The schema node for a field or list index of this value."""
        known = key if key in self._named else None
        if known not in self._inner:
            parts = [part for one in self._schemas for part in _subschemas_for_key(one, known)]
            self._inner[known] = _SchemaNode(self._root, parts)
        return self._inner[known]


def _subschemas_by_key(schema: Mapping[str, Any]) -> dict[str | int | None, object]:
    """The subschemas in `properties` and `prefixItems`, by field name or index."""
    return {**schema.get("properties", {}), **dict(enumerate(schema.get("prefixItems", ())))}


def _subschemas_for_key(schema: Mapping[str, Any], key: str | int | None) -> list[object]:
    own = _subschemas_by_key(schema)
    if key in own:
        return [own[key]]
    return [
        schema.get("items"),
        schema.get("additionalProperties"),
        *schema.get("patternProperties", {}).values(),
    ]


def _resolve_reference(root: Mapping[str, Any], reference: str) -> object:
    first, *steps = reference.split("/")
    target: object = root if first == "#" else None
    for step in steps:
        target = (
            target.get(step.replace("~1", "/").replace("~0", "~")) if isinstance(target, Mapping) else None
        )
    return target
