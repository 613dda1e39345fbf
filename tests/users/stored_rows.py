"""Finds out which rows of the user service a step has changed."""

from uuid import UUID

TABLES = "select tablename from pg_tables where schemaname = 'users' and tablename <> 'audit_log'"


async def read_rows(connection):
    """Each row as text, after the name of its table. The audit log is left out."""
    queries = [f"select '{name} ' || t::text from {name} t" for (name,) in await connection.fetch(TABLES)]  # noqa: S608 - our own tables
    return {text for (text,) in await connection.fetch(" union all ".join(queries))}


def rows_with(rows, *ids):
    """The rows that contain one of these ids, also as the subject of an opt-out."""
    forms = [form for one in ids for form in (str(one), UUID(str(one)).hex)]
    return {row for row in rows if any(form in row for form in forms)}


async def changed_since(connection, before, ids):
    """The names in `ids` whose id is in a row that was added, changed or deleted."""
    changed = before ^ await read_rows(connection)
    return {name for name, one in ids.items() if rows_with(changed, one)}
