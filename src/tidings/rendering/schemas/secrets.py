"""Finds secret values in variables, which a template's JSON Schema marks with `"writeOnly": true`."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from tidings.rendering.schemas.coercion import coerce_to_schema
from tidings.rendering.schemas.validator import compile_validator

MAX_VALUES: Final = 1_000
"""With more values, finding the marks of each would take longer than 5 ms."""
MAX_PATHS: Final = 200
"""With more secrets, the variables that hold them are secret as a whole."""
_MARK: Final = b'"writeOnly":true'


def secret_paths(schema: Mapping[str, Any] | None, variables: Mapping[str, Any]) -> list[list[str]]:
    """The paths of all secret values in variables, down to single texts and numbers, without nulls.

    Marks count wherever JSON Schema applies them to a value: also behind a `$ref`, in `allOf` and in lists.
    If the variables do not match the schema, all of them are secret.

    Raises:
        ValueError: the schema has errors; `check_schema` names them.
    """
    encoded = msgspec.json.encode(schema)
    if _MARK not in encoded:
        return []
    marked = _write_only_paths(schema or {}, encoded, variables)
    found = dict.fromkeys(path for steps in marked for path in _leaf_paths(variables, steps))
    if len(found) > MAX_PATHS:
        return [[name] for name in dict.fromkeys(path[0] for path in found)]
    return [list(path) for path in found]


def has_secrets(schema: Mapping[str, Any] | None) -> bool:
    """Whether a schema marks any value as secret."""
    return _MARK in msgspec.json.encode(schema)


def may_be_secret(schema: Mapping[str, Any] | None, name: str) -> bool:
    """Whether a variable whose value is not known yet may contain a secret. If in doubt, it may."""
    return has_secrets(schema) and _may_be_write_only(schema or {}, name)


def all_paths(variables: Mapping[str, Any]) -> list[list[str]]:
    """The paths of all variables that are not null, for treating every one as secret."""
    return [[name] for name, value in variables.items() if value is not None]


def _write_only_paths(
    schema: Mapping[str, Any], encoded: bytes, variables: Mapping[str, Any]
) -> list[Sequence[str]]:
    """The paths of the values that the schema marks as `writeOnly`, or may mark if there is doubt."""
    text = msgspec.json.encode(variables)
    if text.count(b",") + text.count(b":") > MAX_VALUES:
        return [[name] for name in variables if _may_be_write_only(schema, name)]
    checks = compile_validator(encoded).checks
    evaluation = checks.evaluate(
        variables if checks.is_valid(variables) else coerce_to_schema(schema, variables)
    )
    if not evaluation.valid:
        return [[]]
    return [
        [step.replace("~1", "/").replace("~0", "~") for step in one["instanceLocation"].split("/")[1:]]
        for one in evaluation.annotations()
        if isinstance(one["annotations"], dict) and one["annotations"].get("writeOnly") is True
    ]


def _may_be_write_only(schema: Mapping[str, Any], name: str) -> bool:
    """Whether a variable may contain `writeOnly` values, without following references in the schema."""
    known = schema.get("properties", {}).get(name, {})
    others = {word: one for word, one in schema.items() if word not in {"properties", "$defs"}}
    encoded = msgspec.json.encode([known, others])
    return _MARK in encoded or b'"$ref"' in encoded or b'"$dynamicRef"' in encoded


def _leaf_paths(value: Any, steps: Sequence[str], path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:  # noqa: ANN401 - any JSON
    """The paths of all scalar values, except nulls, at or below the path `steps`."""
    inner = dict(enumerate(value)) if isinstance(value, list) else value
    if not isinstance(inner, dict):
        if value is not None:
            yield path
        return
    for key, one in inner.items():
        if not steps or str(key) == steps[0]:
            yield from _leaf_paths(one, steps[1:], (*path, str(key)))
