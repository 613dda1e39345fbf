"""One connection that waits for messages on behalf of all consumers of a process."""

import asyncio
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.connections import ReconnectBackoff, open_connection
from tidings.kit.broker.postgres.schema import Connection
from tidings.kit.concurrency.background import start_supervised, stop_supervised
from tidings.kit.jobs import Wakeup

POLL = 1.0
"""How often to poll for events without a notification: delays of other consumers, messages of dead ones."""

IDLE_POLL = 10.0
"""How often to poll queues without work. New messages come with a notification, so this only finds
changes by hand, and connections that a firewall has dropped."""

_SHORTEST_WAIT = 0.01  # many delays may end one after the other
_CLOSE_TIMEOUT = 1.0


@dataclass(eq=False)
class Subscription:
    """A consumer's place on the watcher's connection. Its claimed messages are its own until that ends.

    The watcher sets the flags and `wake`, and the consumer clears them.
    """

    queue: str
    owner: int = field(default_factory=lambda: secrets.randbits(62))
    wake: asyncio.Event = field(default_factory=asyncio.Event)
    is_registered: bool = False
    is_lost: bool = False
    may_have_messages: bool = True
    has_other_owners: bool = True


class QueueWatcher:
    """Watches the queues in PostgreSQL over one connection, and wakes the consumers that have work.

    It also holds the locks that show other processes that these consumers are alive. Its statements lock no
    message, so no queue can delay another here. It connects when the first consumer subscribes.
    """

    def __init__(self, url: str) -> None:
        self._url = url
        self._subscriptions: list[Subscription] = []
        self._poll = Wakeup()
        self._task: asyncio.Task[object] | None = None
        self._closing = False
        self._is_connected = False

    @contextmanager
    def subscription(self, queue: str) -> Iterator[Subscription]:
        """Watch a queue for the block. Claim nothing until the subscription `is_registered`."""
        subscription = Subscription(queue)
        self._subscriptions.append(subscription)
        self._poll.wake()
        self._task = self._task or start_supervised(self._watch_with_reconnects())
        try:
            yield subscription
        finally:
            self._subscriptions.remove(subscription)
            self._poll.wake()

    def poll_within(self, seconds: float) -> None:
        self._poll.wake_in(max(seconds, _SHORTEST_WAIT))

    async def close(self) -> None:
        if self._task is None:
            return
        self._closing = True
        self._poll.wake()
        if self._is_connected:  # Interrupting a statement would need another connection.
            await asyncio.wait([self._task], timeout=_CLOSE_TIMEOUT)
        await stop_supervised(self._task)

    async def _watch_with_reconnects(self) -> None:
        backoff = ReconnectBackoff()
        while not self._closing:
            async with (
                backoff.attempt(),
                open_connection(self._url, "tidings-broker watcher", is_listener=True) as connection,
            ):
                connection.add_termination_listener(lambda _: self._poll.wake())
                await connection.add_listener(store.CHANNEL, self._on_notification)
                backoff.reset()
                await self._poll_queues(connection)

    async def _poll_queues(self, connection: Connection) -> None:
        registered: list[Subscription] = []
        self._is_connected = True
        try:
            while not self._closing:
                self._poll.clear()
                await self._update_registrations(connection, registered)
                await self._wake_consumers(connection, registered)
                await self._poll.wait()
        finally:
            self._is_connected = False
            for one in registered:
                one.is_lost = True
                one.wake.set()

    async def _update_registrations(self, connection: Connection, registered: list[Subscription]) -> None:
        for one in [one for one in registered if one not in self._subscriptions]:
            await store.unregister_consumer(connection, one.queue, one.owner)
            registered.remove(one)
        for one in [one for one in self._subscriptions if not one.is_registered]:
            await store.register_consumer(connection, one.queue, one.owner)
            registered.append(one)
            one.is_registered = True
            one.wake.set()

    async def _wake_consumers(self, connection: Connection, subscriptions: list[Subscription]) -> None:
        """Wake the consumers that have work, and schedule the next poll."""
        states = await store.read_queue_states(connection, [(one.queue, one.owner) for one in subscriptions])
        self.poll_within(IDLE_POLL)
        for one, state in zip(subscriptions, states, strict=True):
            has_backlog = state.has_due and one.may_have_messages
            if state.next_due_in is not None and not has_backlog:
                self.poll_within(state.next_due_in)
            if state.has_due or state.has_claimed:
                one.may_have_messages |= state.has_due
                one.has_other_owners |= state.has_other_owners
                one.wake.set()
                self.poll_within(POLL)

    def _on_notification(self, _connection: object, _pid: int, _channel: str, queue: object) -> None:
        for one in self._subscriptions:
            if one.queue == queue:
                one.may_have_messages = True
                one.wake.set()
                self.poll_within(POLL)  # another consumer may take the message, and then delay it or die
