"""The order of the keys in variables, which `jsonb` loses and a template's loop shows.

The record of an order is stored beside the variables. It has only numbers, so it is no personal data. In it,
an object has the ranks of its keys under "", and the record of each value under the rank of its key. A list
has the records of its items; the last one stands for the rest.
"""

from collections.abc import Iterable
from itertools import chain
from typing import Any, Final

import msgspec

KEY_ORDER: Final = "key_order"
_NESTED: Final = frozenset((dict, list))


def key_order_of(variables: object, *, with_names: bool = False) -> str | None:
    """The record of the order; None if `jsonb` changes nothing.

    The order of the variables' own names only counts `with_names`, because only a digest can loop over them.
    """
    if not isinstance(variables, dict) or (not with_names and _is_flat(variables.values())):
        return None
    counted = variables if with_names else {name: variables[name] for name in _sort_like_jsonb(variables)}
    try:
        record = _record_order(counted, {})
        return record and msgspec.json.encode(record).decode()
    except RecursionError:  # no template reaches that deep
        return None


def in_order(variables: dict[str, Any], key_order: str | None) -> dict[str, Any]:
    """Variables from `jsonb` in their first order. Parts that no longer fit the record stay as they are."""
    try:
        return _restore_order(variables, msgspec.json.decode(key_order)) if key_order else variables
    except ValueError, LookupError, TypeError, RecursionError:
        return variables


def with_key_order(value: msgspec.Struct) -> dict[str, Any]:
    """A message or the edits of one, as they are stored in `jsonb`."""
    stored: dict[str, Any] = msgspec.to_builtins(value)
    key_order = key_order_of(stored.get("variables"))
    return stored | {KEY_ORDER: key_order} if key_order else stored


def _is_flat(values: Iterable[object]) -> bool:
    return _NESTED.isdisjoint(map(type, values))


def _is_table(items: list[Any]) -> bool:
    """Whether all items are flat objects with the same keys. This is much faster than a record of each."""
    are_alike = set(map(type, items)) == {dict} and len(set(map(tuple, items))) == 1
    return are_alike and _is_flat(chain.from_iterable(map(dict.values, items)))


def _sort_like_jsonb(keys: Iterable[str]) -> list[str]:
    """Keys as `jsonb` sorts them: by their length in bytes, and then alphabetically."""
    return sorted(keys, key=lambda key: (len(key.encode()), key))


def _record_order(value: Any, known: dict[tuple[str, ...], Any]) -> Any:  # noqa: ANN401 - any JSON
    """`known` has the ranks of the keys that were seen, because the rows of a table repeat them."""
    if type(value) is dict:
        if (keys := tuple(value)) not in known:
            rank_of = {key: rank for rank, key in enumerate(_sort_like_jsonb(keys))}
            ranks = [rank_of[key] for key in keys]
            known[keys] = ranks, ({} if tuple(rank_of) == keys else {"": ranks})
        ranks, own = known[keys]
        if _is_flat(value.values()):
            return own or None
        inner = zip(ranks, [_record_order(one, known) for one in value.values()], strict=True)
        return own | {str(rank): record for rank, record in inner if record} or None
    if type(value) is not list or _is_flat(value):
        return None
    records = [_record_order(one, known) for one in (value[:1] if _is_table(value) else value)]
    while len(records) > 1 and records[-1] == records[-2]:
        records.pop()
    return records if any(records) else None


def _restore_order(value: Any, record: Any) -> Any:  # noqa: ANN401 - any JSON
    if isinstance(value, list) and isinstance(record, list):
        return [_restore_order(one, record[min(place, len(record) - 1)]) for place, one in enumerate(value)]
    if isinstance(value, dict) and isinstance(record, dict):
        keys, places = _sort_like_jsonb(value), list(range(len(value)))
        if sorted(ranks := record.get("", places)) == places:
            return {keys[rank]: _restore_order(value[keys[rank]], record.get(str(rank))) for rank in ranks}
    return value
