"""Sends an email to its recipients: a notification for each address, in as few batches as possible.

An email and each of its parts is a notification with a `request_id`. A list in `to` contains some of several
recipients. The first of them has the `request_id` as its idempotency key.

The first address that the email shows gets the key of the message, so that the application can find it. Each
other key is the XOR of the message's key and a hash of the address. So a part can compute all its keys.
With the header `Idempotency-Key`, the first key has that hash too, so that it applies to each recipient.
"""

import re
from contextlib import suppress
from typing import cast
from uuid import NAMESPACE_URL, UUID, uuid5

import msgspec

from tidings_client.django.addresses import mailbox_of, masked
from tidings_client.django.senders import KEY_FOR_EACH, RECOGNISED, selection
from tidings_client.errors import Fault, Refused, TidingsError
from tidings_client.options import NewNotification
from tidings_client.sync import Tidings

MAX_LOGGED = 3
MAX_TOGETHER = 100
"""The limit of a batch with `all_or_nothing`, which stores the attachments once."""
REUSED = "idempotency_key_reused"
DEFAULT_CATEGORY = "transactional"

_RECIPIENT = re.compile(r"\$(?:\.notifications\[(\d+)\])?\.(?:to|user_id)\b")


def recipients_of(part: NewNotification) -> list[str]:
    return [part["to"]] if isinstance(part["to"], str) else cast("list[str]", part["to"])


def parts_of(email: NewNotification, size: int = MAX_TOGETHER) -> list[NewNotification]:
    """The email in parts with up to `size` recipients each."""
    if isinstance(email["to"], str):
        return [email]
    # In a list, the API would take a text without an @ for the id of a user.
    addresses = [one for one in recipients_of(email) if "@" in one]
    others = [one for one in recipients_of(email) if "@" not in one]
    groups = [addresses[start : start + size] for start in range(0, len(addresses), size)]
    return [part_for(email, group) for group in groups] + [part_for(email, one) for one in others]


def split(part: NewNotification, error: TidingsError) -> list[NewNotification]:
    """Smaller parts in place of a rejected one, if some of its recipients may still get the email."""
    recipients = recipients_of(part)
    if len(recipients) == 1:
        return []
    if (index := _rejected_index(error)) is not None:
        others = recipients[:index] + recipients[index + 1 :]
        return [part_for(part, others), part_for(part, [recipients[index]])]
    # The gateway does not say whose limit is used up. And a batch may exceed a whole quota.
    if error.code == "body_too_large" or error.problem.limit not in {None, "requests"}:
        return parts_of(part, (len(recipients) + 1) // 2)
    return []


def notifications_of(part: NewNotification) -> list[NewNotification]:
    """The fields that the notification of each recipient has for itself."""
    own: NewNotification = {"dedupe_key": key} if (key := part.get("dedupe_key")) else {}
    # A gateway of 1.4 applies a `dedupe_key` to each recipient only if `to` is a list.
    as_list = bool(own) and not isinstance(part["to"], str)
    return [
        own | {"to": [one] if as_list else one, "request_id": _key_of(part, one)}
        for one in recipients_of(part)
    ]


def send(part: NewNotification, tidings: Tidings) -> UUID | None:
    """Send a part to all its recipients or to none. A repeated part is sent only once.

    Returns the id of the first recipient's notification.

    Raises:
        TidingsError: the gateway rejects it, or is not responding.
    """
    try:
        return _send_part(part, tidings)
    except Refused as refused:
        # `security` has a sender that the key cannot use, or had one at the first attempt.
        if RECOGNISED not in part.get("metadata", {}) or refused.code not in {REUSED, "sender_not_allowed"}:
            raise
    return _send_part(as_transactional(part), tidings)


def as_transactional(reset: NewNotification) -> NewNotification:
    """A recognised reset outside the category `security`. It is as confidential as it would be there."""
    return reset | {"category": DEFAULT_CATEGORY, "confidential": reset.get("confidential") is not False}


def _send_part(part: NewNotification, tidings: Tidings) -> UUID | None:
    common, notifications = selection.apply(part, tidings), notifications_of(part)
    if len(notifications) == 1:
        try:
            return tidings.send(**(common | notifications[0])).id
        except Refused as refused:
            raise _reword_error(refused, recipients_of(part)[0]) from None
    defaults = {name: value for name, value in common.items() if name not in notifications[0]}
    batch = tidings.send_many(notifications, all_or_nothing=True, **cast("NewNotification", defaults))
    return next((item.id for item in batch.items), None)


def send_together(emails: list[NewNotification], tidings: Tidings) -> list[UUID | None]:
    """Send emails that have one recipient each in one request: all of them, or none. Returns their ids.

    Raises:
        TidingsError: the gateway rejects one of them, or is not responding.
    """
    notifications = [selection.apply(email, tidings) for email in emails]
    return [item.id for item in tidings.send_many(notifications, all_or_nothing=True).items]


def is_about_recipient(error: TidingsError) -> bool:
    """Whether other recipients can get the email despite this error."""
    return _rejected_index(error) is not None or error.problem.limit == "recipient"


def masked_recipients(part: NewNotification) -> str:
    recipients = recipients_of(part)
    named, more = ", ".join(map(masked, recipients[:MAX_LOGGED])), len(recipients) - MAX_LOGGED
    return f"{named} and {more} more" if more > 0 else named


def first_key(email: NewNotification, key: str) -> str:
    """The idempotency key of the first recipient of a message with this key."""
    return _derive_key(key, _hash_of(email, recipients_of(email)[0]))


def part_for(email: NewNotification, to: str | list[str]) -> NewNotification:
    return email | {"to": to, "request_id": _key_of(email, to if isinstance(to, str) else to[0])}


def _key_of(part: NewNotification, recipient: str) -> str:
    """The idempotency key of a recipient. It stays the same however the email is split."""
    return _derive_key(part["request_id"], _hash_of(part, recipients_of(part)[0]) ^ _hash_of(part, recipient))


def _hash_of(part: NewNotification, recipient: str) -> int:
    options, key = part.get("email", {}), mailbox_of(recipient).key
    shown = [*options.get("shown_to", ()), *options.get("shown_cc", ())]
    is_first = shown and mailbox_of(shown[0]["address"]).key == key
    return 0 if is_first and KEY_FOR_EACH not in part.get("metadata", {}) else uuid5(NAMESPACE_URL, key).int


def _derive_key(key: str, number: int) -> str:
    base = uuid5(NAMESPACE_URL, key)
    with suppress(ValueError):
        base = UUID(key)
    return str(UUID(int=base.int ^ number)) if number else key


def _rejected_index(error: TidingsError) -> int | None:
    found = (_RECIPIENT.match(fault.field) for fault in error.errors)
    return next((int(one[1] or 0) for one in found if one), None)


def _reword_error(refused: Refused, recipient: str) -> Refused:
    """The error without advice about phone numbers and ids, which does not apply to Django's messages."""
    if "@" in recipient or not is_about_recipient(refused):
        return refused
    message = "This is not an email address. Write it as ada@example.com, or as Ada <ada@example.com>"
    errors = [Fault("$.to", message)]
    return Refused(msgspec.structs.replace(refused.problem, detail=f"$.to: {message}", errors=errors))
