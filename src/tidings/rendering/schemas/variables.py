"""Checks a template's variables against the JSON Schema of the template."""

from collections.abc import Mapping
from contextlib import suppress
from itertools import islice
from typing import Any

import jsonschema_rs
import msgspec

from tidings.rendering.engine.imported_cells import without_readings
from tidings.rendering.faults import Fault
from tidings.rendering.schemas.coercion import coerce_to_schema
from tidings.rendering.schemas.validator import SchemaValidator, compile_validator, first_line, json_path

MAX_FAULTS = 50
"""Maximum number of errors in a response, because a schema can find one in every item of a long list."""

MAX_CHECKS = 10_000_000
"""Maximum number of checks for one set of variables, which take about 100 ms."""

MAX_NAMED_CHECKS = 5_000
"""The same if the errors have to be named, which takes a thousand times as long."""

SIMPLE_COST = 50
"""Below this cost, values are not counted: as many as fit into a request do not take long."""

MAX_DEPTH = 255
SHORT_LIST = 20

_TOO_DEEP = Fault(
    path="$.variables", message=f"they have more than {MAX_DEPTH} levels, so they cannot be checked"
)
_SOMEWHERE = Fault(path="$.variables", message="they do not match the schema, but are too many to say where")


def check_variables(schema: Mapping[str, Any], variables: Mapping[str, Any]) -> list[Fault]:
    """Find variables that do not match the schema, by their paths. Messages never repeat the values.

    A number passes as a text, and a text that is a number as one. In long lists, only a part is searched
    for errors.

    Raises:
        ValueError: the schema has errors; `check_schema` names them.
    """
    variables = without_readings(variables)
    validator = compile_validator(msgspec.json.encode(schema))
    cost = validator.cost.max_checks
    if cost > SIMPLE_COST and cost * _count_and_depth(variables, MAX_CHECKS // cost)[0] > MAX_CHECKS:
        return [Fault(path="$.variables", message="there are too many values for the checks in the schema")]
    try:
        if validator.checks.is_valid(variables):
            return []
        variables = coerce_to_schema(schema, variables)
        return [] if validator.checks.is_valid(variables) else _list_faults(validator, variables)
    except ValueError:  # what jsonschema-rs raises for values nested deeper than this
        return [_TOO_DEEP]


def passes_unchanged(schema: Mapping[str, Any], variables: Mapping[str, Any]) -> bool:
    """Whether a cheap check shows that the variables match the schema without any type coercion."""
    with suppress(ValueError):
        validator = compile_validator(msgspec.json.encode(schema))
        return validator.cost.max_checks <= SIMPLE_COST and validator.checks.is_valid(
            without_readings(variables)
        )
    return False


def _list_faults(validator: SchemaValidator, variables: Mapping[str, Any]) -> list[Fault]:
    """List the schema violations of invalid variables, with their paths if those are cheap enough to find."""
    if _count_and_depth(variables, MAX_NAMED_CHECKS)[1] > MAX_DEPTH:
        return [_TOO_DEEP]
    part, offsets = _bisect_invalid_lists(validator, variables)
    errors = islice(validator.checks.iter_errors(part), MAX_FAULTS) if part is not None else ()
    return [fault for error in errors for fault in _faults_for_error(error, offsets)][:MAX_FAULTS] or [
        _SOMEWHERE
    ]


def _bisect_invalid_lists(
    validator: SchemaValidator, variables: Mapping[str, Any]
) -> tuple[Mapping[str, Any] | None, Mapping[str, int]]:
    """Shorten long lists in invalid variables by bisection, so that listing the schema errors is cheap.

    Returns the shortened variables, which are still invalid, or None if bisection finds no such part. Also
    returns the index at which each remaining slice starts in its original list.
    """
    part = dict(variables)
    offsets = dict[str, int]()
    while _cost_of_listing_faults(validator, part) > MAX_NAMED_CHECKS:
        halves = {
            name: len(value) // 2
            for name, value in part.items()
            if isinstance(value, list) and len(value) > SHORT_LIST
        }
        if not halves:
            return None, offsets
        first = part | {name: part[name][:half] for name, half in halves.items()}
        second = part | {name: part[name][half:] for name, half in halves.items()}
        if validator.checks.is_valid(first) and validator.checks.is_valid(second):
            return None, offsets
        in_second = validator.checks.is_valid(first)
        part = second if in_second else first
        offsets |= {name: offsets.get(name, 0) + half * in_second for name, half in halves.items()}
    return part, offsets


def _cost_of_listing_faults(validator: SchemaValidator, variables: Mapping[str, Any]) -> int:
    """Estimate the number of schema checks that are needed to list the errors in these variables."""
    count, depth = _count_and_depth(variables, MAX_NAMED_CHECKS)
    cost = validator.cost
    return count * int(cost.max_checks ** (depth if cost.recursive else 1))


def _count_and_depth(variables: Mapping[str, Any], limit: int) -> tuple[int, int]:
    """The number of values and their greatest depth. Counting stops after more than `limit` values."""
    count = 1
    depth = 1
    level = list[Any]([variables])
    while count <= limit:
        containers = [each for each in level if isinstance(each, dict | list) and each]
        if not containers:
            break
        count += sum(map(len, containers))
        depth += 1
        if count <= limit:
            level = [
                inner for each in containers for inner in (each.values() if isinstance(each, dict) else each)
            ]
    return count, depth


def _faults_for_error(error: jsonschema_rs.ValidationError, offsets: Mapping[str, int]) -> list[Fault]:
    """Convert a JSON Schema error into `Fault`s, each with a variable's path and a message.

    If only a slice of a long list was validated, `offsets` maps the list's name to the slice's first index,
    so that paths refer to the whole list.
    """
    steps = list(error.instance_path)
    match steps:
        case [str() as name, int() as number, *_]:
            steps[1] = number + offsets.get(name, 0)
    path = json_path("$.variables", steps)
    match error.kind:
        case jsonschema_rs.ValidationErrorKind.Required(missing):
            return [Fault(path=json_path(path, [missing]), message="it is required", variable=str(missing))]
        case jsonschema_rs.ValidationErrorKind.AdditionalProperties(unexpected):
            message = "the schema does not allow it"
            return [Fault(path=json_path(path, [name]), message=message) for name in unexpected]
        case jsonschema_rs.ValidationErrorKind.MinItems() | jsonschema_rs.ValidationErrorKind.Contains():
            if offsets:  # this is only about a part of the list
                return []
    return [Fault(path=path, message=first_line(error.message))]
