"""Looks up contacts: in Redis, and the missing ones with one statement in PostgreSQL.

Workers read contacts from Redis, where the user service keeps them for a minute. When a contact changes,
deleting it from the cache is not enough, because a slow look-up could put the old version back. So before the
change commits, the user service replaces the cached contact with an empty value, which look-ups do not
overwrite. If Redis is not responding, the user service instead records in PostgreSQL that the whole cache is
off for a while.

Writes that turn the cache off take a second longer. If Redis loses data unnoticed, an old contact can be used
for a minute.
"""

import secrets
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress
from time import monotonic
from uuid import UUID

import msgspec
from redis.asyncio import Redis

from tidings.contracts.kept_contacts import (
    BARRED,
    CONTACT_TAG,
    GENERATION,
    compact,
    contact_key,
    kept_contact,
)
from tidings.contracts.senders import Brand, Sender
from tidings.contracts.users import Category, Contact
from tidings.kit.concurrency.timeouts import steady_timeout
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.redis.cache import report_cache_error
from tidings.kit.redis.hash_slots import PerKeyScript, with_hash_tag
from tidings.kit.redis.servers import UNREACHABLE
from tidings.users.contacts.pause import CachePause
from tidings.users.contacts.store import ContactStore

CONTACT_SECONDS = 60
"""How long a contact stays in the cache."""
BARRED_SECONDS = 30
"""How long a changed contact is barred from the cache: longer than any read that began before the change."""
SHARED_SECONDS = 1.0
"""How long this process uses the categories, the senders and the generation that it has read."""
COOLDOWN_SECONDS = 1.0
"""How long Redis is skipped after a failure, so that not every look-up waits for it."""

# One script call, because a pipeline of 500 commands costs this process more than the rest of the look-up.
_KEEP = f"""
    for number, key in ipairs(KEYS) do
        if redis.call('get', key) ~= ARGV[1] then
            redis.call('set', key, ARGV[number + 1], 'ex', '{CONTACT_SECONDS}')
        end
    end
"""
# A full Redis accepts `del`, and then all further writes of the same script.
_BAR = f"""
    for _, key in ipairs(KEYS) do
        redis.call('del', key)
        redis.call('set', key, ARGV[1], 'ex', '{BARRED_SECONDS}')
    end
"""


class CategoriesAndSenders:
    """All categories and senders, because every look-up returns them. They are read again after a second."""

    def __init__(
        self,
        load_categories: Callable[[], Awaitable[dict[str, Category]]],
        load_senders: Callable[[], Awaitable[dict[str, Sender]]],
        load_brand: Callable[[], Awaitable[Brand]],
    ) -> None:
        self._load_categories = load_categories
        self._load_senders = load_senders
        self._load_brand = load_brand
        self._known: tuple[dict[str, Category], dict[str, Sender], Brand] = ({}, {}, Brand())
        self._known_until = 0.0

    async def all(self) -> tuple[dict[str, Category], dict[str, Sender], Brand]:
        """All categories and all senders by id, and the brand of the default sender."""
        asked_at = monotonic()
        if asked_at >= self._known_until:
            self._known = await self._load_categories(), await self._load_senders(), await self._load_brand()
            self._known_until = asked_at + SHARED_SECONDS
        return self._known


class ContactCache:
    """Contacts in Redis: faster if Redis works, and never behind the database.

    A look-up that read the rows before a change might store them after it. So `forget` does not delete a key.
    It bars the key for a while, and `keep` does not write to barred keys. If a key cannot be barred, its
    value may be outdated, so all processes pause the cache until that value has expired.

    Open `redis` with `deleting=GENERATION`.
    """

    def __init__(self, redis: Redis, database: Database) -> None:
        self._redis = redis
        self._call_seconds = redis.connection_pool.connection_kwargs["socket_timeout"]
        self._keep = PerKeyScript(redis, _KEEP)
        self._bar = PerKeyScript(redis, _BAR)
        self._pause = CachePause(database, seconds=CONTACT_SECONDS + BARRED_SECONDS)
        self._resting_until = self._no_bars_until = 0.0
        self._generation: bytes | None = None
        self._generation_until = 0.0

    async def read(self, user_ids: Collection[UUID]) -> tuple[dict[UUID, Contact], bytes | None]:
        """The cached contacts, and their generation; neither if the cache cannot be used."""
        found, self._generation = await self._read_cached_contacts(user_ids)
        self._generation_until = monotonic() + SHARED_SECONDS
        return found, self._generation

    async def recent_generation(self) -> bytes | None:
        """A generation for `keep`, or None if the cache cannot be used. It may be a second old.

        That is safe: readers ignore an old generation, and a pause outlasts all outdated contacts.
        """
        if monotonic() >= self._generation_until:
            await self.read(())
        return self._generation

    async def _read_cached_contacts(
        self, user_ids: Collection[UUID]
    ) -> tuple[dict[UUID, Contact], bytes | None]:
        if monotonic() < self._resting_until or await self._pause.applies():
            return {}, None
        try:
            generation, *values = await self._redis.mget([GENERATION, *self._build_keys(user_ids)])
            if not isinstance(generation, bytes):
                new = secrets.token_hex(8).encode()
                return {}, new if await self._redis.set(GENERATION, new, nx=True) else None
        except UNREACHABLE as error:
            self._start_cooldown("read", error)
            return {}, None
        pairs = zip(user_ids, values, strict=True)
        return {one: kept for one, value in pairs if (kept := kept_contact(value, generation))}, generation

    async def keep(self, contacts: Mapping[UUID, Contact], generation: bytes | None) -> None:
        """Cache contacts, unless they have changed meanwhile. Get `generation` before you read their rows."""
        # Changes only bar the id of the remaining user, so a contact is never cached under a merged id.
        contacts = {user_id: one for user_id, one in contacts.items() if one.user_id == user_id}
        if contacts and generation:
            values = [generation + msgspec.msgpack.encode(compact(one)) for one in contacts.values()]
            try:
                await self._keep(self._build_keys(contacts), [BARRED], values)
            except UNREACHABLE as error:
                self._start_cooldown("keep", error)

    async def forget(self, connection: Connection, user_ids: Collection[UUID]) -> None:
        """Bar contacts that are about to change from the cache. Call this before `connection` commits."""
        if not user_ids:
            return
        # A transaction may call this several times, and has no time to wait for Redis in each.
        if monotonic() >= self._no_bars_until:
            try:
                # Only one call may time out. Queuing for a node or finding its successor takes too long.
                async with steady_timeout(1.2 * self._call_seconds):
                    await self._bar(self._build_keys(user_ids), [BARRED])
                return
            except UNREACHABLE as error:
                self._start_cooldown("forget", error)
                self._no_bars_until = self._resting_until
        await self._pause.begin(connection)

    async def forget_all(self, connection: Connection) -> None:
        """Stop using all cached contacts. Call this before `connection` commits."""
        await self._pause.begin(connection)

    def _build_keys(self, user_ids: Collection[UUID]) -> list[str]:
        return [with_hash_tag(self._redis, contact_key(one), CONTACT_TAG) for one in user_ids]

    def _start_cooldown(self, call: str, error: Exception) -> None:
        self._resting_until = monotonic() + COOLDOWN_SECONDS
        self._generation = None
        report_cache_error(call, error)


class ContactFinder:
    """Finds contacts in the cache, and the missing ones in the database."""

    def __init__(self, cache: ContactCache, store: ContactStore) -> None:
        self._cache = cache
        self._store = store

    async def find(self, user_ids: Collection[UUID]) -> tuple[dict[UUID, Contact], bytes | None]:
        """The contacts of those users that exist and are not erased, and the generation of the cache."""
        found, generation = await self._cache.read(user_ids)
        missing = [user_id for user_id in user_ids if user_id not in found]
        if missing:
            fresh = await self._store.contacts(missing)
            await self._cache.keep(fresh, generation)
            found |= fresh
        return found, generation

    async def prefetch(self, user_ids: Collection[UUID]) -> None:
        """Cache contacts, if the cache can be used and the database responds."""
        with suppress(Unavailable):
            if generation := await self._cache.recent_generation():
                await self._cache.keep(await self._store.contacts(user_ids), generation)
