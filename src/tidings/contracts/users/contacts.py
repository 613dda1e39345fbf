"""Contacts: the data that channels need to reach a user."""

from collections.abc import Mapping
from typing import Annotated, Final, NamedTuple
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.codes import Channel
from tidings.contracts.senders import Sender
from tidings.contracts.users.categories import Category
from tidings.contracts.users.devices import PushToken
from tidings.contracts.users.preferences import Preferences
from tidings.contracts.users.suppressions import SuppressionReason


class Contact(Outgoing, frozen=True, kw_only=True):
    """The addresses and preferences of a user, as channels need them. Suppressed devices are left out."""

    user_id: UUID
    external_id: str | None = None
    email: str | None = None
    email_suppressed: SuppressionReason | None = None
    phone: str | None = None
    phone_suppressed: SuppressionReason | None = None
    name: str | None = None
    locale: str | None = None
    time_zone: str | None = None
    preferences: Preferences
    tokens: list[PushToken] = []


class AddressFields(NamedTuple):
    """The fields of a contact in which a channel finds the address, and why the address is suppressed.

    Without `address`, the channel reaches every user by their id. Without `suppressed`, the contact leaves
    out addresses that are suppressed.
    """

    address: str | None
    suppressed: str | None = None

    def are_set(self, owner: object) -> bool:
        """Whether a contact or a user has an address for the channel."""
        return self.address is None or bool(getattr(owner, self.address))

    @property
    def is_single(self) -> bool:
        """Whether a user has at most one address for the channel, such as a phone number."""
        return self.suppressed is not None

    def single_of(self, owner: object) -> str | None:
        """That address of a contact or a user; None if there is none."""
        return getattr(owner, self.address) if self.address and self.is_single else None


ADDRESS_FIELDS: Final[Mapping[Channel, AddressFields]] = {
    Channel.EMAIL: AddressFields("email", suppressed="email_suppressed"),
    Channel.PUSH: AddressFields("tokens"),
    Channel.INBOX: AddressFields(None),
    Channel.SMS: AddressFields("phone", suppressed="phone_suppressed"),
}


class ContactQuery(Incoming, frozen=True, kw_only=True):
    """A request for many contacts."""

    user_ids: Annotated[list[str], Meta(max_length=500)]


class AddressedContactQuery(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A request for the contact that a user would have with another address or phone number."""

    user_id: UUID
    email: str | None = None
    phone: str | None = None


class Contacts(Outgoing, frozen=True, kw_only=True):
    """The contacts by the requested ids, and all categories and senders. Unknown ids are missing.

    `senders` is null if the user service does not know senders, because it is of an earlier release.
    """

    contacts: dict[str, Contact]
    categories: dict[str, Category] = {}
    senders: dict[str, Sender] | None = None
