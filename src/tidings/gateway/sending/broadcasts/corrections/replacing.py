"""Cancels the waiting notifications of earlier revisions, so that their recipients get the current one.

A pause cancels them too, but only until the broadcast is resumed, which may be a moment later.
"""

from typing import Final

from tidings.gateway.notifications.states import WAITING
from tidings.gateway.sending.broadcasts.recipients import WAITING_COPIES
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database
from tidings.kit.postgres.planner import BY_INDEX, planned

NEXT_REPLACING: Final = "select min(replacing_at) from broadcasts where replacing_at is not null"
RECHECK_SECONDS: Final = 3.0
"""The delay before the next check. A worker may have been sending a notification that now waits again."""
REASON: Final = "The broadcast was corrected. It creates another notification with the new content"


class RevisionReplacer:
    """Cancels the waiting notifications of an edited broadcast, so that users get the new revision."""

    def __init__(self, database: Database, canceller: Canceller) -> None:
        self._database = database
        self._canceller = canceller

    async def cancel_outdated(self) -> bool:
        """Cancel the waiting notifications that one corrected broadcast created from an earlier revision.

        If a notification may have arrived, only its retries are stopped. Returns whether a broadcast was due.
        """
        claimed = await self._database.fetchrow(_CLAIM, RECHECK_SECONDS, timeout=BACKGROUND_TIMEOUT)
        if claimed is None:
            return False
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            async with planned(connection, BY_INDEX):
                rows = await connection.fetch(_OUTDATED, claimed["id"], WAITING)
            if not rows:
                await connection.execute(_DONE, claimed["id"], claimed["revision"])
        await self._canceller.cancel_queued([row["id"] for row in rows if not row["in_doubt"]], REASON)
        await self._canceller.stop_retries([row["id"] for row in rows])
        return True


_CLAIM = """
update broadcasts set replacing_at = clock_timestamp() + make_interval(secs => $1)
where id = any(array(
    select id from broadcasts where replacing_at <= clock_timestamp()
    order by replacing_at limit 1 for no key update skip locked
))
returning id, revision
"""
_OUTDATED = f"""
select id, status = 'retrying' and may_have_arrived as in_doubt
from notifications n cross join reach_of(id, status, reason)
where broadcast_id = $1 and status = any($2::text[])
    and (select round from recipient_in($1, n.user_id))
        <= (select max(last_round) from broadcast_revisions where broadcast_id = $1)
union all select id, false from ({WAITING_COPIES}
    and accepted_at < (select max(replaced_at) from broadcast_revisions where broadcast_id = $1)) as copies
order by id
"""  # noqa: S608 - a constant of ours
_DONE = "update broadcasts set replacing_at = null where id = $1 and revision = $2"
