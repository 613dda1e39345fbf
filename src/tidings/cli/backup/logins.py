"""Chooses the database roles of a restored installation. No existing role gets another password.

Another installation on the same server may still use such a role.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import count
from urllib.parse import unquote, urlsplit

import asyncpg

from tidings.cli.backup.files import InstallationFiles
from tidings.cli.backup.servers import probe
from tidings.cli.home import generate_secret
from tidings.cli.init.database import PASSWORD_LETTERS, project_suffix, url_file
from tidings.cli.setup.database import connected
from tidings.cli.setup.roles import address_of, is_postgres, with_login
from tidings.kit.formats.logins import find_login_fault

_ROLES = """
select rolname, coalesce(
    shobj_description(oid, 'pg_authid') = 'Made by tidings init for the database ' || current_database(),
    false
) as is_ours
from pg_roles
"""
"""`init/roles.sql` writes this comment."""
_MAY_CREATE_ROLES = "select rolsuper or rolcreaterole from pg_roles where rolname = current_user"


@dataclass(frozen=True, kw_only=True, repr=False)
class RestoredLogin:
    """The role for a schema. `url` leads to the administrator's address of the database.

    `is_new`: the role has to be created. `is_in_folder`: the folder's URL stays, which may name a pooler.
    `shared_role`: an existing role that gets all schemas. A URL does not always name it.
    """

    url: str
    is_new: bool
    is_in_folder: bool = False
    shared_role: str | None = None

    @property
    def role(self) -> str:
        """The name of the role."""
        return self.shared_role or role_of(self.url)


def role_of(url: str) -> str:
    """The role with which a URL logs in."""
    return unquote(urlsplit(url).username or "").removesuffix(project_suffix(url))


def direct_url_file(schema: str) -> str:
    """The name of the file with the URL that bypasses a pooler."""
    return f"{schema}_database_direct_url"


class LoginChooser:
    """Reuses a role of this database if its password is known, and otherwise names a new one."""

    def __init__(
        self, admin_url: str, identity: str, present: InstallationFiles, others: Sequence[InstallationFiles]
    ) -> None:
        """`present` are the files in the folder. `others` may know passwords too."""
        self._admin_url = admin_url
        self._identity = identity
        self._present = present
        self._others = others

    async def choose(
        self, connection: asyncpg.Connection, schemas: Sequence[str], *, wants_one_role: bool
    ) -> dict[str, RestoredLogin]:
        """A login for each schema: the same one if no roles can be created. This changes nothing."""
        if not wants_one_role:
            logins = await self._choose_separate(connection, schemas)
            if not any(one.is_new for one in logins.values()) or await connection.fetchval(_MAY_CREATE_ROLES):
                return logins
        return dict.fromkeys(schemas, await self._choose_shared())

    async def _choose_shared(self) -> RestoredLogin:
        """The login that the settings have for this database, or else the administrator's."""
        chosen = self._admin_url
        for files in (*self._others, self._present):
            url = _read_url(files, "database_direct_url") or _read_url(files, "database_url")
            if url and address_of(url) == address_of(self._admin_url) and await probe(url):
                chosen = url
        async with connected(chosen) as connection:
            role = await connection.fetchval("select current_user")
        return RestoredLogin(url=chosen, is_new=False, shared_role=role)

    async def _choose_separate(
        self, connection: asyncpg.Connection, schemas: Sequence[str]
    ) -> dict[str, RestoredLogin]:
        roles = {row["rolname"]: row["is_ours"] for row in await connection.fetch(_ROLES)}
        known = {schema: await self._find_known(schema, roles) for schema in schemas}
        unknown = [schema for schema, login in known.items() if login is None]
        prefixes = ("tidings" if number == 1 else f"tidings_{number}" for number in count(1))
        prefix = next(one for one in prefixes if not any(f"{one}_{schema}" in roles for schema in unknown))
        return {schema: login or self._new_login(f"{prefix}_{schema}") for schema, login in known.items()}

    async def _find_known(self, schema: str, roles: Mapping[str, bool]) -> RestoredLogin | None:
        url = _read_url(self._present, url_file(schema))
        direct = _read_url(self._present, direct_url_file(schema)) or url
        if url and direct and await self._leads_here(direct):
            own = direct if address_of(direct) == address_of(self._admin_url) else self._moved_here(direct)
            if role_of(own) not in roles:
                return RestoredLogin(url=own, is_new=True, is_in_folder=True)
            if roles[role_of(own)] and await probe(own):
                return RestoredLogin(url=own, is_new=False, is_in_folder=True)
        for files in (self._present, *self._others):
            url = _read_url(files, url_file(schema))
            if url and roles.get(role_of(url)) and await probe(self._moved_here(url)):
                return RestoredLogin(url=self._moved_here(url), is_new=False)
        return None

    async def _leads_here(self, url: str) -> bool:
        if address_of(url) == address_of(self._admin_url):
            return True
        there = await probe(url)
        return there is not None and there.identity == self._identity

    def _moved_here(self, url: str) -> str:
        return self._url_for(role_of(url), unquote(urlsplit(url).password or ""))

    def _new_login(self, role: str) -> RestoredLogin:
        return RestoredLogin(url=self._url_for(role, generate_secret(PASSWORD_LETTERS)), is_new=True)

    def _url_for(self, role: str, password: str) -> str:
        return with_login(self._admin_url, role + project_suffix(self._admin_url), password)


def _read_url(files: InstallationFiles, name: str) -> str | None:
    url = (files.setting(name) or "").strip()
    return url if is_postgres(url) and not find_login_fault(url) and role_of(url) else None
