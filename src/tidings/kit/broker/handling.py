"""Runs handlers, a limited number at a time, in tasks that survive the connection of their message."""

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass, field, replace

import structlog

from tidings.kit.broker.port import (
    Acknowledge,
    BundleHandler,
    Delay,
    Delivery,
    Handler,
    Reject,
    Requeue,
    Settlement,
)

RAISED_DELAY = 5.0
"""Seconds before a message is retried if its handler raised an error."""

START_DELAY = 0.01
"""How long a new message waits for others to start with it, while many earlier ones are handled."""

MANY = 5
"""With fewer messages in work, a new one starts immediately."""

RAISED_LIMIT = 20
"""After this attempt, a message whose handler raises is dead-lettered."""

_REMEMBERED = 1000  # settlements that are kept if the broker was down when they were due

Settle = Callable[[Settlement], Awaitable[bool]]
"""Sends the settlement to the broker. False means that the connection of the message is lost."""

_log = structlog.get_logger(__name__)

_Key = tuple[str, int, int]


@dataclass(slots=True)
class _Run:
    """One running handler. If the broker delivers its message again meanwhile, that copy joins this run."""

    settles: list[Settle] = field(default_factory=list)
    started: bool = False
    messages: int = 1


class Handling:
    """Runs one queue's handlers and settles their messages.

    If the connection to the broker is lost, handlers continue. The broker then delivers the messages again,
    and the same run settles these copies. So a restart of the broker causes no second run in this process.

    Under load, handlers wait briefly and start together. They then do each step at almost the same time, so
    their requests to other services share calls, and the processor finds the code of the step in its cache.
    """

    def __init__(
        self, queue: str, handler: Handler, concurrency: int, together: BundleHandler | None = None
    ) -> None:
        self._queue = queue
        self._handler = handler
        self._together = together
        self._slots = asyncio.Semaphore(concurrency)
        self._runs: dict[_Key, _Run] = {}
        self._tasks: dict[asyncio.Task[None], _Run] = {}
        self._unsettled: OrderedDict[_Key, Settlement] = OrderedDict()
        self._stopped = False
        self._pending: list[tuple[_Run, Coroutine[None, None, None]]] = []

    @property
    def in_flight(self) -> int:
        return sum(run.messages for run in self._tasks.values() if run.started)

    def start_together(self, arrived: Sequence[tuple[Delivery, Settle]]) -> None:
        """Handle messages that arrived together for the first time. After `stop`, this does nothing.

        The caller prevents a second run if the broker delivers them again.
        """
        if self._together is None:
            for delivery, settle in arrived:
                self.start(delivery, settle)
        elif not self._stopped:
            task = asyncio.create_task(self._run_together(self._together, arrived))
            self._tasks[task] = _Run(started=True, messages=len(arrived))
            task.add_done_callback(self._end)

    def start(self, delivery: Delivery, settle: Settle, handler: Handler | None = None) -> None:
        """Handle the message as soon as a slot is free, then settle it. After `stop`, this does nothing."""
        if self._stopped:
            return
        # Different messages may have the same id, and must not settle each other.
        key = (delivery.message.id, delivery.attempt, hash(delivery.message.body))
        running = self._runs.get(key)
        if delivery.redelivered and running is not None:
            running.settles.append(settle)
            return
        run = _Run([settle])
        known = self._unsettled.pop(key, None) if delivery.redelivered else None
        if running is None:
            self._runs[key] = run
        self._pending.append((run, self._run(key, run, delivery, known, handler or self._handler)))
        if len(self._pending) == 1:
            loop = asyncio.get_running_loop()
            loop.call_later(START_DELAY if len(self._tasks) >= MANY else 0, self._start_pending)

    def _start_pending(self) -> None:
        pending, self._pending = self._pending, []
        for run, handling in pending:
            task = asyncio.create_task(handling)
            self._tasks[task] = run
            task.add_done_callback(self._end)

    def _end(self, task: asyncio.Task[None]) -> None:
        del self._tasks[task]
        if not self._tasks and self._pending:
            self._start_pending()

    async def stop(self, *, limit: float) -> None:
        """Hand back messages that wait, and those that are not finished within `limit` seconds."""
        self._stopped = True
        self._start_pending()
        await asyncio.sleep(0)  # a handler that never began could not hand its message back
        for task, run in self._tasks.items():
            if not run.started:
                task.cancel()
        if self._tasks:
            await asyncio.wait(list(self._tasks), timeout=limit)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _run_together(self, handler: BundleHandler, arrived: Sequence[tuple[Delivery, Settle]]) -> None:
        """Settle finished messages together, and start a handler for each of the others."""
        deliveries = [delivery for delivery, _ in arrived]
        results: Sequence[Settlement | Handler]
        try:
            results = await handler(deliveries)
        except asyncio.CancelledError:
            results = [Requeue()] * len(arrived)
        except Exception:  # noqa: BLE001 - as in `_handle`
            _log.exception("group_handler_raised", queue=self._queue, messages=len(arrived))
            # It may have handled some of them.
            arrived = [(replace(delivery, redelivered=True), settle) for delivery, settle in arrived]
            results = [self._handler] * len(arrived)
        for (delivery, settle), result in zip(arrived, results, strict=True):
            if not callable(result):
                await settle(result)
            elif self._stopped:  # `stop` waits for this task, but not for new ones
                await settle(await self._handle(delivery, result))
            else:
                self.start(delivery, settle, result)

    async def _run(
        self, key: _Key, run: _Run, delivery: Delivery, known: Settlement | None, handler: Handler
    ) -> None:
        try:
            async with self._slots:
                run.started = True
                settlement = known or await self._handle(delivery, handler)
                self._forget(key, run)
                if not await _settle(run, settlement):
                    self._remember(key, settlement)
        except asyncio.CancelledError:
            await _settle(run, Requeue())
            raise
        finally:
            self._forget(key, run)

    def _forget(self, key: _Key, run: _Run) -> None:
        """If the message is delivered again from now on, this run does not settle it."""
        if self._runs.get(key) is run:
            del self._runs[key]

    def _remember(self, key: _Key, settlement: Settlement) -> None:
        self._unsettled[key] = settlement
        if len(self._unsettled) > _REMEMBERED:
            self._unsettled.popitem(last=False)

    async def _handle(self, delivery: Delivery, handler: Handler) -> Settlement:
        try:
            return _checked(await handler(delivery))
        except asyncio.CancelledError as error:
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                raise
            # a future inside the handler was cancelled, not this task
            return self._after_bug(delivery, error)
        except Exception as error:  # noqa: BLE001 - whatever a handler raises is its bug, not the consumer's end
            return self._after_bug(delivery, error)

    def _after_bug(self, delivery: Delivery, error: BaseException) -> Settlement:
        _log.error(
            "handler_raised",
            queue=self._queue,
            message_id=delivery.message.id,
            attempt=delivery.attempt,
            exc_info=error,
        )
        if delivery.attempt >= RAISED_LIMIT:
            return Reject("handler_failed", repr(error))
        return Delay(RAISED_DELAY)


async def _settle(run: _Run, settlement: Settlement) -> bool:
    outcomes = [await settle(settlement) for settle in run.settles]
    return any(outcomes)


def _checked(settlement: Settlement) -> Settlement:
    if isinstance(settlement, Acknowledge | Delay | Reject | Requeue):
        return settlement
    raise TypeError(f"a handler must return a settlement, not {settlement!r}")
