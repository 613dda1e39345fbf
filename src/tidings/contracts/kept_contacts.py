"""Contacts in Redis, which the user service writes and workers read, too."""

from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.decoding import decode
from tidings.contracts.users import Contact

BARRED: Final = b""
"""The marker for a contact that is about to change. Readers must ask the user service instead."""
GENERATION: Final = "users:contacts:generation"
"""The key of a random text, with which every valid contact begins. Deleting it discards all contacts.

Readers delete it after a restart or a failover, because Redis may have come back with older data.
"""
CONTACT_TAG: Final = slice(-1, None)
"""The part of a key that chooses its slot in a cluster: the last digit, so any list has at most 16 slots."""
LEASE_SECONDS: Final = 1.0
"""How long a worker uses the generation, the categories and the senders that the user service has named."""


def contact_key(user_id: UUID | str) -> str:
    """The key of one user's contact. If a caller writes the id differently, there is no such key."""
    return f"users:contact:{user_id}"


def compact(contact: Contact) -> Contact:
    """A contact to encode, and for nothing else. Most have no destinations, so the field is left out."""
    return contact if contact.destinations else msgspec.structs.replace(contact, destinations=msgspec.UNSET)


def kept_contact(value: object, generation: bytes) -> Contact | None:
    """The contact in a value from Redis, if it belongs to `generation` and this release can read it."""
    if not isinstance(value, bytes) or not value.startswith(generation):
        return None
    try:
        return decode(value[len(generation) :], Contact, msgspec.msgpack)
    except msgspec.DecodeError:  # a newer version of the service wrote it
        return None
