"""People who sign in with an OpenID provider, identified by issuer and subject, not by name."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from hashlib import sha256
from typing import Final

from tidings.gateway.access.credentials.sessions.openid import NAME_CHARS, Identity
from tidings.kit.ids import now
from tidings.kit.postgres.stores import SqlStore

MAX_SUBJECT_CHARS: Final = 40


@dataclass(frozen=True, slots=True)
class Person:
    """A person who has signed in with an OpenID provider.

    `name` is shown to others, and `owner` is the id under which their data is stored.
    """

    owner: str
    name: str


class PeopleStore(SqlStore):
    """SQL for people who have signed in with an OpenID provider."""

    async def record_sign_in(self, identity: Identity) -> Person:
        """Create or update the person who has signed in with an OpenID provider, and return them.

        Names must be unique, so a name that is taken gets a suffix from the person's OpenID subject. Builds
        before 1.0 stored data under people's names. The first person to sign in with such a name gets that
        data.
        """
        async with self._database.transaction() as connection:
            # Two people with the same name must not sign in for the first time at the same time.
            await connection.execute("lock table people in share row exclusive mode")
            wanted = list(_candidate_names(identity))
            rows = await connection.fetch(_TAKEN, wanted, identity.issuer, identity.subject)
            taken = {row["taken"] for row in rows}
            name = next(name for name in wanted if name not in taken)
            (row,) = await connection.fetch(
                _SIGN_IN, identity.issuer, identity.subject, name, identity.role, now()
            )
        return Person(row["owner"], row["name"])

    async def clear_role(self, identity: Identity) -> None:
        """Clear a person's stored access role, because their OpenID provider no longer grants them one."""
        await self._database.execute(_CLEAR_ROLE, identity.issuer, identity.subject)

    async def read_changed_names(self, owners: Iterable[str]) -> dict[str, str]:
        """Map the ids of people (`owners`) to their current names, only for those who were renamed."""
        rows = await self._database.fetch(_RENAMED, list(owners))
        return {row["owner"]: row["name"] for row in rows}


def _candidate_names(identity: Identity) -> Iterator[str]:
    """Possible names for a person: their own name, then the name with a part that is unique to them."""
    yield identity.name
    subject = identity.subject
    digest = sha256(f"{identity.issuer} {subject}".encode()).hexdigest()[:MAX_SUBJECT_CHARS]
    for suffix in (subject, digest) if len(subject) <= MAX_SUBJECT_CHARS else (digest,):
        yield f"{identity.name[: NAME_CHARS - len(suffix) - 3]} ({suffix})"


_TAKEN = """
select taken from people, lateral (values (owner), (name)) as used (taken)
where taken = any($1) and (issuer, subject) <> ($2, $3)
"""
_SIGN_IN = """
insert into people (issuer, subject, owner, name, role, signed_in_at) values ($1, $2, $3, $3, $4, $5)
on conflict (issuer, subject) do update
    set name = excluded.name, role = excluded.role, signed_in_at = excluded.signed_in_at
returning owner, name
"""
_CLEAR_ROLE = "update people set role = null where issuer = $1 and subject = $2"
_RENAMED = "select owner, name from people where owner = any($1) and name <> owner"
