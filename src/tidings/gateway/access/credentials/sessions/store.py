"""SQL for sessions. Each sign-in and sign-out is added to the audit log in the same transaction."""

from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.scopes import ROLE_SCOPES, Role
from tidings.contracts.sessions import Session
from tidings.gateway.access.credentials.store import scopes_of
from tidings.kit.audit.store import record
from tidings.kit.ids import now
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.stores import SqlStore


@dataclass(frozen=True, slots=True)
class SessionRecord:
    """A stored console session, opened either with an API key or by a person who has a `role`.

    `secret` is the hash of that API key. `person` is a name for display. `owner` is the id under which the
    data of the key or person is stored. `scopes` are those that the person has besides their role.
    """

    id: UUID
    person: str
    owner: str
    api_key_id: UUID | None
    secret: bytes | None
    role: Role | None
    ends_at: datetime
    scopes: tuple[str, ...] = ()


class SessionStore(SqlStore):
    """SQL for console sessions. They are checked by their token's digest and managed by id."""

    def __init__(self, database: Database, *, is_development: bool) -> None:
        super().__init__(database)
        self._is_development = is_development

    async def add(self, session: SessionRecord, digest: bytes) -> None:
        """Store a session, and delete expired ones."""
        async with self._database.transaction() as connection:
            await connection.execute("delete from sessions where ends_at <= $1", now())
            identity = (session.person, session.owner, session.role, session.api_key_id, session.secret)
            await connection.execute(
                _INSERT, session.id, digest, *identity, now(), session.ends_at, session.scopes
            )
            detail = {
                name: value for name in ("ends_at", "role", "scopes") if (value := getattr(session, name))
            }
            await record(connection, session.owner, "session.started", str(session.id), detail)

    async def find_by_digest(self, digest: bytes) -> SessionRecord | None:
        """The session with this digest; None if it has ended."""
        row = await self._database.fetchrow(_FIND_BY_DIGEST, digest, now())
        return None if row is None else msgspec.convert(dict(row), SessionRecord)

    async def session(self, session_id: UUID) -> Session | None:
        """Read a console session by its id, unless it has ended."""
        row = await self._database.fetchrow(f"{_READ} and s.id = $2", now(), session_id)
        return None if row is None else self._session_from_row(row)

    async def page(self, *, before: UUID | None, limit: int, only_tests: bool) -> list[Session]:
        """Sessions that have not ended, newest first, starting after `before`."""
        rows = await self._database.fetch(_PAGE, now(), before, limit, only_tests)
        return [self._session_from_row(row) for row in rows]

    async def end(self, session_id: UUID, *, actor: str) -> None:
        """End a session. Ending it twice is not an error."""
        async with self._database.transaction() as connection:
            if owner := await connection.fetchval(_END, session_id):
                await record(connection, actor, "session.ended", str(session_id), {"owner": owner})

    def _session_from_row(self, row: asyncpg.Record) -> Session:
        if row["api_key_id"]:
            scopes = scopes_of(row, is_development=self._is_development)
        else:
            scopes = sorted({*ROLE_SCOPES[Role(row["role"])], *row["scopes"]})
        return msgspec.convert({**row, "scopes": scopes, "sandbox": bool(row["sandbox"])}, Session)


_INSERT = """
insert into sessions (id, digest, person, owner, role, api_key_id, secret_digest, started_at, ends_at, scopes)
values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)
"""
_FIND_BY_DIGEST = """
select id, person, owner, api_key_id, secret_digest as secret, role, ends_at, scopes
from sessions where digest = $1 and ends_at > $2
"""
_END = "delete from sessions where id = $1 returning owner"
# A session of an API key has the key's current permissions.
_READ = """
select s.id, s.person, coalesce(s.role, k.role) as role, coalesce(k.scopes, s.scopes) as scopes, k.sandbox,
    s.api_key_id, s.started_at, least(s.ends_at, k.expires_at) as ends_at
from sessions s left join api_keys k on k.id = s.api_key_id
where s.ends_at > $1 and k.revoked_at is null and (k.expires_at is null or k.expires_at > $1)
  and (s.api_key_id is null or s.secret_digest = k.digest or exists (
      select from replaced_secrets old where old.digest = s.secret_digest and old.valid_until > $1
  ))
"""
_PAGE = f"{_READ} and ($2::uuid is null or s.id < $2) and (k.sandbox or not $4) order by s.id desc limit $3"
