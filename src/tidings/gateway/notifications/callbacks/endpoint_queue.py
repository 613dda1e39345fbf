"""The in-memory queue of a leased endpoint: prefetched events, open requests and their outcomes."""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from datetime import timedelta
from time import monotonic
from typing import Final
from uuid import UUID

import structlog
from prometheus_client import Counter

from tidings.gateway.notifications.callbacks.adaptive_limiter import AdaptiveLimiter
from tidings.gateway.notifications.callbacks.lease_store import (
    AttemptOutcome,
    DueEvent,
    Lease,
    failures_after,
)
from tidings.gateway.notifications.callbacks.rules import CallbackPolicy
from tidings.gateway.notifications.callbacks.sender import CallbackSender

FRESH_SECONDS: Final = 1.0
"""An event that has waited longer is read again: it may be redacted by now, or the lease may be lost."""
MAX_AHEAD: Final = 1_000

CALLBACKS = Counter("tidings_callbacks_total", "Attempts at callbacks", ["outcome"])

log = structlog.get_logger(__name__)


class EndpointQueue:
    """Posts queued events to one callback endpoint, within its adaptive concurrency limit.

    It calls `wake` when there are `outcomes` to store.
    """

    def __init__(
        self, lease: Lease, sender: CallbackSender, policy: CallbackPolicy, wake: Callable[[], None]
    ) -> None:
        self._lease = lease
        self._sender = sender
        self._policy = policy
        self._wake = wake
        self.limiter = AdaptiveLimiter(policy.concurrency, policy.seconds)
        self._waiting: deque[tuple[DueEvent, float]] = deque()
        self._failures = lease.failures
        self._last_started = 0
        self._last_accepted = 0
        self.posts: dict[UUID, asyncio.Task[None]] = {}
        self.outcomes: list[AttemptOutcome] = []

    @property
    def held_ids(self) -> list[UUID]:
        """The deliveries that are queued, in flight or not yet recorded. They must not be read again."""
        waiting = (event.id for event, _ in self._waiting)
        return [*waiting, *self.posts, *(one.delivery_id for one in self.outcomes)]

    def renew(self, lease: Lease, stored: int) -> int:
        """Apply the renewed lease on the callback endpoint; returns how many more events to load for posting.

        That number keeps the queue busy until the next renewal. `stored` is the number of this queue's
        request results that were just saved, so that the lease's count of failures already includes them.
        """
        self._lease = lease
        self._failures = failures_after(lease.failures, self.outcomes[stored:])
        limit = self._concurrency_limit()
        if not limit:
            self._waiting.clear()
            return 0
        return max(0, min(2 * (limit + stored), MAX_AHEAD) - len(self._waiting))

    def add(self, events: Sequence[DueEvent]) -> None:
        """Append callback events to the queue for posting."""
        until = monotonic() + FRESH_SECONDS
        self._waiting.extend((event, until) for event in events)
        self._start_posts()

    def clear_waiting(self) -> None:
        """Discard the queued callback events whose requests have not started."""
        self._waiting.clear()

    def abort(self) -> None:
        """Give up the open requests. Their events stay due."""
        while self.posts:
            self.posts.popitem()[1].cancel()

    def _concurrency_limit(self) -> int:
        if self._failures < self._policy.breaker_failures:
            return self.limiter.limit
        # One event tries an endpoint after its pause. Before it, an open request may still succeed.
        return 0 if self._last_started else 1

    def _start_posts(self) -> None:
        """Start requests for queued callback events, up to the concurrency limit.

        If the oldest has waited too long, the queue is emptied and loaded again: its events may have been
        redacted since, or another gateway may have taken over the endpoint.
        """
        if self._waiting and self._waiting[0][1] < monotonic():
            self._waiting.clear()
            self._wake()
        while self._waiting and len(self.posts) < self._concurrency_limit():
            event, _ = self._waiting.popleft()
            self._last_started = self.limiter.start(len(self.posts) + 1)
            self.posts[event.id] = asyncio.create_task(self._post_event(event, self._last_started))

    async def _post_event(self, event: DueEvent, number: int) -> None:
        lease = self._lease
        result = await self._sender.post(lease.url, event.event_id, event.body, lease.keys)
        del self.posts[event.id]
        CALLBACKS.labels("taken" if result.accepted else "failed").inc()
        next_at = None
        if result.accepted:
            self._last_accepted = max(self._last_accepted, number)
        else:
            log.info("callback_failed", endpoint=str(lease.endpoint_id), error=result.attempt.error)
            if result.gone:
                self.clear_waiting()
            elif (delay := self._policy.delay_after(event.attempt, result.retry_after)) is not None:
                next_at = result.attempt.at + timedelta(seconds=delay)
        outcome = AttemptOutcome(event.id, event.attempt, result, next_at, number < self._last_accepted)
        self.outcomes.append(outcome)
        self._failures = failures_after(self._failures, [outcome])
        self.limiter.finish(number, result.attempt)
        self._start_posts()
        self._wake()
