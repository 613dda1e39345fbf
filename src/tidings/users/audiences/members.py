"""Lists and counts the users in an audience, changes lists, and checks why a user is in an audience."""

from collections.abc import Collection, Mapping
from uuid import UUID

from tidings.contracts.audiences import (
    AudienceCount,
    ChangedMembers,
    CheckedCondition,
    FilterPreview,
    MemberChanges,
    Membership,
)
from tidings.contracts.users import Users
from tidings.kit.audit.store import record
from tidings.kit.errors import Conflict
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.planner import BY_INDEX, PLAN_EACH_TIME, planned
from tidings.users.audiences.filters.nodes import Node, conditions_in, member_of
from tidings.users.audiences.filters.sql import Definition, Parameters, Selection, checks_of, selection_of
from tidings.users.audiences.store import AUDIENCE, AudienceStore
from tidings.users.audiences.walk import FIRST, LAST, Span, count_users, steps
from tidings.users.audiences.warnings import warnings_about
from tidings.users.contacts.store import DETAILS
from tidings.users.merged_ids import remaining_ids
from tidings.users.people.details_of_tests import clear_test_details
from tidings.users.people.erasures import hold_erasures
from tidings.users.people.identities import find_users, ids_of
from tidings.users.people.store import USER, Forget, PageQuery, UserStore

COUNT_SECONDS = 2.0
PAGE_SECONDS = 1.0
SAMPLE = 10

# Held until the commit, so that the audience cannot be deleted meanwhile.
_LOCK_AUDIENCE = "select number, filter is null as is_list from audiences where id = $1 for key share"
# In the same order everywhere, so that two requests cannot deadlock.
_ADD = f"""
    insert into audience_members (audience, user_id)
    select $1, id from users where id = any({remaining_ids("$2")}) and erased_at is null order by id
    on conflict do nothing returning user_id
"""  # noqa: S608 - constants of ours
_REMOVE = f"""
    delete from audience_members where audience = $1 and user_id = any(
        array(
            select user_id from audience_members where audience = $1 and user_id = any({remaining_ids("$2")})
            order by user_id for update
        )
    )
    returning user_id
"""  # noqa: S608 - the same
_FORGET_LEFT = "delete from left_lists where audience = $1 and user_id = any($2)"
_CHECK = """
    select {member} as member, array[{conditions}]::boolean[] as met, {details} as details
    from users where id = {user_id}
"""
_IDS = "(select coalesce(json_agg(id), '[]') from fit)"


class AudienceMembers:
    """The users in audiences."""

    def __init__(
        self, database: Database, audiences: AudienceStore, users: UserStore, forget: Forget
    ) -> None:
        self._database = database
        self._audiences = audiences
        self._users = users
        self._forget = forget

    async def change(self, audience_id: str, changes: MemberChanges, *, actor: str) -> ChangedMembers:
        """Add users to a list, and then remove others.

        Raises:
            NotFound: there is no such audience.
            Conflict: `audience_has_filter`.
        """
        async with self._database.transaction() as connection:
            async with planned(connection, BY_INDEX | PLAN_EACH_TIME):
                joining = ids_of(await find_users(connection, changes.add), changes.add)
                await clear_test_details(connection, [], joining, self._forget)
                number = await lock_list(connection, audience_id)
                found = await find_users(connection, [*changes.add, *changes.remove])
                # A user whom a caller removes must not come back by ending an opt-out.
                await connection.execute(_FORGET_LEFT, number, list(ids_of(found, changes.remove)))
                added, removed = await change_list(
                    connection, number, add=ids_of(found, changes.add), remove=ids_of(found, changes.remove)
                )
            if added or removed:
                detail = {"added": added, "removed": removed}
                await record(connection, actor, "audience_members.changed", audience_id, detail)
        unknown = [name for name, user_id in found.items() if user_id is None]
        return ChangedMembers(added=added, removed=removed, unknown=unknown)

    async def page(self, selection: Selection, *, after: UUID | None, limit: int) -> Users:
        """A page of the selected users, newest first. If few match, it can be short although more follow."""
        found: list[UUID] = []
        reached = None
        async for step in steps(
            self._database,
            selection,
            Span(start=after or LAST, end=FIRST, newest_first=True),
            result=lambda _: _IDS,
            seconds=PAGE_SECONDS,
            limit=limit + 1,
        ):
            found += map(UUID, step.result)
            reached = step.reached
        if len(found) > limit:
            found = sorted(found, reverse=True)[:limit]
            reached = found[-1]
        users = await self._users.page(PageQuery(ids=tuple(found), limit=limit)) if found else []
        return Users(
            users=sorted(users, key=lambda user: user.id, reverse=True),
            next_cursor=None if reached is None else str(reached),
        )

    async def count(self, selection: Selection) -> AudienceCount:
        """The number of selected users, or a part of it if counting takes too long."""
        return await count_users(self._database, selection, Span(), seconds=COUNT_SECONDS)

    async def preview(self, node: Node, definitions: Mapping[str, Definition]) -> FilterPreview:
        """The number of users who match a filter, the newest of them, and warnings about the filter."""
        selection = selection_of(node, definitions)
        count = await self.count(selection)
        sample = await self.page(selection, after=None, limit=SAMPLE)
        warnings = await warnings_about(self._database, node, definitions)
        return FilterPreview(count=count.count, exact=count.exact, sample=sample.users, warnings=warnings)

    async def check(self, audience_id: str, user: str) -> Membership:
        """Whether a user is in an audience, and which conditions of its filter they meet.

        Raises:
            NotFound: there is no such audience, or no such user.
        """
        definitions = await self._audiences.definitions(audience_id)
        node = definitions[audience_id].node
        conditions = [] if node is None else list(conditions_in(node))
        parameters = Parameters()
        member, *checks = checks_of([member_of(audience_id), *conditions], definitions, parameters)
        async with self._database.connection() as connection:
            user_id = USER.found((await find_users(connection, [user]))[user], user)
            statement = _CHECK.format(
                details=DETAILS,
                member=member,
                conditions=", ".join(checks),
                user_id=parameters.add(user_id, "uuid"),
            )
            row = USER.found(await connection.fetchrow(statement, *parameters.values), user)
        return Membership(
            user_id=user_id,
            member=row["member"],
            person=row["details"],
            conditions=[
                CheckedCondition(path=one.path, condition=dict(one.written), met=met)
                for one, met in zip(conditions, row["met"], strict=True)
            ],
        )


async def lock_list(connection: Connection, audience_id: str) -> int:
    """Lock a list until this transaction ends, and return its number. No user can be erased until then.

    Raises:
        NotFound: there is no such audience.
        Conflict: `audience_has_filter`.
    """
    row = AUDIENCE.found(await connection.fetchrow(_LOCK_AUDIENCE, audience_id), audience_id)
    if not row["is_list"]:
        raise not_a_list(audience_id)
    await hold_erasures(connection)
    number: int = row["number"]
    return number


def not_a_list(audience_id: str) -> Conflict:
    """The error for a change to the members of an audience with a filter."""
    message = (
        f"The filter of the audience {audience_id} decides who is in it. Change the filter, or add the "
        "users to a list, which is an audience without a filter"
    )
    return Conflict(message, code="audience_has_filter")


async def change_list(
    connection: Connection, number: int, *, add: Collection[UUID], remove: Collection[UUID]
) -> tuple[int, int]:
    """Add users to a list, then remove others; returns both numbers. The transaction must hold erasures."""
    added = await connection.fetch(_ADD, number, list(add))
    return len(added), len(await connection.fetch(_REMOVE, number, list(remove)))


async def add_members(connection: Connection, audience_id: str, user_ids: Collection[UUID]) -> None:
    """Add users to a list, in the transaction that has stored them.

    Raises:
        NotFound: there is no such audience.
        Conflict: `audience_has_filter`.
    """
    number = await lock_list(connection, audience_id)
    await connection.execute(_ADD, number, list(user_ids))
