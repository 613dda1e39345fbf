"""The suppression list: addresses and devices that nothing is sent to."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated, Final
from uuid import UUID

from msgspec import UNSET, Meta, UnsetType

from tidings.contracts.base import Incoming, Outgoing, Slug
from tidings.contracts.channels import WithAddresses
from tidings.contracts.users.destinations import WrittenDestination
from tidings.contracts.users.fields import EmailAddress, PhoneNumber
from tidings.contracts.users.preferences import OptOut

CAUSES_PATH: Final = "/suppression-causes"
UNKNOWN_TO_PROVIDER: Final = ", in words that the provider does not recognise"
"""The end of the source of an opt-out that outlasts the provider's own block. Stored entries depend on it."""


def describe_unsubscription(provider: str, scope: str) -> str:
    """The source of an opt-out from one subscription. An opt-in finds the entry by this text."""
    return f'{provider}: unsubscribed from "{scope}"'


class SuppressionReason(StrEnum):
    """Why an address is suppressed. Only phones are `stopped`: the recipient replied STOP."""

    HARD_BOUNCE = "hard_bounce"
    COMPLAINT = "complaint"
    UNSUBSCRIBE = "unsubscribe"
    MANUAL = "manual"
    INVALID = "invalid"
    STOPPED = "stopped"


class AllowedEmails(StrEnum):
    """The emails that an entry does not stop: all required ones, or one `security` email in 24 hours."""

    REQUIRED = "required"
    ONE_SECURITY_A_DAY = "one_security_a_day"


class NewSuppression(Incoming, frozen=True, kw_only=True):
    """An email address, a phone, a push token or a destination that gets nothing. Give exactly one of them.

    Without `expires_at`, hard bounces and invalid addresses expire after 30 days, and other entries never.
    """

    email: EmailAddress | None = None
    phone: PhoneNumber | None = None
    token: Annotated[str, Meta(min_length=1, max_length=4096)] | None = None
    destination: WrittenDestination | None = None
    reason: SuppressionReason
    source: Annotated[str, Meta(max_length=500, description="The colleague or system that reported it")] = (
        "api"
    )
    expires_at: Annotated[datetime, Meta(tz=True)] | None = None


class Suppression(Outgoing, WithAddresses, frozen=True, kw_only=True):
    """An entry of the suppression list. A `destination` is masked."""

    id: UUID
    email: str | None = None
    phone: str | None = None
    token: str | None = None
    destination: str | None = None
    reason: SuppressionReason
    source: str
    created_at: datetime
    expires_at: datetime | None = None
    allows: AllowedEmails | UnsetType = UNSET
    category: str | UnsetType = UNSET
    next_try_at: datetime | UnsetType = UNSET


class SuppressionTerms(Outgoing, frozen=True, kw_only=True):
    """The parts of an entry that decide whether it stops a notification."""

    reason: SuppressionReason
    allows: AllowedEmails | None = None
    tried_by: UUID | None = None
    next_try_at: datetime | None = None


class SuppressionCause(Incoming, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """The facts about a bounce or a complaint that decide what its entry stops.

    Workers of release 2.0 send further fields, and would not repeat a report that is rejected.
    """

    is_drop: bool = False
    """The provider did not send an email, because its own list has the address."""


class SuppressionReport(Incoming, frozen=True, kw_only=True):
    """A worker's report of a bounce or a complaint."""

    entry: NewSuppression
    cause: SuppressionCause


class SecurityTry(Incoming, frozen=True, kw_only=True):
    """A worker's request to send a security email to an address that gets only one a day."""

    email: str
    """The address as the user's contact has it."""
    notification_id: UUID


class Suppressions(Outgoing, frozen=True, kw_only=True):
    """A page of suppressions, newest first. `next_cursor` leads to the next page, if there is one."""

    suppressions: list[Suppression]
    next_cursor: str | None = None


class SuccessReport(Incoming, WithAddresses, frozen=True, kw_only=True):
    """An address or a phone to which a message was delivered. Its presumed failures are removed."""

    email: EmailAddress | None = None
    phone: PhoneNumber | None = None


class SuppressionCheck(Incoming, frozen=True, kw_only=True):
    """Addresses and phone numbers to check before you send."""

    emails: Annotated[list[EmailAddress], Meta(max_length=100)] = []
    phones: Annotated[list[PhoneNumber], Meta(max_length=100)] = []
    category: Slug | UnsetType = UNSET


class SuppressionFindings(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The suppressed addresses and phone numbers, as you wrote them.

    `opt_outs` has those of each email address that has any.
    """

    suppressed: list[str]
    opt_outs: dict[str, list[OptOut]] = {}
