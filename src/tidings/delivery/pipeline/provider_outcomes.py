"""Turns the responses of providers into one outcome.

A provider's rate limit uses up no attempt, because other messages are the cause. Instead, a message's
pauses grow with the time that it has waited.
"""

from collections.abc import Sequence
from dataclasses import replace

from msgspec import structs

from tidings.contracts.codes import ErrorOwner, Reason, WhenAmbiguous
from tidings.delivery.ledger.claims import unknown_outcome
from tidings.delivery.outcome import (
    Cancelled,
    Evidence,
    Expired,
    Failed,
    Held,
    Outcome,
    Refused,
    Retry,
    Sent,
    Suppressed,
)

CREDENTIAL_SECONDS = 60.0
LONGEST_CREDENTIAL_SECONDS = 600.0
THROTTLED_SECONDS = 5.0
"""The shortest wait after a throttle, unless the provider asks for another one."""
LONGEST_THROTTLED_SECONDS = 900.0
WAITED_SHARE = 0.1
"""After a throttle, a message waits at least this share of the time that it has already waited."""

REASONS = {
    ErrorOwner.RECIPIENT: Reason.RECIPIENT_REFUSED,
    ErrorOwner.CONTENT: Reason.CONTENT_REFUSED,
    ErrorOwner.CREDENTIAL: Reason.CREDENTIAL_REFUSED,
    ErrorOwner.THROTTLE: Reason.PROVIDER_THROTTLED,
    ErrorOwner.OUTAGE: Reason.PROVIDER_UNAVAILABLE,
    ErrorOwner.AMBIGUOUS: Reason.OUTCOME_UNKNOWN,
}
"""The reason that timelines show for each owner of an error."""
PROVIDER_REASONS = frozenset({*REASONS.values(), Reason.BUDGET_SPENT, Reason.PACED})
"""A retry with one of these reasons waits for a provider."""


def outcome_of_rejection(refused: Refused, when_ambiguous: WhenAmbiguous, *, waited: float = 0.0) -> Outcome:
    """Decide whether a rejected message fails or is retried. `waited` is its age in seconds."""
    reason = REASONS[refused.owner]
    provider = refused.provider
    detail = refused.detail
    is_rate_limit = refused.owner is ErrorOwner.THROTTLE and refused.provider_wide
    is_for_recipient = refused.evidence is Evidence.RECIPIENT
    retry = Retry(reason, detail, provider, after=refused.retry_after, is_for_recipient=is_for_recipient)
    match refused.owner:
        case ErrorOwner.RECIPIENT | ErrorOwner.CONTENT:
            return Failed(reason, detail, provider, refused.accepted_copies)
        case ErrorOwner.THROTTLE | ErrorOwner.OUTAGE if refused.spares_attempt or is_rate_limit:
            # The message is not the cause. A large broadcast causes more throttles than there are attempts.
            longer = min(waited * WAITED_SHARE, LONGEST_THROTTLED_SECONDS)
            after = max(refused.retry_after or THROTTLED_SECONDS, longer)
            return replace(retry, after=after, counted=False)
        case ErrorOwner.CREDENTIAL:
            after = refused.retry_after or CREDENTIAL_SECONDS
            if refused.evidence is Evidence.UNCLEAR:  # no pause protects the provider from these retries
                after = max(after, min(waited * WAITED_SHARE, LONGEST_CREDENTIAL_SECONDS))
            # This uses up no attempt, because an operator has to act. A problem with one recipient does use
            # one up, because it may never be solved.
            return replace(retry, after=after, counted=is_for_recipient and not refused.spares_attempt)
        case ErrorOwner.AMBIGUOUS if when_ambiguous in {WhenAmbiguous.WAIT, WhenAmbiguous.GIVE_UP}:
            return unknown_outcome(when_ambiguous, detail, provider)
        case ErrorOwner.THROTTLE | ErrorOwner.OUTAGE | ErrorOwner.AMBIGUOUS:
            return retry


def as_parked_retry(held: Held) -> Retry:
    """The retry for a message while no provider is available. It uses up no attempt."""
    return Retry(held.reason, held.detail, held.provider, held.after, counted=False, is_turn=held.is_turn)


def combine_outcomes(outcomes: Sequence[Outcome]) -> Outcome:
    """Combine the outcomes of a message's sends, such as to several devices, into one outcome.

    The order of precedence is sent, cancelled, retry, suppressed, expired, failed. If one send succeeded and
    others need a retry, the result is `Sent`, with that retry in its field `again`.
    """
    best = min(outcomes, key=_rank_outcome)
    waits = [one for one in outcomes if isinstance(one, Retry)]
    if isinstance(best, Sent):
        return structs.replace(best, again=_combine_retries(waits)) if waits else best
    # The other devices would also find that it is cancelled.
    return _combine_retries(waits) if waits and not isinstance(best, Cancelled) else best


def _rank_outcome(outcome: Outcome) -> tuple[int, float]:
    """The sort key of an outcome, the best first. The earliest send wins, so repeated reports agree."""
    ranked = (Sent, Cancelled, Retry, Suppressed, Expired, Failed)
    return ranked.index(type(outcome)), outcome.taken.at.timestamp() if isinstance(outcome, Sent) else 0.0


def _combine_retries(waits: Sequence[Retry]) -> Retry:
    """Combine the retries of several devices or email copies (cc, bcc) into one retry of the message.

    If each retry has a send time reserved for it, the result has the earliest time, so that none is missed,
    and the lowest attempt number. Otherwise, it has the longest delay, because copies are retried together.
    """
    if all(wait.is_turn for wait in waits):
        earliest = min(waits, key=lambda wait: wait.after or 0)
        attempt = min(wait.attempt for wait in waits)
        return replace(earliest, counted=all(wait.counted for wait in waits), attempt=attempt)
    longest = max(waits, key=lambda wait: wait.after or 0)
    return replace(longest, counted=any(wait.counted for wait in waits))
