"""Turns filters into SQL. Each value becomes a parameter."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Final
from uuid import UUID

from babel.core import get_global

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.kit.ids import now
from tidings.users.audiences.filters.attributes import Attribute
from tidings.users.audiences.filters.nodes import Condition, Field, Group, Node, Not, Operator
from tidings.users.origins import IS_ONE_OFF
from tidings.users.validation import DOMAIN

# `offset 0` keeps PostgreSQL from reading the whole table into memory for each slice of users.
_TABLES = {"tokens": "push_tokens", "destinations": "destinations"}

_SCRIPT: Final = "-[A-Z][a-z]{3}"
_TAG: Final = re.compile(f"([^-]+)({_SCRIPT})?(.*)")


@dataclass(frozen=True, slots=True)
class Definition:
    """An audience. `node` is its filter. Without one, its members are stored under the `number`."""

    number: int
    node: Node | None


class Parameters:
    """The parameters of a statement."""

    def __init__(self, values: Iterable[object] = ()) -> None:
        self.values = list(values)

    def add(self, value: object, kind: str) -> str:
        """Add a value, and return its name in the statement. `kind` is its type in PostgreSQL."""
        self.values.append(value)
        return f"${len(self.values)}::{kind}"


@dataclass(frozen=True, slots=True)
class Selection:
    """An SQL condition on `users`, with the parameters from `$1`.

    If all these users are on one list, `within` is its number. With `whole`, the list contains no others.
    """

    condition: str
    values: Sequence[object] = ()
    within: int | None = None
    whole: bool = False


def address_column(channel: Channel) -> str | None:
    """The column of `users` that contains the address for a channel; None if the address is not in one."""
    kind = CHANNELS[channel].single_kind
    return None if kind is None else f"users.{kind.name}"


def has_address(channel: Channel) -> str:
    """The SQL condition that a user has an address, a device or a destination for a channel."""
    kind = CHANNELS[channel].address
    if kind is None:
        return "true"
    if kind.list_field:
        return f"exists (select from {_TABLES[kind.list_field]} where user_id = users.id offset 0)"
    return f"{address_column(channel)} is not null"


def selection_of(node: Node, definitions: Mapping[str, Definition]) -> Selection:
    """The users who match a filter. `definitions` contains all audiences that it depends on."""
    parameters = Parameters()
    within = _list_around(node, definitions)
    condition = _Compiler(definitions, parameters.add, within).sql(node)
    return Selection(condition, parameters.values, within, whole=_is_list(node, definitions))


def checks_of(
    conditions: Iterable[Condition], definitions: Mapping[str, Definition], parameters: Parameters
) -> list[str]:
    """An SQL expression for each condition, which is true if a user meets it."""
    compiler = _Compiler(definitions, parameters.add)
    return [compiler.sql(condition) for condition in conditions]


def condition_without_leavers(
    node: Node,
    definitions: Mapping[str, Definition],
    leavers: Mapping[str, Sequence[UUID]],
    parameters: Parameters,
) -> str:
    """The SQL condition of a filter, if no user matches through an audience that they have left.

    Under `not`, the `leavers` of an audience still count as its members, so that leaving brings no messages.
    """
    return _Compiler(definitions, parameters.add, leavers=leavers).sql(node)


def _is_list(node: Node | None, definitions: Mapping[str, Definition]) -> bool:
    match node:
        case Condition(field=Field.AUDIENCE, value=[audience]):
            return definitions[audience].node is None or _is_list(definitions[audience].node, definitions)
    return False


def _list_around(node: Node, definitions: Mapping[str, Definition]) -> int | None:
    match node:
        case Group(True, parts):
            return next((found for part in parts if (found := _list_around(part, definitions))), None)
        case Condition(field=Field.AUDIENCE, value=[audience]):
            definition = definitions[audience]
            return _list_around(definition.node, definitions) if definition.node else definition.number
    return None


@dataclass(frozen=True, slots=True)
class _Compiler:
    """Writes SQL conditions. They only apply to users on the list `within`, if there is one."""

    definitions: Mapping[str, Definition]
    add_value: Callable[[object, str], str]
    within: int | None = None
    leavers: Mapping[str, Sequence[UUID]] = field(default_factory=dict)
    is_negated: bool = False

    def sql(self, node: Node) -> str:
        match node:
            case Not(part):
                return f"not {replace(self, is_negated=not self.is_negated).sql(part)}"
            case Group(every, parts):
                joined = (" and " if every else " or ").join(map(self.sql, parts))
                return f"({joined})" if parts else "true"
            case Condition():
                # Without a value, a condition is not met, so that `not` matches such users.
                return f"(({self._compile_condition(node)}) is true)"

    def _compile_condition(self, condition: Condition) -> str:
        match condition.field:
            case Field.ATTRIBUTES:
                return Attribute(condition.attribute, self.add_value).meets(condition)
            case Field.CREATED_AT:
                return self._created_at(condition)
            case Field.DOMAIN:
                return f"{DOMAIN} = any({self.add_value(condition.value, 'text[]')})"
            case Field.HAS:
                return " or ".join(has_address(channel) for channel in condition.value)
            case Field.AUDIENCE | Field.BROADCAST:
                return self._compile_membership(condition)
        return self._compile_column_condition(condition)

    def _compile_membership(self, condition: Condition) -> str:
        if condition.field is Field.BROADCAST:
            ids = self.add_value(condition.value, "uuid[]")
            numbers = f"select number from broadcast_lists where broadcast_id = any({ids})"  # noqa: S608 - a parameter
            return _is_member(f"any(array({numbers}))")
        return " or ".join(map(self._compile_audience, condition.value))

    def _compile_column_condition(self, condition: Condition) -> str:
        if condition.field is Field.ONE_OFF:
            return IS_ONE_OFF if condition.value else f"not {IS_ONE_OFF}"
        column = f"users.{condition.field}"
        if condition.operator is Operator.EXISTS:
            return f"{column} is {'not ' if condition.value else ''}null"
        if condition.field is Field.LOCALE:
            # `de` also means `de-AT`.
            tags = "|".join(map(locale_pattern, condition.value))
            return f"{column} ~ {self.add_value(f'^({tags})(-|$)', 'text')}"
        values = self.add_value(condition.value, "text[]")
        if condition.field is Field.EXTERNAL_ID:
            merged = (
                f"select merged_into from users where external_id = any({values}) and merged_into is not null"  # noqa: S608 - a parameter
            )
            return f"{column} = any({values}) or users.id = any(array({merged}))"
        return f"{column} = any({values})"

    def _created_at(self, condition: Condition) -> str:
        sign = "<" if condition.operator in {Operator.LESS, Operator.BEFORE_DAYS} else ">"
        in_days = condition.operator in {Operator.BEFORE_DAYS, Operator.AFTER_DAYS}
        moment = now() - condition.value if in_days else condition.value
        return f"users.created_at {sign} {self.add_value(moment, 'timestamptz')}"

    def _compile_audience(self, audience: str) -> str:
        is_member = self._compile_definition(audience)
        if self.is_negated or not self.leavers.get(audience):
            return is_member
        return f"({is_member} and users.id <> all({self.add_value(self.leavers[audience], 'uuid[]')}))"

    def _compile_definition(self, audience: str) -> str:
        definition = self.definitions[audience]
        if definition.node:
            return self.sql(definition.node)
        if definition.number == self.within:
            return "true"
        return _is_member(self.add_value(definition.number, "bigint"))


@lru_cache(1_024)
def locale_pattern(tag: str) -> str:
    """A regular expression for the start of a locale. A known tag only has letters, digits and hyphens.

    Phones name the script, and browsers leave it out. So `zh-TW` finds `zh-Hant-TW`.
    `zh-Hant` finds `zh-TW`, because that script is the usual one there.
    """
    language, script, rest = _TAG.findall(tag)[0]
    if not script:
        return f"{language}({_SCRIPT})?{rest}"
    usual = {
        name.removeprefix(language).replace("_", "-"): script[1:] in likely.split("_")
        for name, likely in get_global("likely_subtags").items()
        if name.partition("_")[0] == language
    }
    by_default = usual.get("", False)
    exceptions = [region for region, is_usual in usual.items() if is_usual != by_default]
    if by_default:
        return f"{language}({script}|(?!{'|'.join([_SCRIPT, *exceptions])})){rest}"
    regions = [f"(?={one})" for one in exceptions if not re.fullmatch(_SCRIPT, one)]
    return f"{language}({'|'.join([script, *regions])}){rest}"


def _is_member(audience: str) -> str:
    return (
        f"exists (select from audience_members where audience = {audience} and user_id = users.id offset 0)"
    )
