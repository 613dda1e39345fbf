"""Checks the audiences that filters name. Each must exist, and none can depend on itself."""

from collections.abc import Mapping
from typing import Final

from tidings.kit.errors import FieldFault, invalid_fields
from tidings.users.audiences.filters.nodes import Node, audiences_in, conditions_in

MAX_CONDITIONS: Final = 500
"""The number of conditions that a filter can have, including those of the audiences that it names."""
MAX_LEVELS: Final = 160
"""The number of levels that an audience can have, including those of the audiences that it names."""


def check_references(name: str | None, node: Node, known: Mapping[str, Node | None]) -> None:
    """Check the filter of the audience `name`, or a filter that is not stored (None).

    `known` maps the ids of audiences to their filters.

    Raises:
        Unprocessable: the filter has errors, which are all listed.
    """
    faults = [
        FieldFault(field=f"{condition.path}.{condition.operator}", message=message)
        for condition in conditions_in(node)
        for audience in condition.audiences
        if (message := _find_reference_fault(name, audience, known))
    ]
    if faults:
        raise invalid_fields(faults)
    after = known if name is None else {**known, name: node}
    sizes: dict[str, int] = {}
    changed = [
        _count_conditions(node, after, sizes),
        *(_count_conditions(one, after, sizes) for one in after.values() if one),
    ]
    if max(changed) > MAX_CONDITIONS:
        message = f"A filter can have up to {MAX_CONDITIONS} conditions, including those of named audiences"
        raise invalid_fields([FieldFault(field="$.filter", message=message)])
    if name is not None:
        _check_levels(known, after)


def _check_levels(before: Mapping[str, Node | None], after: Mapping[str, Node | None]) -> None:
    """Reject a change that makes an audience too deep. One that was stored deeper does not block others."""
    old = dict[str, int]()
    new = dict[str, int]()
    for name in after:
        if _count_levels(name, after, new) > max(MAX_LEVELS, _count_levels(name, before, old)):
            message = (
                f"The audience {name} would have more than {MAX_LEVELS} levels, including those of named "
                "audiences. Name fewer audiences inside one another"
            )
            raise invalid_fields([FieldFault(field="$.filter", message=message)])


def _count_levels(name: str, known: Mapping[str, Node | None], levels: dict[str, int]) -> int:
    """The depth of an audience's filter, including named audiences. `levels` caches it by audience."""
    if name not in levels:
        node = known.get(name)
        deepest = 0
        for condition in conditions_in(node) if node else ():
            own = condition.path.count(".")
            deepest = max(deepest, own)
            for audience in condition.audiences:
                deepest = max(deepest, own + _count_levels(audience, known, levels))
        levels[name] = deepest
    return levels[name]


def _find_reference_fault(name: str | None, audience: str, known: Mapping[str, Node | None]) -> str | None:
    if audience == name or name in _find_dependencies(audience, known):
        return f"The audience {audience} depends on this one, so this one cannot depend on it"
    if audience not in known:
        return f"There is no audience {audience}. Add it first, with PUT /v1/audiences/{audience}"
    return None


def _find_dependencies(audience: str, known: Mapping[str, Node | None]) -> set[str]:
    """All audiences that the filter of an audience names, directly or through other audiences."""
    reached: set[str] = set()
    waiting = [audience]
    while waiting:
        new = audiences_in(known.get(waiting.pop())) - reached
        reached |= new
        waiting += new
    return reached


def _count_conditions(node: Node, known: Mapping[str, Node | None], sizes: dict[str, int]) -> int:
    """The number of conditions, including those of named audiences. `sizes` caches them by audience."""
    size = 0
    for condition in conditions_in(node):
        size += 1
        for audience in condition.audiences:
            if audience not in sizes:
                inner = known[audience]
                sizes[audience] = 1 if inner is None else _count_conditions(inner, known, sizes)
            size += sizes[audience]
    return size
