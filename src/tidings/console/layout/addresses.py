"""The address of a notification. The person's address of today may be another one."""

from typing import Final

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Status
from tidings.contracts.notifications import Notification
from tidings.contracts.users import User

_UNSENT: Final = (Status.FAILED, Status.SUPPRESSED)


def address_or_note(one: Notification) -> str | None:
    """The address of record, or why there is none.

    None on channels without a single address, and for an event that was digested or had no recipients.
    """
    if CHANNELS[one.channel].single_kind is None or one.digest_id or not one.user_id:
        return None
    if one.recipient and one.recipient.address:
        return one.recipient.address
    if one.redacted_at:
        return "deleted"
    if not one.settled:
        return "chosen when it is sent"
    return "none" if one.recipient and one.status in _UNSENT else "not recorded"


def changed_address(one: Notification, person: User | None) -> str | None:
    """The person's current address, if the notification has another one."""
    current = CHANNELS[one.channel].address_of(person) if person else None
    recorded = one.recipient.address if one.recipient else None
    return current if current and recorded and current.lower() != recorded.lower() else None
