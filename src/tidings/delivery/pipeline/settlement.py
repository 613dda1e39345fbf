"""Turns the outcome of an attempt into a status event and a settlement of the broker message."""

import random
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any

from tidings.contracts.codes import Reason, Status
from tidings.contracts.ledger import KEPT_SECONDS
from tidings.contracts.messages import QUEUED_AT, DeliveryMessage, StatusEvent
from tidings.contracts.quiet_hours import FALLBACK_LAG
from tidings.delivery.outcome import (
    DETAIL_CHARS,
    Attempt,
    Cancelled,
    Expired,
    Failed,
    Outcome,
    Retry,
    Sent,
    Suppressed,
    is_unsent,
)
from tidings.kit.broker.port import Acknowledge, Delay, Delivery, Reject, Settlement
from tidings.kit.ids import now

JITTER = 0.2
JITTER_SECONDS = 60.0
"""The longest random delay after a requested wait: eight quiet hours must not become nine and a half."""
FALLBACK_LAG_SECONDS = FALLBACK_LAG.total_seconds()
QUEUE_SECONDS = 3600.0
"""The time allowed for a message that is due to get through its queue."""
_ACKNOWLEDGE = Acknowledge()
_random = random.SystemRandom()


@dataclass(frozen=True, slots=True)
class RetrySchedule:
    """Waits in seconds after the first, second, … failure. The last one repeats."""

    delays: tuple[float, ...]
    max_attempts: int

    def exhausted(self, attempt: int) -> bool:
        """Whether `attempt` (counted from 1) was the last one."""
        return attempt >= self.max_attempts

    def delay(self, attempt: int, requested: float | None = None) -> float:
        """Seconds until the next attempt: the requested wait, or the next step of the schedule.

        Up to a fifth is added at random, so that messages that failed together are not retried together. If a
        provider or a user's quiet hours requested the wait, at most a minute is added.
        """
        if requested is not None:
            return requested + min(requested * JITTER, JITTER_SECONDS) * _random.random()
        step = self.delays[min(attempt, len(self.delays)) - 1]
        return step * (1 + JITTER * _random.random())


def plan_settlement(
    message: DeliveryMessage, delivery: Delivery, attempt: Attempt, schedule: RetrySchedule
) -> tuple[list[StatusEvent], Settlement]:
    """Turn an attempt's result into status events, and decide to acknowledge, delay or reject its message.

    The notification's own event comes first.
    """
    return _SettlementPlanner(message, delivery, schedule).plan(attempt)


class _SettlementPlanner:
    """Builds the status events of one attempt, and decides to acknowledge, delay or reject its message."""

    def __init__(self, message: DeliveryMessage, delivery: Delivery, schedule: RetrySchedule) -> None:
        self._message = message
        self._attempt = delivery.attempt
        self._redelivered = delivery.redelivered
        self._queued_at = _queued_at(delivery) if delivery.attempt == 1 else None
        self._schedule = schedule

    def plan(self, attempt: Attempt) -> tuple[list[StatusEvent], Settlement]:
        """The status events of the notification and of its devices or copies, and the broker settlement."""
        event, settlement = self._plan_outcome(attempt.outcome)
        if not attempt.targets:
            return [event, *self._unsent_copy_events(event, attempt)], settlement
        outcomes = (attempt.outcome, *attempt.targets.values())
        is_untried = all(getattr(one, "reason", None) is Reason.PACED for one in outcomes)
        if self._attempt == 1 and not is_untried and isinstance(settlement, Delay) and not settlement.counted:
            settlement = replace(settlement, redelivered=True)  # so the next delivery reads sends and waits
        others = list(self._target_events(attempt, settlement))
        return others if self._was_reported_before(attempt.outcome) else [event, *others], settlement

    def _plan_outcome(self, outcome: Outcome) -> tuple[StatusEvent, Settlement]:
        """The notification's status event and the broker settlement for an outcome."""
        match outcome:
            case Sent():
                return self._sent_event(outcome), self._plan_remaining_targets(outcome)
            case Failed(reason, detail, provider):
                failed = self._build_event(Status.FAILED, reason=reason, detail=detail, provider=provider)
                dead_letter = Reject(reason, detail[:DETAIL_CHARS])
                return failed, _ACKNOWLEDGE if self._message.provider_under_test else dead_letter
            case Suppressed(reason, detail):
                return self._build_event(Status.SUPPRESSED, reason=reason, detail=detail), _ACKNOWLEDGE
            case Expired():
                return self._build_event(Status.EXPIRED, reason=Reason.EXPIRED), _ACKNOWLEDGE
            case Cancelled():
                # This uses the id of the gateway's own event, so the timeline contains it only once.
                return self._build_event(Status.CANCELLED, attempt=0), _ACKNOWLEDGE
            case Retry():
                return self._plan_retry(outcome)

    def _plan_remaining_targets(self, sent: Sent) -> Settlement:
        """Delay a sent message if other devices or copies need a retry; otherwise acknowledge it.

        A sent notification never becomes a dead letter.
        """
        if sent.again is None or self._is_out_of_attempts(sent.again):
            return _ACKNOWLEDGE
        delay = self._broker_delay(sent.again)
        # Once the ledger has forgotten the send, another attempt would repeat it.
        age = (now() - sent.taken.at).total_seconds() + delay.seconds
        return delay if age < KEPT_SECONDS - QUEUE_SECONDS else _ACKNOWLEDGE

    def _plan_retry(self, retry: Retry) -> tuple[StatusEvent, Settlement]:
        """The event and the delay for a retry. After the last attempt, the message becomes a dead letter."""
        if self._is_out_of_attempts(retry):
            given_up = self._exhausted_event(Status.DEAD_LETTERED, retry)
            return given_up, Reject(Reason.ATTEMPTS_EXHAUSTED, given_up.detail or "")
        delay = self._broker_delay(retry)
        return self._retry_event(retry, delay), delay

    def _target_events(self, attempt: Attempt, settlement: Settlement) -> Iterator[StatusEvent]:
        """The status events of the message's individual devices, destinations and copies."""
        for key, outcome in attempt.targets.items():
            match outcome:
                case Sent() if not self._was_reported_before(outcome):
                    yield self._sent_event(outcome, target=key)
                case Failed(reason, detail, provider):
                    yield self._build_event(
                        Status.FAILED, reason=reason, detail=detail, provider=provider, target=key
                    )
                case Retry() as retry:
                    fields = {"target": key, "attempt": retry.attempt or None}
                    if isinstance(settlement, Delay) and not self._is_out_of_attempts(retry):
                        delay = self._broker_delay(retry) if retry.is_turn else settlement
                        yield self._retry_event(retry, delay, **fields)
                    else:
                        yield self._exhausted_event(Status.FAILED, retry, **fields)
                case _:
                    pass

    def _unsent_copy_events(self, event: StatusEvent, attempt: Attempt) -> Iterator[StatusEvent]:
        """A status event for each copy (cc, bcc), if the notification has ended without being sent."""
        outcome = attempt.outcome
        if self._message.email is None or not event.status.settled or isinstance(outcome, Sent):
            return
        detail = f"A copy depends on the email to the main recipient, whose state was {event.status}"
        doubt = "It may have arrived, together with the email to the main recipient"
        for key in self._message.email.copies:
            if isinstance(outcome, Failed) and key in outcome.accepted_copies:
                yield self._build_event(Status.SENT, provider=outcome.provider, target=key)
            elif (attempt.in_doubt or not is_unsent(outcome)) and key not in attempt.apart:
                yield self._build_event(
                    Status.FAILED, reason=Reason.OUTCOME_UNKNOWN, detail=doubt, target=key
                )
            else:
                reason = (
                    None if event.reason is Reason.OUTCOME_UNKNOWN else event.reason
                )  # the copy's is known
                yield self._build_event(Status.FAILED, reason=reason, detail=detail, target=key)

    def _was_reported_before(self, outcome: Outcome) -> bool:
        """Whether the outcome is a send whose status event an earlier attempt has already published."""
        # The message may only be delayed after the report of this attempt is durable.
        return isinstance(outcome, Sent) and outcome.repeated and self._attempt > 1 and not self._redelivered

    def _is_out_of_attempts(self, retry: Retry) -> bool:
        return retry.counted and self._schedule.exhausted(retry.attempt or self._attempt)

    def _broker_delay(self, retry: Retry) -> Delay:
        """The broker's delay until a retry, shortened if the message expires sooner."""
        # A target that still waits after an earlier attempt has not used this one.
        counted = retry.counted and not 0 < retry.attempt < self._attempt
        # Until an attempt is reported, the next delivery has to look for an earlier send.
        unreported = self._redelivered and not counted
        reserved_delay = retry.after if retry.is_turn else None
        seconds = reserved_delay or self._schedule.delay(self._attempt, retry.after)
        left = (self._message.expires_at - now()).total_seconds() if self._message.expires_at else 0.0
        lags = self._message.is_fallback and retry.reason is Reason.QUIET_HOURS
        if lags and not 0 < left <= seconds + FALLBACK_LAG_SECONDS:  # the lag must not let it expire
            seconds += FALLBACK_LAG_SECONDS
        if left > 0:  # Otherwise the expiry would be reported up to hours later.
            seconds = min(seconds, left)
        return Delay(seconds, counted=counted, redelivered=unreported)

    def _sent_event(self, sent: Sent, target: str | None = None) -> StatusEvent:
        """The status event for a send that a provider has accepted."""
        accepted = sent.taken
        return self._build_event(
            Status.SENT,
            at=accepted.at,
            # A copy of this message may have been sent at another attempt. With the same attempt, the
            # timeline contains the send only once.
            attempt=accepted.attempt or self._attempt,
            detail=accepted.detail,
            provider=accepted.provider,
            provider_ref=accepted.provider_ref,
            target=target,
        )

    def _retry_event(self, retry: Retry, delay: Delay, **fields: Any) -> StatusEvent:  # noqa: ANN401 - see _build_event
        """The status event for a message that is retried or parked, with the time of its next attempt."""
        at = now()
        return self._build_event(
            Status.RETRYING if retry.counted else Status.PARKED,
            at=at,
            reason=retry.reason,
            detail=retry.detail,
            provider=retry.provider,
            next_attempt_at=at + timedelta(seconds=delay.seconds),
            **fields,
        )

    def _exhausted_event(self, status: Status, retry: Retry, **fields: Any) -> StatusEvent:  # noqa: ANN401 - see _build_event
        """The status event for a message or target that has used up its attempts."""
        used = retry.attempt or self._attempt
        attempts = "1 attempt" if used == 1 else f"{used} attempts"
        detail = f"Failed permanently after {attempts} ({retry.reason}). The last response: {retry.detail}"
        return self._build_event(
            status, reason=Reason.ATTEMPTS_EXHAUSTED, detail=detail, provider=retry.provider, **fields
        )

    def _build_event(
        self,
        status: Status,
        *,
        at: datetime | None = None,
        attempt: int | None = None,
        detail: str | None = None,
        **fields: Any,  # noqa: ANN401 - StatusEvent checks them
    ) -> StatusEvent:
        return StatusEvent(
            notification_id=self._message.notification_id,
            status=status,
            detail=detail[:DETAIL_CHARS] if detail else detail,
            at=at or now(),
            attempt=self._attempt if attempt is None else attempt,
            queued_at=self._queued_at,
            **fields,
        )


def _queued_at(delivery: Delivery) -> datetime | None:
    """When the message was published, according to its header."""
    try:
        return datetime.fromisoformat(delivery.message.headers.get(QUEUED_AT, ""))
    except ValueError:  # published by a build before 1.0
        return None
