"""A storm repeats the events of the last emails many times, in the wrong order."""

import asyncio
import itertools
import random
from collections.abc import Sequence
from typing import Annotated

import msgspec
from msgspec import Meta

from tidings.kit.errors import Conflict
from tidings.kit.formats.chunks import in_chunks
from tidings.lab.simulator.providers.events import Event, WebhookProvider
from tidings.lab.simulator.webhooks.sender import WebhookSender

BATCH = 100
CONCURRENCY = 8


class StormOrder(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The total number of events to send, and how often each is repeated at least.

    The newest known events are used. If there are too few, they are repeated more often.
    """

    provider: WebhookProvider
    events: Annotated[int, Meta(ge=1, le=5000)] = 1000
    duplicates: Annotated[int, Meta(ge=0, le=100)] = 1
    shuffle: bool = True


class StormReport(msgspec.Struct, kw_only=True):
    """The progress of a storm. `distinct` counts different events, `accepted` and `refused` the sent ones."""

    provider: WebhookProvider
    events: int
    distinct: int
    accepted: int
    refused: int
    running: bool


class Storms:
    """The last storm. Only one can run at a time."""

    def __init__(self, sender: WebhookSender) -> None:
        self._sender = sender
        self._task: asyncio.Task[None] | None = None
        self.report: StormReport | None = None

    def begin(self, order: StormOrder) -> StormReport:
        """Start a storm in the background.

        Raises:
            Conflict: another storm is running, there is no receiver, or there are no events.
        """
        if self._task is not None and not self._task.done():
            raise Conflict("A storm is under way; see GET /api/webhooks/storm", code="storm_under_way")
        target = self._sender.targets.get(order.provider)
        if target is None or not self._sender.is_ready(target):
            message = f"{order.provider} has no receiver, or one that has not confirmed: PUT /api/webhooks"
            raise Conflict(message, code="no_receiver")
        events = self._choose_events(order)
        if not events:
            raise Conflict(
                f"No event of {order.provider} is known: send an email through it first", code="no_events"
            )
        self.report = StormReport(
            provider=order.provider,
            events=len(events),
            distinct=len({event.id for event in events}),
            accepted=0,
            refused=0,
            running=True,
        )
        self._task = asyncio.create_task(self._deliver_events(events, self.report))
        return msgspec.structs.replace(self.report)

    async def end(self) -> None:
        """Stop the current storm."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    def _choose_events(self, order: StormOrder) -> list[Event]:
        wanted = -(-order.events // (1 + order.duplicates))
        page = self._sender.events.page(
            limit=wanted, only=lambda event: event.email.provider == order.provider
        )
        known = [event for _, event in page.entries]
        events = list(itertools.islice(itertools.cycle(known), order.events))
        if order.shuffle:
            random.shuffle(events)
        return events

    async def _deliver_events(self, events: Sequence[Event], report: StormReport) -> None:
        size = BATCH if report.provider == "sendgrid" else 1
        batches = in_chunks(events, size)

        async def send() -> None:
            for batch in batches:
                if await self._sender.deliver(report.provider, batch):
                    report.accepted += len(batch)
                else:
                    report.refused += len(batch)

        try:
            await asyncio.gather(*(send() for _ in range(CONCURRENCY)))
        finally:
            report.running = False
