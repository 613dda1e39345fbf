"""Delivers the lists of messages that the broker hands to a worker. One message is a list of one.

    backpressure, slots   `_admit_jobs`           as many messages as can be sent soon
    contacts              `_start_jobs`           one look-up
    history, prepare      `Pipeline.deliver`      each message
    admit                 `FailoverRouter.send`   each send: bulkhead, sender, breaker, budget
    dispatch              `Dispatcher`            one list for each provider; failover is the next list
    claim, body, record   `Provider.send_all`     with `LedgerBatcher`, its only way to the ledger
    finish                `Pipeline.deliver`      each message: release its frequency caps
    report, settle        `_report_and_settle`    one report, confirmed before its messages are settled

Each message is a task, so one that has to wait falls behind its list and continues at the same step.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextvars import copy_context
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from itertools import chain
from time import monotonic
from typing import Any, Final

import structlog
from msgspec import structs

from tidings.contracts.codes import Priority, Reason, Status, Step, Verdict
from tidings.contracts.messages import SOURCE, DeliveryMessage
from tidings.contracts.texts import without_quoted_text
from tidings.contracts.users import Contact
from tidings.delivery.concurrency import ConcurrencyLimit, in_small_groups
from tidings.delivery.outcome import Attempt, Expired, Failed, Retry
from tidings.delivery.pipeline.critical_waits import CriticalWaits
from tidings.delivery.pipeline.jobs import DeliveryJob, FinishedJobs, FinishJob
from tidings.delivery.pipeline.provider_outcomes import as_parked_retry
from tidings.delivery.pipeline.settlement import RetrySchedule
from tidings.delivery.pipeline.steps import Pipeline
from tidings.delivery.preparation.lookups import LookupClient
from tidings.delivery.reporting.messages import read_message
from tidings.delivery.reporting.reporter import EVENTS_PER_REPORT, Reporter
from tidings.delivery.routing.backpressure import Backpressure, GateResult
from tidings.delivery.routing.bulkhead import current_source
from tidings.delivery.routing.dispatch import Dispatcher
from tidings.delivery.routing.routes import Routes
from tidings.kit.broker.port import UNTOUCHED, BrokerUnavailable, Delay, Delivery, Reject, Requeue, Settle
from tidings.kit.ids import id_text, now
from tidings.kit.telemetry.logs import add_log_ids, current_span

BROKER_DOWN_SECONDS = 1.0
UNREPORTED = Delay(BROKER_DOWN_SECONDS, counted=False, redelivered=True)
"""The settlement of a message whose events could not be reported."""
BACKPRESSURE_TIMEOUT = 300.0
"""How long a message waits for a provider in its worker, before it waits in the broker."""
SLOT_WAIT_SECONDS: Final = 0.004
"""How long a list waits for each slot that it lacks, before a part of it starts."""
YIELD_SECONDS: Final = 0.001
"""How long a list waits for each message in progress, unless providers are slow."""
MAX_PROMPT_DELAY: Final = timedelta(minutes=1)
"""A message that is older has waited, for example for the end of quiet hours or of an outage."""

log = structlog.get_logger(__name__)


@dataclass(eq=False, repr=False)
class DeliveryConsumer:
    """Consumes a channel's work queues. For each priority, at most `slots` messages are in progress."""

    pipeline: Pipeline[Any, Any]
    lookups: LookupClient
    dispatcher: Dispatcher
    routes: Routes[Any, Any]
    backpressure: Backpressure
    reporter: Reporter
    schedule: RetrySchedule
    slots: Mapping[Priority, int]
    with_receipts: set[str]
    """The providers whose sends are followed by a report of their delivery or display."""

    def __post_init__(self) -> None:
        self._limits = {
            priority: ConcurrencyLimit(limit, partial(self._slot_wait_seconds, limit))
            for priority, limit in self.slots.items()
        }
        self._critical_waits = CriticalWaits(self.pipeline.channel.name)

    def _slot_wait_seconds(self, limit: int, wanted: int, free: int) -> float:
        """Seconds that a batch waits for `wanted` concurrency slots, before a part starts in the `free` ones.

        Waiting avoids small parts, which cost more CPU time. With fast providers, the batch also waits for
        sends in progress, because preparing it would delay the recording of their results. With slow
        providers, it waits for at most half of all `limit` slots, to keep the providers busy.
        """
        if self.dispatcher.ledger_batcher.providers_are_slow:
            return max(0, min(wanted, limit // 2) - free) * 2 * SLOT_WAIT_SECONDS
        return max((wanted - free) * SLOT_WAIT_SECONDS, (limit - free) * YIELD_SECONDS)

    async def __call__(self, deliveries: Sequence[Delivery], settle: Settle) -> None:
        """Deliver a batch of broker messages concurrently.

        Each message is acknowledged, delayed or rejected once its status events are published, without
        waiting for the whole batch.
        """
        groups: dict[tuple[Priority, bool], list[DeliveryJob]] = defaultdict(list)
        for delivery in deliveries:
            # The calls for a list of one are logged with the ids of its message.
            job = _read_job(delivery) if len(deliveries) == 1 else copy_context().run(_read_job, delivery)
            if isinstance(job, Reject):
                settle(delivery, job)
            else:
                groups[job.message.priority, job.message.skips_routing].append(job)
        finished = FinishedJobs(sum(map(len, groups.values())))
        try:
            with self._critical_waits.watching(job.message for job in chain(*groups.values())):
                async with asyncio.TaskGroup() as tasks:
                    for jobs in groups.values():
                        tasks.create_task(self._admit_jobs(jobs, tasks, finished.add))
                    bugs = await self._report_finished_jobs(finished, settle)
        except asyncio.CancelledError:
            if self.backpressure.is_stopping:
                for job in chain(*groups.values()):
                    self._return_to_broker(job, settle)
            raise
        finally:
            for job in chain(*groups.values()):
                job.release_slot()
        if bugs:
            raise bugs[0]

    async def _admit_jobs(self, jobs: list[DeliveryJob], tasks: asyncio.TaskGroup, finish: FinishJob) -> None:
        """Start delivering messages of one priority, once slots are free and a provider is available."""
        gives_up_at = now() + timedelta(seconds=BACKPRESSURE_TIMEOUT)
        priority = jobs[0].message.priority
        gate = self.backpressure
        count = len(jobs)
        slots = self._limits[priority]
        skips_routing = jobs[0].message.skips_routing

        def is_open() -> bool:
            """Whether jobs may start: the worker is not stopping, and a provider is available."""
            return not gate.is_stopping and (skips_routing or gate.is_open(priority))

        while jobs and not gate.is_stopping:
            if is_open():
                taken = await slots.enter(len(jobs), ahead=len(jobs) < count)
                if not is_open():
                    slots.leave(taken)
                    continue
                await self._start_jobs(jobs[:taken], tasks, finish, slots.leave)
                jobs = jobs[taken:]
                continue
            ends_at = min(gives_up_at, *(job.message.expires_at or gives_up_at for job in jobs))
            admission = await gate.enter(priority, (ends_at - now()).total_seconds(), len(jobs))
            if admission is GateResult.PROBING:
                await self._start_jobs(jobs[:1], tasks, finish, partial(gate.leave, priority))
                jobs = jobs[1:]
            elif admission is GateResult.HELD:
                jobs = self._expire_or_park_jobs(jobs, finish, ends_at, gives_up=ends_at == gives_up_at)
        for job in jobs:
            finish(job, None)

    def _expire_or_park_jobs(
        self, jobs: list[DeliveryJob], finish: FinishJob, at: datetime, *, gives_up: bool
    ) -> list[DeliveryJob]:
        """Expire the overdue messages among those that wait for a provider; returns those that still wait.

        `gives_up` means that the worker has waited for as long as it may. All messages are then parked.
        """
        routes = self.routes.by_lane[jobs[0].message.priority].values()
        waiting = []
        for job in jobs:
            if gives_up or (job.message.expires_at is not None and job.message.expires_at <= at):
                for route in routes:
                    job.trace.note(Step.PROVIDER, Verdict.SKIPPED, route.skip_reason())
                outcome = as_parked_retry(self.routes.hold_outcome(routes)) if gives_up else Expired()
                finish(job, Attempt(outcome))
            else:
                waiting.append(job)
        return waiting

    async def _start_jobs(
        self,
        jobs: Sequence[DeliveryJob],
        tasks: asyncio.TaskGroup,
        finish: FinishJob,
        leave: Callable[[], None],
    ) -> None:
        """Look up the recipients, and start a delivery task for each message. `leave` releases its slot."""
        for job in jobs:
            job.leave = leave
            job.trace.read_at = monotonic()
        try:
            contacts = await self.lookups.get_contacts([job.message for job in jobs])
        except Exception as error:  # noqa: BLE001 - see `_retry_after_bug`
            for job in jobs:
                finish(job, job.context.run(_retry_after_bug, job.message, error))
            return
        with self.dispatcher.collecting(jobs[0].message.priority):
            async for group in in_small_groups(list(zip(jobs, contacts, strict=True))):
                for job, contact in group:
                    tasks.create_task(self._run_attempt(job, contact, finish), context=job.context)

    async def _run_attempt(
        self, job: DeliveryJob, contact: Contact | Failed | Retry, finish: FinishJob
    ) -> None:
        """Run the pipeline for one message, and pass on its result. An unexpected error becomes a retry."""
        job.contact = contact if isinstance(contact, Contact) else None
        try:
            attempt = await self.pipeline.deliver(
                job.message, contact, job.trace, attempt=job.delivery.attempt, kind=job.begin_attempt()
            )
        except (Exception, asyncio.CancelledError) as error:
            # If only a future inside the attempt was cancelled, the list would wait for this job without end.
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                raise
            attempt = _retry_after_bug(job.message, error)
        finish(job, attempt)

    async def _report_finished_jobs(self, finished: FinishedJobs, settle: Settle) -> list[Exception]:
        """Publish status events and settle messages as their deliveries finish. Returns any errors."""
        bugs = []
        while results := await finished.next_batch():
            try:
                await self._report_and_settle(results, settle)
            except Exception as error:  # noqa: BLE001 - to cancel the other sends would cause duplicates
                bugs.append(error)
        return bugs

    async def _report_and_settle(
        self, results: Sequence[tuple[DeliveryJob, Attempt | None]], settle: Settle
    ) -> None:
        """Publish the status events of finished jobs, then acknowledge, delay or reject their messages."""
        events = []
        settlements = []
        for job, attempt in results:
            if attempt is None:
                self._return_to_broker(job, settle)
            else:
                job_events, settlement = job.context.run(
                    job.conclude_attempt, attempt, self.schedule, self.with_receipts
                )
                self._critical_waits.record_outcome(job.message, attempt.outcome, settlement)
                events += job_events
                settlements.append((job.delivery, settlement))
        first, _ = results[0]
        # After any other result, a retry or a fallback may be waiting for the report.
        can_wait = all(event.status is Status.SENT for event in events)
        linger = first.report_at - monotonic() if can_wait else 0
        # The broker sends no message in place of an unsettled one, so reports only wait if none is needed.
        slots = self._limits[first.message.priority]
        max_waiting = EVENTS_PER_REPORT if slots.is_crowded else slots.free_slots // 2
        try:
            await self.reporter.report(*events, linger=linger, max_waiting=max_waiting)
        except BrokerUnavailable:
            settlements = [(delivery, UNREPORTED) for delivery, _ in settlements]
        for delivery, settlement in settlements:
            settle(delivery, settlement)

    def _return_to_broker(self, job: DeliveryJob, settle: Settle) -> None:
        """Return an unfinished message to the broker at shutdown, so that another worker delivers it.

        Normally it goes to the end of its queue without the redelivered flag. With the flag, it would count
        as possibly sent if Redis lost its record of sends, as in a reboot. It is requeued in place, with the
        flag, if it may really have been sent, or if its channel must keep the order of messages to each
        destination.
        """
        delivery = job.delivery
        if job.trace.has_claimed or delivery.redelivered or self.pipeline.channel.pacer is not None:
            settle(delivery, Requeue())
        else:
            settle(delivery, UNTOUCHED)


def _read_job(delivery: Delivery) -> DeliveryJob | Reject:
    """Decode a broker message into a job, and set its log context. A malformed message is rejected."""
    current_span.set(delivery.span)
    current_source.set(delivery.message.headers.get(SOURCE))
    message = read_message(delivery, DeliveryMessage)
    if isinstance(message, Reject):
        return message
    add_log_ids(notification_id=id_text(message.notification_id), attempt=delivery.attempt)
    if message.follows_account and _has_waited(message, delivery):
        message = structs.replace(message, address=None)
    return DeliveryJob(delivery, message)


def _has_waited(message: DeliveryMessage, delivery: Delivery) -> bool:
    """Whether a message has waited. Otherwise it keeps its address, which the next request may replace."""
    return bool(message.due_at) or delivery.attempt > 1 or now() - message.accepted_at > MAX_PROMPT_DELAY


def _retry_after_bug(message: DeliveryMessage, error: BaseException) -> Attempt:
    """Log an unexpected error and return a retry, because the notification must end in a recorded state."""
    log.error("delivery_raised", exc_info=error)
    text = without_quoted_text(f"An unexpected error: {error!r}", message)
    return Attempt(Retry(Reason.OUTCOME_UNKNOWN, text))
