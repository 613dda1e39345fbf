"""Runs the handler for lists of messages, in tasks that survive the connection of their messages."""

import asyncio
from collections import OrderedDict, deque
from collections.abc import Callable, Sequence
from contextvars import copy_context
from dataclasses import dataclass, replace

import structlog

from tidings.kit.broker.port import Delay, Delivery, ListHandler, Reject, Requeue, Settlement
from tidings.kit.broker.quarantine import DEFERRAL_SECONDS, QUARANTINE, SUSPECT_FROM
from tidings.kit.concurrency.background import TaskSet

RAISED_DELAY = 5.0
"""Seconds before a message is retried if its handler raised an error."""

START_DELAY = 0.01
"""How long a single message waits for others to start with it, while many earlier ones are handled."""

BUSY_FROM = 5
"""With fewer messages in progress, a new one starts immediately."""

RAISED_LIMIT = 20
"""After this attempt, a message whose handler raises is dead-lettered."""

_REMEMBERED = 1000  # settlements that are kept if the broker was down when they were due
_REQUEUE_TIMEOUT = 5.0

SendSettlement = Callable[[Delivery, Settlement], asyncio.Future[bool] | None]
"""Sends a settlement to the broker. The future, which messages may share, is False if the connection is lost.

None means that the adapter keeps the settlement for later.
"""

_log = structlog.get_logger(__name__)

_Key = tuple[str, int, int]


@dataclass(slots=True, eq=False)
class _PendingMessage:
    """A message that was received and is not settled yet.

    If the broker redelivers it meanwhile, it is not handled twice: all `copies` get the same settlement.
    """

    key: _Key
    delivery: Delivery
    copies: list[SendSettlement]
    is_suspect: bool


class HandlerRunner:
    """Gives one queue's messages to its handler, in lists of at most `longest`, and settles them.

    If the connection to the broker is lost, handlers continue. The broker then delivers the messages again,
    and these copies get the settlements of the originals. So a restart of the broker does not make this
    process handle a message twice.

    Handlers have at most `slots` unsettled messages. More than that only arrive after a lost connection.
    """

    def __init__(self, queue: str, handler: ListHandler, *, slots: int, longest: int) -> None:
        self._queue = queue
        self._handler = handler
        self._slots = slots
        self._longest = longest
        self._context = copy_context()  # a handler must not inherit the log fields or the span of another
        self._pending: dict[_Key, _PendingMessage] = {}
        self._waiting: deque[_PendingMessage] = deque()
        self._next_start: asyncio.Handle | None = None
        self._active = 0
        self._tasks = TaskSet()
        self._sending: dict[asyncio.Future[bool], list[tuple[_Key, Settlement]]] = {}
        self._unsent: OrderedDict[_Key, Settlement] = OrderedDict()
        self._stopped = False

    @property
    def in_flight(self) -> int:
        return self._active + sum(map(len, self._sending.values()))

    @property
    def lowest_id(self) -> str | None:
        return min((message_id for message_id, _, _ in self._pending), default=None)

    def start(self, arrived: Sequence[tuple[Delivery, SendSettlement]]) -> None:
        """Handle messages that arrived together, then settle them. After `stop`, this does nothing."""
        if self._stopped:
            return
        for delivery, send in arrived:
            # Different messages may have the same id, and must not settle each other.
            key = (delivery.message.id, delivery.attempt, hash(delivery.message.body))
            pending = _PendingMessage(key, delivery, [send], is_suspect=delivery.returns >= SUSPECT_FROM)
            if delivery.redelivered and key in self._pending:
                self._pending[key].copies.append(send)
            elif delivery.redelivered and key in self._unsent:
                self._send_settlement(pending, self._unsent.pop(key))
            elif pending.is_suspect:
                self._start_or_defer_suspect(pending)
            else:
                self._pending.setdefault(key, pending)
                self._waiting.append(pending)
        if len(arrived) > 1:
            self._start_waiting_messages()
        elif self._waiting and self._next_start is None:
            delay = START_DELAY if self._active >= BUSY_FROM else 0
            self._next_start = asyncio.get_running_loop().call_later(delay, self._start_waiting_messages)

    async def stop(self, *, timeout: float) -> None:
        """Requeue messages that wait, and those that are not finished within `timeout` seconds."""
        self._start_waiting_messages()
        self._stopped = True
        while self._waiting:
            self._send_settlement(self._waiting.popleft(), Requeue())
        await asyncio.sleep(0)  # a handler that never began could not requeue its messages
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=timeout)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        if self._sending:
            await asyncio.wait(self._sending, timeout=_REQUEUE_TIMEOUT)
        for sent in self._sending:
            sent.cancel()

    def _start_or_defer_suspect(self, suspect: _PendingMessage) -> None:
        """Handle a suspected poison message in a task of its own, or return it to the broker with a delay.

        It is delayed if no handler is free, or if too many other suspects are being handled.
        """
        returns = suspect.delivery.returns
        if self._active < self._slots and QUARANTINE.admit(suspect, returns):
            self._pending.setdefault(suspect.key, suspect)
            self._active += 1
            self._start_handler_task([suspect])
        elif sent := self._send_settlement(suspect, Delay(DEFERRAL_SECONDS, counted=False, returns=returns)):
            QUARANTINE.note_deferral(sent)

    def _start_waiting_messages(self) -> None:
        if self._next_start is not None:
            self._next_start.cancel()
            self._next_start = None
        while size := min(len(self._waiting), self._longest, self._slots - self._active):
            self._active += size
            self._start_handler_task([self._waiting.popleft() for _ in range(size)])

    def _start_handler_task(self, messages: Sequence[_PendingMessage]) -> None:
        task = asyncio.create_task(self._run_handler(messages), context=self._context.copy())
        self._tasks.keep_until_done(task)

    async def _run_handler(self, messages: Sequence[_PendingMessage]) -> None:
        unsettled = {id(pending.delivery): pending for pending in messages}

        def settle(delivery: Delivery, settlement: Settlement) -> None:
            if not isinstance(settlement, Settlement):
                raise TypeError(f"a handler must give a settlement, not {settlement!r}")
            if pending := unsettled.pop(id(delivery), None):
                self._finish_message(pending, settlement)

        bug: BaseException | None = None
        try:
            await QUARANTINE.wait_for_start(is_suspect=messages[0].is_suspect)
            await self._handler([pending.delivery for pending in messages], settle)
            if unsettled:
                bug = RuntimeError("the handler returned without settling the message")
        except asyncio.CancelledError as error:
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                while unsettled:
                    self._finish_message(unsettled.popitem()[1], Requeue())
                raise
            bug = error  # a future inside the handler was cancelled, not this task
        except Exception as error:  # noqa: BLE001 - whatever a handler raises is its bug, not the consumer's end
            bug = error
        if bug is not None:
            left = list(unsettled.values())
            unsettled.clear()
            self._retry_after_handler_error(left, bug, alone=len(messages) == 1)

    def _retry_after_handler_error(
        self, left: Sequence[_PendingMessage], bug: BaseException, *, alone: bool
    ) -> None:
        """Retry the unsettled messages of a handler that raised an exception.

        A message that was handled `alone` is delayed, or rejected after too many attempts. Messages of a
        batch are handled again separately, so that only the one that caused the error is delayed.
        """
        if alone and left:
            delivery = left[0].delivery
            known = {"message_id": delivery.message.id, "attempt": delivery.attempt}
            _log.error("handler_raised", queue=self._queue, **known, exc_info=bug)
            gives_up = delivery.attempt >= RAISED_LIMIT
            self._finish_message(
                left[0], Reject("handler_failed", repr(bug)) if gives_up else Delay(RAISED_DELAY)
            )
            return
        _log.error("group_handler_raised", queue=self._queue, messages=len(left), exc_info=bug)
        for pending in left:
            if self._stopped:
                self._finish_message(pending, Requeue())
            else:
                # The handler may have begun the message.
                pending.delivery = replace(pending.delivery, redelivered=True)
                self._start_handler_task([pending])

    def _finish_message(self, pending: _PendingMessage, settlement: Settlement) -> None:
        self._active -= 1
        if pending.is_suspect:
            QUARANTINE.release(pending)
        self._send_settlement(pending, settlement)
        if self._waiting and (self._next_start is None or not self._active):
            self._start_waiting_messages()

    def _send_settlement(
        self, pending: _PendingMessage, settlement: Settlement
    ) -> asyncio.Future[bool] | None:
        """Send the settlement to the broker for every delivered copy of a message, and stop tracking it."""
        if self._pending.get(pending.key) is pending:
            del self._pending[pending.key]
        for send in pending.copies:
            sent = send(pending.delivery, settlement)
            if sent is not None and sent not in self._sending:
                self._sending[sent] = []
                sent.add_done_callback(self._keep_unsent_settlements)
        if sent is not None:  # only the connection of the last copy counts
            self._sending[sent].append((pending.key, settlement))
        return sent

    def _keep_unsent_settlements(self, sent: asyncio.Future[bool]) -> None:
        """If the connection was lost, keep the settlements until their messages are redelivered."""
        settlements = self._sending.pop(sent)
        if not sent.cancelled() and not sent.result():
            self._unsent.update(settlements)
            while len(self._unsent) > _REMEMBERED:
                self._unsent.popitem(last=False)
