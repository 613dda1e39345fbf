"""Reads filters. Each error names its place in the filter, and says what to write instead."""

from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from typing import Any, Final

import msgspec

from tidings.kit.errors import FieldFault, invalid_fields
from tidings.users.audiences.filters.nodes import Condition, Field, Group, Node, Not, Operator
from tidings.users.audiences.filters.values import OPERATORS, value_of

MAX_DEPTH: Final = 8
MAX_PARTS: Final = 100
EXAMPLE: Final = '{"field": "locale", "is": "de"}'

_GROUPS = ("all", "any", "not")
_OTHER_GROUPS = {"and": "all", "or": "any", "must": "all", "should": "any", "none": "not", "must_not": "not"}
_OTHER_OPERATORS = {
    **dict.fromkeys(("eq", "equals", "equal", "=", "==", "value", "contains", "has", "like"), Operator.IS),
    **dict.fromkeys(("one_of", "any_of", "values"), Operator.IN),
    **dict.fromkeys(("lt", "<", "before", "less_than", "until", "lte", "<=", "max"), Operator.LESS),
    **dict.fromkeys(("gt", ">", "after", "more_than", "greater", "since", "gte", ">=", "min"), Operator.MORE),
    **dict.fromkeys(("set", "present", "is_set"), Operator.EXISTS),
}
_NEGATIONS = frozenset({"ne", "neq", "!=", "is_not", "not_equals", "not_in", "nin", "not_exists"})
_OTHER_FIELDS = {
    "language": "locale",
    "lang": "locale",
    "timezone": "time_zone",
    "tz": "time_zone",
    "created": "created_at",
    "joined": "created_at",
    "id": "external_id",
    "list": "audience",
    "segment": "audience",
    "channel": "has",
    "email_domain": "domain",
    "email": "has",
    "device": "has",
}


def read_filter(written: object) -> Node:
    """Read a filter from a request.

    Raises:
        Unprocessable: the filter has errors, which are all listed.
    """
    reader = _Reader()
    node = reader.read(written, "$.filter", depth=1)
    if reader.faults or node is None:
        raise invalid_fields(reader.faults)
    return node


class _Reader:
    """Reads one filter and collects its errors."""

    def __init__(self) -> None:
        self.faults: list[FieldFault] = []
        self._parts = 0

    def read(self, written: object, at: str, *, depth: int) -> Node | None:
        self._parts += 1
        if depth > MAX_DEPTH:
            return self._record_fault(
                at, f"A filter can have up to {MAX_DEPTH} levels. Save a part as an audience"
            )
        if self._parts > MAX_PARTS:
            if self._parts == MAX_PARTS + 1:
                self._record_fault(
                    at, f'A filter can have up to {MAX_PARTS} parts. Use "in" for lists of values'
                )
            return None
        if not isinstance(written, dict):
            return self._record_fault(at, f"Write a condition here, such as {EXAMPLE}")
        group = next((name for name in _GROUPS if name in written), None)
        if group is None:
            return self._read_condition(written, at)
        if len(written) > 1:
            others = ", ".join(f'"{name}"' for name in written if name != group)
            return self._record_fault(at, f'"{group}" must be alone. Move {others} into a separate filter')
        return self._read_group(group, written[group], f"{at}.{group}", depth)

    def _read_group(self, group: str, written: object, at: str, depth: int) -> Node | None:
        if group == "not":
            part = self.read(written, at, depth=depth + 1)
            return None if part is None else Not(part)
        if not isinstance(written, list):
            return self._record_fault(at, f'"{group}" needs a list, such as [{EXAMPLE}]')
        if group == "any" and not written:
            return self._record_fault(at, 'An empty "any" matches no users. Add a condition')
        parts = [self.read(part, f"{at}[{place}]", depth=depth + 1) for place, part in enumerate(written)]
        return Group(group == "all", tuple(part for part in parts if part is not None))

    def _read_condition(self, written: Mapping[str, Any], at: str) -> Node | None:
        if "field" not in written:
            return self._record_fault(at, _without_field(written))
        found = _field_of(written["field"])
        if isinstance(found, str):
            return self._record_fault(f"{at}.field", found)
        field, attribute = found
        operators = [name for name in written if name != "field"]
        known = [name for name in operators if name in OPERATORS[field]]
        if len(operators) != 1 or not known:
            return self._record_fault(at, _wrong_operators(str(written["field"]), field, operators))
        operator = Operator(known[0])
        try:
            value = value_of(field, operator, written[operator])
        except ValueError as error:
            return self._record_fault(f"{at}.{operator}", str(error))
        return Condition(
            path=at, written=written, field=field, attribute=attribute, operator=operator, value=value
        )

    def _record_fault(self, at: str, message: str) -> Node | None:
        """Record an error, and return None instead of a node."""
        self.faults.append(FieldFault(field=at, message=message))
        return None


def _without_field(written: Mapping[str, Any]) -> str:
    if len(written) == 1:
        ((name, value),) = written.items()
        if name in _OTHER_GROUPS:
            return f'Write "{_OTHER_GROUPS[name]}" instead of "{name}"'
        if isinstance(value, str | int | float) and not isinstance(_field_of(name), str):
            return f'Write {{"field": "{name}", "is": {msgspec.json.encode(value).decode()}}}'
    return f'A filter is "all", "any" or "not", or a condition with a "field", such as {EXAMPLE}'


def _field_of(name: object) -> tuple[Field, str] | str:
    """The field with this name and the name of the attribute, or an error message."""
    if not isinstance(name, str):
        return 'The name of the field must be a text, such as "locale"'
    prefix, dot, attribute = name.partition(".")
    if f"{prefix}{dot}" == Field.ATTRIBUTES and attribute and "\0" not in attribute:
        return Field.ATTRIBUTES, attribute
    plain = [field.value for field in Field if field is not Field.ATTRIBUTES]
    if name in plain:
        return Field(name), ""
    close = _OTHER_FIELDS.get(name.lower()) or next(iter(get_close_matches(name[:50], plain, 1, 0.75)), None)
    if close == Field.HAS:
        return 'For users with an address or a device, write {"field": "has", "is": "email"}'
    if close:
        return f'Write "{close}" instead of "{name[:50]}"'
    return (
        f'There is no field "{name[:50]}". For an attribute of your users, write "attributes.{name[:50]}". '
        f"The other fields are {', '.join(plain)}"
    )


def _wrong_operators(name: str, field: Field, written: Sequence[str]) -> str:
    choices = ", ".join(f'"{operator}"' for operator in OPERATORS[field])
    if not written:
        return f'Add a comparison for "{name}": one of {choices}'
    if len(written) > 1:
        return 'A condition can only have one comparison. Write a separate condition for each, inside "all"'
    (operator,) = written
    if operator in _NEGATIONS:
        return f'Write {{"not": {{"field": "{name}", …}}}} instead of "{operator}"'
    meant = _OTHER_OPERATORS.get(operator.lower())
    if meant in OPERATORS[field]:
        return f'Write "{meant}" instead of "{operator}"'
    return f'"{name}" cannot be compared with "{operator[:50]}", only with {choices}'
