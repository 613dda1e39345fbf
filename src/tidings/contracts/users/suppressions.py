"""The suppression list: addresses and devices that nothing is sent to."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.channels import WithAddresses
from tidings.contracts.users.destinations import WrittenDestination
from tidings.contracts.users.fields import EmailAddress, PhoneNumber
from tidings.contracts.users.preferences import OptOut


class SuppressionReason(StrEnum):
    """Why an address is suppressed. Only phones are `stopped`: the recipient replied STOP."""

    HARD_BOUNCE = "hard_bounce"
    COMPLAINT = "complaint"
    UNSUBSCRIBE = "unsubscribe"
    MANUAL = "manual"
    INVALID = "invalid"
    STOPPED = "stopped"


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


class SuppressionFindings(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The suppressed addresses and phone numbers, as you wrote them.

    `opt_outs` has those of each email address that has any.
    """

    suppressed: list[str]
    opt_outs: dict[str, list[OptOut]] = {}
