"""Hands sends to their providers in lists."""

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from tidings.contracts.codes import Priority
from tidings.delivery.channel import Provider
from tidings.delivery.ledger.arbiter import ClaimArbiter
from tidings.delivery.outcome import Outcome, ProviderResponse
from tidings.delivery.routing.ledger_batcher import InFlightSend, LedgerBatcher, joined_span_ids, redacted_bug
from tidings.kit.concurrency.background import TaskSet
from tidings.kit.telemetry.logs import current_span, set_log_ids


@dataclass(slots=True, eq=False)
class _ProviderCall:
    """A group of sends that go to a provider in one call of `send_all`, and the task that makes the call."""

    sends: list[InFlightSend] = field(default_factory=list)
    task: asyncio.Task[None] | None = None


class Dispatcher:
    """Groups sends by provider and priority, and passes each group to `Provider.send_all`.

    The sends of a list go to their provider in one call. A send that comes later, for example after a
    download, a wait for a budget or a failover, goes with those of the same iteration of the event loop.
    """

    def __init__(self, arbiter: ClaimArbiter) -> None:
        self.ledger_batcher = LedgerBatcher(arbiter)
        self.loop = asyncio.get_running_loop()
        self._calls: dict[Priority, dict[tuple[Provider[Any, Any], InFlightSend | None], _ProviderCall]] = {}
        self._lists = dict.fromkeys(Priority, 0)
        self._running = TaskSet()

    @contextmanager
    def collecting(self, priority: Priority) -> Iterator[None]:
        """Hold back the sends of a priority until the block ends, so that they share a provider call."""
        self._lists[priority] += 1
        try:
            yield
        finally:
            self._lists[priority] -= 1
            self._start_calls(priority)

    async def submit(self, send: InFlightSend) -> ProviderResponse | Outcome | None:
        """Queue a send for its provider, and wait for its result. Raises the error of a provider's bug."""
        priority = send.outbound.message.priority
        if priority not in self._calls:
            self._calls[priority] = defaultdict(_ProviderCall)
            if not self._lists[priority]:
                self.loop.call_soon(self._start_calls, priority)
        # In a shared call, large files would delay the other sends, and stay in memory until they end.
        call = self._calls[priority][send.provider, send if send.outbound.is_large else None]
        call.sends.append(send)
        try:
            return await send.result
        except asyncio.CancelledError:
            if call.task is not None and all(one.result.done() for one in call.sends):
                call.task.cancel()
                await asyncio.wait([call.task])
            raise

    def _start_calls(self, priority: Priority) -> None:
        """Start one task for each provider with the collected sends of a priority."""
        for (provider, _), call in self._calls.pop(priority, {}).items():
            if sends := [send for send in call.sends if not send.result.done()]:
                call.task = self.loop.create_task(
                    self._send_all(provider, sends), context=sends[0].context.copy()
                )
                self._running.keep_until_done(call.task)

    async def _send_all(self, provider: Provider[Any, Any], sends: Sequence[InFlightSend]) -> None:
        """Call the provider, and fail each send that it leaves without a response."""
        if len(sends) > 1:
            set_log_ids({})
            current_span.set(joined_span_ids(sends))
        bug: Exception = RuntimeError(f"The provider {provider.name} left a send without an answer")
        try:
            await provider.send_all(sends, self.ledger_batcher)
        except Exception as error:  # noqa: BLE001 - it is raised for each open send
            bug = redacted_bug(error) if len(sends) > 1 else error
        finally:
            self.ledger_batcher.resume()
            for send in sends:
                send.fail(bug)
