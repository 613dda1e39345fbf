"""SQL for senders."""

import asyncpg
import msgspec

from tidings.contracts.senders import MAX_SENDERS, NewSender, Sender
from tidings.kit.audit.store import record
from tidings.kit.errors import Conflict
from tidings.kit.postgres.stores import SqlStore

_READ_ALL = "select * from senders"
_READ = "select * from senders where id = $1"
# Readers can continue. A second writer waits, so that it counts what the first one commits.
_ONE_WRITER = "lock table senders in share row exclusive mode"
_COUNT = "select count(*), count(*) filter (where id = $1) as known from senders"
_FIELDS = NewSender.__struct_fields__
_PUT = f"""
    insert into senders (id, {", ".join(_FIELDS)})
    values ($1, {", ".join(f"${place}" for place in range(2, len(_FIELDS) + 2))})
    on conflict (id) do update set {", ".join(f"{name} = excluded.{name}" for name in _FIELDS)}
    returning *
"""
# Writers of categories take a stronger lock, so none of them can name the sender before it is deleted.
_NO_CATEGORY_CHANGES = "lock table categories in share mode"
_CATEGORIES = "select id from categories where sender = $1 order by id"
_REMOVE = "delete from senders where id = $1 returning true"


class SenderStore(SqlStore):
    """The senders of emails."""

    async def all(self) -> dict[str, Sender]:
        """All senders by id; there are at most 100."""
        return {row["id"]: _sender(row) for row in await self._database.fetch(_READ_ALL)}

    async def find(self, sender_id: str) -> Sender | None:
        """One sender."""
        row = await self._database.fetchrow(_READ, sender_id)
        return None if row is None else _sender(row)

    async def put(self, sender_id: str, new: NewSender, *, actor: str) -> tuple[Sender, bool]:
        """Add or replace a sender; returns whether it is new.

        Raises:
            Conflict: `too_many_senders`.
        """
        async with self._database.transaction() as connection:
            await connection.execute(_ONE_WRITER)
            (counts,) = await connection.fetch(_COUNT, sender_id)
            if not counts["known"] and counts["count"] >= MAX_SENDERS:
                message = f"There are {MAX_SENDERS} senders, which is the limit. Delete one first"
                raise Conflict(message, code="too_many_senders")
            (row,) = await connection.fetch(_PUT, sender_id, *msgspec.structs.astuple(new))
            action = "sender.replaced" if counts["known"] else "sender.created"
            await record(connection, actor, action, sender_id, msgspec.to_builtins(new))
        return _sender(row), not counts["known"]

    async def remove(self, sender_id: str, *, actor: str) -> None:
        """Delete a sender, if it exists.

        Raises:
            Conflict: `sender_in_use` by categories, which the error names.
        """
        async with self._database.transaction() as connection:
            await connection.execute(_NO_CATEGORY_CHANGES)
            if categories := [row["id"] for row in await connection.fetch(_CATEGORIES, sender_id)]:
                message = (
                    f"Emails of these categories come from the sender {sender_id}: {', '.join(categories)}. "
                    "Give the categories another sender first"
                )
                raise Conflict(message, code="sender_in_use")
            if await connection.fetchval(_REMOVE, sender_id):
                await record(connection, actor, "sender.deleted", sender_id)


def _sender(row: asyncpg.Record) -> Sender:
    return msgspec.convert(dict(row), Sender)
