"""Reads and writes the marks `writeOnly` of a template's JSON Schema, without any values."""

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from tidings.contracts.secrets import value_at
from tidings.rendering.syntax.expressions import ITEM, VALUE, Path

MAX_PARTS: Final = 10_000
"""How many parts of a schema are read, because a few references can stand for very many."""


def write_only_marks(schema: Mapping[str, Any] | None) -> dict[Path, bool]:
    """The value of `writeOnly` for each path that has one, also behind `$ref` and in `allOf` and the like.

    Invalid parts are skipped, because the dry run of a push reads files that nothing has checked.
    """
    marks = dict[Path, bool]()
    parts = deque[tuple[Path, Any, frozenset[str]]]([((), schema, frozenset())])
    for _ in range(MAX_PARTS):
        if not parts:
            break
        path, part, followed = parts.popleft()
        if not isinstance(part, dict):
            continue
        if "writeOnly" in part:
            marks[path] = marks.get(path, False) or part["writeOnly"] is True
        parts += [((*path, *steps), inner, followed) for steps, inner in _inner_schemas(part)]
        reference = _read_keyword(part, "$ref", str)
        if reference.startswith("#/") and reference not in followed:
            parts.append((path, value_at(schema or {}, reference.split("/")[1:]), followed | {reference}))
    return marks


def is_within(path: Path, outer_paths: Iterable[Path]) -> bool:
    """Whether a path is one of `outer_paths`, or leads into one of them."""
    return any(
        len(outer) <= len(path) and all(step in {own, VALUE} for step, own in zip(outer, path, strict=False))
        for outer in outer_paths
    )


def schema_marking(paths: Iterable[Path], required: Iterable[Path] = ()) -> dict[str, Any]:
    """A schema that marks these paths as secret. It only demands a text at each path in `required`."""
    schema = dict[str, Any]()
    for path in paths:
        part = schema
        for step in path:
            if step in {ITEM, VALUE}:
                part = part.setdefault("items" if step == ITEM else "additionalProperties", {})
            else:
                part = part.setdefault("properties", {}).setdefault(step, {})
        part["writeOnly"] = True
    for path in required:
        part = schema
        for step in path:
            part |= {"type": "object", "required": sorted({*part.get("required", ()), step})}
            part = part.setdefault("properties", {}).setdefault(step, {})
        part |= {"type": "string", "minLength": 1}
    return schema


def dotted(path: Path) -> str:
    """A path for a message, such as `users[].token`."""
    return ".".join("*" if step == VALUE else step for step in path).replace(f".{ITEM}", ITEM)


def _inner_schemas(part: Mapping[str, Any]) -> Iterator[tuple[Path, Any]]:
    """The schemas inside a schema, each with the steps to the values that it describes."""
    for name, inner in _read_keyword(part, "properties", dict).items():
        yield (name,), inner
    for inner in (part.get("additionalProperties"), *_read_keyword(part, "patternProperties", dict).values()):
        if inner:
            yield (VALUE,), inner
    for inner in (part.get("items"), *_read_keyword(part, "prefixItems", list)):
        if inner:
            yield (ITEM,), inner
    combined = (inner for word in ("allOf", "anyOf", "oneOf") for inner in _read_keyword(part, word, list))
    for inner in (*combined, part.get("then"), part.get("else")):
        if inner:
            yield (), inner


def _read_keyword[Kind](part: Mapping[str, Any], word: str, kind: type[Kind]) -> Kind:
    """The value of a keyword, or an empty one if it is missing or of another kind."""
    value = part.get(word)
    return value if isinstance(value, kind) else kind()
