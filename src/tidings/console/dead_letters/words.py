"""Why something became a dead letter, or is not replayed, in words."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from tidings.console.layout.words import in_words, is_written, plural
from tidings.contracts.channels import SINGLE_KINDS
from tidings.contracts.codes import Reason


@dataclass(frozen=True, slots=True)
class CauseExplanation:
    """An explanation of a cause, and what to do."""

    happened: str
    remedy: str


CAUSES: Final = {
    Reason.RENDER_FAILED: CauseExplanation(
        "The template could not be filled in",
        "Publish a corrected template, or fix the variables. A replay uses the newest version.",
    ),
    Reason.ATTEMPTS_EXHAUSTED: CauseExplanation(
        "All delivery attempts failed", "Replay once the provider is working again."
    ),
    Reason.RECIPIENT_REFUSED: CauseExplanation(
        "Recipient rejected by the provider",
        "Correct the address first. The provider would reject the same address again.",
    ),
    Reason.CONTENT_REFUSED: CauseExplanation(
        "Content rejected by the provider",
        "Fix the template or the variables first. The provider's response says what is wrong.",
    ),
    Reason.OUTCOME_UNKNOWN: CauseExplanation(
        "It may or may not have been delivered",
        "The provider stopped responding, and the template allows no retry. A replay may arrive twice.",
    ),
    Reason.UNKNOWN_USER: CauseExplanation("The user does not exist", "Add the user, then replay."),
    **{
        kind.missing: CauseExplanation(f"The user has no {kind.noun}", f"Add the {kind.noun}, then replay.")
        for kind in SINGLE_KINDS
    },
    Reason.NO_PUSH_TOKEN: CauseExplanation(
        "The user has no device for push notifications", "Replay once an app has registered a device."
    ),
    Reason.NO_DESTINATION: CauseExplanation(
        "The user has no destination, or only suppressed ones",
        "Add a destination on the user's page, then replay.",
    ),
    Reason.NO_PUSH_PROVIDER: CauseExplanation(
        "No provider is set up for the user's devices", "Set up a provider, then replay."
    ),
    Reason.UNKNOWN_SENDER: CauseExplanation("The sender does not exist", "Add the sender, then replay."),
    Reason.SENDER_NOT_ALLOWED: CauseExplanation(
        "The API key cannot use the sender of the category", "Give the category another sender, then replay."
    ),
    Reason.UNKNOWN_TEMPLATE: CauseExplanation(
        "The template does not exist", "Publish the template, then replay."
    ),
    Reason.TEMPLATE_LACKS_CHANNEL: CauseExplanation(
        "The template has no content for this channel", "Publish a version with this channel, then replay."
    ),
    Reason.ATTACHMENT_REFUSED: CauseExplanation(
        "An attachment could not be fetched", "Replay once the attachment's address works again."
    ),
    Reason.DELIVERY_LIMIT: CauseExplanation(
        "Workers crashed while sending it", "Find the cause in their logs before you replay."
    ),
    Reason.HANDLER_FAILED: CauseExplanation(
        "An internal error stopped it", "The worker's log contains the error."
    ),
    Reason.MALFORMED_MESSAGE: CauseExplanation(
        "This is not a Tidings message", "It cannot be replayed. Discard it."
    ),
}
CHOOSE_ADDRESS: Final = "Nothing was sent. Choose the address below."
SKIPPED: Final = {
    "address_changed": "to a user who has another address now",
    "already_replayed": "already replayed",
    "already_sent": "that the user may already have",
    "broadcast_ended": "of a stopped broadcast",
    "broadcast_paused": "of a paused broadcast",
    "broadcast_changed": "edited before their broadcast was corrected",
    "redacted_broadcast": "of a broadcast whose content was deleted",
    "warm_up_used": "over the limit of a broadcast's warm-up",
    "already_cancelled": "cancelled",
    "removed_from_topic": "about topics that the user was removed from",
    "already_expired": "expired",
    "missing_variable": "without a required variable",
    "invalid_variables": "with invalid variables",
    "render_failed": "with values that the template cannot show",
    "secret_address": "with secret values for an address that has changed",
    "unknown_user": "to a user who does not exist",
    "unknown_sender": "with a sender that does not exist",
    "sender_not_allowed": "with a sender that the API key cannot use",
    "unknown_template": "with a template that does not exist",
    "template_lacks_channel": "with a template without this channel",
    "archived_template": "with an archived template",
    "unreadable_dead_letter": "not from Tidings",
    "redacted_dead_letter": "with content that was deleted",
    "unknown_dead_letter": "discarded in the meantime",
    "internal_error": "stopped by an internal error (see the logs)",
}


def cause_of(reason: str, template_id: str | None = None) -> CauseExplanation:
    """The explanation of a reason. The written text of a broadcast has no template to correct."""
    if reason not in set(Reason):
        return CauseExplanation(reason, "")
    if is_written(template_id) and reason in {Reason.RENDER_FAILED, Reason.CONTENT_REFUSED}:
        remedy = "Edit the message of the broadcast, and then retry its failures."
        return CauseExplanation(CAUSES[Reason(reason)].happened, remedy)
    return CAUSES.get(Reason(reason), CauseExplanation(in_words(reason).capitalize(), ""))


def why_skipped(counts: Mapping[str, int]) -> list[tuple[str, int, str]]:
    """The code, the number of dead letters, and the reason, the most frequent first."""
    ordered = sorted(counts.items(), key=lambda one: -one[1])
    return [(code, count, SKIPPED.get(code, in_words(code))) for code, count in ordered]


def lasting(count: int, rate: float) -> str:
    """The time for this number of dead letters, at a rate per second."""
    seconds = round(count / rate)
    for size, unit in ((3_600, "hour"), (60, "minute")):
        if seconds >= size * 1.5:
            return plural(round(seconds / size), unit)
    return plural(max(1, seconds), "second")
