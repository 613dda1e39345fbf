"""A message while a worker handles it, and the messages of one list that wait for their report."""

import asyncio
from collections.abc import Callable, Container
from contextvars import Context, copy_context
from dataclasses import dataclass, field, replace
from functools import cache
from time import monotonic
from typing import Final

import msgspec
import structlog
from prometheus_client import Counter, Histogram

from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import DeliveryMessage, RecordedRecipient, StatusEvent
from tidings.contracts.quiet_hours import quiet_channels
from tidings.contracts.texts import detail_without_text
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Contact
from tidings.delivery.outcome import Attempt, Outcome, Retry, Sent
from tidings.delivery.pipeline.provider_outcomes import PROVIDER_REASONS
from tidings.delivery.pipeline.settlement import RetrySchedule, plan_settlement
from tidings.delivery.reporting.messages import DeliveryKind
from tidings.kit.broker.port import Delay, Delivery, Settlement
from tidings.kit.ids import now
from tidings.kit.telemetry.outages import log_outage

REPORT_SECONDS: Final = 0.2
"""How long a finished message waits for others, of its list or later ones, to share a report."""
_INFO_STATUSES = frozenset({Status.SENT, Status.SUPPRESSED, Status.EXPIRED, Status.CANCELLED})
_OUTAGE_REASONS = PROVIDER_REASONS | {Reason.SERVICE_UNAVAILABLE}
_AGE_BUCKETS = (0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 7200, 86400)

OUTCOMES = Counter(
    "tidings_delivery_outcomes_total", "Attempts by outcome", ["channel", "provider", "status", "reason"]
)
QUEUE_WAIT = Histogram(
    "tidings_queue_wait_seconds",
    "From acceptance, or the time it was for, until the first attempt",
    ["channel"],
    buckets=_AGE_BUCKETS,
)
ACCEPTED_TO_SENT = Histogram(
    "tidings_accepted_to_sent_seconds",
    "From acceptance, or the time it was for, until a provider took it",
    ["channel", "provider"],
    buckets=_AGE_BUCKETS,
)

# Looking up a metric by its labels costs more than counting.
_outcomes = cache(OUTCOMES.labels)
_queue_wait = cache(QUEUE_WAIT.labels)
_accepted_to_sent = cache(ACCEPTED_TO_SENT.labels)

log = structlog.get_logger(__name__)


@dataclass(slots=True, eq=False)
class DeliveryJob:
    """A message that a worker is delivering. `context` contains its span and the ids for its log lines."""

    delivery: Delivery
    message: DeliveryMessage
    context: Context = field(default_factory=copy_context)
    trace: Trace = field(default_factory=Trace)
    contact: Contact | None = None
    leave: Callable[[], None] | None = None
    """Releases its slot, while it has one."""
    report_at: float = 0.0
    """Once it is finished, the `monotonic` time until which its report may wait."""

    def release_slot(self) -> None:
        """Release the job's concurrency slot, if it still has one, so that another job can start."""
        leave = self.leave
        self.leave = None
        if leave is not None:
            leave()

    def begin_attempt(self) -> DeliveryKind:
        """Return the kind of delivery, such as a retry. For a first one, record its time in the queue."""
        kind = DeliveryKind.of(self.delivery)
        if kind.is_first:
            _queue_wait(self.message.channel).observe((now() - self.message.begins_at).total_seconds())
        return kind

    def conclude_attempt(
        self, attempt: Attempt, schedule: RetrySchedule, with_receipts: Container[str]
    ) -> tuple[list[StatusEvent], Settlement]:
        """Turn an attempt's result into status events and a broker settlement. Logs and counts the events.

        `with_receipts` are the providers whose sends are followed by a report of their arrival.
        """
        message = self.message
        trace = self.trace
        events, settlement = plan_settlement(message, self.delivery, attempt, schedule)
        is_unchecked = self.delivery.redelivered and not trace.has_claimed
        if is_unchecked and isinstance(attempt.outcome, Retry) and isinstance(settlement, Delay):
            settlement = replace(settlement, redelivered=True)  # only a claim rules out a dead worker's send
        if events:  # the first event is the notification's own, unless that was reported before
            recipient = None if events[0].target else _recipient_to_report(message, attempt.outcome, trace)
            events[0] = msgspec.structs.replace(
                events[0], trace=trace.decisions, recipient=recipient, labels=trace.labels
            )
        for event in events:
            _log_and_count_event(message, event, attempt.outcome)
        return [self._with_facts_for_fallback(event, with_receipts) for event in events], settlement

    def _with_facts_for_fallback(self, event: StatusEvent, with_receipts: Container[str]) -> StatusEvent:
        """Add the facts that only a worker has, and that the gateway needs to decide about a fallback."""
        if event.status is Status.SENT and event.provider and event.provider not in with_receipts:
            return msgspec.structs.replace(event, expects_no_receipt=True)
        if event.status is Status.PARKED and event.reason is Reason.QUIET_HOURS and self.contact:
            return msgspec.structs.replace(event, quiet_channels=quiet_channels(self.contact, event.at))
        return event


FinishJob = Callable[[DeliveryJob, Attempt | None], None]
"""Ends a job with the result of its attempt; None if the worker stops before the attempt."""


class FinishedJobs:
    """Collects the results of `count` deliveries, so that their status events are published in batches."""

    def __init__(self, count: int) -> None:
        self._open = count
        self._results: list[tuple[DeliveryJob, Attempt | None]] = []
        self._is_due = asyncio.Event()
        self._timer: asyncio.TimerHandle | None = None

    def add(self, job: DeliveryJob, attempt: Attempt | None) -> None:
        """Add the result of a job, and release its slot. `attempt` is None if the job never started."""
        job.release_slot()
        job.report_at = monotonic() + REPORT_SECONDS
        self._results.append((job, attempt))
        self._open -= 1
        if not self._open:
            self._is_due.set()
        elif self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(REPORT_SECONDS, self._is_due.set)

    async def next_batch(self) -> list[tuple[DeliveryJob, Attempt | None]]:
        """Wait for the next results to report. Returns an empty list after the last ones."""
        if self._open:
            await self._is_due.wait()
        if self._timer is not None:
            self._timer.cancel()
        self._is_due.clear()
        results = self._results
        self._results = []
        self._timer = None
        return results


def _recipient_to_report(
    message: DeliveryMessage, outcome: Outcome, trace: Trace
) -> RecordedRecipient | None:
    """The recipient's details for a status event.

    If an earlier delivery made the send, the user's address may have changed after it. So only the address in
    the message itself is reported then.
    """
    if isinstance(outcome, Sent) and outcome.repeated:
        return msgspec.structs.replace(trace.recipient or RecordedRecipient(), address=message.address)
    return trace.recipient


def _log_and_count_event(message: DeliveryMessage, event: StatusEvent, outcome: Outcome) -> None:
    """Log a status event. Unless it is about a single device or copy, also update the metrics."""
    provider = event.provider or ""
    level = log.info if event.status in _INFO_STATUSES else log.warning
    if not event.status.settled and event.reason in _OUTAGE_REASONS:
        # Every waiting message comes back again and again. A provider's response may differ for each of them.
        error = event.detail if event.reason is Reason.SERVICE_UNAVAILABLE else event.reason
        log_outage("deliveries_wait", provider=provider, error=str(error))
        level = log.debug
    level(
        "delivery",
        status=event.status,
        reason=event.reason,
        provider=provider,
        target=event.target,
        detail=event.detail and detail_without_text(event.detail, event.reason),
    )
    if event.target is not None:
        return
    _outcomes(message.channel, provider, event.status, event.reason or "").inc()
    if isinstance(outcome, Sent) and not outcome.repeated:
        waited = (event.at - message.begins_at).total_seconds()
        _accepted_to_sent(message.channel, provider).observe(waited)
