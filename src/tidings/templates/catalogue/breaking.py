"""Finds changes between two versions that would break callers or readers."""

from collections.abc import Iterator, Mapping
from collections.abc import Set as AbstractSet
from operator import gt, lt
from typing import Any, Final

import msgspec

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.codes import Channel
from tidings.contracts.templates import BreakingChange, Template

TYPES: Final = {
    "array": "a list",
    "boolean": "true or false",
    "integer": "a whole number",
    "null": "null",
    "number": "a number",
    "object": "an object",
    "string": "text",
}
LOWER_BOUNDS: Final = ("minimum", "exclusiveMinimum", "minLength", "minItems", "minProperties")
UPPER_BOUNDS: Final = ("maximum", "exclusiveMaximum", "maxLength", "maxItems", "maxProperties")
EXACT: Final = ("pattern", "format", "const", "multipleOf", "uniqueItems", "contains")
COMPOSED: Final = (
    *("$ref", "$defs", "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "propertyNames"),
    *("patternProperties", "prefixItems", "dependentRequired", "dependentSchemas", "unevaluatedProperties"),
)
"""Keywords for which a proof would be needed that they accept fewer values, so every change is reported."""

Schema = Mapping[str, Any]
_OBJECT: Final = {"type": "object"}
"""The variables are an object, even if the schema does not say so."""


def breaking_changes(old: Template, new: Template) -> list[BreakingChange]:
    """Changes that make requests for `old` invalid with `new`, or give them another meaning."""
    found = [
        *_find_removed_channels(old, new),
        *_find_removed_languages(old, new),
        *_find_newly_required(old, new),
        *_find_narrowed_variables(_OBJECT | (old.schema or {}), _OBJECT | (new.schema or {}), "$.variables"),
    ]
    return list({change.field + change.code: change for change in reversed(found)}.values())[::-1]


def _find_removed_channels(old: Template, new: Template) -> Iterator[BreakingChange]:
    for channel in sorted(_channels_of(old) - _channels_of(new)):
        message = f"{channel} was removed: notifications on this channel are rejected"
        yield BreakingChange(code="channel_removed", field="$.channel", message=message)
    if old.channels and not new.channels:
        message = "`channels` was removed: requests without a `channel` get only the email, or the only form"
        yield BreakingChange(code="channel_removed", field="$.channels", message=message)


def _channels_of(template: Template) -> set[Channel]:
    return {channel for local in template.content.values() for channel in Channel if local.on(channel)}


def _find_removed_languages(old: Template, new: Template) -> Iterator[BreakingChange]:
    for locale in sorted(old.content.keys() - new.content.keys()):
        parent = next((one for one in _iter_parent_locales(locale) if one in new.content), new.default_locale)
        message = f"`{locale}` was removed: its readers get `{parent}`"
        yield BreakingChange(code="language_removed", field=f"$.content.{locale}", message=message)


def _iter_parent_locales(locale: str) -> Iterator[str]:
    while "-" in locale:
        locale = locale.rpartition("-")[0]
        yield locale


def _find_newly_required(old: Template, new: Template) -> Iterator[BreakingChange]:
    """Names that the source requires, and that callers may not have sent before."""
    given = set((old.schema or {}).get("required", ()))
    for channel, names in new.variables.items():
        if channel in old.variables:
            for name in sorted(set(names) - set(old.variables[channel]) - given):
                yield _build_required_change(f"$.variables.{name}", name)
    if old.channels:
        for name in sorted(_without_channel(new) - _without_channel(old) - given):
            yield _build_required_change(f"$.variables.{name}", name)


def _without_channel(template: Template) -> set[str]:
    """The names that a request needs if the template chooses the channels."""
    chosen = [*template.channels, *([template.fallback.channel] if template.fallback else [])]
    return {name for channel in chosen for name in template.variables.get(channel, ())}


def _build_required_change(field: str, name: str) -> BreakingChange:
    message = f"`{name}` is required: requests without it are rejected"
    if name == PERSON:
        message = f"`{name}` is required: broadcasts fill it in, but other requests without it are rejected"
    return BreakingChange(code="variable_required", field=field, message=message)


def _find_narrowed_variables(old: Schema, new: Schema, path: str) -> Iterator[BreakingChange]:
    """Places where `new` rejects values that `old` accepted, according to JSON Schema (draft 2020-12)."""
    if old == new:
        return
    name = path.removeprefix("$.variables").lstrip(".") or "variables"
    for one in sorted(set(new.get("required", ())) - set(old.get("required", ()))):
        yield _build_required_change(f"{path}.{one}", f"{name}.{one}" if name != "variables" else one)
    for message in _describe_stricter_rules(old, new):
        yield BreakingChange(code="variable_narrowed", field=path, message=f"`{name}` {message}")
    if changed := [word for word in COMPOSED if old.get(word) != new.get(word)]:
        message = (
            f"the schema of `{name}` has another {', '.join(changed)}: check that requests still match it"
        )
        yield BreakingChange(code="schema_changed", field=path, message=message)
    yield from _find_narrowed_children(old, new, path)


def _find_narrowed_children(old: Schema, new: Schema, path: str) -> Iterator[BreakingChange]:
    before, after = _read_subschemas(old, "properties"), _read_subschemas(new, "properties")
    for one, schema in after.items():
        # No request uses a name that was already rejected before.
        if one in before or old.get("additionalProperties") is not False:
            yield from _find_narrowed_variables(before.get(one, {}), schema, f"{path}.{one}")
    for one in before.keys() - after.keys() if new.get("additionalProperties") is False else ():
        yield BreakingChange(code="variable_narrowed", field=f"{path}.{one}", message=f"`{one}` is rejected")
    items = new.get("items")
    if isinstance(items, dict):
        former = old.get("items")
        yield from _find_narrowed_variables(former if isinstance(former, dict) else {}, items, f"{path}[*]")


def _read_subschemas(schema: Schema, word: str) -> Mapping[str, Schema]:
    """Schemas of the properties by name.

    `true` and `false` become schemas that accept everything and nothing.
    """
    return {name: one if isinstance(one, dict) else {} for name, one in schema.get(word, {}).items()}


def _describe_stricter_rules(old: Schema, new: Schema) -> Iterator[str]:
    before, after = _read_accepted_types(old), _read_accepted_types(new)
    if not before <= after:
        yield f"must be {_any_of(after)}; {_any_of(before - after)} was accepted"
    if "enum" in new and "enum" not in old:
        yield "only accepts certain values; any value was accepted"
    elif "enum" in new and (
        lost := [_encode_json(value) for value in old["enum"] if value not in new["enum"]]
    ):
        yield f"only accepts certain values; {', '.join(lost)} was accepted"
    for words, is_stricter, how in ((LOWER_BOUNDS, gt, "higher"), (UPPER_BOUNDS, lt, "lower")):
        for word in words:
            if word in new and (word not in old or is_stricter(new[word], old[word])):
                yield f"has a {how} {word}: {new[word]}"
    for word in EXACT:
        if word in new and new[word] != old.get(word):
            yield f"has another {word}: {_encode_json(new[word])}"
    if new.get("additionalProperties") is False and old.get("additionalProperties") is not False:
        yield "only accepts the names in its schema"


def _read_accepted_types(schema: Schema) -> AbstractSet[str]:
    named = schema.get("type", ())
    types = frozenset([named] if isinstance(named, str) else named) or TYPES.keys()
    return types | {"integer"} if "number" in types else types


def _any_of(types: AbstractSet[str]) -> str:
    named = types - {"integer"} if "number" in types else types
    return "anything" if types == TYPES.keys() else " or ".join(TYPES[one] for one in sorted(named))


def _encode_json(value: object) -> str:
    return msgspec.json.encode(value).decode()
