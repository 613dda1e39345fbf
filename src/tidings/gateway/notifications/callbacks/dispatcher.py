"""Moves callbacks between PostgreSQL and the lines of their endpoints, in rounds of one transaction."""

import asyncio
from time import monotonic
from typing import Final
from uuid import UUID

import msgspec
from cachetools import TTLCache

from tidings.contracts.codes import Reason
from tidings.contracts.messages import CallbackOrder
from tidings.gateway.notifications.callbacks.lease_store import LeaseStore
from tidings.gateway.notifications.callbacks.line import Line
from tidings.gateway.notifications.callbacks.pace import Pace
from tidings.gateway.notifications.callbacks.rules import CallbackPolicy
from tidings.gateway.notifications.callbacks.sender import CallbackSender
from tidings.kit.broker.port import Acknowledge, Delay, Delivery, Reject, Settlement
from tidings.kit.errors import Unavailable
from tidings.kit.jobs import Wakeup

GATHER_SECONDS: Final = 0.1
"""The pause after a round with several events, so that the next one has more to do."""
RENEW_SECONDS: Final = 0.25
"""The longest time between rounds while requests are open. A round also finds events of other gateways."""
KEEP_PACE_SECONDS: Final = 300
DATABASE_DOWN_SECONDS: Final = 1.0


class CallbackDispatcher:
    """Posts due events. Their rows stay due until a result is stored, so a killed gateway loses none."""

    def __init__(self, store: LeaseStore, sender: CallbackSender, policy: CallbackPolicy) -> None:
        self._store = store
        self._sender = sender
        self._policy = policy
        self._lines: dict[UUID, Line] = {}
        self._idle_paces: TTLCache[UUID, Pace] = TTLCache(maxsize=10_000, ttl=KEEP_PACE_SECONDS)
        self._closing = False
        self.wakeup = Wakeup()

    async def run_round(self) -> None:
        """Store the outcomes, lease endpoints with due events, read those, and release idle endpoints."""
        lines = self._lines
        outcomes = {key: line.outcomes.copy() for key, line in lines.items()}
        async with self._store.transaction() as connection:
            await self._store.settle(connection, outcomes)
            leases = await self._store.lease(connection)
            wanted = {}
            for key, lease in leases.items():
                if key not in lines:
                    lines[key] = Line(lease, self._sender, self._policy, self.wakeup.wake)
                    lines[key].pace = self._idle_paces.pop(key, lines[key].pace)
                if lease.is_active and not self._closing:
                    wanted[key] = lines[key].renew(lease, len(outcomes.get(key, ())))
            for key in lines.keys() - wanted:
                lines[key].halt()
            held = [one for line in lines.values() for one in line.held]
            due = await self._store.read_due(connection, wanted, held, leases)
            idle = [
                key
                for key, line in lines.items()
                if key not in due and len(line.held) == len(outcomes.get(key, ()))
            ]
            await self._store.release(connection, idle)
        for key, stored in outcomes.items():
            del lines[key].outcomes[: len(stored)]
        for key in idle:
            self._idle_paces[key] = lines.pop(key).pace
        for key, line in lines.items():
            line.add(due.get(key, ()))
        if lines or idle:  # Another gateway may have left an event to this one just before the release.
            self.wakeup.wake_in(RENEW_SECONDS if lines else 0)
        if sum(map(len, outcomes.values())) + sum(map(len, due.values())) > 1:
            await asyncio.sleep(GATHER_SECONDS)

    async def close(self, seconds: float) -> None:
        """Wait so long for open requests, and leave everything else to other gateways."""
        self._closing, until = True, monotonic() + seconds
        for line in self._lines.values():
            line.halt()
        while self._lines:
            posts = [post for line in self._lines.values() for post in line.posts.values()]
            if monotonic() >= until:
                for line in self._lines.values():
                    line.abort()
            if posts:
                await asyncio.wait(posts, timeout=RENEW_SECONDS)
            try:
                await self.run_round()
            except Unavailable:  # The leases end soon, and events without a stored result are posted again.
                if not posts:
                    break
                until = 0
        self.wakeup.clear()

    async def take_over(self, delivery: Delivery) -> Settlement:
        """Make an event due that a build before 1.0 has put into the callbacks queue."""
        try:
            await self._store.take_over(msgspec.json.decode(delivery.message.body, type=CallbackOrder))
        except msgspec.DecodeError as error:
            return Reject(Reason.MALFORMED_MESSAGE, str(error))
        except Unavailable:
            return Delay(DATABASE_DOWN_SECONDS, counted=False)
        self.wakeup.wake()
        return Acknowledge()
