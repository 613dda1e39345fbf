"""Secrets of API keys: created, recognised by their prefix, and found again by their digest."""

import secrets
from base64 import urlsafe_b64encode
from collections.abc import Sequence
from dataclasses import dataclass
from hashlib import sha256

from tidings.contracts.keys import Mode
from tidings.kit.formats.base64url import decode_base64url
from tidings.kit.security.encryption import Unsealable, seal, unseal

PREFIX_CHARS = 13
"""Stored in the clear: the mode and four characters, too few to help anyone guess the rest."""
ANY_PREFIX = "tdg_"
TEST_PREFIX = "tdg_test_"
SESSION_PREFIX = "tdg_session_"
SECRET_CLAIM = "secret"  # noqa: S105 - the name of a claim
"""The claim of an access token that identifies the secret it was issued for."""
PURPOSE = "tidings secrets behind access tokens"


@dataclass(frozen=True, slots=True)
class HashedSecret:
    """The stored form of an API key's secret: its visible prefix, its digest, and whether it is for tests."""

    prefix: str
    digest: bytes
    sandbox: bool


def new_key(mode: Mode) -> str:
    """Generate the secret of an API key, with 256 random bits."""
    return f"tdg_{mode}_{secrets.token_urlsafe(32)}"


def hash_secret(key: str) -> HashedSecret:
    return HashedSecret(key[:PREFIX_CHARS], digest_of(key), sandbox=key.startswith(TEST_PREFIX))


def digest_of(key: str) -> bytes:
    """The SHA-256 digest under which an API key is stored.

    Keys are random, so a slow hash would only cost time.
    """
    return sha256(key.encode()).digest()


class DigestSealer:
    """Encrypts the hash (digest) of an API key for use in an access token, whose payload is readable.

    An operator may have chosen the installation's first API key by hand. With the unencrypted hash, a token's
    holder could guess such a key offline.
    """

    def __init__(self, secrets: Sequence[str]) -> None:
        self._secrets = secrets

    def seal(self, token_id: str, digest: bytes) -> str:
        """Encrypt an API key's digest for the access token with the id `token_id`."""
        return urlsafe_b64encode(seal(self._secrets[0], token_id, digest, purpose=PURPOSE)).decode("ascii")

    def unseal(self, token_id: str, sealed: str) -> bytes | None:
        """Decrypt the API key's digest in an access token.

        Returns None if there is no digest, or if it was encrypted with another service secret.
        """
        try:
            return unseal(self._secrets, token_id, decode_base64url(sealed), purpose=PURPOSE)
        except Unsealable:
            return None
