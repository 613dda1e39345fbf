"""Checks schedules and digests again when their recipients change their time zone or frequency."""

from collections.abc import Sequence
from uuid import UUID

from tidings.client.internal.users import UsersClient
from tidings.gateway.sending.digests.rescheduling import DigestRescheduler
from tidings.kit.ids import now, spellings_of
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database


class TimeZonePoller:
    """Polls for users whose time zone or digest frequency has changed, to move their schedules and digests.

    If this fails, a schedule notices the new time zone when it is due in the old one. Its notification can
    then be late, but is not lost.
    """

    def __init__(self, database: Database, users: UsersClient, digests: DigestRescheduler) -> None:
        self._database = database
        self._users = users
        self._digests = digests

    async def poll_changes(self) -> None:
        received = await self._database.fetchval(_LAST_RECEIVED, timeout=BACKGROUND_TIMEOUT)
        while (page := await self._users.moves(after=received)).user_ids:
            received = page.up_to
            await self._digests.reschedule_for_users(page.user_ids)
            await self._recheck_schedules(page.user_ids, up_to=received)

    async def _recheck_schedules(self, user_ids: Sequence[UUID], *, up_to: int) -> None:
        """Mark the active schedules that use these users' time zones for recalculating their next send time.

        `up_to` is saved as the cursor in the user service's feed of changes. Repeating this changes nothing.
        """
        names = [name for user_id in user_ids for name in spellings_of(user_id)]
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            await connection.execute(_RECHECK, names, now())
            await connection.execute(_NOTE_RECEIVED, up_to)


# The same order as for due schedules, so that the two cannot deadlock.
_RECHECK = """
with chosen as materialized (
    select id from schedules
    where notification ->> 'user_id' = any($1::text[]) and time_zone is null and status = 'active'
    order by id for update
)
update schedules set due_at = least(due_at, $2) from chosen where schedules.id = chosen.id
"""
_LAST_RECEIVED = "select heard_up_to from followed_moves"
_NOTE_RECEIVED = "update followed_moves set heard_up_to = greatest(heard_up_to, $1)"
