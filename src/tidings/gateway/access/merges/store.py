"""SQL for merged users. Stored rows keep their `user_id`, so readers look for all ids of a person."""

from collections.abc import Sequence

from tidings.contracts.users.merges import Merge
from tidings.kit.ids import normalize_id
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Connection, Database
from tidings.kit.postgres.stores import SqlStore


class MergeStore(SqlStore):
    """Stores the merges that the user service has listed."""

    async def last_received(self) -> int:
        """The number of the newest stored merge; 0 if there is none."""
        number: int = await self._database.fetchval(_LAST_RECEIVED, timeout=BACKGROUND_TIMEOUT)
        return number

    async def add(self, merges: Sequence[Merge]) -> None:
        """Store the next merges, oldest first. Storing one twice changes nothing."""
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            await connection.execute(_LOCK)
            received = await connection.fetchval(_LAST_RECEIVED)
            rows = [
                (one.number, str(one.user_id), str(one.merged_into), one.merged_at)
                for one in merges
                if one.number > received
            ]
            await connection.executemany(_ADD, rows)

    async def is_merged(self, user_id: str) -> bool:
        return bool(await self._database.fetchval(_IS_MERGED, user_id))


async def read_other_ids(source: Database | Connection, user_id: str | None) -> list[str]:
    """The other ids of the same person; none without a `user_id`, or if the user was in no merge."""
    if not user_id:
        return []
    return list(await source.fetchval("select other_user_ids($1)", normalize_id(user_id)))


async def map_other_ids(source: Database | Connection, user_ids: Sequence[str]) -> dict[str, list[str]]:
    """Map those of the users who were in a merge to the other ids of the same person."""
    return {row["user_id"]: row["others"] for row in await source.fetch(_OTHERS, user_ids)}


_LOCK = "select pg_advisory_xact_lock(hashtext(current_schema || '.merges'))"
_LAST_RECEIVED = "select coalesce(max(number), 0) from merges"
_ADD = """
with earlier as (update merges set merged_into = $3 where merged_into = $2)
insert into merges (number, user_id, merged_into, merged_at) values ($1, $2, $3, $4)
"""
_IS_MERGED = "select true from merges where user_id = $1"
_OTHERS = """
select user_id, other_user_ids(user_id) as others from (
    select user_id from merges where user_id = any($1::text[])
    union
    select merged_into from merges where merged_into = any($1::text[])
) as merged
"""
