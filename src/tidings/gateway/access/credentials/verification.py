"""Checks API keys and access tokens."""

from datetime import datetime
from typing import Literal
from uuid import UUID

import structlog
from cachetools import TTLCache

from tidings.gateway.access.credentials.rules import limit_to_key
from tidings.gateway.access.credentials.secrets import SECRET_CLAIM, SESSION_PREFIX, DigestSealer, digest_of
from tidings.gateway.access.credentials.store import ApiKeyRecord, KeyStore
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import Unauthenticated, Unavailable
from tidings.kit.ids import now
from tidings.kit.security.access_tokens import AccessTokens, principal_of
from tidings.kit.security.auth import KeyCheck, Principal

CACHE_SECONDS = 10

log = structlog.get_logger(__name__)


class ApiKeyVerifier:
    """Checks API keys. A key is cached for 10 s, so a revoked key or scope may work that long.

    Concurrent checks share one query, so that a burst does not use up all database connections.
    """

    def __init__(self, store: KeyStore) -> None:
        self._store = store
        self._by_digest: TTLCache[bytes, ApiKeyRecord] = TTLCache(10_000, CACHE_SECONDS)
        self._by_id: TTLCache[UUID, ApiKeyRecord] = TTLCache(10_000, CACHE_SECONDS)
        self._digests: Batcher[bytes, ApiKeyRecord | None] = Batcher(store.find_by_digests)
        self._ids: Batcher[UUID, ApiKeyRecord | None] = Batcher(store.find_by_ids)
        self._uses: dict[UUID, datetime] = {}

    async def check(self, credential: str, *, check_session: KeyCheck) -> Principal | None:
        """The caller with this API key or session, which look alike; None if it is unknown or has ended.

        Raises:
            Unavailable: the database is not responding, and the credential was not checked recently.
        """
        if credential.startswith(SESSION_PREFIX):
            return await check_session(credential)
        return await self.find_caller(digest_of(credential), "api_key")

    async def find_caller(self, digest: bytes, kind: Literal["api_key", "session"]) -> Principal | None:
        """The principal for the API key with this digest; None if the key is not valid."""
        key = await self.find_by_digest(digest)
        if key is None:
            return None
        return Principal(
            owner=str(key.id),
            kind=kind,
            scopes=key.scopes,
            sandbox=key.sandbox,
            ends_at=key.ends_at,
            senders=key.senders,
        )

    async def find_by_digest(self, digest: bytes) -> ApiKeyRecord | None:
        """The key with this secret; None if the secret is unknown or replaced, or the key has ended."""
        record = self._by_digest.get(digest)
        if record is None:
            record = await self._digests.submit(digest)
            if record:
                self._by_digest[digest] = record
        return record and self._record_use_if_valid(record)

    async def find_by_id(self, key_id: UUID) -> ApiKeyRecord | None:
        """The key with this id; None if it is unknown, revoked or expired."""
        record = self._by_id.get(key_id)
        if record is None:
            record = await self._ids.submit(key_id)
            if record:
                self._by_id[key_id] = record
        return record and self._record_use_if_valid(record)

    async def find_for_token(self, digest: bytes | None, key_id: str) -> ApiKeyRecord | None:
        """Find the API key that an access token was issued for: by `digest`, or without it by `key_id`."""
        # Tokens of builds before 1.0 may not say which secret they were made with. Others may be sealed
        # with a service secret that was replaced.
        return await (self.find_by_id(UUID(key_id)) if digest is None else self.find_by_digest(digest))

    async def check_bootstrap_keys(self) -> None:
        """Raise if callers still use a key from the environment a week after it was made."""
        if await self._store.is_bootstrap_key_in_use():
            raise ValueError(
                "the first API key, which may do everything, is still in use. Give each caller a key of its "
                "own, with a role, and revoke this one"
            )

    def clear_cache(self) -> None:
        """Clear the cache, so that a change through this gateway applies here immediately."""
        self._by_digest.clear()
        self._by_id.clear()

    async def store_uses(self) -> None:
        """Store when keys were last used. If the database is down, try again next time."""
        uses = self._uses
        self._uses = {}
        if not uses:
            return
        try:
            await self._store.note_uses(uses)
        except Unavailable:
            log.warning("key_uses_not_stored", keys=len(uses))
            self._uses = uses | self._uses

    def _record_use_if_valid(self, record: ApiKeyRecord) -> ApiKeyRecord | None:
        """Remember when the key was used, and return it; None if it has expired."""
        moment = now()
        if record.ends_at is not None and record.ends_at <= moment:
            return None
        self._uses[record.id] = moment
        return record


class TokenVerifier:
    """Checks access tokens, and that the API key and the secret behind each are still valid."""

    def __init__(self, tokens: AccessTokens, api_keys: ApiKeyVerifier, secrets: DigestSealer) -> None:
        self._tokens = tokens
        self._api_keys = api_keys
        self._secrets = secrets

    async def check(self, token: str) -> Principal:
        """The caller with this token. It loses what its key loses, and gains nothing.

        Raises:
            Unauthenticated: the token is not valid or has expired, or its key was revoked or got another
                secret at least 10 s ago, or has lost all senders of the token.
            Unavailable: the database is not responding.
        """
        claims = await self._tokens.claims(token)
        digest = self._secrets.unseal(claims["jti"], claims.get(SECRET_CLAIM, ""))
        record = await self._api_keys.find_for_token(digest, claims["sub"])
        if record is None:
            raise Unauthenticated(
                "The API key behind this access token was revoked or rotated, or has expired",
                code="invalid_token",
            )
        return limit_to_key(principal_of(claims), record)
