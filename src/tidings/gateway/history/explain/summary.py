"""Describes a notification's state in one sentence, and what it waits for."""

from dataclasses import dataclass
from datetime import datetime

from tidings.contracts.channels import CHANNELS, MISSING_ADDRESS
from tidings.contracts.codes import Reason, Status
from tidings.contracts.explaining import ChannelDryRun, Would
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.contracts.stored_details import ON_PROVIDERS_LIST
from tidings.contracts.texts import detail_without_text
from tidings.gateway.history.explain.outages import Outage
from tidings.gateway.history.explain.store import MAX_AHEAD, ExplanationFacts
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

_TAKEN = {Status.SENT: "It was sent: {} accepted it", Status.DELIVERED: "It was delivered, as {} reported"}
_REMARKS = {
    Reason.COMPLAINED: "The recipient reported it as spam.",
    Reason.CLICKED: "It was clicked.",
    Reason.DISPLAYED: "It was displayed.",
}
_NOT_TAKEN = {
    Status.BOUNCED: "It was sent, but bounced",
    Status.CANCELLED: "It was cancelled",
    Status.DEAD_LETTERED: "It failed permanently, and is kept as a dead letter",
}

IN_TABLE = frozenset({Status.ACCEPTED, Status.SCHEDULED})
"""The states before the broker has a notification."""
FEW_AHEAD = 20
"""This many notifications are sent almost immediately."""
_MISSES = frozenset({Status.FAILED, Status.BOUNCED, Status.RETRYING, Status.PARKED})
_MAX_NAMED = 3
_MINUTE = 60
_HOUR = 3600


@dataclass(frozen=True, slots=True)
class WaitingConditions:
    """The reason why a due notification still waits: an outage, or the number of notifications ahead of it.

    `per_second` is how many of them the providers accept at present. For a notification that is not due,
    `forecast` is its channel's dry run at the scheduled time.
    """

    outage: Outage | None = None
    ahead: int = 0
    per_second: float = 0.0
    forecast: ChannelDryRun | None = None


UNHINDERED = WaitingConditions()


@dataclass(frozen=True, slots=True)
class WaitDescription:
    """The next step that a notification waits for, and its earliest time if that is known.

    `summary` describes both in whole sentences.
    """

    what: str
    summary: str
    until: datetime | None = None


def is_due(found: Notification, facts: ExplanationFacts) -> bool:
    """Whether only an outage or a backlog keeps a notification from its next attempt.

    That is so if the time for the attempt has come, or if an outage has postponed it.
    """
    if found.status in {Status.ACCEPTED, Status.QUEUED}:
        return True
    if found.status is Status.SCHEDULED:
        return not facts.is_held and found.send_at is not None and found.send_at <= now()
    if (last := _decisive_event(found)) is None:
        return False
    return last.next_attempt_at is None or last.next_attempt_at <= now() or last.reason in _OUTAGES


_OUTAGES = frozenset({Reason.PROVIDER_UNAVAILABLE, Reason.SERVICE_UNAVAILABLE, Reason.CREDENTIAL_REFUSED})
"""Reasons for which the next attempt only succeeds after the outage."""


def describe_wait(
    found: Notification, facts: ExplanationFacts, conditions: WaitingConditions
) -> WaitDescription | None:
    """The step that a notification waits for; None if it is finished."""
    if found.settled:
        return None
    if conditions.outage is not None:
        return _describe_outage_wait(conditions.outage)
    if found.status in IN_TABLE:
        return _describe_dispatch_wait(found, facts, conditions)
    last = _decisive_event(found)
    until = last.next_attempt_at if last and found.status is not Status.QUEUED else None
    if last is None or until is None or until <= now():
        if last is not None and last.reason is Reason.SERVICE_UNAVAILABLE:
            why = _format_detail_with_reason(last.detail, last)
            return WaitDescription(why, f"It is waiting to be tried again: {why}.")
        what = f"the {found.channel} service to send it"
        return WaitDescription(what, f"It is waiting for {what}.{_describe_queue_position(conditions)}")
    why = _format_detail_with_reason(last.detail, last)
    return WaitDescription(why, f"It is waiting until {format_time(until)}: {why}.", until)


def _describe_outage_wait(outage: Outage) -> WaitDescription:
    after = "Tidings sends it automatically once that is over."
    if outage.until is not None:
        after = f"Tidings tries again by {format_time(outage.until)}, and sends it as soon as that succeeds."
    return WaitDescription(outage.subject, f"It is waiting because {outage.cause}. {after}", outage.until)


def _describe_dispatch_wait(
    found: Notification, facts: ExplanationFacts, conditions: WaitingConditions
) -> WaitDescription:
    if position := _describe_queue_position(conditions):
        what = "earlier notifications with the same API key and template"
        return WaitDescription(what, f"It is waiting for {what}.{position}")
    if found.status is Status.ACCEPTED:
        what = "the broker to confirm it"
        return WaitDescription(what, f"It is on its way to the {found.channel} service.", facts.dispatch_at)
    at = f" at {format_time(found.send_at)}" if found.send_at else ""
    what = "its scheduled time"
    forecast = conditions.forecast
    sentence = f"It will be sent{at}" if forecast and forecast.would is Would.SEND else f"It is due{at}"
    if facts.is_held:  # an earlier event may close the digest sooner
        what = "its digest"
        sentence = f"It is held for a digest, which is sent{at} at the latest"
    if facts.fallback_of is not None:
        what = f"whether {facts.fallback_condition}"
        sentence = f"{sentence}, unless {facts.fallback_condition} first"
    return WaitDescription(what, f"{sentence}.{_describe_forecast(forecast)}", found.send_at)


def _describe_forecast(forecast: ChannelDryRun | None) -> str:
    """A sentence on what would stop or hold a scheduled notification. An outage may be over by then."""
    if forecast is None:
        return ""
    if forecast.would is Would.NOT_SEND:
        detail = detail_without_text(forecast.detail or "", forecast.reason).rstrip(".")
        why = f"{detail} ({forecast.reason})" if detail else forecast.reason
        return f" As things stand, it will not be sent: {why}."
    if forecast.reason is Reason.QUIET_HOURS and forecast.until:
        return f" As things stand, the user's quiet hours will hold it until {format_time(forecast.until)}."
    return ""


def _describe_queue_position(conditions: WaitingConditions) -> str:
    """How many notifications are ahead of this one, and how long they take."""
    ahead = conditions.ahead
    if ahead < FEW_AHEAD:
        return ""
    least = "At least" if ahead >= MAX_AHEAD else "About"
    sentence = f" {least} {ahead:,} other notifications on this channel are ahead of it"
    if not conditions.per_second:
        return f"{sentence}."
    duration = _format_duration(ahead / conditions.per_second)
    return f"{sentence}, which takes about {duration} at the present speed."


def _format_duration(seconds: float) -> str:
    """A length of time in its largest unit."""
    size, unit = (_HOUR, "hour") if seconds >= _HOUR else (_MINUTE, "minute")
    count = max(1, round(seconds / size))
    return f"{count} {unit}{'' if count == 1 else 's'}"


def summary(found: Notification, waits: WaitDescription | None) -> str:
    """Describe a notification's state in one or two sentences."""
    if waits is not None or found.digest_id is not None:
        return waits.summary if waits else f"It went into the digest {found.digest_id}."
    last = _decisive_event(found)
    if last is not None and last.provider == "sandbox" and found.status in {*_TAKEN, Status.BOUNCED}:
        cause = "a test key" if found.sandbox else "a test address"
        return f"It was not sent, because it used {cause}. Tidings made up the outcome `{found.status}`."
    if last is not None and found.status in _TAKEN:
        on = f", on attempt {last.attempt}" if last.attempt > 1 else ""
        taken = _TAKEN[found.status].format(last.provider or "the provider")
        sentence = f"{taken} at {format_time(last.at)}{on}."
        return f"{sentence}{_describe_reaction(found)}{_describe_unreached_targets(found)}"
    if found.status is Status.EXPIRED and found.expires_at is not None:
        return f"It was not sent, because it expired at {format_time(found.expires_at)}."
    why = _format_detail_with_reason(last.detail, last) if last else ""
    if found.reason is Reason.NO_RECIPIENTS:
        who = left_out(found)
        why = f"everyone was left out ({who})" if who else "it has no recipients"
    if found.status is Status.DEAD_LETTERED and last and last.reason is Reason.ATTEMPTS_EXHAUSTED:
        # The detail says that it failed permanently.
        return f"It is kept as a dead letter. {why}."
    outcome = "It was skipped" if is_skipped(found) else _NOT_TAKEN.get(found.status, "It was not sent")
    return f"{outcome}{': ' if why else ''}{why}."


def left_out(found: Notification) -> str | None:
    """Read from a notification's timeline why all its recipients were excluded; None if it does not say."""
    return next((one.detail for one in found.timeline if one.reason is Reason.NO_RECIPIENTS), None)


def is_skipped(found: Notification) -> bool:
    """Whether a notification was suppressed because the user has no address on its channel."""
    return found.status is Status.SUPPRESSED and found.reason in MISSING_ADDRESS


def unreached_targets(found: Notification) -> list[TimelineEvent]:
    """The last event of each address or copy that a sent notification has not reached.

    Those that have failed come before those that still wait. A copy that may have arrived is not among them.
    """
    kind = CHANNELS[found.channel].address
    if found.status not in _TAKEN or kind is None:
        return []
    last = {one.target: one for one in sorted(found.timeline, key=lambda one: one.at) if one.target}
    misses = [one for one in last.values() if one.status in _MISSES]
    if kind.is_single:
        misses = [one for one in misses if not one.status.settled or one.reason is not Reason.OUTCOME_UNKNOWN]
    return sorted(misses, key=lambda one: not one.status.settled)


def _describe_unreached_targets(found: Notification) -> str:
    """Describe the addresses that a sent notification has not reached, naming up to `_MAX_NAMED`."""
    kind = CHANNELS[found.channel].address
    misses = unreached_targets(found)
    noun = kind.noun if kind and not kind.is_single else "copy"
    sentences = [
        f" It {'did not reach' if one.status.settled else 'has not yet reached'} the "
        f"{noun} {one.target}: {_format_detail_with_reason(one.detail, one)}."
        for one in misses[:_MAX_NAMED]
    ]
    more = len(misses) - _MAX_NAMED
    return "".join(sentences) + (f" The steps name {more} more." if more > 0 else "")


def _describe_reaction(found: Notification) -> str:
    """A sentence on whether the recipient displayed or clicked the notification; empty without a report."""
    reasons = {step.reason for step in found.timeline}
    return next((f" {remark}" for reason, remark in _REMARKS.items() if reason in reasons), "")


def _decisive_event(found: Notification) -> TimelineEvent | None:
    """The event that led to the current state. With several, the last one that has the state's reason."""
    steps = [one for one in found.timeline if one.status is found.status and not (one.target and one.attempt)]
    return max(steps, key=lambda one: (one.reason == found.reason, one.attempt, one.at), default=None)


def _format_detail_with_reason(detail: str | None, last: TimelineEvent) -> str:
    text = (detail or "").rstrip(".")
    if text and last.provider and last.attempt and last.reason is not Reason.ATTEMPTS_EXHAUSTED:
        text = f'{last.provider} responded "{text}"'
    # A provider's drop has this reason for lack of a better one. No mailbox has rejected the email.
    is_drop = last.reason is Reason.SOFT_BOUNCE and ON_PROVIDERS_LIST in (detail or "")
    if last.reason is None or is_drop:
        return text
    return f"{text} ({last.reason})" if text else str(last.reason)
