"""Pauses a broadcast if too many of its first or latest notifications fail, bounce or count as spam."""

from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.broadcasts import NewBroadcast
from tidings.contracts.codes import Reason, Status
from tidings.gateway.sending.broadcasts.counts import counts_of
from tidings.gateway.sending.broadcasts.rules import count_unfinished
from tidings.gateway.sending.broadcasts.states import BroadcastStates
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database
from tidings.kit.postgres.planner import BY_INDEX

WATCHED: Final = 1_000
"""The number of the first notifications that are watched, and that of the latest."""
MIN_REFUSED: Final = 10
TRIED: Final = (Status.SENT, Status.DELIVERED, Status.BOUNCED, Status.FAILED, Status.DEAD_LETTERED)
REFUSALS: Final = (
    Reason.RECIPIENT_REFUSED,
    Reason.CONTENT_REFUSED,
    Reason.ATTACHMENT_REFUSED,
    Reason.RENDER_FAILED,
    Reason.SENDER_NOT_ALLOWED,
    Reason.UNKNOWN_SENDER,
)
"""The failures that count besides bounces and complaints. A block as spam is `content_refused`."""


class AutoPauser:
    """Pauses a running broadcast if too many of its first or latest notifications fail."""

    def __init__(self, database: Database, states: BroadcastStates) -> None:
        self._database = database
        self._states = states

    async def pause_failing_broadcasts(self) -> None:
        """Pause each broadcast whose share of failed notifications exceeds its `stop_if_refused_over`."""
        ids = await self._database.fetchval(_WATCHED_IDS, timeout=BACKGROUND_TIMEOUT)
        if not ids:
            return
        rows = await self._database.fetch_planned(
            BY_INDEX, _REFUSED, REFUSALS, TRIED, WATCHED, ids, timeout=BACKGROUND_TIMEOUT
        )
        for row in rows:
            share = msgspec.convert(row["request"], NewBroadcast).stop_if_refused_over
            if _has_too_many_failures(row["refused"], row["tried"], share):
                because = (
                    f"{row['refused']:,} of the {row['name']} {row['tried']:,} notifications with an outcome "
                    "bounced, were rejected, could not be rendered or were reported as spam. Check the "
                    "audience and the notification before you continue, because failures will not pause the "
                    "broadcast again"
                )
                await self._pause_broadcast(row["id"], because)

    async def _pause_broadcast(self, broadcast_id: UUID, because: str) -> None:
        """Pause a broadcast, unless it has nothing left to send."""
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            is_complete = await connection.fetchval(_LOCK, broadcast_id)
            if is_complete and not count_unfinished(await counts_of(connection, broadcast_id)):
                return
            if await self._states.pause_automatically(connection, broadcast_id, because):
                # If a person resumes it, failures no longer pause it.
                await connection.execute(_UNWATCH, broadcast_id)


def _has_too_many_failures(refused: int, tried: int, share: float) -> bool:
    """Whether to pause a broadcast, because over `share` of a sample of its sends have failed.

    The sample is its first or latest 1,000 notifications. Of these, `tried` have an outcome, and `refused`
    failed. The failures must exceed `share` of the full 1,000, or `share` of `tried`. The second case needs
    at least 10 failures, to rule out chance.
    """
    return refused > WATCHED * share or (refused >= MIN_REFUSED and refused > tried * share)


_UNWATCH = "update broadcasts set watched = false where id = $1"
_WATCHED_IDS = """
select array_agg(id) from broadcasts where status = 'running' and watched and first_notification is not null
"""
_LOCK = "select listing_at is null from broadcasts where id = $1 for no key update"
# The first notifications stay watched, because bounces and complaints come when the latest ones are others.
# A complaint does not change the state of a notification, so this looks for its event. Each notification is
# looked up separately, because PostgreSQL might read all events otherwise. Each state is read in the order of
# the index, as in recipients.py.
_REFUSED = """
select b.id, b.request, part.name, found.tried, found.refused
from broadcasts b
cross join lateral (
    values ('first', b.last_watched), ('latest', 'ffffffff-ffff-ffff-ffff-ffffffffffff')
) as part (name, last_id)
cross join lateral (
    select count(*) as tried, count(*) filter (
        where n.status = 'bounced' or complained
            or n.status in ('failed', 'dead_lettered') and n.reason = any($1::text[])
    ) as refused
    from (
        select newest.* from unnest($2::text[]) as its (status) cross join lateral (
            select id, status, reason from notifications
            where broadcast_id = b.id and (status, id) <= (its.status, part.last_id)
                and (status, id) >= (its.status, b.first_notification) and status >= its.status
            order by status desc, id desc limit $3
        ) as newest
        order by id desc limit $3
    ) as n
    left join lateral (
        select true as complained from events e
        where n.status in ('sent', 'delivered') and e.notification_id = n.id and e.reason = 'complained'
        limit 1
    ) as report on true
) as found
where b.id = any($4::uuid[]) and b.status = 'running' and b.watched and found.refused > 0
order by part.name
"""
