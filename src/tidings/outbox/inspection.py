"""SQL that compares the application's table with the one that the relay needs."""

from dataclasses import dataclass
from typing import Final

from tidings.outbox.database import ApplicationDatabase
from tidings.outbox.table import COLUMNS, INDEXES, PUBLIC_API_ROLES, UNSENT, quoted

_EQUIVALENT: Final = {"varchar": "text", "int4": "integer", "int8": "integer"}

# Row-level security hides rows without an error, so only a plain `true` is known to hide none.
_CATALOGUE: Final = """
select array(
    select name from unnest(array['select', 'update', 'delete']) as name
    where not has_table_privilege($1::text, name)
) as rights, row_security_active($1::text) and exists (
    select from unnest(array['r', 'w', 'd']) as command where (
        select bool_or(polpermissive and is_plain and polqual is not null)
            and bool_and(polpermissive or is_plain)
        from pg_policy, lateral (select coalesce(pg_get_expr(polqual, polrelid), 'true') = 'true'
            and coalesce(pg_get_expr(polwithcheck, polrelid), 'true') = 'true' as is_plain) as plain
        where polrelid = $1::text::regclass and polcmd::text in ('*', command) and exists (
            select from unnest(polroles) as role
            where case when role = 0 then true else pg_has_role(role, 'usage') end
        )
    ) is not true
) as may_hide_rows, array(
    select array[attname::text, (select typname::text from pg_type where oid = atttypid)]
    from pg_attribute where attrelid = $1::text::regclass and not attisdropped
) as columns, array(
    select pg_get_indexdef(indexrelid) from pg_index where indrelid = $1::text::regclass and indisvalid
) as indexes
"""
_INSERTING: Final = """
select rolname::text from pg_roles, pg_class
where pg_class.oid = $1::text::regclass and not rolsuper and rolname !~ '^pg_'
    and has_any_column_privilege(pg_roles.oid, pg_class.oid, 'insert')
order by rolname
"""
# A policy with a condition is the owner's choice. So is a right of `authenticated` outside `public`: that
# schema is usually not exposed, and the application's triggers run as this role.
_EXPOSED: Final = """
select distinct rolname::text
from pg_roles, pg_class, (values ('select', 'r'), ('insert', 'a'), ('update', 'w')) as use (name, command)
where pg_class.oid = $1::text::regclass and rolname = any($2::text[])
    and (rolname = 'anon' or relnamespace::regnamespace::text = 'public')
    and has_schema_privilege(pg_roles.oid, relnamespace, 'usage')
    and has_any_column_privilege(pg_roles.oid, pg_class.oid, name)
    and (not relrowsecurity or (
        select bool_or(polpermissive and is_plain) and bool_and(polpermissive or is_plain)
        from pg_policy, lateral (select coalesce(pg_get_expr(polqual, polrelid), 'true') = 'true'
            and coalesce(pg_get_expr(polwithcheck, polrelid), 'true') = 'true' as is_plain) as plain
        where polrelid = pg_class.oid and polcmd::text in ('*', command) and exists (
            select from unnest(polroles) as role
            where case when role = 0 then true else pg_has_role(pg_roles.oid, role, 'usage') end
        )
    ))
order by 1
"""
# There is no index on `created_at`, so this reads the rows that are due next and those that finished last.
_AHEAD: Final = f"""
select exists (select from (
    (select created_at, now() as seen_at from {{table}}
    where {UNSENT} and check_at is null and send_at > now() order by check_at, send_at limit 20)
    union all
    (select created_at, accepted_at from {{table}} where finished_at > now() - interval '1 hour'
    order by finished_at desc limit 20)
) as sample where created_at > seen_at + interval '5 minutes')
"""  # noqa: S608 - constants
# This runs regularly, so it also reads a sample, and leaves out large requests.
_INCOMPLETE: Final = f"""
select count(*) filter (where request ->> 'content' is not null and request ->> 'category' is null),
    count(*) filter (where request ->> 'topic' is not null and request ->> 'to' is null
        and request ->> 'user_id' is null)
from (
    (select status, request from {{table}}
    where {UNSENT} and check_at is null order by check_at, send_at limit 1000)
    union all
    (select status, request from {{table}} where finished_at > now() - interval '1 day'
    order by finished_at desc limit 1000)
) as sample where status in ('waiting', 'rejected') and pg_column_size(request) < 65536
"""  # noqa: S608 - constants


@dataclass(frozen=True, slots=True)
class TableDefects:
    """The rights, the columns with their types, and the indexes that are missing."""

    rights: list[str]
    may_hide_rows: bool
    columns: list[str]
    indexes: list[str]


class TableInspection:
    """Every method can raise `TableUnusable`."""

    def __init__(self, database: ApplicationDatabase, table: str) -> None:
        self._database = database
        self._table = quoted(table)

    async def flaws(self) -> TableDefects:
        rows = await self._database.read_catalogue(_CATALOGUE, self._table)
        [(rights, may_hide_rows, columns, indexes)] = rows
        types = {name: _EQUIVALENT.get(kind, kind) for name, kind in columns}
        return TableDefects(
            rights,
            may_hide_rows,
            [f"`{name} {kind}`" for name, kind in COLUMNS.items() if types.get(name) != kind],
            [keys for keys in INDEXES if not any(f"btree {keys}" in one for one in indexes)],
        )

    async def inserting_roles(self) -> list[str]:
        """The roles with the right to insert, except superusers and PostgreSQL's own."""
        return [name for (name,) in await self._database.read_catalogue(_INSERTING, self._table)]

    async def exposed_roles(self) -> list[str]:
        """The roles of a public API that can read, insert or change any row."""
        rows = await self._database.read_catalogue(_EXPOSED, self._table, PUBLIC_API_ROLES)
        return [name for (name,) in rows]

    async def count_incomplete_rows(self) -> tuple[int, int]:
        """How many rows of a sample have `content` without `category`, and a `topic` without `to`."""
        [(no_category, no_recipient)] = await self._database.fetch(_INCOMPLETE.format(table=self._table))
        return no_category, no_recipient

    async def has_rows_from_the_future(self) -> bool:
        [(found,)] = await self._database.fetch(_AHEAD.format(table=self._table))
        return bool(found)
