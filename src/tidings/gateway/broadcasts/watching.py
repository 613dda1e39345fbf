"""Pauses a broadcast if too many of its first notifications fail or are reported as spam."""

from typing import Final
from uuid import UUID

import msgspec
import structlog
from prometheus_client import Counter

from tidings.contracts.broadcasts import NewBroadcast
from tidings.contracts.codes import Reason
from tidings.gateway.broadcasts.store import BY_KEY, pause
from tidings.gateway.callbacks.outbox import CallbackOutbox
from tidings.kit.database import Connection, Database

BATCH_TIMEOUT: Final = 10.0
WATCHED: Final = 1_000
"""The number of notifications that are watched, from the first one on."""
ACTOR: Final = "gateway"
REFUSALS: Final = (
    Reason.RECIPIENT_REFUSED,
    Reason.CONTENT_REFUSED,
    Reason.ATTACHMENT_REFUSED,
    Reason.RENDER_FAILED,
    Reason.SENDER_NOT_ALLOWED,
    Reason.UNKNOWN_SENDER,
)
"""The failures that count besides bounces and complaints. A block as spam is `content_refused`."""

PAUSED = Counter("tidings_broadcasts_paused_total", "Broadcasts that Tidings paused automatically")

log = structlog.get_logger(__name__)


class RefusalWatch:
    """Watches the first notifications of each running broadcast."""

    def __init__(self, database: Database, outbox: CallbackOutbox) -> None:
        self._database = database
        self._outbox = outbox

    async def look(self) -> None:
        """Pause the broadcasts whose limit is exceeded."""
        async with self._database.connection(limit=BATCH_TIMEOUT) as connection:
            if not await connection.fetchval(_ANY_WATCHED):
                return
        async with self._database.transaction(limit=BATCH_TIMEOUT) as connection:
            await connection.execute(BY_KEY)
            rows = await connection.fetch(_REFUSED, REFUSALS)
        for row in rows:
            if row["refused"] <= WATCHED * msgspec.convert(row["request"], NewBroadcast).stop_if_refused_over:
                continue
            because = (
                f"{row['refused']} of the first {WATCHED:,} notifications bounced, were rejected, could not "
                "be rendered or were reported as spam. Check the audience and the notification before you "
                "continue"
            )
            async with self._database.transaction(limit=BATCH_TIMEOUT) as connection:
                if await pause_automatically(connection, self._outbox, row["id"], because):
                    # If a person resumes it, failures no longer pause it.
                    await connection.execute(_UNWATCH, row["id"])


async def pause_automatically(
    connection: Connection, outbox: CallbackOutbox, broadcast_id: UUID, because: str
) -> bool:
    """Pause a broadcast so that operators are alerted; returns whether it was scheduled or running."""
    is_paused = await pause(connection, outbox, broadcast_id, because, actor=ACTOR)
    if is_paused:
        PAUSED.inc()
        log.warning("broadcast_paused", broadcast_id=str(broadcast_id), because=because)
    return is_paused


_UNWATCH = "update broadcasts set watched = false where id = $1"
_ANY_WATCHED = """
select exists (select from broadcasts where status = 'running' and watched and first_notification is not null)
"""
# A complaint does not change the state of a notification, so this looks for its event. Each notification is
# looked up separately, because PostgreSQL might read all events otherwise.
_REFUSED = """
select b.id, b.request, found.refused
from broadcasts b cross join lateral (
    select count(*) as refused from notifications n
    left join lateral (
        select true as complained from events e
        where n.status in ('sent', 'delivered') and e.notification_id = n.id and e.reason = 'complained'
        limit 1
    ) as report on true
    where n.broadcast_id = b.id and n.id between b.first_notification and b.last_watched
        and (n.status = 'bounced' or complained
            or n.status in ('failed', 'dead_lettered') and n.reason = any($1::text[]))
) as found
where b.status = 'running' and b.watched and b.first_notification is not null
    and found.refused > 0
"""
