"""The return path: the address for an email's bounces, with a different token for each email (VERP)."""

import hmac
from base64 import b32decode, b32encode
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum
from itertools import product
from uuid import UUID

import idna
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

PREFIX = "b+"
_ID_BYTES = 16
_ADDRESS_TAG_BYTES = 4
_SIGNATURE_BYTES = 10
_TOKEN_CHARS = 48
"""30 bytes in base32 without padding. With the prefix, this makes 50 of the 64 characters that a local part
may have (RFC 5321, section 4.5.3.1.1)."""


class Readers(Enum):
    """The recipients in the envelope of an email. The value is signed with the token."""

    USER = b"token"
    SEVERAL = b"several"
    """The user and copies."""
    COPY = b"copy"


@dataclass(frozen=True, slots=True)
class Bounced:
    """The content of a return path: the email it was created for."""

    notification_id: UUID
    fits: Callable[[str], bool]
    """Whether the email went to this address."""
    readers: Readers = Readers.USER


class ReturnPath:
    """Creates and reads return paths.

    A token contains the notification's id, a tag of the recipient's address, and a signature. So bounces
    cannot be forged for emails that were never sent, or for other addresses. It is in lower-case base32,
    because mail servers may change the case in reports. Tokens that were signed with one of `old_secrets` are
    also valid. The signature counts, and not the domain: bounces still arrive after their domain was removed
    from the settings.
    """

    def __init__(self, secret: str, *, old_secrets: Sequence[str] = ()) -> None:
        self._keys = [_key(one) for one in (secret, *old_secrets)]

    def of(self, notification_id: UUID, to: str, domain: str, readers: Readers = Readers.USER) -> str:
        """The envelope sender for the email to `to`, at the bounce domain `domain`."""
        key = self._keys[0]
        content = notification_id.bytes + _tag(key, to)
        token = b32encode(content + _signature(key, content, readers)).decode("ascii").lower()
        return f"{PREFIX}{token}@{domain}"

    def read(self, address: str) -> Bounced | None:
        """The content of a return path; None if this service did not create the address."""
        local = address.lower().rpartition("@")[0]
        token = local.removeprefix(PREFIX)
        if len(token) != _TOKEN_CHARS or not local.startswith(PREFIX):
            return None
        try:
            raw = b32decode(token.upper())
        except ValueError:
            return None
        content, signature = raw[:-_SIGNATURE_BYTES], raw[-_SIGNATURE_BYTES:]
        ways = product(self._keys, Readers)
        signed = [way for way in ways if hmac.compare_digest(signature, _signature(way[0], content, way[1]))]
        if not signed:
            return None
        (key, readers), tag = signed[0], content[_ID_BYTES:]
        return Bounced(
            UUID(bytes=content[:_ID_BYTES]), lambda named: hmac.compare_digest(_tag(key, named), tag), readers
        )

    def tag(self, address: str) -> str:
        """8 characters that distinguish addresses without revealing them."""
        return _tag(self._keys[0], address).hex()

    def fits(self, address: str, tag: str) -> bool:
        return any(_tag(key, address).hex() == tag for key in self._keys)


def _key(secret: str) -> bytes:
    # The secret also signs service tokens. A derived key (RFC 5869) keeps the two uses apart.
    kdf = HKDF(algorithm=SHA256(), length=32, salt=None, info=b"tidings return path")
    return kdf.derive(secret.encode())


def _tag(key: bytes, address: str) -> bytes:
    named = b"address\0" + _comparable(address).encode("utf-8", "surrogateescape")
    return hmac.digest(key, named, "sha256")[:_ADDRESS_TAG_BYTES]


def _signature(key: bytes, content: bytes, readers: Readers) -> bytes:
    return hmac.digest(key, readers.value + b"\0" + content, "sha256")[:_SIGNATURE_BYTES]


def _comparable(address: str) -> str:
    """An address in a form that is equal for all its spellings: reports write domains in ASCII."""
    local, at, domain = address.rpartition("@")
    return f"{local.casefold()}{at}{_ascii_domain(domain)}"


def _ascii_domain(domain: str) -> str:
    """The domain's ASCII form (RFC 5891) in lower case; unchanged if it has none."""
    try:
        return domain.lower() if domain.isascii() else idna.encode(domain, uts46=True).decode("ascii").lower()
    except UnicodeError:
        return domain.casefold()
