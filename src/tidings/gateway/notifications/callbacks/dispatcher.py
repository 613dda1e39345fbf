"""Moves callbacks between PostgreSQL and the queues of their endpoints, in rounds of one transaction."""

import asyncio
from time import monotonic
from typing import Final
from uuid import UUID

from cachetools import TTLCache

from tidings.gateway.notifications.callbacks.adaptive_limiter import AdaptiveLimiter
from tidings.gateway.notifications.callbacks.endpoint_queue import EndpointQueue
from tidings.gateway.notifications.callbacks.lease_store import LeaseStore
from tidings.gateway.notifications.callbacks.rules import CallbackPolicy
from tidings.gateway.notifications.callbacks.sender import CallbackSender
from tidings.kit.errors import Unavailable
from tidings.kit.jobs import Wakeup

LINGER_SECONDS: Final = 0.1
"""The pause after a round with several events, so that the next one has more to do."""
RENEW_SECONDS: Final = 0.25
"""The longest time between rounds while requests are open. A round also finds events of other gateways."""
KEEP_LIMITER_SECONDS: Final = 300


class CallbackDispatcher:
    """Posts due callback events to their endpoints.

    Their rows stay due until a result is stored, so a killed gateway loses none.
    """

    def __init__(self, store: LeaseStore, sender: CallbackSender, policy: CallbackPolicy) -> None:
        self._store = store
        self._sender = sender
        self._policy = policy
        self._queues: dict[UUID, EndpointQueue] = {}
        self._idle_limiters: TTLCache[UUID, AdaptiveLimiter] = TTLCache(
            maxsize=10_000, ttl=KEEP_LIMITER_SECONDS
        )
        self._closing = False
        self.wakeup = Wakeup()

    async def run_round(self) -> None:
        """Run one iteration of the callback dispatcher, in one transaction.

        It stores the results of posts, leases endpoints, reads their due events, and releases idle endpoints.
        """
        queues = self._queues
        outcomes = {key: queue.outcomes.copy() for key, queue in queues.items()}
        async with self._store.transaction() as connection:
            await self._store.settle(connection, outcomes)
            leases = await self._store.lease(connection)
            wanted = {}
            for key, lease in leases.items():
                if key not in queues:
                    queues[key] = EndpointQueue(lease, self._sender, self._policy, self.wakeup.wake)
                    queues[key].limiter = self._idle_limiters.pop(key, queues[key].limiter)
                if lease.is_active and not self._closing:
                    wanted[key] = queues[key].renew(lease, len(outcomes.get(key, ())))
            for key in queues.keys() - wanted:
                queues[key].clear_waiting()
            held = [one for queue in queues.values() for one in queue.held_ids]
            due = await self._store.read_due(connection, wanted, held, leases)
            idle = [
                key
                for key, queue in queues.items()
                if key not in due and len(queue.held_ids) == len(outcomes.get(key, ()))
            ]
            await self._store.release(connection, idle)
        for key, stored in outcomes.items():
            del queues[key].outcomes[: len(stored)]
        for key in idle:
            self._idle_limiters[key] = queues.pop(key).limiter
        for key, queue in queues.items():
            queue.add(due.get(key, ()))
        if queues or idle:  # Another gateway may have left an event to this one just before the release.
            self.wakeup.wake_in(RENEW_SECONDS if queues else 0)
        if sum(map(len, outcomes.values())) + sum(map(len, due.values())) > 1:
            await asyncio.sleep(LINGER_SECONDS)

    async def close(self, seconds: float) -> None:
        """Stop posting, and wait up to `seconds` for open requests. Other gateways post the rest."""
        self._closing = True
        until = monotonic() + seconds
        for queue in self._queues.values():
            queue.clear_waiting()
        while self._queues:
            posts = [post for queue in self._queues.values() for post in queue.posts.values()]
            if monotonic() >= until:
                for queue in self._queues.values():
                    queue.abort()
            if posts:
                await asyncio.wait(posts, timeout=RENEW_SECONDS)
            try:
                await self.run_round()
            except Unavailable:  # The leases end soon, and events without a stored result are posted again.
                if not posts:
                    break
                until = 0
        self.wakeup.clear()
