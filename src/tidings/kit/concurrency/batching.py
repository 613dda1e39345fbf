"""Natural batching: while one batch is processed, the next one collects items."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from math import inf
from time import monotonic

from tidings.kit.concurrency.fair_queuing import URGENT, FairQueue, TrafficClass, current_traffic_class
from tidings.kit.concurrency.timeouts import is_set_within
from tidings.kit.telemetry.logs import current_span
from tidings.kit.telemetry.tracing.spans import tracing

type _Entry[I, O] = tuple[I, asyncio.Future[O], str | None]
"""An item, the future of its result, and the span of its caller."""
type _EntriesByClass[I, O] = dict[TrafficClass, list[_Entry[I, O]]]
ISOLATION_SECONDS = 10
"""How long a traffic class stays isolated after a failure. One success does not show the cause is gone."""
QUIET_FACTOR = 1.25
"""A quiet time is so many times as long as the linger."""


def linger_for(linger: float, *, gap: float) -> float:
    """The seconds that new work waits for more, if it arrives `gap` seconds after the previous work.

    After a quiet time, further work is unlikely to come soon, so it does not wait.
    """
    return linger if gap < QUIET_FACTOR * linger else 0.0


class Batcher[I, O]:
    """Combines many concurrent calls into a few calls of `flush`, each with a batch of items.

    If no batch is running, a call starts one immediately, so there is no extra delay. Under load, a batch
    contains all items that arrived during the last one, up to `max_size`. `flush` returns one result per
    item, in order. An exception among the results is raised only to that item's caller; an exception raised
    by `flush`, to all callers.

    An item with a `linger` waits up to that many seconds for others, unless it is the first after a quiet
    time (`linger_for`). An item without one takes all waiting items with it. Set `linger` only for work that
    no caller waits for.

    Items are queued fairly by traffic class, such as one API key with one priority. With `isolating`, a
    failed batch of several classes is flushed again class by class, so `flush` must be safe to repeat. Only
    the class that caused the error fails. It continues in its own queue, where it delays no other class.
    """

    def __init__(
        self,
        flush: Callable[[list[I]], Awaitable[Sequence[O | BaseException]]],
        *,
        max_size: int = 500,
        isolating: bool = False,
    ) -> None:
        self._isolating = isolating
        self._flush = flush
        self._max_size = max_size
        self._waiting: FairQueue[_Entry[I, O]] = FairQueue()
        self._running: asyncio.Task[None] | None = None
        self._isolated: dict[TrafficClass, Batcher[I, O]] = {}
        self._isolated_until = 0.0
        self._missing = 0
        self._has_enough_items = asyncio.Event()
        self._last_item_at = -inf
        self._due_at = inf
        """When the first `linger` of the waiting items ends; 0 if one of them cannot wait."""
        self._is_due_sooner = asyncio.Event()

    async def submit(self, item: I, *, linger: float = 0.0) -> O:
        """Add an item to the next batch and wait for its result."""
        return await self.add(item, linger=linger)

    def add(
        self, item: I, traffic_class: TrafficClass | None = None, *, linger: float = 0.0
    ) -> asyncio.Future[O]:
        """Add an item to the next batch, by default in the current traffic class. Returns its future."""
        future: asyncio.Future[O] = asyncio.get_running_loop().create_future()
        self._enqueue_entry((item, future, current_span.get()), traffic_class, linger)
        return future

    def _is_isolated(self, traffic_class: TrafficClass) -> bool:
        """Whether a traffic class is batched separately, because one of its batches has failed."""
        queue = self._isolated.get(traffic_class)
        return queue is not None and (queue._running is not None or monotonic() < queue._isolated_until)  # noqa: SLF001 - the same class

    async def wait_for_items(self, count: int, seconds: float) -> None:
        """Wait for at most `seconds` until `count` more items are added, so that the next batch is larger.

        Call this at the end of the batcher's `flush` callback: the next batch starts when that returns.
        """
        self._missing = count
        self._has_enough_items.clear()
        await is_set_within(self._has_enough_items, seconds)

    async def join(self) -> None:
        """Wait until all items so far are processed."""
        while self._running is not None:
            await asyncio.wait([self._running])
        for queue in list(self._isolated.values()):
            await queue.join()

    def _enqueue_entry(
        self, entry: _Entry[I, O], traffic_class: TrafficClass | None, linger: float = 0.0
    ) -> None:
        self._waiting.add(entry, traffic_class)
        moment = monotonic()
        seconds = linger and linger_for(linger, gap=moment - self._last_item_at)
        self._last_item_at = moment
        if (due_at := seconds and moment + seconds) < self._due_at:
            self._due_at = due_at
            self._is_due_sooner.set()
        self._missing -= 1
        if not self._missing:
            self._has_enough_items.set()
        if self._running is None:
            self._running = asyncio.create_task(self._drain_queue())

    def _isolate_class(
        self, traffic_class: TrafficClass, entries: list[_Entry[I, O]], until: float = 0.0
    ) -> None:
        """Move entries to a separate batcher for their traffic class, so that they delay no other class."""
        queue = self._isolated.setdefault(traffic_class, Batcher(self._flush, max_size=self._max_size))
        queue._isolated_until = until or queue._isolated_until  # noqa: SLF001 - the same class
        for entry in entries:
            queue._enqueue_entry(entry, traffic_class)  # noqa: SLF001 - the same class

    async def _drain_queue(self) -> None:
        """Flush one batch after the other until the queue is empty."""
        try:
            while self._waiting:
                await asyncio.sleep(0)  # what has arrived meanwhile can share this batch
                if self._due_at:
                    await self._wait_for_linger()
                by_class = self._waiting.take(self._max_size)
                self._due_at = 0.0 if self._waiting else inf
                if self._isolated:
                    self._isolated = {
                        traffic_class: queue
                        for traffic_class, queue in self._isolated.items()
                        if self._is_isolated(traffic_class)
                    }
                    for traffic_class in by_class.keys() & self._isolated:
                        self._isolate_class(traffic_class, by_class.pop(traffic_class))
                if batch := [entry for queue in by_class.values() for entry in queue]:
                    await self._flush_batch(batch, by_class)
        finally:
            self._running = None

    async def _wait_for_linger(self) -> None:
        while (seconds := self._due_at - monotonic()) > 0:
            self._is_due_sooner.clear()
            if not await is_set_within(self._is_due_sooner, seconds):
                return

    async def _flush_batch(self, batch: list[_Entry[I, O]], by_class: _EntriesByClass[I, O]) -> None:
        # An urgent item may arrive and wait for this batch. Work without a source keeps its class.
        first = min(by_class)
        source = first.source if len(by_class) == 1 else "shared"  # a breaker must not blame one of several
        current_traffic_class.set(TrafficClass(URGENT, source) if first.source else first)
        if tracing.begin is not None:
            # Otherwise, all later batches would be recorded below the span of the first caller.
            current_span.set(",".join({span for *_, span in batch if span}) or None)
        results: Sequence[O | BaseException]
        try:
            results = await self._flush([item for item, *_ in batch])
            if len(results) != len(batch):
                raise ValueError(f"The flush answered {len(results)} results for {len(batch)} items")  # noqa: TRY301 - for the callers too
        except Exception as error:  # noqa: BLE001 - it belongs to every waiting caller
            results = [error] * len(batch)
        errors: dict[asyncio.Future[O], BaseException] = {}
        for (_, future, _), result in zip(batch, results, strict=True):
            if future.done():  # its caller was cancelled
                continue
            if isinstance(result, BaseException):
                errors[future] = result
            else:
                future.set_result(result)
        if errors:
            self._fail_or_isolate_entries(errors, by_class)

    def _fail_or_isolate_entries(
        self, errors: dict[asyncio.Future[O], BaseException], by_class: _EntriesByClass[I, O]
    ) -> None:
        """Pass errors to their callers. With `isolating`, first retry a mixed batch class by class."""
        self._isolated_until = monotonic() + ISOLATION_SECONDS
        for traffic_class, queue in by_class.items():
            failed = [entry for entry in queue if entry[1] in errors]
            if self._isolating and len(by_class) > 1:
                self._isolate_class(traffic_class, failed)
                continue
            if self._isolating:
                self._isolate_class(traffic_class, [], self._isolated_until)
            for _, future, _ in failed:
                future.set_exception(errors[future])
