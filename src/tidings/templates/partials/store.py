"""SQL for partials, which have no versions."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

import msgspec

from tidings.contracts.templates import Partial
from tidings.kit.audit.store import record
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore
from tidings.templates.hidden import IS_LISTED

SHOWN_USERS = 20


@dataclass(frozen=True, slots=True)
class HeldPartial:
    """A partial, locked for `actor` until the transaction ends.

    Each change is recorded in the audit log.
    """

    connection: Connection
    name: str
    actor: str
    stored: Partial | None

    async def save(self, source: str) -> Partial:
        """Store the partial. Storing the same source again changes nothing, not even the time."""
        if self.stored is not None and self.stored.source == source:
            return self.stored
        (row,) = await self.connection.fetch(_SAVE, self.name, source, now())
        action = "partial.created" if self.stored is None else "partial.replaced"
        await record(self.connection, self.actor, action, self.name)
        return msgspec.convert(dict(row), Partial)

    async def users(self) -> list[str]:
        """The first templates whose draft or newest version uses the partial, without archived ones."""
        return [row["id"] for row in await self.connection.fetch(_USERS, self.name, SHOWN_USERS)]

    async def delete(self) -> None:
        """Delete the partial. Published versions keep the source that they were published with."""
        await self.connection.execute(_DELETE, self.name)
        await record(self.connection, self.actor, "partial.deleted", self.name)


class PartialStore(SqlStore):
    """Partials by name."""

    async def sources(self) -> dict[str, str]:
        """The sources of all partials by name."""
        return {row["name"]: row["source"] for row in await self._database.fetch(_SOURCES)}

    async def find(self, name: str) -> Partial | None:
        row = await self._database.fetchrow(_FIND, name)
        return None if row is None else msgspec.convert(dict(row), Partial)

    async def page(self, *, after: str | None, limit: int) -> list[Partial]:
        """At most `limit` partials by name."""
        rows = await self._database.fetch(_PAGE, after, limit)
        return [msgspec.convert(dict(row), Partial) for row in rows]

    @asynccontextmanager
    async def hold(self, name: str, *, actor: str) -> AsyncIterator[HeldPartial]:
        """Lock a partial, whether it exists or not. Concurrent writers wait for each other."""
        async with self._database.transaction() as connection:
            # A row that does not exist cannot be locked, so the name is.
            await connection.execute(_LOCK, name)
            row = await connection.fetchrow(_FIND, name)
            stored = None if row is None else msgspec.convert(dict(row), Partial)
            yield HeldPartial(connection, name, actor, stored)


_LOCK = "select pg_advisory_xact_lock(hashtextextended('tidings.partials.' || $1, 0))"
_SOURCES = "select name, source from partials"
_FIND = "select name, source, updated_at from partials where name = $1"
_PAGE = """
    select name, source, updated_at from partials
    where $1::text is null or name > $1 order by name limit $2
"""
_SAVE = """
    insert into partials (name, source, updated_at) values ($1, $2, $3)
    on conflict (name) do update set source = excluded.source, updated_at = excluded.updated_at
    returning name, source, updated_at
"""
_DELETE = "delete from partials where name = $1"
_USERS = f"""
    select t.id from templates t
    left join versions v on v.template_id = t.id and v.version = t.newest
    left join drafts d on d.template_id = t.id
    where t.archived_at is null and {IS_LISTED} and (v.partials ? $1 or d.partials ? $1)
    order by t.id limit $2
"""
