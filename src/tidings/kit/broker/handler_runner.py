"""Runs the handler for lists of messages, in tasks that survive the connection of their messages."""

import asyncio
from collections import OrderedDict, deque
from collections.abc import Callable, Sequence
from contextvars import copy_context
from dataclasses import dataclass, replace

import structlog

from tidings.kit.broker.port import Delay, Delivery, ListHandler, Reject, Requeue, Settlement
from tidings.kit.broker.quarantine import DEFERRAL_SECONDS, QUARANTINE, SUSPECT_FROM

RAISED_DELAY = 5.0
"""Seconds before a message is retried if its handler raised an error."""

START_DELAY = 0.01
"""How long a single message waits for others to start with it, while many earlier ones are handled."""

MANY = 5
"""With fewer messages in work, a new one starts immediately."""

RAISED_LIMIT = 20
"""After this attempt, a message whose handler raises is dead-lettered."""

_REMEMBERED = 1000  # settlements that are kept if the broker was down when they were due
_HAND_BACK_LIMIT = 5.0

TellBroker = Callable[[Delivery, Settlement], asyncio.Future[bool] | None]
"""Sends a settlement to the broker. The future, which messages may share, is False if the connection is lost.

None means that the adapter keeps the settlement for later.
"""

_log = structlog.get_logger(__name__)

_Key = tuple[str, int, int]


@dataclass(slots=True, eq=False)
class _Run:
    """An unsettled message. If the broker delivers it again meanwhile, that copy joins this run."""

    key: _Key
    delivery: Delivery
    copies: list[TellBroker]
    is_suspect: bool


class Handling:
    """Gives one queue's messages to its handler, in lists of at most `longest`, and settles them.

    If the connection to the broker is lost, handlers continue. The broker then delivers the messages again,
    and the same run settles these copies. So a restart of the broker causes no second run in this process.

    Handlers have at most `places` unsettled messages. More than that only arrive after a lost connection.
    """

    def __init__(self, queue: str, handler: ListHandler, *, places: int, longest: int) -> None:
        self._queue = queue
        self._handler = handler
        self._places = places
        self._longest = longest
        self._context = copy_context()  # a handler must not inherit the log fields or the span of another
        self._runs: dict[_Key, _Run] = {}
        self._waiting: deque[_Run] = deque()
        self._next_start: asyncio.Handle | None = None
        self._in_work = 0
        self._tasks: set[asyncio.Task[None]] = set()
        self._telling: dict[asyncio.Future[bool], list[tuple[_Key, Settlement]]] = {}
        self._untold: OrderedDict[_Key, Settlement] = OrderedDict()
        self._stopped = False

    @property
    def in_flight(self) -> int:
        return self._in_work + sum(map(len, self._telling.values()))

    @property
    def lowest_id(self) -> str | None:
        return min((message_id for message_id, _, _ in self._runs), default=None)

    def start(self, arrived: Sequence[tuple[Delivery, TellBroker]]) -> None:
        """Handle messages that arrived together, then settle them. After `stop`, this does nothing."""
        if self._stopped:
            return
        for delivery, tell in arrived:
            # Different messages may have the same id, and must not settle each other.
            key = (delivery.message.id, delivery.attempt, hash(delivery.message.body))
            run = _Run(key, delivery, [tell], is_suspect=delivery.returns >= SUSPECT_FROM)
            if delivery.redelivered and key in self._runs:
                self._runs[key].copies.append(tell)
            elif delivery.redelivered and key in self._untold:
                self._tell(run, self._untold.pop(key))
            elif run.is_suspect:
                self._start_or_defer(run)
            else:
                self._runs.setdefault(key, run)
                self._waiting.append(run)
        if len(arrived) > 1:
            self._start_waiting()
        elif self._waiting and self._next_start is None:
            delay = START_DELAY if self._in_work >= MANY else 0
            self._next_start = asyncio.get_running_loop().call_later(delay, self._start_waiting)

    async def stop(self, *, limit: float) -> None:
        """Hand back messages that wait, and those that are not finished within `limit` seconds."""
        self._start_waiting()
        self._stopped = True
        while self._waiting:
            self._tell(self._waiting.popleft(), Requeue())
        await asyncio.sleep(0)  # a handler that never began could not hand its messages back
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=limit)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        if self._telling:
            await asyncio.wait(self._telling, timeout=_HAND_BACK_LIMIT)
        for told in self._telling:
            told.cancel()

    def _start_or_defer(self, suspect: _Run) -> None:
        returns = suspect.delivery.returns
        if self._in_work < self._places and QUARANTINE.admit(suspect, returns):
            self._runs.setdefault(suspect.key, suspect)
            self._in_work += 1
            self._start_list([suspect])
        elif told := self._tell(suspect, Delay(DEFERRAL_SECONDS, counted=False, returns=returns)):
            QUARANTINE.note_deferral(told)

    def _start_waiting(self) -> None:
        if self._next_start is not None:
            self._next_start.cancel()
            self._next_start = None
        while size := min(len(self._waiting), self._longest, self._places - self._in_work):
            self._in_work += size
            self._start_list([self._waiting.popleft() for _ in range(size)])

    def _start_list(self, runs: Sequence[_Run]) -> None:
        task = asyncio.create_task(self._handle(runs), context=self._context.copy())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _handle(self, runs: Sequence[_Run]) -> None:
        unsettled = {id(run.delivery): run for run in runs}

        def settle(delivery: Delivery, settlement: Settlement) -> None:
            if not isinstance(settlement, Settlement):
                raise TypeError(f"a handler must give a settlement, not {settlement!r}")
            if run := unsettled.pop(id(delivery), None):
                self._finish(run, settlement)

        bug: BaseException | None = None
        try:
            await QUARANTINE.wait_for_start(is_suspect=runs[0].is_suspect)
            await self._handler([run.delivery for run in runs], settle)
            if unsettled:
                bug = RuntimeError("the handler returned without settling the message")
        except asyncio.CancelledError as error:
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                while unsettled:
                    self._finish(unsettled.popitem()[1], Requeue())
                raise
            bug = error  # a future inside the handler was cancelled, not this task
        except Exception as error:  # noqa: BLE001 - whatever a handler raises is its bug, not the consumer's end
            bug = error
        if bug is not None:
            left = list(unsettled.values())
            unsettled.clear()
            self._after_bug(left, bug, alone=len(runs) == 1)

    def _after_bug(self, left: Sequence[_Run], bug: BaseException, *, alone: bool) -> None:
        """Retry a single message later. Try each message of a list alone, so that only the cause waits."""
        if alone and left:
            delivery = left[0].delivery
            known = {"message_id": delivery.message.id, "attempt": delivery.attempt}
            _log.error("handler_raised", queue=self._queue, **known, exc_info=bug)
            gives_up = delivery.attempt >= RAISED_LIMIT
            self._finish(left[0], Reject("handler_failed", repr(bug)) if gives_up else Delay(RAISED_DELAY))
            return
        _log.error("group_handler_raised", queue=self._queue, messages=len(left), exc_info=bug)
        for run in left:
            if self._stopped:
                self._finish(run, Requeue())
            else:
                run.delivery = replace(run.delivery, redelivered=True)  # the handler may have begun it
                self._start_list([run])

    def _finish(self, run: _Run, settlement: Settlement) -> None:
        self._in_work -= 1
        if run.is_suspect:
            QUARANTINE.release(run)
        self._tell(run, settlement)
        if self._waiting and (self._next_start is None or not self._in_work):
            self._start_waiting()

    def _tell(self, run: _Run, settlement: Settlement) -> asyncio.Future[bool] | None:
        """Settle every copy. If the message is delivered again from now on, this run does not settle it."""
        if self._runs.get(run.key) is run:
            del self._runs[run.key]
        for tell in run.copies:
            told = tell(run.delivery, settlement)
            if told is not None and told not in self._telling:
                self._telling[told] = []
                told.add_done_callback(self._remember_if_lost)
        if told is not None:  # only the connection of the last copy counts
            self._telling[told].append((run.key, settlement))
        return told

    def _remember_if_lost(self, told: asyncio.Future[bool]) -> None:
        settlements = self._telling.pop(told)
        if not told.cancelled() and not told.result():
            self._untold.update(settlements)
            while len(self._untold) > _REMEMBERED:
                self._untold.popitem(last=False)
