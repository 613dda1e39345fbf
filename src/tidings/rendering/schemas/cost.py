"""Calculates from a JSON Schema how much work it can cause."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote, urldefrag, urljoin

MAX_COUNTED_COST = 1_000_000
"""Checks are counted up to this number, because each level can double them."""

_ONE = ("not", "if", "then", "else")
_SEVERAL = ("allOf", "anyOf", "oneOf")
_REFERENCES = ("$ref", "$dynamicRef")
_BESIDE_PROPERTIES = ("additionalProperties", "unevaluatedProperties", "propertyNames")
_OF_ITEMS = ("items", "contains", "unevaluatedItems")
_DATA = frozenset({"const", "default", "enum", "examples"})


@dataclass(slots=True)
class SchemaCost:
    """The cost of validating a value against a JSON Schema.

    `max_checks`: how often one value may be checked in the worst case. `recursive`: the schema refers to
    itself, so that the cost may multiply with each level of the values.
    """

    max_checks: int
    recursive: bool


def estimate_cost(schema: Mapping[str, Any]) -> SchemaCost:
    """Estimate how many checks a JSON Schema can make on one value, and whether it is recursive.

    Raises:
        RecursionError: it contains a chain of many hundreds of references.
    """
    estimator = _CostEstimator(schema)
    estimator.count_checks(schema, "")
    return SchemaCost(max(estimator.known.values()), estimator.recursive)


@dataclass(slots=True)
class _CostEstimator:
    """Counts how often a JSON Schema can check one value. `named` maps URIs to the targets of references."""

    whole: Mapping[str, Any]
    recursive: bool = False
    known: dict[int, int] = field(default_factory=dict)
    named: dict[str, tuple[Any, str]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.named[""] = (self.whole, "")
        self._index_reference_targets(self.whole, "")

    def count_checks(self, schema: object, base: str) -> int:
        """The number of checks that a subschema makes on one value in the worst case."""
        if not isinstance(schema, dict):
            return 1
        base = _base_uri(schema, base)
        seen = self.known.get(id(schema))
        if seen == 0:  # the cost depends on itself
            self.recursive = True
            return 1
        if seen is None:
            self.known[id(schema)] = 0
            deeper = max(self._count_property_checks(schema, base), self._count_item_checks(schema, base), 1)
            seen = min(
                deeper + sum(self.count_checks(*each) for each in self._in_place_subschemas(schema, base)),
                MAX_COUNTED_COST,
            )
            self.known[id(schema)] = seen
        return seen

    def _in_place_subschemas(self, schema: Mapping[str, Any], base: str) -> Iterator[tuple[object, str]]:
        """The subschemas that check the value itself instead of its children, such as those in `allOf`."""
        yield from ((schema[word], base) for word in _ONE if word in schema)
        yield from ((each, base) for word in _SEVERAL for each in schema.get(word, ()))
        yield from ((each, base) for each in schema.get("dependentSchemas", {}).values())
        yield from (self._resolve_reference(schema[word], base) for word in _REFERENCES if word in schema)

    def _count_property_checks(self, schema: Mapping[str, Any], base: str) -> int:
        named = max(
            (self.count_checks(each, base) for each in schema.get("properties", {}).values()), default=0
        )
        # Several of these can apply to the same property.
        others = [
            *schema.get("patternProperties", {}).values(),
            *_subschemas_for_keywords(schema, _BESIDE_PROPERTIES),
        ]
        return named + sum(self.count_checks(each, base) for each in others)

    def _count_item_checks(self, schema: Mapping[str, Any], base: str) -> int:
        first = max((self.count_checks(each, base) for each in schema.get("prefixItems", ())), default=0)
        return first + sum(
            self.count_checks(each, base) for each in _subschemas_for_keywords(schema, _OF_ITEMS)
        )

    def _resolve_reference(self, reference: str, base: str) -> tuple[object, str]:
        uri, fragment = urldefrag(urljoin(base, reference))
        if not fragment.startswith("/"):
            return self.named.get(f"{uri}#{fragment}" if fragment else uri, (True, ""))
        found, base = self.named.get(uri, (True, ""))
        for step in fragment[1:].split("/"):
            name = unquote(step).replace("~1", "/").replace("~0", "~")
            found = found[int(name)] if isinstance(found, list) else found[name]
            base = _base_uri(found, base)
        return found, base

    def _index_reference_targets(self, schema: object, base: str) -> None:
        if isinstance(schema, list):
            for each in schema:
                self._index_reference_targets(each, base)
        if not isinstance(schema, dict):
            return
        base = _base_uri(schema, base)
        if isinstance(schema.get("$id"), str):
            self.named[base] = (schema, base)
        for word in ("$anchor", "$dynamicAnchor"):
            if isinstance(schema.get(word), str):
                self.named[f"{base}#{schema[word]}"] = (schema, base)
        for word, each in schema.items():
            if word not in _DATA:
                self._index_reference_targets(each, base)


def _base_uri(schema: object, outer: str) -> str:
    own = schema.get("$id") if isinstance(schema, dict) else None
    return urldefrag(urljoin(outer, own)).url if isinstance(own, str) else outer


def _subschemas_for_keywords(schema: Mapping[str, Any], keywords: tuple[str, ...]) -> Iterator[object]:
    return (schema[word] for word in keywords if word in schema)
