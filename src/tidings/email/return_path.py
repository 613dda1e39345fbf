"""The return path: the address for an email's bounces, with a different token for each email (VERP)."""

import hmac
import re
from base64 import b32decode, b32encode
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from uuid import UUID

import idna
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

_ID_BYTES = 16
_ADDRESS_TAG_BYTES = 4
_SIGNATURE_BYTES = 10
_LOCAL_PART = re.compile(r"b\+(?P<token>[a-z2-7]{48})(?P<copy>[0-9a-f]{8})?")
"""The token is 30 bytes in base32 without padding. With the tag of a copy, this makes 58 of the 64 characters
that a local part may have (RFC 5321, section 4.5.3.1.1)."""
_COPY_TAG = re.compile(r"0+(b?cc)([0-9]{2})")


@dataclass(frozen=True, slots=True)
class Bounced:
    """The content of a return path: the email it was created for."""

    notification_id: UUID
    fits: Callable[[str], bool]
    """Whether the email went to this address."""
    copy: str | None = None
    """The key of a copy that was sent alone."""
    is_shared: bool = False
    """Whether the user and copies got the email together."""


class ReturnPath:
    """Creates and reads return paths.

    A token contains the notification's id, a tag of the recipient's address, and a signature. So bounces
    cannot be forged for emails that were never sent, or for other addresses. It is in lower-case base32,
    because mail servers may change the case in reports. Tokens that were signed with one of `old_secrets` are
    also valid. The signature counts, and not the domain: bounces still arrive after their domain was removed
    from the settings.

    The return path of a shared email begins with a capital. All releases accept that, but not another token.
    """

    def __init__(self, secret: str, *, old_secrets: Sequence[str] = ()) -> None:
        self._keys = [_derive_key(one) for one in (secret, *old_secrets)]

    def of(
        self, notification_id: UUID, to: str, domain: str, *, copy: str | None = None, is_shared: bool = False
    ) -> str:
        """The envelope sender for the email to `to`, at the bounce domain `domain`."""
        key = self._keys[0]
        content = notification_id.bytes + _compute_address_tag(key, to)
        suffix = tag_of_copy(copy) if copy else ""
        token = b32encode(content + _sign_token(key, content, suffix)).decode("ascii").lower()
        return f"{'B' if is_shared else 'b'}+{token}{suffix}@{domain}"

    def read(self, address: str) -> Bounced | None:
        """The content of a return path; None if this service did not create the address."""
        local = address.rpartition("@")[0]
        found = _LOCAL_PART.fullmatch(local.lower())
        if found is None:
            return None
        raw = b32decode(found["token"].upper())
        suffix = found["copy"] or ""
        content = raw[:-_SIGNATURE_BYTES]
        signature = raw[-_SIGNATURE_BYTES:]
        signed = [
            key for key in self._keys if hmac.compare_digest(signature, _sign_token(key, content, suffix))
        ]
        if not signed:
            return None
        tag = content[_ID_BYTES:]
        return Bounced(
            UUID(bytes=content[:_ID_BYTES]),
            lambda named: hmac.compare_digest(_compute_address_tag(signed[0], named), tag),
            copy_in(suffix),
            is_shared=local == local.capitalize(),
        )

    def tag(self, address: str) -> str:
        """8 characters that distinguish addresses without revealing them."""
        return _compute_address_tag(self._keys[0], address).hex()

    def fits(self, address: str, tag: str) -> bool:
        return any(_compute_address_tag(key, address).hex() == tag for key in self._keys)


def tag_of_copy(key: str) -> str:
    """The key of a copy in the form of an address's tag: `cc[7]` is `0000cc07`."""
    field, index = key.rstrip("]").split("[")
    return f"{field:0>6}{index:0>2}"


def copy_in(tag: str) -> str | None:
    """The key of the copy that a tag names; None for any other tag."""
    found = _COPY_TAG.fullmatch(tag)
    return f"{found[1]}[{int(found[2])}]" if found else None


def _derive_key(secret: str) -> bytes:
    # The secret also signs service tokens. A derived key (RFC 5869) keeps the two uses apart.
    kdf = HKDF(algorithm=SHA256(), length=32, salt=None, info=b"tidings return path")
    return kdf.derive(secret.encode())


def _compute_address_tag(key: bytes, address: str) -> bytes:
    named = b"address\0" + _normalise_address(address).encode("utf-8", "surrogateescape")
    return hmac.digest(key, named, "sha256")[:_ADDRESS_TAG_BYTES]


def _sign_token(key: bytes, content: bytes, suffix: str) -> bytes:
    return hmac.digest(key, b"token\0" + content + suffix.encode(), "sha256")[:_SIGNATURE_BYTES]


def _normalise_address(address: str) -> str:
    """An address in a form that is equal for all its spellings: reports write domains in ASCII."""
    local, at, domain = address.rpartition("@")
    return f"{local.casefold()}{at}{_ascii_domain(domain)}"


def _ascii_domain(domain: str) -> str:
    """The domain's ASCII form (RFC 5891) in lower case; unchanged if it has none."""
    try:
        return domain.lower() if domain.isascii() else idna.encode(domain, uts46=True).decode("ascii").lower()
    except UnicodeError:
        return domain.casefold()
