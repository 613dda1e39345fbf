"""Warns about conditions on attributes that no user has, and about values that they cannot read."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from functools import partial
from itertools import islice
from typing import Final

from tidings.contracts.warnings import RequestWarning
from tidings.kit.postgres.database import Database
from tidings.users.audiences.filters.attributes import Attribute
from tidings.users.audiences.filters.nodes import Condition, Field, Node, conditions_in
from tidings.users.audiences.filters.sql import Definition, Parameters, Selection
from tidings.users.audiences.walk import FIRST, LAST, Span, steps

SECONDS: Final = 0.5
MAX_CHECKED: Final = 30
"""The number of conditions on attributes that are checked."""

_COUNTS = "(select json_build_array({}) from fit join users using (id))"
_COUNT = """
    json_build_array(
        count(*) filter (where {has_value}), count(*) filter (where {unreadable}),
        min(left({text}, 50)) filter (where {unreadable}), min(left({text}, 50)) filter (where {missed})
    )
"""
_NAMES = """
    select distinct jsonb_object_keys(attributes)
    from (select attributes from users order by id desc limit 1000) as newest limit 1000
"""


@dataclass(slots=True)
class _Check:
    """A condition, and the counts so far. It is in the filter of `audience`, if the filter names that."""

    condition: Condition
    path: str
    audience: str | None
    expected: str = ""
    present: int = 0
    unreadable: int = 0
    example: str | None = None
    advice: str = ""
    missed: str | None = None


async def warnings_about(
    database: Database, node: Node, definitions: Mapping[str, Definition]
) -> list[RequestWarning]:
    """The warnings about a filter and the audiences that it names. Of many users, the newest count."""
    checks = list(islice(_collect_checks(node, definitions), MAX_CHECKED))
    if not checks:
        return []
    seen = 0
    is_all = True
    span = Span(start=LAST, end=FIRST, newest_first=True)
    result = partial(_build_counts_sql, checks)
    async for step in steps(database, Selection("true"), span, result=result, seconds=SECONDS):
        seen = seen + step.count
        is_all = step.reached is None
        for check, (present, unreadable, example, missed) in zip(checks, step.result, strict=True):
            check.present += present
            check.unreadable += unreadable
            check.missed = check.missed or missed
            check.example = check.example or example
    names: list[str] = []
    if not all(check.present for check in checks):
        names = [row[0] for row in await database.fetch(_NAMES)]
    nobody = "No user" if is_all else f"None of the newest {seen:,} users"
    found = [
        _warn_of_unreadable_values(check, is_all=is_all)
        if check.present
        else _warn_of_unknown_attribute(check, nobody, names)
        for check in checks
        if check.unreadable or not check.present
    ]
    found += [_warn_of_other_spellings(check) for check in checks if check.missed]
    return list({one.message: one for one in reversed(found)}.values())[::-1]


def _collect_checks(node: Node, definitions: Mapping[str, Definition]) -> Iterator[_Check]:
    waiting: list[tuple[Node, str | None, str | None]] = [(node, None, None)]
    named: set[str] = set()
    while waiting:
        part, path, audience = waiting.pop(0)
        for condition in conditions_in(part):
            if condition.field is Field.ATTRIBUTES:
                yield _Check(condition, path or condition.path, audience)
            for name in condition.audiences:
                if name not in named and (inner := definitions[name].node):
                    named.add(name)
                    waiting.append((inner, path or condition.path, name))


def _build_counts_sql(checks: Sequence[_Check], parameters: Parameters) -> str:
    counts = []
    for check in checks:
        attribute = Attribute(check.condition.attribute, parameters.add)
        check.expected, unreadable = attribute.unreadable(check.condition) or ("", "false")
        check.advice, missed = attribute.misspelled(check.condition) or ("", "false")
        counts.append(
            _COUNT.format(
                has_value=attribute.has_value, unreadable=unreadable, text=attribute.text, missed=missed
            )
        )
    return _COUNTS.format(", ".join(counts))


def _warn_of_unknown_attribute(check: _Check, nobody: str, names: Sequence[str]) -> RequestWarning:
    name = check.condition.attribute[:100]
    others = {other.casefold(): other for other in names if other != name}
    close = get_close_matches(name.casefold(), others, 1, 0.75)
    advice = f'Did you mean "{others[close[0]]}"?' if close else "Check its spelling"
    message = f"{nobody} has a value for {_describe_attribute(check)}. {advice}"
    return RequestWarning(code="unknown_attribute", field=check.path, message=message)


def _warn_of_unreadable_values(check: _Check, *, is_all: bool) -> RequestWarning:
    users = "1 user has" if check.unreadable == 1 else f"{check.unreadable:,} users have"
    message = (
        f"{'' if is_all else 'At least '}{users} a value for {_describe_attribute(check)} that cannot be "
        f'read as {check.expected}, such as "{check.example}". Such values do not meet the condition, so '
        '"not" includes them. Correct the values, or import them again'
    )
    return RequestWarning(code="unreadable_values", field=check.path, message=message)


def _warn_of_other_spellings(check: _Check) -> RequestWarning:
    attribute = _describe_attribute(check)
    message = f'The condition on {attribute} misses values such as "{check.missed}", because {check.advice}'
    return RequestWarning(code="compared_as_text", field=check.path, message=message)


def _describe_attribute(check: _Check) -> str:
    place = f" (used by the audience {check.audience})" if check.audience else ""
    return f'the attribute "{check.condition.attribute[:100]}"{place}'
