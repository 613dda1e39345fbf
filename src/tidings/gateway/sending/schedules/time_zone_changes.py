"""Checks schedules and digests again when their recipients change their time zone or frequency."""

from collections.abc import Sequence
from uuid import UUID

from tidings.client.internal.users import UsersClient
from tidings.gateway.sending.digests.rescheduling import DigestRescheduler
from tidings.kit.database import BACKGROUND_TIMEOUT, Database
from tidings.kit.ids import now, spellings_of


class TimeZoneStore:
    """SQL for the schedules of users whose time zone has changed."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def last_received(self) -> int:
        """The number of the last move that was processed."""
        number: int = await self._database.fetchval(
            "select heard_up_to from followed_moves", limit=BACKGROUND_TIMEOUT
        )
        return number

    async def look_again(self, user_ids: Sequence[UUID], *, up_to: int) -> None:
        """Have the schedules in these users' time zones checked again. Repeating this changes nothing."""
        names = [name for user_id in user_ids for name in spellings_of(user_id)]
        async with self._database.transaction(limit=BACKGROUND_TIMEOUT) as connection:
            await connection.execute(_LOOK_AGAIN, names, now())
            await connection.execute(_NOTE_RECEIVED, up_to)


class TimeZoneFollower:
    """Polls the user service for users whose time zone or frequency has changed.

    If this fails, a schedule notices the new time zone when it is due in the old one. Its notification can
    then be late, but is not lost.
    """

    def __init__(self, store: TimeZoneStore, users: UsersClient, digests: DigestRescheduler) -> None:
        self._store = store
        self._users = users
        self._digests = digests

    async def follow(self) -> None:
        received = await self._store.last_received()
        while (page := await self._users.moves(after=received)).user_ids:
            received = page.up_to
            await self._digests.follow_users(page.user_ids)
            await self._store.look_again(page.user_ids, up_to=received)


# The same order as for due schedules, so that the two cannot deadlock.
_LOOK_AGAIN = """
with chosen as materialized (
    select id from schedules
    where notification ->> 'user_id' = any($1::text[]) and time_zone is null and status = 'active'
    order by id for update
)
update schedules set due_at = least(due_at, $2) from chosen where schedules.id = chosen.id
"""
_NOTE_RECEIVED = "update followed_moves set heard_up_to = greatest(heard_up_to, $1)"
