"""Decides which entries the suppression list accepts, and how long they last.

A complaint stops no required category, whichever email it was about. Otherwise a customer who returns years
later could not reset their password, and would miss every receipt without knowing why.

An imported bounce stops no required category either, because it may be years old and never expires.
"""

from collections.abc import Callable, Collection
from datetime import timedelta
from functools import partial

import msgspec

from tidings.contracts.channels import ADDRESS_KINDS
from tidings.contracts.users import NewSuppression, SuppressionReason
from tidings.contracts.users.suppressions import AllowedEmails
from tidings.kit.errors import FieldFault
from tidings.kit.ids import now
from tidings.users.destinations.rules import normal_address
from tidings.users.phone_numbers import PhoneNumbers
from tidings.users.validation import address_forms, fit, refuse, unstorable

PRESUMED_DEAD = (SuppressionReason.HARD_BOUNCE, SuppressionReason.INVALID)
"""Reasons that are disproved if a message arrives."""
PRESUMED_DEAD_LIFETIME = timedelta(days=30)
"""Such entries expire, because mailboxes are repaired and addresses are reused."""
LONGEST = timedelta(days=36_500)
TRY_INTERVAL = timedelta(hours=24)
"""After a bounce, one security email is tried in this time."""
STRONGEST_FIRST = ("stopped", "complaint", "hard_bounce", "invalid", "manual", "unsubscribe")
"""If several reasons apply, the first one in this list is reported."""


def checked_suppression(
    new: NewSuppression, phones: PhoneNumbers, http_hosts: Collection[str] = ()
) -> NewSuppression:
    """The entry with a normalised address, and with the expiry for its reason.

    Raises:
        Unprocessable: names each invalid field.
    """
    forms = _choose_address_forms(new, phones) | {"destination": partial(normal_address, hosts=http_hosts)}
    fitted, faults = fit(new, forms)
    if sum(getattr(new, kind.name) is not None for kind in ADDRESS_KINDS) != 1:
        *others, last = (f"`{kind.name}`" for kind in ADDRESS_KINDS)
        faults.append(FieldFault(field="$", message=f"Give one of {', '.join(others)} and {last}"))
    if new.reason is SuppressionReason.STOPPED and new.phone is None:
        faults.append(FieldFault(field="$.reason", message="Only a `phone` can have this reason"))
    if new.expires_at is not None and not now() < new.expires_at < now() + LONGEST:
        message = (
            "This time has passed, or is more than 100 years ahead. Leave it out to use the default of the "
            "reason"
        )
        faults.append(FieldFault(field="$.expires_at", message=message))
    refuse([*unstorable(new), *faults])
    default_expiry = now() + PRESUMED_DEAD_LIFETIME if new.reason in PRESUMED_DEAD else None
    return msgspec.structs.replace(fitted, expires_at=new.expires_at or default_expiry)


def allowed_after(reason: SuppressionReason, *, is_imported: bool) -> AllowedEmails | None:
    """The emails that a new entry allows, if a worker has reported it or it comes from an import of users.

    An imported bounce may be years old, so required emails are sent until one of them bounces.
    """
    if reason is SuppressionReason.COMPLAINT:
        return AllowedEmails.REQUIRED
    if reason is SuppressionReason.HARD_BOUNCE:
        return AllowedEmails.REQUIRED if is_imported else AllowedEmails.ONE_SECURITY_A_DAY
    return None


def with_normal_address[Addressed: msgspec.Struct](named: Addressed, phones: PhoneNumbers) -> Addressed:
    """The entry with its address normalised in the same way as for users.

    Raises:
        Unprocessable: it is not an address.
    """
    fitted, faults = fit(named, _choose_address_forms(named, phones))
    refuse(faults)
    return fitted


def _choose_address_forms(named: msgspec.Struct, phones: PhoneNumbers) -> dict[str, Callable[[str], str]]:
    return address_forms((kind for kind in ADDRESS_KINDS if kind.name in named.__struct_fields__), phones)
