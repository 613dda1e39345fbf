"""Decides whether a user wants this message, on this channel, now."""

from datetime import datetime

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Priority, Reason, Step, Verdict
from tidings.contracts.email import EmailParts
from tidings.contracts.messages import Decision, DeliveryMessage
from tidings.contracts.quiet_hours import end_of_quiet
from tidings.contracts.senders import SenderChoice, choose_sender
from tidings.contracts.stored_details import NO_CATEGORY
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Category, Contact, SuppressionReason
from tidings.contracts.users.consent import (
    ANY_REQUIRED,
    SECURITY,
    Obstacle,
    ObstacleReason,
    find_refusal,
    find_suppression,
)
from tidings.contracts.users.suppressions import AllowedEmails, SuppressionTerms
from tidings.delivery.outcome import Expired, Outcome, Retry, Suppressed
from tidings.delivery.preparation.visibility import SHOWS_NOTHING
from tidings.kit.formats.datetimes import format_time

_NO_OPTIONS = EmailParts()

REQUIRED = "the category is required"
_SKIPPED_IF_REQUIRED = [
    Decision(step, Verdict.SKIPPED, REQUIRED)
    for step in (Step.CHANNEL_PREFERENCE, Step.CATEGORY_PREFERENCE, Step.QUIET_HOURS)
]
_REQUIRED_PASSES = "An email of a required category"
_SECURITY_PASSES = f"An email of the category `{SECURITY.id}`"
REASON_BY_OBSTACLE: dict[str, Reason] = {
    **{listed.value: Reason.ADDRESS_SUPPRESSED for listed in SuppressionReason},
    ObstacleReason.CHANNEL_SWITCHED_OFF: Reason.CHANNEL_SWITCHED_OFF,
    ObstacleReason.SENDER_SWITCHED_OFF: Reason.CHANNEL_SWITCHED_OFF,
    ObstacleReason.CATEGORY_SWITCHED_OFF: Reason.CATEGORY_SWITCHED_OFF,
    ObstacleReason.TOPIC_MUTED: Reason.TOPIC_MUTED,
}


class PlaceholderCategory(Category, frozen=True, kw_only=True):
    """Stands in, with default settings, for a notification category that does not exist.

    If an opt-out stops the message, the detail then says that the category is unknown. The caller may have
    misspelt the name of a category that recipients cannot turn off.
    """


def sender_of(message: DeliveryMessage, category: Category | None) -> SenderChoice:
    """Choose the sender identity for a message, and say whether the request's API key may use it."""
    options = message.email or _NO_OPTIONS
    return choose_sender(options.sender, category.sender if category else None, options.key_senders)


def check_consent(
    message: DeliveryMessage,
    contact: Contact,
    category: Category,
    channel: Channel,
    at: datetime,
    *,
    trace: Trace,
    shows_nothing: bool = False,
) -> Outcome | None:
    """Check the suppression list, preferences and quiet hours. Returns None if the message may be sent now.

    A category that recipients cannot turn off is also sent in quiet hours, like critical messages.
    """
    if gone := _check_user_remains(message, contact, channel, trace):
        return gone
    sender = sender_of(message, category).id
    obstacle = find_refusal(
        contact, category, channel, sender, message.topic, at=at, notification_id=message.notification_id
    )
    entries = contact.suppression_terms_on(channel)
    if obstacle and obstacle.is_suppression:
        trace.note(Step.SUPPRESSION, Verdict.STOPPED, obstacle.reason)
        return _build_suppressed_outcome(obstacle, category, passing=_describe_passing(entries, at))
    if entries:
        exceptions = [_describe_exception(one) for one in entries if one.allows]
        trace.note(Step.SUPPRESSION, Verdict.SKIPPED, "; ".join(exceptions) or REQUIRED)
    elif CHANNELS[channel].single_kind:
        trace.note(Step.SUPPRESSION, Verdict.PASSED)
    if category.required:
        trace.decisions += _SKIPPED_IF_REQUIRED
        return None
    _trace_preferences(obstacle, message, category, channel, trace)
    if obstacle:
        return _build_suppressed_outcome(obstacle, category)
    if message.priority is Priority.CRITICAL or shows_nothing:
        trace.note(Step.QUIET_HOURS, Verdict.SKIPPED, SHOWS_NOTHING if shows_nothing else "it is critical")
        return None
    return _check_quiet_hours(message, contact, channel, at, trace)


def _describe_exception(entry: SuppressionTerms) -> str:
    """The reason why an entry with `allows` lets an email through."""
    if entry.allows is AllowedEmails.ONE_SECURITY_A_DAY:
        return "after a bounce, one security email a day is tried"
    if entry.reason is SuppressionReason.HARD_BOUNCE:
        return "an imported bounce does not stop required categories"
    return "a complaint does not stop required categories"


def _describe_passing(entries: list[SuppressionTerms], at: datetime) -> str | None:
    """The emails that the exceptions of an address's entries let through; None if there are none."""
    if not any(one.allows for one in entries):
        return None
    if find_suppression(entries, ANY_REQUIRED, at=at) is None:
        return _REQUIRED_PASSES
    return _SECURITY_PASSES if find_suppression(entries, SECURITY, at=at) is None else None


def _build_suppressed_outcome(
    obstacle: Obstacle, category: Category, *, passing: str | None = None
) -> Suppressed:
    detail = obstacle.message
    if passing:
        detail += f". {passing} would be sent"
    spares_required = (
        not obstacle.is_suppression
        or obstacle.reason == SuppressionReason.UNSUBSCRIBE
        or passing == _REQUIRED_PASSES
    )
    if spares_required and isinstance(category, PlaceholderCategory):
        detail += f". {NO_CATEGORY}{category.id}"
    return Suppressed(REASON_BY_OBSTACLE[obstacle.reason], detail)


def _trace_preferences(
    obstacle: Obstacle | None, message: DeliveryMessage, category: Category, channel: Channel, trace: Trace
) -> None:
    """Note the user's choices about the channel, the category and the topic, up to the obstacle."""
    reason = obstacle.reason if obstacle else None
    if reason == ObstacleReason.CHANNEL_SWITCHED_OFF:
        trace.note(Step.CHANNEL_PREFERENCE, Verdict.STOPPED, str(channel))
        return
    if reason == ObstacleReason.SENDER_SWITCHED_OFF:
        off = f"{channel} from the sender {sender_of(message, category).id}"
        trace.note(Step.CHANNEL_PREFERENCE, Verdict.STOPPED, off)
        return
    trace.note(Step.CHANNEL_PREFERENCE, Verdict.PASSED, channel)
    if reason == ObstacleReason.CATEGORY_SWITCHED_OFF:
        trace.note(Step.CATEGORY_PREFERENCE, Verdict.STOPPED, category.id)
        return
    trace.note(Step.CATEGORY_PREFERENCE, Verdict.PASSED, category.id)
    if message.topic is not None:
        trace.note(Step.MUTING, Verdict.STOPPED if obstacle else Verdict.PASSED)


def _check_user_remains(
    message: DeliveryMessage, contact: Contact, channel: Channel, trace: Trace
) -> Suppressed | None:
    """Stop a message whose user is being erased, or may have become another person."""
    if contact.is_blocked_by_erasure(message.notification_id):
        trace.note(Step.ADDRESS, Verdict.STOPPED, "the user is being erased")
        return Suppressed(Reason.USER_ERASED, "The user is being erased, and only gets a last notification")
    if contact.was_taken_over_after(message.notification_id, channel):
        text = "The notification was accepted before an external id took over the user"
        trace.note(Step.ADDRESS, Verdict.STOPPED, "an external id has taken over the user")
        return Suppressed(Reason.USER_TAKEN_OVER, text)
    return None


def _check_quiet_hours(
    message: DeliveryMessage, contact: Contact, channel: Channel, at: datetime, trace: Trace
) -> Outcome | None:
    """Delay a message until the user's quiet hours end, or stop it if it cannot wait. None means send now."""
    end = end_of_quiet(contact, channel, at)
    if end is None:
        trace.note(Step.QUIET_HOURS, Verdict.PASSED)
        return None
    if isinstance(end, str):
        trace.note(Step.QUIET_HOURS, Verdict.STOPPED, "they never end")
        return Suppressed(Reason.QUIET_HOURS, f"The user's quiet hours leave no time for {channel}")
    if message.expires_at is not None and message.expires_at <= end:
        trace.note(Step.QUIET_HOURS, Verdict.STOPPED, f"it expires before they end at {format_time(end)}")
        return Expired()
    trace.note(Step.QUIET_HOURS, Verdict.WAITS, f"until {format_time(end)}")
    text = f"The user's quiet hours end at {format_time(end)}"
    return Retry(Reason.QUIET_HOURS, text, after=(end - at).total_seconds(), counted=False)
