"""The parts of a filter: conditions and groups."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any


class Operator(StrEnum):
    """A comparison in a condition."""

    IS = "is"
    IN = "in"
    LESS = "less"
    MORE = "more"
    EXISTS = "exists"
    BEFORE_DAYS = "before_days"
    AFTER_DAYS = "after_days"


class Field(StrEnum):
    """A field of users that conditions can compare. `ATTRIBUTES` is followed by the name of an attribute."""

    LOCALE = "locale"
    TIME_ZONE = "time_zone"
    CREATED_AT = "created_at"
    EXTERNAL_ID = "external_id"
    DOMAIN = "domain"
    HAS = "has"
    AUDIENCE = "audience"
    BROADCAST = "broadcast"
    ONE_OFF = "one_off"
    ATTRIBUTES = "attributes."


@dataclass(frozen=True, slots=True, kw_only=True)
class Condition:
    """A comparison, with its value in the form that the database compares.

    `path` is its place in the filter (a JSONPath), and `written` the original. `attribute` is the name
    of the attribute, if the condition compares one.
    """

    path: str
    written: Mapping[str, Any]
    field: Field
    attribute: str = ""
    operator: Operator
    value: Any

    @property
    def audiences(self) -> tuple[str, ...]:
        """The audiences that the condition names."""
        return tuple(self.value) if self.field is Field.AUDIENCE else ()

    @property
    def broadcasts(self) -> tuple[str, ...]:
        """The broadcasts that the condition names."""
        return tuple(self.value) if self.field is Field.BROADCAST else ()


@dataclass(frozen=True, slots=True)
class Group:
    """Filters of which all must match or, without `every`, at least one. An empty `all` matches everyone."""

    every: bool
    parts: tuple[Node, ...]


@dataclass(frozen=True, slots=True)
class Not:
    """A filter that must not match."""

    part: Node


type Node = Condition | Group | Not


def conditions_in(node: Node) -> Iterator[Condition]:
    """All conditions in a filter, in their original order."""
    match node:
        case Condition():
            yield node
        case Not(part):
            yield from conditions_in(part)
        case Group(_, parts):
            for part in parts:
                yield from conditions_in(part)


def audiences_in(node: Node | None) -> set[str]:
    """The audiences that a filter names itself. A list has no filter."""
    return {name for one in conditions_in(node) for name in one.audiences} if node else set()


def member_of(audience_id: str) -> Condition:
    """The filter for the users in an audience."""
    return Condition(path="$", written={}, field=Field.AUDIENCE, operator=Operator.IS, value=[audience_id])
