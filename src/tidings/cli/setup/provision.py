"""Creates a role and a schema for each service, so that no service can read the tables of another.

Roles belong to the whole server, so existing ones of others do not change. If a schema exists already, the
new role becomes a member of its owner's role, and acts as that role. The database can therefore still be used
if the home folder is lost.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import asyncpg

from tidings.cli.errors import CannotContinue

ADMIN_OPTION_SINCE = 160_000
"""From this version on, users who can create roles can no longer grant the roles that others have created."""

_USER = """
    select rolname as name, rolsuper as superuser, rolcreaterole as creates_roles,
        has_database_privilege(current_database(), 'create') as creates_schemas,
        current_database() as database, current_setting('server_version_num')::int as version
    from pg_roles where rolname = current_user
"""
_SCHEMA_STATES = """
    select schema, role, owner.rolname as owner, ours.oid is not null as has_role,
        coalesce(owner.rolsuper or owner.rolname = current_user, false) as is_ours_to_give,
        coalesce(pg_has_role(owner.oid, 'member with admin option'), false) as grants_owner,
        coalesce(pg_has_role(ours.oid, 'member with admin option'), true) as grants_role,
        exists (
            select from pg_db_role_setting join pg_database on pg_database.oid = setdatabase
            where datname = current_database() and setrole = ours.oid
                and 'role=' || owner.rolname = any(setconfig)
        ) as joined
    from unnest($1::text[], $2::text[]) as wanted (schema, role)
        left join pg_roles as ours on ours.rolname = role
        left join pg_namespace on nspname = schema left join pg_roles as owner on owner.oid = nspowner
"""
_GIVE = """
    select format('alter schema %I owner to %I', $1::text, $2::text) as statement
    union all
    select format('alter %s %s owner to %I', case relkind when 'S' then 'sequence' else 'table' end,
        pg_class.oid::regclass, $2::text)
    from pg_class join pg_namespace on pg_namespace.oid = relnamespace
    where nspname = $1::text and relkind in ('r', 'p', 'S', 'v') and not exists (
        select from pg_depend where objid = pg_class.oid and classid = 'pg_class'::regclass
            and refclassid = 'pg_class'::regclass and relkind = 'S' and deptype in ('a', 'i')
    )
    union all
    select format('alter function %s owner to %I', pg_proc.oid::regprocedure, $2::text)
    from pg_proc join pg_namespace on pg_namespace.oid = pronamespace where nspname = $1::text
"""


@dataclass(frozen=True, slots=True)
class _User:
    """The database user that provisions."""

    name: str
    superuser: bool
    creates_roles: bool
    creates_schemas: bool
    database: str
    version: int


@dataclass(frozen=True, slots=True)
class _SchemaState:
    """A schema, and the role that will use it. `owner` is None if the schema does not exist."""

    schema: str
    role: str
    owner: str | None
    has_role: bool
    is_ours_to_give: bool
    """The schema was restored without its roles.

    Services never act as a superuser or as the user who runs the set-up.
    """
    grants_owner: bool
    grants_role: bool
    joined: bool

    @property
    def is_settled(self) -> bool:
        return self.owner == self.role or self.joined

    @property
    def is_to_be_joined(self) -> bool:
        return self.owner is not None and not self.is_ours_to_give


async def provision(connection: asyncpg.Connection, logins: Mapping[str, tuple[str, str]]) -> None:
    """Create missing roles and schemas. `logins` contains the name and password of each schema's role.

    Raises:
        CannotContinue: the user lacks permissions; the message contains the commands that grant them.
    """
    async with connection.transaction():
        await connection.execute("select pg_advisory_xact_lock(hashtext('tidings-provision'))")
        [user] = [_User(**dict(row)) for row in await connection.fetch(_USER)]
        rows = await connection.fetch(_SCHEMA_STATES, list(logins), [role for role, _ in logins.values()])
        places = [place for row in rows if not (place := _SchemaState(**dict(row))).is_settled]
        if not user.superuser:
            lacking = list(dict.fromkeys(right for place in places for right in _lacking_rights(user, place)))
            if lacking:
                raise CannotContinue(
                    f"The user {user.name} of --database cannot set up the services' roles and schemas. "
                    "Let an administrator of the server run:\n  " + "\n  ".join(lacking)
                )
        for place in places:
            await _provision_schema(connection, user, place, logins[place.schema][1])


def _lacking_rights(user: _User, place: _SchemaState) -> Iterator[str]:
    """The commands with which an administrator grants the missing permissions."""
    me = _quote_identifier(user.name)
    if not user.creates_roles:
        yield f"ALTER ROLE {me} CREATEROLE;"
    if place.owner is None and not user.creates_schemas:
        yield f"GRANT CREATE ON DATABASE {_quote_identifier(user.database)} TO {me};"
    if user.version >= ADMIN_OPTION_SINCE:
        if place.is_to_be_joined and not place.grants_owner:
            yield f"GRANT {_quote_identifier(place.owner or '')} TO {me} WITH ADMIN OPTION;"
        if not place.grants_role:
            yield f"GRANT {_quote_identifier(place.role)} TO {me} WITH ADMIN OPTION;"


async def _provision_schema(
    connection: asyncpg.Connection, user: _User, place: _SchemaState, password: str
) -> None:
    role = _quote_identifier(place.role)
    schema = _quote_identifier(place.schema)
    if not place.has_role:
        # This statement takes no parameters. Our password only contains letters, digits, - and _.
        await connection.execute(f"create role {role} with login password '{password}'")
    if place.is_to_be_joined:
        owner = _quote_identifier(place.owner or "")
        if not user.superuser:
            await connection.execute(f"grant {owner} to {_quote_identifier(user.name)}")
        await connection.execute(f"grant {owner} to {role}")
        # New objects belong to the owner's role, so that all roles in this schema can use them.
        await connection.execute(
            f"alter role {role} in database {_quote_identifier(user.database)} set role = {owner}"
        )
        return
    if not user.superuser:  # only members of a role can give it an object
        await connection.execute(f"grant {role} to {_quote_identifier(user.name)}")
    if place.owner is None:
        await connection.execute(f"create schema {schema} authorization {role}")
        await connection.execute(f"revoke all on schema {schema} from public")
    else:
        for (statement,) in await connection.fetch(_GIVE, place.schema, place.role):
            await connection.execute(statement)


def _quote_identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
