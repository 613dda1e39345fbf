"""Blocks the sends of notifications that a request replaces, inside the transaction of that request.

A mark in the ledger after the commit could let both notifications leave. If Redis cannot decide, the
request is still accepted: a lost reminder is worse than an outdated one.
"""

from collections.abc import Sequence
from uuid import UUID

from tidings.gateway.notifications.progress import LockedNotification
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.sending.claims.store import bar_retries, find_unclaimed
from tidings.kit.postgres.database import Connection


async def block_sends(
    ledger: CancelLedger, connection: Connection, published: Sequence[LockedNotification]
) -> set[UUID]:
    """Bar locked notifications in the ledger; returns those that no worker has begun to send.

    As with a cancel, those that wait after an unknown outcome get no further attempt.
    """
    due_at = {one.id: one.due_at for one in published}
    decisions = await ledger.bar(list(due_at), due_at)
    if stopped := await ledger.stop_retries([one for one in decisions if not decisions[one]]):
        await bar_retries(connection, stopped)
    return await find_unclaimed(connection, [one for one in decisions if decisions[one]])
