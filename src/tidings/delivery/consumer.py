"""Runs messages from the broker through the pipeline, reports the outcome, then acknowledges."""

from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import cache
from typing import Any

import msgspec
import structlog
from prometheus_client import Counter, Histogram
from structlog.contextvars import bind_contextvars

from tidings.contracts.codes import Priority, Reason, Status, Step, Verdict
from tidings.contracts.messages import DeliveryMessage, RecordedRecipient, StatusEvent
from tidings.contracts.secrets import without_secrets
from tidings.contracts.tracing import Trace
from tidings.delivery.concurrency import ConcurrencyLimit
from tidings.delivery.messages import read_message
from tidings.delivery.outcome import Attempt, Expired, Outcome, Retry, Sent
from tidings.delivery.pipeline import Pipeline
from tidings.delivery.reporter import Reporter
from tidings.delivery.routing.backpressure import Backpressure, Entry
from tidings.delivery.routing.routes import Routes
from tidings.delivery.settlement import RetrySchedule, conclude
from tidings.delivery.verdicts import parked
from tidings.kit.broker.port import BrokerUnavailable, Delay, Delivery, Reject, Requeue, Settlement
from tidings.kit.ids import now

BROKER_DOWN_SECONDS = 1.0
UNREPORTED = Delay(BROKER_DOWN_SECONDS, counted=False, redelivered=True)
"""The settlement of a message whose events could not be reported."""
BACKPRESSURE_TIMEOUT = 300.0
"""How long a message waits for a provider in its worker, before it waits in the broker."""
GATHER_SECONDS = 0.01
"""How long free places wait for each other, so that the look-ups of several messages share calls."""
_UNTROUBLED = frozenset({Status.SENT, Status.SUPPRESSED, Status.EXPIRED, Status.CANCELLED})
_AGES = (0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 7200, 86400)

OUTCOMES = Counter(
    "tidings_delivery_outcomes_total", "Attempts by outcome", ["channel", "provider", "status", "reason"]
)
QUEUE_WAIT = Histogram(
    "tidings_queue_wait_seconds",
    "From acceptance, or the time it was for, until the first attempt",
    ["channel"],
    buckets=_AGES,
)
ACCEPTED_TO_SENT = Histogram(
    "tidings_accepted_to_sent_seconds",
    "From acceptance, or the time it was for, until a provider took it",
    ["channel", "provider"],
    buckets=_AGES,
)

# Looking up a metric by its labels costs more than counting.
_outcomes = cache(OUTCOMES.labels)
_queue_wait = cache(QUEUE_WAIT.labels)
_accepted_to_sent = cache(ACCEPTED_TO_SENT.labels)

log = structlog.get_logger(__name__)


class DeliveryConsumer:
    """The handler of a channel's work queues."""

    def __init__(
        self,
        pipeline: Pipeline[Any, Any],
        routes: Routes[Any, Any],
        backpressure: Backpressure,
        reporter: Reporter,
        schedule: RetrySchedule,
        *,
        places: Mapping[Priority, int],
    ) -> None:
        self._pipeline = pipeline
        self._routes = routes
        self._backpressure = backpressure
        self._reporter = reporter
        self._schedule = schedule
        self._places = {lane: ConcurrencyLimit(most, pause=GATHER_SECONDS) for lane, most in places.items()}

    async def __call__(self, delivery: Delivery) -> Settlement:
        """Deliver one broker message."""
        message = read_message(delivery, DeliveryMessage)
        if isinstance(message, Reject):
            return message
        bind_contextvars(notification_id=str(message.notification_id), attempt=delivery.attempt)
        trace = Trace()
        attempt = await self._through_the_gate(message, delivery, trace)
        if attempt is None:
            return Requeue()
        events, settlement = self.conclude(message, delivery, attempt, trace)
        try:
            await self._reporter.report(*events)
        except BrokerUnavailable:
            return UNREPORTED
        return settlement

    def conclude(
        self, message: DeliveryMessage, delivery: Delivery, attempt: Attempt, trace: Trace
    ) -> tuple[list[StatusEvent], Settlement]:
        """The events to report, and the settlement after that. The events are also logged and counted."""
        events, settlement = conclude(message, delivery, attempt, self._schedule)
        if events:  # the first event is the notification's own, unless that was reported before
            recipient = None if events[0].target else _recipient(message, attempt.outcome, trace)
            events[0] = msgspec.structs.replace(events[0], trace=trace.decisions, recipient=recipient)
        for event in events:
            _note(message, event, attempt.outcome)
        return events, settlement

    async def _through_the_gate(
        self, message: DeliveryMessage, delivery: Delivery, trace: Trace
    ) -> Attempt | None:
        """Attempt the message as soon as a provider can be tried; None if the worker stops before."""
        gives_up_at = now() + timedelta(seconds=BACKPRESSURE_TIMEOUT)
        ends_at = min(gives_up_at, message.expires_at or gives_up_at)
        lane = message.priority
        place, routes = self._places[lane], self._routes.by_lane[lane].values()
        while True:
            await place.enter()
            try:
                if self._backpressure.is_stopping:
                    return None
                if self._backpressure.is_open(lane) or message.sandbox:  # the sandbox needs no provider
                    return await self._attempt(message, delivery, trace)
            finally:
                place.leave()
            async with self._backpressure.entered(lane, (ends_at - now()).total_seconds()) as entry:
                match entry:
                    case Entry.STOPPING:
                        return None
                    case Entry.HELD:
                        for route in routes:
                            trace.note(Step.PROVIDER, Verdict.SKIPPED, route.skipped())
                        return Attempt(
                            Expired() if ends_at < gives_up_at else parked(self._routes.held(routes))
                        )
                    case Entry.IN_TURN:
                        return await self._attempt(message, delivery, trace)
                    case Entry.OPEN:
                        pass  # it still needs a place

    async def _attempt(self, message: DeliveryMessage, delivery: Delivery, trace: Trace) -> Attempt:
        first = delivery.attempt == 1 and not delivery.redelivered
        if first:
            note_first_attempt(message, now())
        try:
            return await self._pipeline.deliver(message, trace, attempt=delivery.attempt, first=first)
        except Exception as error:  # noqa: BLE001 - see `after_bug`
            return after_bug(message, error)


def after_bug(message: DeliveryMessage, error: Exception) -> Attempt:
    """The result after a bug in our code. The notification still has to end in a recorded state."""
    log.error("delivery_raised", exc_info=error)
    text = without_secrets(f"An unexpected error: {error!r}", message)
    return Attempt(Retry(Reason.OUTCOME_UNKNOWN, text))


def note_first_attempt(message: DeliveryMessage, at: datetime) -> None:
    """Measure how long a message has waited for its first attempt."""
    _queue_wait(message.channel).observe((at - message.begins_at).total_seconds())


def _recipient(message: DeliveryMessage, outcome: Outcome, trace: Trace) -> RecordedRecipient | None:
    """The recipient to report. If another worker made the send, the user's address may have changed since."""
    if isinstance(outcome, Sent) and outcome.repeated:
        return msgspec.structs.replace(trace.recipient or RecordedRecipient(), address=message.address)
    return trace.recipient


def _note(message: DeliveryMessage, event: StatusEvent, outcome: Outcome) -> None:
    provider = event.provider or ""
    level = log.info if event.status in _UNTROUBLED else log.warning
    level(
        "delivery",
        status=event.status,
        reason=event.reason,
        provider=provider,
        target=event.target,
        detail=event.detail,
    )
    if event.target is not None:
        return
    _outcomes(message.channel, provider, event.status, event.reason or "").inc()
    if isinstance(outcome, Sent) and not outcome.repeated:
        waited = (event.at - message.begins_at).total_seconds()
        _accepted_to_sent(message.channel, provider).observe(waited)
