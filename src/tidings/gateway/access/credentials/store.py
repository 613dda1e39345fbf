"""SQL for API keys. Each change adds an entry to the audit log in the same transaction."""

from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.keys import ApiKey, ApiKeyPatch
from tidings.contracts.scopes import ONLY_FOR_NEW_KEYS, ROLE_SCOPES, Role, Scope
from tidings.gateway.access.credentials.secrets import HashedSecret
from tidings.kit.audit.store import ACTOR, record
from tidings.kit.http.resources import Resource
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.parameters import NamedStatement
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import LIVE_SCOPES

API_KEY = Resource("API key", code="unknown_api_key")


@dataclass(frozen=True, slots=True)
class ApiKeyRecord:
    """A valid API key as authentication needs it: id, permissions and expiry.

    For a rotated secret, the expiry is the end of its overlap with the new one.
    """

    id: UUID
    scopes: frozenset[str]
    sandbox: bool
    ends_at: datetime | None
    senders: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class LockedKeys:
    """SQL for API keys, in a transaction that has locked all of them."""

    connection: Connection
    is_development: bool

    async def key(self, key_id: UUID) -> ApiKey | None:
        """Read an API key by its id, even if it was revoked or has expired."""
        row = await self.connection.fetchrow(_READ_ONE, key_id)
        return None if row is None else _key_from_row(row, is_development=self.is_development)

    async def read(self, key_id: UUID) -> ApiKey:
        """Read an API key as `key` does, but raise `NotFound` if there is none."""
        return API_KEY.found(await self.key(key_id), key_id)

    async def is_last_managing_key(self, key: ApiKey) -> bool:
        """Whether this is the only valid live key that can create API keys."""
        if key.revoked_at is not None or key.mode == "test" or not _MANAGING & set(key.scopes):
            return False
        others = await self.connection.fetchval(
            _OTHER_MANAGERS, key.id, list(_MANAGING), _MANAGING_ROLES, now()
        )
        return int(others) == 0

    async def change(self, before: ApiKey, after: ApiKey, *, actor: str) -> ApiKey:
        """Store and return a changed key, and audit the fields that differ, if there are any."""
        fields = [
            name for name in ApiKeyPatch.__struct_fields__ if getattr(before, name) != getattr(after, name)
        ]
        if not fields:
            return before
        columns = (after.name, _stored_scopes(after), after.role, after.senders or [], after.expires_at)
        await self.connection.execute(_CHANGE, after.id, *columns, after.smtp_confidential)
        stored = await self.read(after.id)  # with its expiry in UTC
        detail = {
            "name": stored.name,
            "before": {name: getattr(before, name) for name in fields},
            "after": {name: getattr(stored, name) for name in fields},
        }
        await record(self.connection, actor, "api_key.changed", str(after.id), detail)
        return stored

    async def revoke(self, key: ApiKey, *, actor: str) -> None:
        """Revoke a key. Revoking it twice is not an error."""
        if await self.connection.fetchval(_REVOKE, key.id, now()) is not None:
            await record(self.connection, actor, "api_key.revoked", str(key.id), {"name": key.name})


class KeyStore(SqlStore):
    """SQL for API keys. They are checked by their secret's digest and managed by id."""

    def __init__(self, database: Database, *, is_development: bool = False) -> None:
        super().__init__(database)
        self.is_development = is_development

    async def find_by_digests(self, digests: Sequence[bytes]) -> list[ApiKeyRecord | None]:
        """The key for each digest; None if it is unknown, revoked or expired."""
        rows = await self._database.fetch(_FIND_BY_DIGESTS, list(digests), now())
        found = {row["digest"]: _record_from_row(row, is_development=self.is_development) for row in rows}
        return [found.get(digest) for digest in digests]

    async def find_by_ids(self, ids: Sequence[UUID]) -> list[ApiKeyRecord | None]:
        """The key for each id; None if it is unknown, revoked or expired."""
        rows = await self._database.fetch(_FIND_BY_IDS, list(ids), now())
        found = {row["id"]: _record_from_row(row, is_development=self.is_development) for row in rows}
        return [found.get(key_id) for key_id in ids]

    async def note_uses(self, uses: Mapping[UUID, datetime]) -> None:
        """Store when keys were last used, unless a later time is stored."""
        await self._database.execute(_NOTE_USES, list(uses), list(uses.values()))

    async def add_bootstrap_key(self, key_id: UUID, secret: HashedSecret) -> None:
        """Store a key with all scopes, unless its secret belongs or belonged to a key."""
        scopes = [Scope.EVERYTHING]
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(
                _INSERT_BOOTSTRAP, key_id, secret.prefix, secret.digest, scopes, secret.sandbox, now()
            )
            if row is not None:
                await record(connection, ACTOR, "api_key.created", str(key_id), dict(row))

    async def count_bootstrap_keys(self) -> int:
        """The number of live keys from the settings that have not been revoked."""
        return int(await self._database.fetchval(_COUNT_BOOTSTRAP))

    async def add(self, key: ApiKey, secret: HashedSecret, *, actor: str) -> None:
        """Store a new key."""
        async with self._database.transaction() as connection:
            bound = _INSERT.bind(
                id=key.id,
                name=key.name,
                prefix=secret.prefix,
                digest=secret.digest,
                scopes=_stored_scopes(key),
                role=key.role,
                sandbox=secret.sandbox,
                created_at=key.created_at,
                expires_at=key.expires_at,
                created_by=key.created_by,
                creator=actor,
                senders=key.senders or [],
                smtp_category=key.smtp_category,
                smtp_priority=key.smtp_priority,
                smtp_confidential=key.smtp_confidential,
            )
            await connection.execute(*bound)
            detail = {name: getattr(key, name) for name in ("name", "scopes", "role", "mode")}
            optional = ("senders", "smtp_category", "smtp_priority", "smtp_confidential")
            detail |= {name: value for name in optional if (value := getattr(key, name))}
            await record(connection, actor, "api_key.created", str(key.id), detail)

    async def key(self, key_id: UUID) -> ApiKey | None:
        """Read an API key by its id, even if it was revoked or has expired."""
        row = await self._database.fetchrow(_READ_ONE, key_id)
        return None if row is None else _key_from_row(row, is_development=self.is_development)

    async def names(self, ids: Iterable[UUID]) -> dict[str, str]:
        """The names of API keys by id, including revoked keys."""
        rows = await self._database.fetch("select id, name from api_keys where id = any($1)", list(ids))
        return {str(row["id"]): row["name"] for row in rows}

    async def list_keys_with_sender(self, sender_id: str) -> list[str]:
        """The names of the valid API keys whose list of permitted senders contains `sender_id`."""
        rows = await self._database.fetch(_WITH_SENDER, sender_id, now())
        return [row["name"] for row in rows]

    async def list_keys_with_category(self, category_id: str) -> list[str]:
        """The names of the valid keys whose emails over SMTP have this category by default."""
        rows = await self._database.fetch(_WITH_CATEGORY, category_id, now())
        return [row["name"] for row in rows]

    async def is_bootstrap_key_in_use(self) -> bool:
        """Whether the initial API key from the environment is over a week old and was used within a day.

        Test keys do not count, nor does a key that was renamed or has lost the scope `*`.
        """
        return bool(await self._database.fetchval(_BOOTSTRAP_IN_USE))

    async def page(self, *, before: UUID | None, limit: int, only_tests: bool) -> list[ApiKey]:
        """Keys, newest first, starting after `before`."""
        rows = await self._database.fetch(_PAGE, before, limit, only_tests)
        return [_key_from_row(row, is_development=self.is_development) for row in rows]

    async def replace_secret(
        self, key_id: UUID, secret: HashedSecret, *, until: datetime, actor: str
    ) -> ApiKey | None:
        """Replace the secret of a key. Earlier secrets stay valid until `until`, or until their own end.

        None if there is no such key, or if it was revoked or has expired.
        """
        async with self._database.transaction() as connection:
            old = await connection.fetchval(_LOCK, key_id, now())
            if old is None:
                return None
            await connection.execute(_SHORTEN_REPLACED, key_id, until)
            await connection.execute(_KEEP_REPLACED, old, key_id, until)
            await connection.execute(_REPLACE, key_id, secret.digest, secret.prefix)
            row = await connection.fetchrow(_READ_ONE, key_id)
            detail = {"prefix": secret.prefix, "old_secret_until": until}
            await record(connection, actor, "api_key.rotated", str(key_id), detail)
        return None if row is None else _key_from_row(row, is_development=self.is_development)

    @asynccontextmanager
    async def locked(self) -> AsyncIterator[LockedKeys]:
        """A transaction in which no one else changes a key. Keys can still be read and checked."""
        async with self._database.transaction() as connection:
            # Decisions depend on several keys: two callers that revoke the last two must not both see another
            # one. A weaker mode would deadlock with a rotation, which locks its row before it writes.
            await connection.execute("lock table api_keys in exclusive mode")
            yield LockedKeys(connection, self.is_development)


def scopes_of(row: asyncpg.Record, *, is_development: bool = False) -> list[str]:
    """The scopes of a key: those that are stored with it, and those that come with its role."""
    scopes = {*row["scopes"], *_scopes_of_role(row["role"])}
    return effective_scopes(scopes, sandbox=row["sandbox"], is_development=is_development)


def effective_scopes(scopes: Iterable[str], *, sandbox: bool, is_development: bool) -> list[str]:
    """Those of its scopes that a key can use. Outside development, a test key changes no live data."""
    held = set(scopes)
    if not sandbox or is_development:
        return sorted(held)
    if Scope.EVERYTHING in held:
        held = {scope for scope in Scope if scope is not Scope.EVERYTHING}
    return sorted(held - LIVE_SCOPES)


def _scopes_of_role(role: str | None) -> frozenset[Scope]:
    return ROLE_SCOPES[Role(role)] - ONLY_FOR_NEW_KEYS if role else frozenset()


def _stored_scopes(key: ApiKey) -> list[str]:
    """The scopes to store with a key. `scopes_of` adds those of its role again."""
    return sorted(set(key.scopes) - _scopes_of_role(key.role))


def _record_from_row(row: asyncpg.Record, *, is_development: bool) -> ApiKeyRecord:
    scopes = frozenset(scopes_of(row, is_development=is_development))
    senders = tuple(row["senders"])
    return ApiKeyRecord(row["id"], scopes, row["sandbox"], row["ends_at"], senders)


def _key_from_row(row: asyncpg.Record, *, is_development: bool) -> ApiKey:
    mode = "test" if row["sandbox"] else "live"
    scopes = scopes_of(row, is_development=is_development)
    return msgspec.convert({**row, "scopes": scopes, "mode": mode, "senders": row["senders"] or None}, ApiKey)


_MANAGING = frozenset({Scope.EVERYTHING, Scope.API_KEYS_WRITE})
_MANAGING_ROLES = [role for role, scopes in ROLE_SCOPES.items() if scopes & _MANAGING]

# A lookup by digest needs no comparison in constant time. Its duration may reveal a part of a digest, but
# it is impossible to find a secret with that digest.
_FIND_BY_DIGESTS = """
select shown.digest, k.id, k.scopes, k.role, k.sandbox, k.senders,
    least(k.expires_at, shown.valid_until) as ends_at
from (
    select digest, id as key_id, null::timestamptz as valid_until from api_keys where digest = any($1)
    union all
    select digest, key_id, valid_until from replaced_secrets where digest = any($1) and valid_until > $2
) as shown
join api_keys k on k.id = shown.key_id
where k.revoked_at is null and (k.expires_at is null or k.expires_at > $2)
"""
_FIND_BY_IDS = """
select id, scopes, role, sandbox, senders, expires_at as ends_at from api_keys
where id = any($1) and revoked_at is null and (expires_at is null or expires_at > $2)
"""
_NOTE_USES = """
update api_keys set last_used_at = used.at
from unnest($1::uuid[], $2::timestamptz[]) as used (id, at)
where api_keys.id = used.id and (last_used_at is null or last_used_at < used.at)
"""
_INSERT_BOOTSTRAP = """
insert into api_keys (id, name, prefix, digest, scopes, sandbox, created_at)
select $1, 'bootstrap', $2, $3, $4, $5, $6
where not exists (select from replaced_secrets where digest = $3)
on conflict (digest) do nothing
returning name, scopes, role, case when sandbox then 'test' else 'live' end as mode
"""
_COUNT_BOOTSTRAP = """
select count(*) from api_keys
where name = 'bootstrap' and not sandbox and revoked_at is null and (expires_at is null or expires_at > now())
"""
_WITH_SENDER = """
select distinct name from api_keys
where $1 = any(senders) and revoked_at is null and (expires_at is null or expires_at > $2) order by name
"""
_WITH_CATEGORY = """
select distinct name from api_keys
where smtp_category = $1 and revoked_at is null and (expires_at is null or expires_at > $2) order by name
"""
_BOOTSTRAP_IN_USE = """
select exists (
    select from api_keys where name = 'bootstrap' and not sandbox and revoked_at is null
        and ('*' = any(scopes) or role = 'admin')
        and created_at < now() - interval '7 days' and last_used_at > now() - interval '1 day'
)
"""
_INSERT = NamedStatement("""
insert into api_keys
    (id, name, prefix, digest, scopes, role, sandbox, created_at, expires_at, created_by, creator, senders,
    smtp_category, smtp_priority, smtp_confidential)
values ($id, $name, $prefix, $digest, $scopes, $role, $sandbox, $created_at, $expires_at, $created_by,
    $creator, $senders, $smtp_category, $smtp_priority, $smtp_confidential)
""")
# The creator is the id of a key, or a person who signed in with the OpenID provider. If no sign-in of that
# person is stored, the creation of the key counts as their last one.
_READ = """
select k.id, k.name, k.prefix, k.scopes, k.role, k.sandbox, k.created_at, k.created_by, k.last_used_at,
    k.expires_at, k.revoked_at, k.senders, k.smtp_category, k.smtp_priority, k.smtp_confidential,
    case
        when k.creator is null then null
        when maker.id is not null
            then maker.revoked_at is null and (maker.expires_at is null or maker.expires_at > now())
        else (person.owner is null or person.role is not null)
            and coalesce(person.signed_in_at, k.created_at) > now() - interval '90 days'
    end as creator_active
from api_keys k
left join api_keys maker on maker.id = case when k.creator ~ '^[0-9a-f-]{36}$' then k.creator::uuid end
left join people person on person.owner = k.creator
"""
_READ_ONE = f"{_READ} where k.id = $1"
_PAGE = f"{_READ} where ($1::uuid is null or k.id < $1) and (k.sandbox or not $3) order by k.id desc limit $2"
_LOCK = """
select digest from api_keys
where id = $1 and revoked_at is null and (expires_at is null or expires_at > $2) for update
"""
_SHORTEN_REPLACED = "update replaced_secrets set valid_until = least(valid_until, $2) where key_id = $1"
_KEEP_REPLACED = "insert into replaced_secrets (digest, key_id, valid_until) values ($1, $2, $3)"
_REPLACE = "update api_keys set digest = $2, prefix = $3 where id = $1"
_CHANGE = """
update api_keys set name = $2, scopes = $3, role = $4, senders = $5, expires_at = $6, smtp_confidential = $7
where id = $1
"""
_REVOKE = "update api_keys set revoked_at = $2 where id = $1 and revoked_at is null returning id"
_OTHER_MANAGERS = """
select count(*) from api_keys
where id <> $1 and not sandbox and revoked_at is null and (expires_at is null or expires_at > $4)
  and (scopes && $2 or role = any($3))
"""
