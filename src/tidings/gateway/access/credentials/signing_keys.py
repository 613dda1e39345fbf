"""Keys that sign access tokens: created, shared by all gateways, rotated and published."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

import structlog
from cachetools import TTLCache
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from tidings.contracts.keys import MAX_TOKEN_SECONDS, VerificationKey, VerificationKeys
from tidings.kit.audit.store import record
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.access_tokens import LEEWAY_SECONDS, key_as_text
from tidings.kit.security.encryption import Unsealable, seal, unseal


@dataclass(frozen=True, slots=True)
class StoredKey:
    """A key that signs access tokens, as it is stored: with its private part encrypted."""

    id: str
    public_key: bytes
    sealed_private_key: bytes
    created_at: datetime


class SigningStore(SqlStore):
    """SQL for the keys that sign access tokens. Retired keys are kept while their tokens may be valid."""

    async def find_active(self) -> StoredKey | None:
        """The key that signs; None before the first one is created."""
        row = await self._database.fetchrow(f"{_READ} where retired_at is null")
        return None if row is None else StoredKey(**row)

    async def trusted(self, *, retired_after: datetime) -> list[StoredKey]:
        """Read the active signing key and the keys retired after `retired_after`, newest first."""
        rows = await self._database.fetch(_TRUSTED, retired_after)
        return [StoredKey(**row) for row in rows]

    async def replace(self, old: StoredKey | None, new: StoredKey, *, actor: str, keep: timedelta) -> bool:
        """Retire `old` and use `new`; returns False if another gateway was faster.

        Keys that were retired longer ago than `keep` are deleted.
        """
        async with self._database.transaction() as connection:
            if old is not None and await connection.fetchval(_RETIRE, old.id, new.created_at) is None:
                return False
            added = await connection.fetchval(
                _INSERT, new.id, new.public_key, new.sealed_private_key, new.created_at
            )
            if added is None:
                return False
            await connection.execute(_DROP, new.created_at - keep)
            detail = {"replaces": old.id if old else None}
            await record(connection, actor, "signing_key.created", new.id, detail)
        return True


_READ = "select id, public_key, sealed_private_key, created_at from signing_keys"
_TRUSTED = f"{_READ} where retired_at is null or retired_at > $1 order by created_at desc"
_RETIRE = "update signing_keys set retired_at = $2 where id = $1 and retired_at is null returning id"
# Several gateways may create the first key at the same time. The unique index lets only one succeed.
_INSERT = """
insert into signing_keys (id, public_key, sealed_private_key, created_at) values ($1, $2, $3, $4)
on conflict do nothing returning id
"""
_DROP = "delete from signing_keys where retired_at < $1"


ROTATED_AFTER = timedelta(days=30)
CACHE_SECONDS = 60
"""How long a gateway may still sign with a key that another gateway has retired."""
TRUSTED_AFTER = timedelta(seconds=MAX_TOKEN_SECONDS + LEEWAY_SECONDS + 2 * CACHE_SECONDS)
GATEWAY = "gateway"

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class SigningKey:
    """A decrypted key that can sign."""

    id: str
    private_key: Ed25519PrivateKey


class SigningKeys:
    """The signing keys in the database. Their private parts are sealed with the first service secret."""

    def __init__(self, store: SigningStore, secrets: Sequence[str]) -> None:
        self._store = store
        self._secrets = secrets
        self._cache: TTLCache[None, SigningKey] = TTLCache(1, CACHE_SECONDS)

    async def current(self) -> SigningKey:
        """The key to sign with. If it is 30 days old or cannot be decrypted, a new one replaces it first."""
        key = self._cache.get(None)
        if key is None:
            stored = await self._store.find_active()
            key = self._decrypt_if_usable(stored) or await self._replace_key(stored, GATEWAY)
            self._cache[None] = key
        return key

    async def rotate(self, actor: str) -> VerificationKey:
        """Use a new key from now on. Tokens signed with the old one stay valid until they expire."""
        key = await self._replace_key(await self._store.find_active(), actor)
        self._cache[None] = key
        return _to_jwk(key.id, key.private_key.public_key())

    async def published(self) -> VerificationKeys:
        """The public parts of all keys whose tokens may still be valid, for other systems."""
        keys = await self.trusted()
        return VerificationKeys(keys=[_to_jwk(key_id, key) for key_id, key in keys.items()])

    async def trusted(self) -> Mapping[str, Ed25519PublicKey]:
        """The public parts of all keys whose tokens may still be valid, by id."""
        stored = await self._store.trusted(retired_after=now() - TRUSTED_AFTER)
        return {key.id: Ed25519PublicKey.from_public_bytes(key.public_key) for key in stored}

    def _decrypt_if_usable(self, stored: StoredKey | None) -> SigningKey | None:
        if stored is None or stored.created_at <= now() - ROTATED_AFTER:
            return None
        try:
            return self._decrypt_key(stored)
        except Unsealable as error:
            log.warning("signing_key_unreadable", key_id=stored.id, error=str(error))
            return None

    async def _replace_key(self, old: StoredKey | None, actor: str) -> SigningKey:
        """Generate a signing key and retire `old`. If another gateway was faster, return its key."""
        key = Ed25519PrivateKey.generate()
        key_id = str(new_id())
        sealed = seal(self._secrets[0], key_id, key.private_bytes_raw())
        new = StoredKey(key_id, key.public_key().public_bytes_raw(), sealed, now())
        if not await self._store.replace(old, new, actor=actor, keep=TRUSTED_AFTER):
            new = await self._store.find_active() or new
        return self._decrypt_key(new)

    def _decrypt_key(self, stored: StoredKey) -> SigningKey:
        private = unseal(self._secrets, stored.id, stored.sealed_private_key)
        return SigningKey(stored.id, Ed25519PrivateKey.from_private_bytes(private))


def _to_jwk(key_id: str, key: Ed25519PublicKey) -> VerificationKey:
    return VerificationKey(kid=key_id, x=key_as_text(key))
