"""Finds the users whom a filter contains only through lists that they have left.

A member who unsubscribes by link stays on the list, and turns its category off. That stops broadcasts in this
category. A broadcast to a filter such as "in one list or another" has a different one.
"""

from collections.abc import Collection, Mapping
from typing import Final
from uuid import UUID

from tidings.contracts.audiences import AudienceDefinition
from tidings.contracts.codes import Channel
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.users import Category, Contact
from tidings.contracts.users.consent import find_refusal
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.planner import BY_KEY
from tidings.users.audiences.filters.nodes import member_of
from tidings.users.audiences.filters.sql import Parameters, condition_without_leavers
from tidings.users.audiences.store import parse_snapshot
from tidings.users.audiences.walk import STEP_TIMEOUT
from tidings.users.categories.store import categories_by_id

_OTHER_CATEGORIES: Final = "select id, category from audiences where number = any($1) and category <> $2"
_NOT_MATCHING: Final = "select id from users where id = any($1::uuid[]) and not {condition}"


async def find_leavers(
    database: Database,
    audience_id: str,
    snapshot: Mapping[str, AudienceDefinition],
    contacts: Collection[Contact],
    *,
    category: Category,
    channel: Channel,
) -> set[UUID]:
    """Those of an audience's `contacts` who must not get its broadcast, even if they accept its category.

    A required category reaches everyone.
    """
    if category.required or not contacts:
        return set()
    leavers = {
        list_id: [
            one.user_id for one in contacts if find_refusal(one, own, channel, own.sender or DEFAULT_SENDER)
        ]
        for list_id, own in (await _fetch_other_categories(database, snapshot, category)).items()
    }
    user_ids = {user_id for its in leavers.values() for user_id in its}
    if not user_ids:
        return set()
    parameters = Parameters([list(user_ids)])
    definitions = parse_snapshot(snapshot)
    condition = condition_without_leavers(member_of(audience_id), definitions, leavers, parameters)
    statement = _NOT_MATCHING.format(condition=condition)
    rows = await database.fetch_planned(BY_KEY, statement, *parameters.values, timeout=STEP_TIMEOUT)
    return {row["id"] for row in rows}


async def _fetch_other_categories(
    database: Database, snapshot: Mapping[str, AudienceDefinition], category: Category
) -> dict[str, Category]:
    """The audiences that have another category, each with it. A deleted one counts: its opt-outs stay."""
    async with database.connection() as connection:
        rows = await connection.fetch(
            _OTHER_CATEGORIES, [one.number for one in snapshot.values()], category.id
        )
        known = await categories_by_id(connection) if rows else {}
    return {list_id: known.get(own) or Category(id=own, name=own) for list_id, own in rows}
