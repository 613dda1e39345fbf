"""Stores refresh tokens that replace those in the providers file.

Microsoft's are valid for 90 days, and each use returns a new one:
https://learn.microsoft.com/en-us/entra/identity-platform/refresh-tokens
"""

from collections.abc import Collection, Sequence
from contextlib import suppress
from hashlib import sha256
from typing import Final

from redis.asyncio import Redis

from tidings.kit.redis.cache import Cache
from tidings.kit.security.encryption import Unsealable, seal, unseal

KEPT_SECONDS: Final = 90 * 24 * 3600
PURPOSE: Final = "tidings refresh tokens"


class TokenStore:
    """The newest tokens in Redis, for all workers and after a restart, encrypted with the service secret.

    While Redis is not responding, nothing is read or stored. This is logged.
    """

    def __init__(self, redis: Redis, secrets: Sequence[str]) -> None:
        self._cache = Cache(redis, "email:refresh-tokens:")
        self._secrets = secrets

    async def read(self, given: str) -> str | None:
        """The newest token that replaces `given`, if it is known."""
        name = _hash_token(given)
        [sealed] = await self._cache.get_many([name])
        if sealed is not None:
            with suppress(Unsealable):
                return unseal(self._secrets, name, sealed, purpose=PURPOSE).decode()
        return None

    async def write(self, given: str, newest: str) -> None:
        """Store the newest token that replaces `given`."""
        name = _hash_token(given)
        sealed = seal(self._secrets[0], name, newest.encode(), purpose=PURPOSE)
        await self._cache.set_many({name: sealed}, seconds=KEPT_SECONDS)


class RefreshToken:
    """The token `given` in the providers file, and its replacements."""

    def __init__(self, given: str, store: TokenStore | None) -> None:
        self._given = given
        self._store = store
        self._newest = given

    async def next(self, refused: Collection[str]) -> str | None:
        """The newest token that was not rejected. Another worker may have stored one meanwhile."""
        stored = await self._store.read(self._given) if self._store else None
        known = (stored, self._newest, self._given)
        return next((one for one in known if one and one not in refused), None)

    async def replace(self, newest: str) -> None:
        """Use this token from now on."""
        self._newest = newest
        if self._store:
            await self._store.write(self._given, newest)


def _hash_token(given: str) -> str:
    return sha256(given.encode()).hexdigest()
