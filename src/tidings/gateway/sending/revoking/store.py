"""SQL that finds the ongoing work of an API key, and disables its callback endpoints."""

from collections.abc import Mapping, Sequence
from typing import Final
from uuid import UUID

from tidings.contracts.cancels import MAX_CANCELS
from tidings.contracts.keys import MAX_COUNTED_WORK, MAX_LISTED_WORK, KeyWork, OngoingWork
from tidings.gateway.notifications.states import WAITING
from tidings.gateway.sending.broadcasts.states import IS_ONGOING
from tidings.gateway.sending.cancel.store import CANCEL_MANY_TIMEOUT
from tidings.gateway.sending.schedules.store import end_for_owner
from tidings.kit.audit.store import record
from tidings.kit.ids import now
from tidings.kit.postgres.stores import SqlStore


class KeyWorkStore(SqlStore):
    """SQL for all that an API key has started and that has not ended."""

    async def read(self, key_id: UUID) -> KeyWork:
        """Count the work of each kind, and list the newest ids."""
        found = {}
        async with self._database.connection(timeout=CANCEL_MANY_TIMEOUT) as connection:
            for kind, source in _SOURCES.items():
                count, ids = await connection.fetchrow(_summary_sql(source), str(key_id)) or (0, None)
                found[kind] = OngoingWork(count=count, ids=ids or [])
        return KeyWork(**found)

    async def list_broadcasts(self, key_id: UUID) -> list[UUID]:
        return await self._list_ids(f"select id from {_SOURCES['broadcasts']} order by id", str(key_id))

    async def list_replay_jobs(self, key_id: UUID) -> list[UUID]:
        return await self._list_ids(f"select id from {_SOURCES['replay_jobs']} order by id", str(key_id))

    async def list_notifications(self, key_id: UUID, *, without: Sequence[UUID]) -> list[UUID]:
        """Up to 1,000 waiting notifications, newest first, because workers begin with the oldest."""
        return await self._list_ids(_NEXT_NOTIFICATIONS, str(key_id), without)

    async def disable_endpoints(self, key_id: UUID, *, actor: str) -> None:
        async with self._database.transaction() as connection:
            for row in await connection.fetch(_DISABLE, str(key_id), now()):
                await record(
                    connection, actor, "callback_endpoint.changed", str(row["id"]), {"enabled": False}
                )

    async def end_schedules(self, key_id: UUID, *, actor: str) -> None:
        async with self._database.transaction(timeout=CANCEL_MANY_TIMEOUT) as connection:
            await end_for_owner(connection, str(key_id), actor=actor)

    async def _list_ids(self, statement: str, *values: object) -> list[UUID]:
        rows = await self._database.fetch(statement, *values, timeout=CANCEL_MANY_TIMEOUT)
        return [row["id"] for row in rows]


def _summary_sql(source: str) -> str:
    # Without `offset 0`, PostgreSQL may search all notifications in the order of their ids.
    return f"""
    select count(*), (array_agg(id order by id desc))[:{MAX_LISTED_WORK}]
    from (
        select id from (select id from {source} offset 0) as ongoing order by id desc limit {MAX_COUNTED_WORK}
    ) as newest
    """


# The states are part of the text, so that a cached plan can use the index of unsent notifications.
_IS_WAITING: Final = "status in ('{}')".format("', '".join(WAITING))
# A stopped broadcast cancels its own notifications.
_SOURCES: Final[Mapping[str, str]] = {
    "broadcasts": f"broadcasts where owner = $1 and {IS_ONGOING}",
    "schedules": "schedules where owner = $1 and status <> 'ended'",
    "notifications": f"notifications where owner = $1 and {_IS_WAITING} and broadcast_id is null",
    "replay_jobs": "replay_jobs where actor = $1 and state = 'running'",
    "callback_endpoints": "callback_endpoints where owner = $1 and status = 'active'",
}
# As in `_summary_sql`, `offset 0` prevents a search in the order of ids.
_NEXT_NOTIFICATIONS = f"""
select id from (select id from {_SOURCES["notifications"]} offset 0) as waiting
where id <> all($2::uuid[]) order by id desc limit {MAX_CANCELS}
"""
_DISABLE = """
update callback_endpoints
set status = 'disabled', status_because = 'Its API key was revoked', updated_at = $2
where owner = $1 and status <> 'disabled' returning id
"""
