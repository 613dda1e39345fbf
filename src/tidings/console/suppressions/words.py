"""Explains the reasons on the suppression list, and what removing an entry does."""

import re
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from tidings.contracts.users import Suppression, SuppressionReason
from tidings.contracts.users.suppressions import AllowedEmails
from tidings.kit.ids import now


@dataclass(frozen=True, slots=True)
class SuppressionWords:
    """The reason why nothing is sent, and what to know before you remove the entry."""

    why: str
    before: str


STANDINGS: Final = {
    SuppressionReason.HARD_BOUNCE: SuppressionWords(
        "A message bounced, because the address or number does not exist",
        "If it still does not exist, the next message bounces, and it is listed again. After many bounces, "
        "mail providers trust your emails less.",
    ),
    SuppressionReason.COMPLAINT: SuppressionWords(
        "The recipient reported an email as spam",
        "Remove it only if the recipient asked you to. A second complaint harms the delivery of all your "
        "emails.",
    ),
    SuppressionReason.UNSUBSCRIBE: SuppressionWords(
        "The recipient unsubscribed", "Remove it only if the recipient asked you to."
    ),
    SuppressionReason.STOPPED: SuppressionWords(
        "The recipient asked for no more text messages",
        "Remove it only if the recipient asked you to. Your provider may still block the number until the "
        "recipient replies START.",
    ),
    SuppressionReason.MANUAL: SuppressionWords(
        "A colleague or your system added it to the list", "Make sure that the reason no longer applies."
    ),
    SuppressionReason.INVALID: SuppressionWords(
        "The provider says that it is invalid", "If it is still invalid, the next notification fails."
    ),
}
_ABOUT = re.compile(r" \(notification ([0-9a-f-]{36})\)$")


def describe_effect(entry: Suppression) -> str:
    """What an entry stops at present, as the beginning of a sentence."""
    if entry.expires_at is not None and entry.expires_at <= now():
        return "This entry has expired, and stops nothing. Its reason was"
    if entry.allows is AllowedEmails.REQUIRED or entry.reason is SuppressionReason.UNSUBSCRIBE:
        return f"Only required {'emails' if entry.email else 'messages'} are sent there"
    return "Only security emails are sent there" if entry.allows else "Nothing is sent there"


def words_of_exception(entry: Suppression) -> str:
    """The emails that an entry with `allows` does not stop."""
    if entry.allows is AllowedEmails.REQUIRED and entry.reason is SuppressionReason.HARD_BOUNCE:
        return "The bounce was imported, so required emails, such as receipts, are sent until one bounces"
    if entry.allows is AllowedEmails.REQUIRED:
        return "Required emails, such as receipts and password resets, are still sent"
    if entry.next_try_at:
        return "A security email was tried in the last 24 hours, so others are stopped for now"
    return "The next security email, such as a password reset, is tried immediately (at most one a day)"


def words_of_source(entry: Suppression) -> tuple[str, UUID | None]:
    """The note of the person or provider that added the entry, and the notification, if there was one."""
    found = _ABOUT.search(entry.source)
    return (entry.source[: found.start()], UUID(found[1])) if found else (entry.source, None)
