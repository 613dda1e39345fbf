"""SQL that moves the messages of merged users, with their marks.

Like every change, it first locks the inboxes, in the order of their keys.
"""

from collections.abc import Sequence
from typing import Final
from uuid import UUID

from tidings.contracts.users.merges import Merge
from tidings.inbox.arrivals.store import Arrived
from tidings.inbox.people import NOTIFY, Person
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Connection
from tidings.kit.postgres.stores import SqlStore

NEXT_MERGE: Final = "select now() from merges where is_due order by number limit 1"


class MergeStore(SqlStore):
    """Stores merges, and applies each in one transaction. Every step is safe to repeat."""

    async def last_received(self) -> int:
        """The number of the newest stored merge; 0 if there is none."""
        number: int = await self._database.fetchval(_LAST_RECEIVED, timeout=BACKGROUND_TIMEOUT)
        return number

    async def add(self, merges: Sequence[Merge]) -> None:
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            await connection.executemany(_ADD, [(one.number, one.user_id, one.merged_into) for one in merges])

    async def apply_next(self, into: UUID | None = None) -> list[Arrived] | None:
        """Apply the oldest due merge. Returns the inboxes that got messages; None if no merge is due.

        With `into`, only merges that lead to this user count.
        """
        merge = await (self._database.fetchrow(_NEXT_INTO, into) if into else self._database.fetchrow(_NEXT))
        if merge is None:
            return None
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            return await _move_messages(connection, merge["user_id"], merge["merged_into"])


async def _move_messages(connection: Connection, from_id: UUID, into_id: UUID) -> list[Arrived]:
    await connection.execute(_LOCK, [from_id, into_id])
    await connection.execute(_DELETE_IF_ERASED, from_id, into_id)
    await connection.execute(_JOIN_COPIES, from_id, into_id)
    rows = await connection.fetch(_MOVE, from_id, into_id)
    await connection.execute(_ANNOUNCE, [from_id, into_id])
    await connection.execute(_NOTE_APPLIED, from_id, into_id)
    return [Arrived(Person(into_id, row["sandbox"]), row["before"], row["revision"]) for row in rows]


_LAST_RECEIVED = "select coalesce(max(number), 0) from merges"
_ADD = "insert into merges (number, user_id, merged_into) values ($1, $2, $3) on conflict do nothing"
_NEXT = "select user_id, merged_into from merges where is_due order by number limit 1"
_NEXT_INTO = """
with recursive chain as (
    select * from merges where merged_into = $1
    union
    select merges.* from chain join merges on merges.merged_into = chain.user_id
)
select user_id, merged_into from chain where is_due order by number limit 1
"""
# Missing inboxes are created, because their first message may be arriving.
_LOCK = """
insert into inboxes (user_id, sandbox, revision)
select user_id, sandbox, 0 from unnest($1::uuid[]) as user_id, unnest(array[false, true]) as sandbox
order by user_id, sandbox
on conflict (user_id, sandbox) do update set revision = inboxes.revision + 1
"""
# The erasure of the remaining user can be applied before the merge, and before that of the merged user.
_DELETE_IF_ERASED = "delete from items where user_id = $1 and exists (select from erased where user_id = $2)"
# A message that the broker delivered before and after the merge is in both inboxes.
_JOIN_COPIES = """
with copies as (
    delete from items where user_id = $1 and id in (select id from items where user_id = $2) returning *
), pressed as (
    insert into presses (user_id, item_id, action)
    select $2, item_id, action from presses where user_id = $1 and item_id in (select id from copies)
    on conflict do nothing
)
update items set seen_at = least(items.seen_at, copies.seen_at),
    read_at = least(items.read_at, copies.read_at),
    archived_at = least(items.archived_at, copies.archived_at),
    hidden = items.hidden or copies.hidden,
    content = case when copies.hidden then '' else items.content end
from copies where items.user_id = $2 and items.id = copies.id
"""
# The remaining user's newer messages get new positions too, so that the list stays in the order of time.
_MOVE = """
with oldest as (
    select sandbox, min(created_at) as at from items where user_id = $1 group by sandbox
), placed as (
    select user_id, id, sandbox, row_number() over (partition by sandbox order by created_at, arrived) as step
    from items join oldest using (sandbox) where user_id in ($1, $2) and created_at >= oldest.at
), grown as (
    update inboxes set revision = revision + added.count
    from (select sandbox, count(*) from placed group by sandbox) as added
    where user_id = $2 and inboxes.sandbox = added.sandbox
    returning inboxes.sandbox, revision - added.count as before, revision
), moved as (
    update items set user_id = $2, arrived = before + step from placed join grown using (sandbox)
    where items.user_id = placed.user_id and items.id = placed.id
), pressed as (
    update presses set user_id = $2 where user_id = $1
)
select * from grown
"""
_ANNOUNCE = f"select {NOTIFY} from inboxes where user_id = any($1::uuid[])"
# If the remaining user has been merged too, the messages move on.
_NOTE_APPLIED = "update merges set is_due = (user_id = $2) where user_id in ($1, $2)"
