"""Stops the work of a revoked API key."""

from dataclasses import dataclass
from typing import Final
from uuid import UUID

from tidings.contracts.cancels import MAX_CANCELS
from tidings.contracts.keys import MAX_COUNTED_WORK
from tidings.gateway.sending.broadcasts.states import STOP, BroadcastStates
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.gateway.sending.cancel.store import CancelTerms
from tidings.gateway.sending.dead_letters.replays.store import ReplayStore
from tidings.gateway.sending.revoking.store import KeyWorkStore
from tidings.kit.security.auth import Principal

REASON: Final = "Its API key was revoked"


@dataclass(frozen=True, slots=True)
class KeyWorkStopper:
    """Stops each kind of work as its own route does, with the same audit entries. Repeating is harmless."""

    store: KeyWorkStore
    broadcasts: BroadcastStates
    replays: ReplayStore
    canceller: Canceller

    async def stop(self, key_id: UUID, caller: Principal) -> None:
        """Stop all work of a key, but cancel at most 10,000 notifications.

        Raises:
            Unavailable: PostgreSQL is not responding, so some of the work may continue.
        """
        # The endpoints come first, so that they get no events about the other steps.
        await self.store.disable_endpoints(key_id, actor=caller.owner)
        for broadcast_id in await self.store.list_broadcasts(key_id):
            await self.broadcasts.apply_for_caller(STOP, broadcast_id, caller)
        for job_id in await self.store.list_replay_jobs(key_id):
            await self.replays.cancel(job_id, actor=caller.owner)
        await self.store.end_schedules(key_id, actor=caller.owner)
        # The notifications come last, because a schedule can create one until it ends.
        await self._cancel_notifications(key_id, caller)

    async def _cancel_notifications(self, key_id: UUID, caller: Principal) -> None:
        terms = CancelTerms(REASON, caller.sandbox, caller.owner, str(key_id))
        refused: list[UUID] = []
        # A short list is not the end: a notification may go into a new digest just before it is cancelled.
        for _ in range(MAX_COUNTED_WORK // MAX_CANCELS):
            waiting = await self.store.list_notifications(key_id, without=refused)
            if not waiting:
                break
            refused += [one.id for one in await self.canceller.cancel_each(waiting, terms) if one.problem]
