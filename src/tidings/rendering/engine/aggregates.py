"""Filters that add up, order or group items with type coercion. Lists that need none go to minijinja."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from itertools import groupby
from typing import Any, Final

from tidings.rendering.engine.coercion import (
    ENGINE,
    PREFIX,
    OperatorError,
    exact_number,
    fraction_to_float,
    is_null,
)
from tidings.rendering.engine.imported_cells import Cell
from tidings.rendering.engine.values import Null, NullError

AGGREGATES: Final = frozenset({"sum", "min", "max", "sort", "dictsort", "groupby", "unique"})


class _Group(list[object]):
    """One group in the result of the `groupby` filter: a pair with the names `grouper` and `list`."""

    def __init__(self, grouper: object, items: list[object]) -> None:
        super().__init__((grouper, items))
        self.grouper = grouper
        self.list = items


def _get_field(item: object, path: str, default: object) -> object:
    """The value at a dotted path in an item, or `default` if it is missing."""
    for name in path.split("."):
        if isinstance(item, dict):
            item = item.get(name, default)
        elif isinstance(item, list | tuple) and name.isdecimal() and int(name) < len(item):
            item = item[int(name)]
        elif isinstance(item, _Group) and name in {"grouper", "list"}:
            item = getattr(item, name)
        else:
            return default
    return item


def _extract_columns(name: str, items: object, attribute: object = None, **named: object) -> list[list[Any]]:
    """The values that a filter compares: one list for each attribute, with a value for each item."""
    if name == "dictsort" and isinstance(items, dict):
        return [list(items.values() if named.get("by") == "value" else items)]
    if name == "dictsort" or isinstance(items, str) or not isinstance(items, Iterable):
        return []
    if attribute is not None:
        paths = [path.strip() for path in str(attribute).split(",")]
        return [[_get_field(item, path, named.get("default")) for item in items] for path in paths]
    are_rows = name != "sum" and all(isinstance(one, list | tuple) for one in items)
    if are_rows and len(set(map(len, items))) == 1:
        return [list(column) for column in zip(*items, strict=True)]
    return [list(items)]


def _has_only_numbers(column: list[object]) -> bool:
    return all(is_null(value) or exact_number(value) is not None for value in column)


def _is_misread(name: str, items: object = None, *given: object, **named: object) -> bool:
    """Whether minijinja's own filter would get these items wrong, such as by sorting "10" before "9"."""
    for column in _extract_columns(name, items, *given[:1], **named):
        kinds = set(map(type, [*column, named["start"]] if "start" in named else column))
        if kinds <= {int, float}:
            continue
        if name == "sum":
            return _has_only_numbers([*column, named.get("start")])
        if any(issubclass(kind, Cell | Null) for kind in kinds):
            return True
        if name in {"min", "max"} and kinds > {type(None)}:
            return True
        if name != "unique" and any(issubclass(kind, str) for kind in kinds) and _has_only_numbers(column):
            return True
    return False


def _sort_keys(column: list[object], *, case_sensitive: bool, exact: bool) -> list[tuple[object, ...]]:
    """Build a sort key for each value: nulls come first, then numbers, then texts.

    With `exact`, equal numbers that are written differently, such as 1.1 and 1.10, get different keys.
    """
    has_only_numbers = _has_only_numbers(column)

    def key(value: object) -> tuple[object, ...]:
        if is_null(value):
            return (0,)
        if has_only_numbers or type(value) in {int, float}:
            return (1, exact_number(value), exact and str(value))
        text = str(value.reading.get("date", value) if isinstance(value, Cell) else value)
        return (2, text if case_sensitive else text.lower())

    return list(map(key, column))


def _sum_values(values: list[object], attribute: object = None, start: object = 0) -> object:
    """Add up values, including numbers in strings. A null is an error."""
    for null in filter(is_null, values):
        if isinstance(null, Null):
            raise NullError(null)
        lacking = f"`{attribute}`" if attribute else "a value"
        raise OperatorError(
            f"sum: an item lacks {lacking}. To count it as 0, write map(attribute=…, default=0)"
        )
    return fraction_to_float(sum(exact_number(value) or 0 for value in (start, *values)))


def _run_aggregate_filter(name: str, items: Any, *given: object, **named: object) -> object:  # noqa: ANN401 - templates pass anything
    """Run the filter `name`, such as `sort` or `sum`. It coerces items that minijinja would get wrong."""
    if not _is_misread(name, items, *given, **named):
        result = ENGINE.eval_expr(f"items|{name}(*given, **named)", items=items, given=given, named=named)
        return [_Group(*group) for group in result] if name == "groupby" else result
    columns = _extract_columns(name, items, *given[:1], **named)
    if name == "sum":
        return _sum_values(columns[0], *given, **named)
    items = list(items.items() if name == "dictsort" else items)
    keys_of = partial(
        _sort_keys, case_sensitive=bool(named.get("case_sensitive")), exact=name in {"groupby", "unique"}
    )
    key = list(zip(*map(keys_of, columns), strict=True)).__getitem__
    order = sorted(range(len(items)), key=key, reverse=name == "max" or bool(named.get("reverse")))
    if name in {"min", "max"}:
        return items[next((at for at in order if not is_null(columns[0][at])), 0)]
    if name == "groupby":
        groups = [list(group) for _, group in groupby(order, key)]
        return [_Group(columns[0][group[0]], [items[at] for at in group]) for group in groups]
    if name == "unique":
        order = sorted(next(group) for _, group in groupby(order, key))
    return [items[at] for at in order]


AGGREGATE_FILTERS: Final[Mapping[str, Callable[..., object]]] = {
    **{f"{PREFIX}{name}": partial(_run_aggregate_filter, name) for name in AGGREGATES},
    **{f"{PREFIX}in_{name}": partial(_is_misread, name) for name in AGGREGATES},
}
