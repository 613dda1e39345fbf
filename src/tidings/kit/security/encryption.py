"""Encrypts stored secrets with AES-256-GCM, under keys derived from the service secret."""

import os
from collections.abc import Sequence
from contextlib import suppress

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from tidings.kit.telemetry.failures import CallKind

NONCE_BYTES = 12
SIGNING_KEYS = "tidings signing keys"
_UNSEALING = CallKind(
    "settings",
    "encrypted data",
    "Stored data cannot be decrypted. If the service secret has changed, links in sent emails fail too",
    "Add the earlier service secret to TIDINGS_OLD_SERVICE_SECRETS, for all services",
)


class Unsealable(ValueError):
    """The content was sealed with another service secret or id, or was changed."""


def seal(secret: str, content_id: str, content: bytes, *, purpose: str = SIGNING_KEYS) -> bytes:
    """Encrypt `content`. Reading it needs the service secret and the same id and purpose."""
    nonce = os.urandom(NONCE_BYTES)
    return nonce + _derive_cipher(secret, purpose).encrypt(nonce, content, content_id.encode())


def unseal(secrets: Sequence[str], content_id: str, sealed: bytes, *, purpose: str = SIGNING_KEYS) -> bytes:
    """Decrypt content that was sealed with any of `secrets`.

    Raises:
        Unsealable: sealed with none of them, under another id or for another purpose, or changed since.
    """
    nonce = sealed[:NONCE_BYTES]
    encrypted = sealed[NONCE_BYTES:]
    for secret in secrets if encrypted else ():
        with suppress(InvalidTag):
            return _derive_cipher(secret, purpose).decrypt(nonce, encrypted, content_id.encode())
    if sealed:  # tokens of builds before 1.0 may contain nothing to decrypt
        _UNSEALING.failed(f"no secret fits ({purpose})")
    raise Unsealable(f"{content_id} ({purpose}) cannot be read with this service secret")


def _derive_cipher(secret: str, purpose: str) -> AESGCM:
    # The secret also signs service tokens and links. A derived key (RFC 5869) keeps these uses apart.
    derived = HKDF(algorithm=SHA256(), length=32, salt=None, info=purpose.encode())
    return AESGCM(derived.derive(secret.encode()))
