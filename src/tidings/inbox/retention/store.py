"""SQL that removes messages: expired, old, too many, or of erased users.

Like every change, it first locks the inboxes, in the order of their keys.
"""

from collections.abc import Iterable, Sequence
from datetime import timedelta
from typing import Final
from uuid import UUID

import asyncpg

from tidings.contracts.users import Erasure
from tidings.inbox.people import HAS_EXPIRED, MAX_PER_NOTIFY, NOTIFY, Person
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore

BATCH_TIMEOUT: Final = 30.0
STRAGGLERS: Final = timedelta(days=7)
"""A message to an erased user may still arrive for this long."""
RECHECK_INTERVAL: Final = timedelta(hours=1)
NEXT_EXPIRY: Final = "select min(expires_at) from items where not hidden"
NEXT_STRAGGLERS: Final = "select min(look_again_at) from erased"


class RetentionStore(SqlStore):
    """Removes messages in small transactions, so that no person has to wait for long."""

    async def hide_expired(self) -> bool:
        """Remove the content of messages that have expired. Returns whether there may be more."""
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            people = _to_sorted_people(await connection.fetch(_WITH_EXPIRED, MAX_PER_NOTIFY))
            await _change_inboxes(connection, people, _HIDE)
        return bool(people)

    async def delete_old(self, *, days: int) -> bool:
        """Delete some messages that are older than this many days; returns whether there may be more."""
        if not days:
            return False
        before = now() - timedelta(days=days)
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            people = _to_sorted_people(await connection.fetch(_WITH_OLD, before, MAX_PER_NOTIFY))
            await _change_inboxes(connection, people, _DELETE_OLD, before)
        return bool(people)

    async def trim(self, people: Iterable[Person], *, most: int) -> None:
        """Delete all but the `most` newest messages of some people."""
        everyone = sorted(set(people))
        for chunk in in_chunks(everyone, MAX_PER_NOTIFY):
            async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
                await _change_inboxes(connection, chunk, _TRIM, most)

    async def last_received(self) -> int:
        """The number of the last erasure that was received."""
        number: int = await self._database.fetchval("select number from erasures_read")
        return number

    async def erase(self, erasures: Sequence[Erasure]) -> None:
        """Delete the messages of erased users, and check again for messages that are on their way."""
        moment = now()
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            ids = [one.user_id for one in erasures]
            await _delete_all(connection, ids)
            await connection.execute(_ADD_ERASURES, ids, moment + RECHECK_INTERVAL, moment + STRAGGLERS)
            await connection.execute(_NOTE_RECEIVED, erasures[-1].number)

    async def erase_stragglers(self) -> None:
        """Delete messages that arrived after their user was erased, and the inboxes themselves.

        An inbox stays until its tokens have expired, because open bells ignore a lower `revision`.
        """
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            rows = await connection.fetch(_RECHECK, now(), RECHECK_INTERVAL, MAX_PER_NOTIFY)
            ids = [row["user_id"] for row in rows]
            await _delete_all(connection, ids)
            await connection.execute("delete from inboxes where user_id = any($1::uuid[])", ids)
            await connection.execute("delete from erased where look_again_at > until")


def _to_sorted_people(rows: Iterable[asyncpg.Record]) -> list[Person]:
    return sorted(Person(*row) for row in rows)


async def _change_inboxes(
    connection: Connection, people: Sequence[Person], statement: str, *values: object
) -> None:
    if people:
        keys = [one.user_id for one in people], [one.sandbox for one in people]
        await connection.execute(_LOCK, *keys)
        await connection.execute(statement, *keys, *values)


async def _delete_all(connection: Connection, user_ids: Sequence[UUID]) -> None:
    people = [Person(user_id, sandbox) for user_id in sorted(user_ids) for sandbox in (False, True)]
    for chunk in in_chunks(people, MAX_PER_NOTIFY):
        await _change_inboxes(connection, chunk, _DELETE_ALL)


_ASKED = "unnest($1::uuid[], $2::boolean[]) as asked (user_id, sandbox)"
_LOCK = f"""
select from inboxes where (user_id, sandbox) in (select * from {_ASKED}) order by user_id, sandbox
for update
"""


def _build_removal_sql(condition: str, change: str = "delete from items using") -> str:
    """The statement that removes messages from the inboxes in `_ASKED`, and announces those that change."""
    return f"""
with removed as (
    {change} {_ASKED}
    where items.user_id = asked.user_id and items.sandbox = asked.sandbox and {condition}
    returning items.user_id, items.sandbox
), moved as (
    update inboxes set revision = revision + 1
    where (user_id, sandbox) in (select user_id, sandbox from removed)
    returning user_id, sandbox
)
select {NOTIFY} from moved having count(*) > 0
"""


_WITH_EXPIRED = """
select distinct user_id, sandbox from (
    select user_id, sandbox from items where expires_at <= now() and not hidden order by expires_at limit $1
) as expired
"""
_HIDE = _build_removal_sql(HAS_EXPIRED, "update items set hidden = true, content = '' from")
_WITH_OLD = """
select distinct user_id, sandbox from (
    select user_id, sandbox from items where created_at < $1 limit $2
) as old
"""
_DELETE_OLD = _build_removal_sql("created_at < $3")
_TRIM = _build_removal_sql("""arrived <= (
    select arrived from items as kept
    where kept.user_id = asked.user_id and kept.sandbox = asked.sandbox
    order by arrived desc offset $3 limit 1
)""")
_DELETE_ALL = _build_removal_sql("true")
_ADD_ERASURES = """
insert into erased (user_id, look_again_at, until) select user_id, $2, $3 from unnest($1::uuid[]) as user_id
on conflict do nothing
"""
_NOTE_RECEIVED = "update erasures_read set number = greatest(number, $1)"
_RECHECK = """
update erased set look_again_at = $1::timestamptz + $2::interval
where user_id = any(array(
    select user_id from erased where look_again_at <= $1
    order by look_again_at limit $3 for update skip locked
))
returning user_id
"""
