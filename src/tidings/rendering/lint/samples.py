"""Generates sample values for variables, based on how a template uses them."""

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from tidings.rendering.syntax.expressions import ITEM, NUMBER, TIME, VALUE, Path, VariableUse

_BY_NAME: Final = (
    (re.compile(r"e?mail"), "ada@example.com"),
    (re.compile(r"currency"), "EUR"),
    (re.compile(r"link|url|href"), "https://example.com/"),
    (re.compile(r"name"), "Ada"),
    (re.compile(r"date|day|_at\Z|\Aat\Z|due"), "2026-03-16"),
    (re.compile(r"price|total|amount|sum"), 12.5),
    (re.compile(r"count|number|quantity|qty|points"), NUMBER),
    (re.compile(r"_id\Z|slug"), "example-17"),  # often part of a link, which cannot contain spaces
)
"""Examples by the name of a variable: the first matching pattern counts."""
_KEY: Final = "example"


def build_sample(
    uses: Iterable[VariableUse], lacking: Iterable[str], given: Mapping[str, Any]
) -> dict[str, Any]:
    """Build sample variables to preview a template. The `given` values win over generated examples.

    Examples are generated for the variables found in its source (`uses`), and for the names in `lacking`.
    """
    examples: dict[Path, Any] = {(name,): None for name in lacking}
    for use in uses:
        known = examples.get(use.path, True)
        # A tested value may also be printed, and a printed value may have a type elsewhere. A date
        # may also be shown with its hour.
        if known is True or (known is None and use.example is not True) or use.example == TIME:
            examples[use.path] = use.example
    generated = _nest_examples({path: _choose_example(path, one) for path, one in examples.items()})
    filled: dict[str, Any] = _merge_with_given(generated, given)
    return filled


def _nest_examples(examples: Mapping[Path, Any]) -> Any:  # noqa: ANN401 - any JSON
    """Build nested objects and lists that contain each example at its path."""
    inside = dict[str, dict[Path, Any]]()
    for path, example in examples.items():
        if path:
            inside.setdefault(path[0], {})[path[1:]] = example
    if ITEM in inside:
        return [_nest_examples(inside[ITEM])]
    if inside or not examples:
        return {_KEY if step == VALUE else step: _nest_examples(each) for step, each in inside.items()}
    return examples[()]


def _choose_example(path: Path, known: object) -> object:
    """Choose a variable's sample value: the one `known` from its use in the template, or one for its name."""
    by_name = _example_by_name(path)
    is_better = known is None or (known == NUMBER and isinstance(by_name, int | float))
    return by_name if is_better else known


def _example_by_name(path: Path) -> object:
    """Guess an example value from a variable's name, such as an address for `email`."""
    name = next((step for step in reversed(path) if step not in {ITEM, VALUE}), _KEY)
    if path[-1] == ITEM:
        name = name.removesuffix("s")
    matching = (value for pattern, value in _BY_NAME if pattern.search(name.lower()))
    return next(matching, name.replace("_", " ").capitalize())


def _merge_with_given(generated: Any, given: Any) -> Any:  # noqa: ANN401 - any JSON
    """Merge generated sample variables with those that the caller has given. The given values win."""
    if isinstance(generated, dict) and isinstance(given, dict):
        return {
            **generated,
            **{name: _merge_with_given(generated.get(name), value) for name, value in given.items()},
        }
    if isinstance(generated, list) and isinstance(given, list) and generated:
        return [_merge_with_given(generated[0], value) for value in given] or generated
    return given
