"""Cancels fallbacks that became unnecessary while they were on their way to a worker, or waited there.

A first notification that its fallback has overtaken is cancelled in the same way.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import Final

from tidings.contracts.cancels import MAX_CANCELS
from tidings.gateway.notifications import unneeded_fallbacks
from tidings.gateway.notifications.states import NotificationStates, lock
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.sending.claims.store import find_unclaimed
from tidings.kit.ids import now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database

RETRY_DELAY: Final = timedelta(seconds=3)
"""The wait before the next try, if Redis did not respond or a worker was sending. Its attempt may fail."""


@dataclass(frozen=True, slots=True)
class FallbackCanceller:
    """Cancels unneeded fallbacks as a caller would: in the delivery ledger first, then in PostgreSQL.

    Every step is safe to repeat, also by several gateways at once.
    """

    database: Database
    states: NotificationStates
    ledger: CancelLedger

    async def cancel_due(self) -> bool:
        """Try to cancel the next unneeded fallbacks; returns whether there were any."""
        ids = await unneeded_fallbacks.lease_due(self.database, RETRY_DELAY, limit=MAX_CANCELS)
        if not ids:
            return False
        async with self.states.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            found = await lock(connection, ids)
        waiting = {one.id: one.due_at for one in found.values() if not one.status.settled}
        decisions = await self.ledger.bar(list(waiting), waiting)
        barred = [one for one, is_barred in decisions.items() if is_barred]
        async with self.states.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            await lock(connection, ids)
            unsent = await find_unclaimed(connection, barred)
            verdicts = await unneeded_fallbacks.read(connection, unsent)
            await self.states.finish(connection, [why.event(one, now()) for one, why in verdicts.items()])
            await unneeded_fallbacks.remove(connection, unsent | (set(ids) - waiting.keys()))
        return True
