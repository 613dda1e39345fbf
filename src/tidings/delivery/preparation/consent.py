"""Decides whether a user wants this message, on this channel, now."""

from datetime import datetime

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Priority, Reason, Step, Verdict
from tidings.contracts.email import EmailParts
from tidings.contracts.messages import Decision, DeliveryMessage
from tidings.contracts.quiet_hours import end_of_quiet
from tidings.contracts.senders import SenderChoice, choose_sender
from tidings.contracts.tracing import NO_CATEGORY, Trace
from tidings.contracts.users import Category, Contact, SuppressionReason
from tidings.delivery.outcome import Expired, Outcome, Retry, Suppressed
from tidings.kit.formats.datetimes import format_time

_NO_OPTIONS = EmailParts()

REQUIRED = "the category is required"
_SKIPPED_IF_REQUIRED = [
    Decision(step, Verdict.SKIPPED, REQUIRED)
    for step in (Step.CHANNEL_PREFERENCE, Step.CATEGORY_PREFERENCE, Step.QUIET_HOURS)
]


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
) -> Outcome | None:
    """Check the suppression list, preferences and quiet hours. Returns None if the message may be sent now.

    A category that recipients cannot turn off ignores preferences, mutes and an unsubscription. It is also
    sent in quiet hours, like critical messages. A dead address or a complaint stops everything. So does the
    reply STOP, because providers and carriers then block the number anyway.
    """
    if contact.was_taken_over_after(message.notification_id, channel):
        text = "The notification was accepted before an external id took over the user"
        trace.note(Step.ADDRESS, Verdict.STOPPED, "an external id has taken over the user")
        return Suppressed(Reason.USER_TAKEN_OVER, text)
    unknown = f". {NO_CATEGORY}{category.id}" if isinstance(category, PlaceholderCategory) else ""
    if listed := _check_suppression_list(contact, category, channel, trace):
        why = f"{listed}{unknown}" if listed is SuppressionReason.UNSUBSCRIBE else listed
        return Suppressed(Reason.ADDRESS_SUPPRESSED, f"The address is on the suppression list: {why}")
    if category.required:
        trace.decisions += _SKIPPED_IF_REQUIRED
        return None
    if turned_off := _check_preferences(message, contact, category, channel, trace):
        return Suppressed(turned_off.reason, f"{turned_off.detail}{unknown}")
    if message.priority is Priority.CRITICAL:
        trace.note(Step.QUIET_HOURS, Verdict.SKIPPED, "it is critical")
        return None
    return _check_quiet_hours(message, contact, channel, at, trace)


def _check_preferences(
    message: DeliveryMessage, contact: Contact, category: Category, channel: Channel, trace: Trace
) -> Suppressed | None:
    """The user's choice that stops the message: about its channel, its category or its topic."""
    sender = sender_of(message, category).id
    if not contact.preferences.allow(sender, channel):
        is_whole = not getattr(contact.preferences, channel)
        off = str(channel) if is_whole else f"{channel} from the sender {sender}"
        trace.note(Step.CHANNEL_PREFERENCE, Verdict.STOPPED, off)
        return Suppressed(Reason.CHANNEL_SWITCHED_OFF, f"The user has turned off {off}")
    trace.note(Step.CHANNEL_PREFERENCE, Verdict.PASSED, channel)
    if not category.wanted(contact.preferences, channel):
        trace.note(Step.CATEGORY_PREFERENCE, Verdict.STOPPED, category.id)
        text = f"The user has turned off {category.id} by {channel}"
        return Suppressed(Reason.CATEGORY_SWITCHED_OFF, text)
    trace.note(Step.CATEGORY_PREFERENCE, Verdict.PASSED, category.id)
    if message.topic is not None:
        if contact.has_muted(message.topic, category, channel):
            trace.note(Step.MUTING, Verdict.STOPPED)
            return Suppressed(Reason.TOPIC_MUTED, "The user has muted the topic")
        trace.note(Step.MUTING, Verdict.PASSED)
    return None


def _check_suppression_list(
    contact: Contact, category: Category, channel: Channel, trace: Trace
) -> SuppressionReason | None:
    """The reason why the address is suppressed, if it applies to this category."""
    if CHANNELS[channel].single_kind is None:
        return None
    listed = contact.suppression_on(channel)
    if listed is None:
        trace.note(Step.SUPPRESSION, Verdict.PASSED)
    elif category.required and listed is SuppressionReason.UNSUBSCRIBE:
        trace.note(Step.SUPPRESSION, Verdict.SKIPPED, REQUIRED)
        return None
    else:
        trace.note(Step.SUPPRESSION, Verdict.STOPPED, listed)
    return listed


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
