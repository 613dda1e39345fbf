"""SQL for audiences and their filters."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final
from uuid import UUID

import asyncpg
import msgspec
import structlog

from tidings.contracts.audiences import MAX_AUDIENCES, Audience, AudienceDefinition, NewAudience
from tidings.contracts.broadcasts import EVERYONE
from tidings.kit.audit.store import record
from tidings.kit.errors import Conflict, NotFound, invalid_field
from tidings.kit.http.resources import Resource
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal
from tidings.users.audiences.category_changes import CategoryChanger
from tidings.users.audiences.filters.nodes import Node, audiences_in, conditions_in, member_of
from tidings.users.audiences.filters.reading import read_filter
from tidings.users.audiences.filters.references import check_references
from tidings.users.audiences.filters.sql import Definition, Selection, selection_of
from tidings.users.categories.store import PUT_SECONDS

AUDIENCE = Resource("audience", code="unknown_audience")

_ALL_USERS: dict[str, object] = {"all": []}
_PAGE = """
    select id, name, filter, category from audiences where $1::text is null or id > $1 order by id limit $2
"""
_READ = "select id, name, filter, category from audiences where id = $1"
_READ_SOME = "select id, number, filter from audiences where id = any($1)"
_READ_ALL = "select id, number, filter from audiences"
_BROADCASTS = "select broadcast_id from broadcast_lists where broadcast_id = any($1::uuid[]) for key share"
_LISTS = "select number from audiences where number = any($1)"
# Readers do not wait for this lock. A second writer waits, so that it sees the changes of the first one.
_ONE_WRITER = "lock table audiences in share row exclusive mode"
_PUT = """
    insert into audiences (id, name, filter) values ($1, $2, $3)
    on conflict (id) do update set name = excluded.name, filter = excluded.filter
"""
_SHARING_CATEGORY = """
    select id from audiences where category = $2 and id <> $1 and filter is null
        and exists (select from categories where id = $2 and not required)
        and ($3::uuid is null or exists (
            select from audience_members where audience = number and user_id = $3
        ))
    order by id
"""
_REMOVE = "delete from audiences where id = $1 returning number, filter"
_EMPTY_LATER = "insert into deleted_audiences (number) values ($1)"

BATCH: Final = 5_000

# Several processes can do this at the same time, because each locks a different list.
_TAKE_DELETED: Final = "select number from deleted_audiences limit 1 for update skip locked"
_DELETE_MEMBERS: Final = """
    delete from audience_members using (
        select user_id from audience_members where audience = $1 order by user_id limit $2
    ) as gone
    where audience = $1 and audience_members.user_id = gone.user_id returning gone.user_id
"""
_EMPTIED: Final = "delete from deleted_audiences where number = $1"

log = structlog.get_logger(__name__)


class AudienceStore(SqlStore):
    """Audiences, and the users that they select."""

    def __init__(self, database: Database, category_changer: CategoryChanger) -> None:
        super().__init__(database)
        self._category_changer = category_changer

    async def page(self, *, after: str | None, limit: int) -> list[Audience]:
        """Audiences by id, from the one that follows `after`."""
        return [_to_audience(row) for row in await self._database.fetch(_PAGE, after, limit)]

    async def read(self, audience_id: str) -> Audience:
        """One audience.

        Raises:
            NotFound: there is no such audience.
        """
        return _to_audience(AUDIENCE.found(await self._database.fetchrow(_READ, audience_id), audience_id))

    async def find(self, audience_id: str) -> Audience | None:
        """One audience, if it exists."""
        row = await self._database.fetchrow(_READ, audience_id)
        return None if row is None else _to_audience(row)

    async def find_list_category(self, audience: Audience) -> str | None:
        """The first category among the audiences that all users of a filter must be in."""
        for alternatives in _find_required_audiences(audience.filter or {}):
            named = [await self.read(one) for one in alternatives]
            categories = {one.category or await self.find_list_category(one) for one in named}
            if len(categories) == 1 and None not in categories:
                return categories.pop()
        return None

    async def find_other_lists(
        self, audience_id: str, category: str, member: UUID | None = None
    ) -> list[str]:
        """The other lists that an opt-out from a category stops: all of them, or those of one `member`."""
        return [
            row["id"] for row in await self._database.fetch(_SHARING_CATEGORY, audience_id, category, member)
        ]

    async def put(self, audience_id: str, new: NewAudience, caller: Principal) -> tuple[Audience, bool]:
        """Add or replace an audience; returns whether it is new.

        Raises:
            Conflict: `too_many_audiences`, `too_many_categories`, `other_kind_of_audience` or
                `built_in_audience`.
            Forbidden: `sender_not_allowed`, if the category changes.
            Unprocessable: the filter is not valid, or `unknown_category`.
        """
        node = _parse_filter(new.filter)
        if audience_id == EVERYONE and new.filter != _ALL_USERS:
            raise _built_in()
        async with self._database.transaction(timeout=PUT_SECONDS) as connection:
            await connection.execute(_ONE_WRITER)
            known = {row["id"]: _parse_filter(row["filter"]) for row in await connection.fetch(_READ_ALL)}
            is_new = audience_id not in known
            if is_new and len(known) >= MAX_AUDIENCES:
                message = f"There are {MAX_AUDIENCES} audiences, which is the limit. Delete one first"
                raise Conflict(message, code="too_many_audiences")
            if not is_new and (known[audience_id] is None) != (node is None):
                raise _other_kind(audience_id, was_list=node is not None)
            if node is not None:
                check_references(audience_id, node, known)
                await _check_broadcasts(connection, node)
            earlier = await connection.fetchrow(_READ, audience_id)
            await connection.execute(_PUT, audience_id, new.name, new.filter)
            action = "audience.created" if is_new else "audience.replaced"
            # Only the fields, because the values in a filter may be about people.
            fields = [] if node is None else sorted({one.written["field"] for one in conditions_in(node)})
            detail: dict[str, object] = {"name": new.name, "fields": fields}
            if new.category is not msgspec.UNSET:
                detail["category"] = new.category
                if opt_outs := await self._category_changer.change(
                    connection, audience_id, new.category, caller
                ):
                    detail["opt_outs"] = opt_outs
            if earlier and earlier["name"] != new.name:
                await self._category_changer.pass_on_name(connection, audience_id, earlier["name"], caller)
            await record(connection, caller.owner, action, audience_id, detail)
            (row,) = await connection.fetch(_READ, audience_id)
        return _to_audience(row), is_new

    async def remove(self, audience_id: str, *, actor: str) -> None:
        """Delete an audience, if it exists. Its members are deleted in the background.

        Raises:
            Conflict: `audience_in_use` by filters of other audiences, which the error names, or
                `built_in_audience`.
        """
        async with self._database.transaction() as connection:
            await connection.execute(_ONE_WRITER)
            users = [
                row["id"]
                for row in await connection.fetch(_READ_ALL)
                if row["id"] != audience_id and audience_id in audiences_in(_parse_filter(row["filter"]))
            ]
            if users:
                message = (
                    f"These audiences name it in their filters: {', '.join(sorted(users))}. Change them first"
                )
                raise Conflict(message, code="audience_in_use")
            row = await connection.fetchrow(_REMOVE, audience_id)
            if row is None:
                return
            if audience_id == EVERYONE and row["filter"] == _ALL_USERS:
                raise _built_in()
            if row["filter"] is None:
                await connection.execute(_EMPTY_LATER, row["number"])
            await record(connection, actor, "audience.deleted", audience_id)

    async def selection(self, audience_id: str) -> Selection:
        """The users in an audience.

        Raises:
            NotFound: there is no such audience.
        """
        return selection_of(member_of(audience_id), await self.definitions(audience_id))

    async def definitions(self, audience_id: str) -> dict[str, Definition]:
        """An audience and all those that its filter names, by id.

        Raises:
            NotFound: there is no such audience.
        """
        return parse_snapshot(await self.snapshot(audience_id))

    async def snapshot(self, audience_id: str) -> dict[str, AudienceDefinition]:
        """The `definitions` of an audience, in a form that a caller can store.

        Raises:
            NotFound: there is no such audience.
        """
        async with self._database.connection() as connection:
            found = await _fetch_snapshot(connection, {audience_id})
        AUDIENCE.found(found.get(audience_id), audience_id)
        return found

    async def selection_in(self, audience_id: str, snapshot: Mapping[str, AudienceDefinition]) -> Selection:
        """The users in an audience, by the filters that it had in a `snapshot`.

        Raises:
            NotFound: one of its lists has been deleted since.
        """
        lists = {one.number: name for name, one in snapshot.items() if one.filter is None}
        gone = lists.keys() - {row["number"] for row in await self._database.fetch(_LISTS, list(lists))}
        if gone:
            raise NotFound(f"The list {lists[min(gone)]} has been deleted", code="unknown_audience")
        return selection_of(member_of(audience_id), parse_snapshot(snapshot))

    async def named_by(self, node: Node) -> dict[str, Definition]:
        """The audiences on which a filter that is not stored depends, by id.

        Raises:
            Unprocessable: the filter names an audience that does not exist.
        """
        async with self._database.connection() as connection:
            definitions = parse_snapshot(await _fetch_snapshot(connection, audiences_in(node)))
            await _check_broadcasts(connection, node)
        check_references(None, node, {name: definition.node for name, definition in definitions.items()})
        return definitions


async def _fetch_snapshot(connection: Connection, names: Collection[str]) -> dict[str, AudienceDefinition]:
    """The audiences with these ids, and all audiences that their filters name."""
    found: dict[str, AudienceDefinition] = {}
    wanted = set(names)
    while wanted:
        rows = await connection.fetch(_READ_SOME, list(wanted))
        new = {row["id"]: AudienceDefinition(number=row["number"], filter=row["filter"]) for row in rows}
        found |= new
        wanted = {
            name for one in parse_snapshot(new).values() for name in audiences_in(one.node)
        } - found.keys()
    return found


def _find_required_audiences(condition: dict[str, Any]) -> Iterator[list[str]]:
    """The ids in each `audience` condition that all users of a filter must meet."""
    if condition.get("field") == "audience":
        yield [condition["is"]] if "is" in condition else condition["in"]
    for part in condition.get("all", ()):
        yield from _find_required_audiences(part)


async def _check_broadcasts(connection: Connection, node: Node) -> None:
    """The gateway has sent the first users of each broadcast that it knows."""
    paths = {named: one.path for one in conditions_in(node) for named in one.broadcasts}
    known = await connection.fetch(_BROADCASTS, list(paths)) if paths else []
    if unknown := paths.keys() - {str(row["broadcast_id"]) for row in known}:
        raise invalid_field(paths[min(unknown)], f"There is no broadcast {min(unknown)}")


def parse_snapshot(snapshot: Mapping[str, AudienceDefinition]) -> dict[str, Definition]:
    """The audiences of a snapshot, with their parsed filters."""
    return {name: Definition(one.number, _parse_filter(one.filter)) for name, one in snapshot.items()}


def _parse_filter(written: dict[str, Any] | None) -> Node | None:
    return None if written is None else read_filter(written)


def _built_in() -> Conflict:
    message = f"The audience {EVERYONE} is built in and always contains all users. Add another audience"
    return Conflict(message, code="built_in_audience")


def _to_audience(row: asyncpg.Record) -> Audience:
    return msgspec.convert({name: value for name, value in row.items() if value is not None}, Audience)


def _other_kind(audience_id: str, *, was_list: bool) -> Conflict:
    message = (
        f"The audience {audience_id} is a list, so it cannot get a filter. Leave out the `filter`"
        if was_list
        else f"The audience {audience_id} has a filter, so it cannot become a list. Send the `filter` too"
    )
    return Conflict(f"{message}, or use another id", code="other_kind_of_audience")


async def empty_deleted_lists(database: Database) -> bool:
    """Delete some members of a deleted list, which can have millions; returns whether there may be more."""
    async with database.transaction() as connection:
        number = await connection.fetchval(_TAKE_DELETED)
        if number is None:
            return False
        gone = await connection.fetch(_DELETE_MEMBERS, number, BATCH)
        if len(gone) < BATCH:
            await connection.execute(_EMPTIED, number)
            log.info("deleted_audience_emptied", number=number)
    return True
