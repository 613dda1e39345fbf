"""Numbers in `variables` and `attributes`, in the form that the package `tidings_client` sends too."""

from decimal import Decimal

from msgspec import Struct, structs

_FIELDS = frozenset({"attributes", "variables"})
_LARGEST_SAFE = 2**53 - 1
"""The largest whole number that every reader of JSON keeps exactly."""
_MAX_DIGITS = 1_000


def with_numbers(value: object, *, inside: bool = False) -> object:
    """A request with each `Decimal` as a number if that has the same digits, and otherwise as its digits.

    Only values `inside` variables and attributes change, because other fields, such as `metadata`, take text.

    Raises:
        ValueError: a `Decimal` is NaN or infinite, and would become a word.
    """
    if isinstance(value, Struct):
        fields = dict(zip(value.__struct_fields__, structs.astuple(value), strict=True))
        return structs.replace(value, **_by_name(fields, inside=inside))
    if isinstance(value, dict):
        return _by_name(value, inside=inside)
    if isinstance(value, list | tuple | set | frozenset):
        return [with_numbers(one, inside=inside) for one in value]
    return _convert_decimal(value) if inside and isinstance(value, Decimal) else value


def _by_name(values: dict[str, object], *, inside: bool) -> dict[str, object]:
    return {name: with_numbers(one, inside=inside or name in _FIELDS) for name, one in values.items()}


def _convert_decimal(value: Decimal) -> object:
    if not value.is_finite():
        raise ValueError(f"A variable or an attribute is {value}")
    if abs(value.adjusted()) >= _MAX_DIGITS:
        return value
    digits = f"{value:f}"
    return int(value) if digits == str(int(value)) and abs(int(value)) <= _LARGEST_SAFE else digits
