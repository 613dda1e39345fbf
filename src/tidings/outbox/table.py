"""The table in the application's database. Its owner creates it, so a release can only add optional parts."""

import re
from typing import Final

DEFAULT_TABLE: Final = "tidings_outbox"
TABLE_PATTERN: Final = r"^([A-Za-z_][A-Za-z0-9_]{0,62}\.)?[A-Za-z_][A-Za-z0-9_]{0,49}(?!\n)$"
"""PostgreSQL cuts names after 63 characters, and the names of the indexes begin with that of the table."""

UNSENT: Final = "status in ('waiting', 'sending')"
ANSWERED: Final = "status not in ('waiting', 'sending')"

PUBLIC_API_ROLES: Final = ("anon", "authenticated")
"""Supabase runs the requests of browsers as these roles, and gives them all rights on new tables."""

_TABLE: Final = """\
create table {table} (
    request jsonb not null,  -- the body of POST /v1/notifications
    send_at timestamptz not null default now(),
    -- Add your own columns here. Leave the following ones to their defaults and to the relay.
    id uuid primary key default gen_random_uuid(),
    created_at timestamptz not null default now(),
    status text not null default 'waiting',
    reason text,
    problem jsonb,
    notification_id uuid,
    counts jsonb,
    accepted_at timestamptz,
    finished_at timestamptz,
    attempts integer not null default 0,
    check_at timestamptz
);
create index {name}_unsent on {table} (check_at, send_at) where {unsent};
create index {name}_followed on {table} (check_at) where {answered} and check_at is not null;
create index {name}_finished on {table} (finished_at) where finished_at is not null;
"""
# Each block is one line, because some migration tools end a statement at a semicolon that ends a line.
# If a tool splits at every semicolon, replace the blocks with a plain `revoke`.
_REVOKE: Final = (
    "do $$ begin revoke all on {table} from {role}; exception when undefined_object then null; end $$;\n"
)
COLUMNS: Final[dict[str, str]] = dict(re.findall(r"^    (\w+) (\w+)", _TABLE, re.MULTILINE))
"""The type of each column."""
INDEXES: Final[list[str]] = re.findall(r"on {table} (\([a-z_, ]+\))", _TABLE)
"""The keys of each index, such as `(check_at, send_at)`."""


def quoted(table: str) -> str:
    """The name of a table for SQL, with its schema if it has one. Upper and lower case are kept."""
    return ".".join(map(_quote_identifier, table.split(".")))


def table_sql(table: str = DEFAULT_TABLE, role: str | None = None) -> str:
    """The SQL that creates the table, and gives the relay's `role` its rights if there is one."""
    schema, _, name = table.rpartition(".")
    sql = _TABLE.format(table=quoted(table), name=name, unsent=UNSENT, answered=ANSWERED)
    sql += "-- In Supabase, the public API must not use this table. Elsewhere, these lines have no effect.\n"
    sql += "".join(_REVOKE.format(table=quoted(table), role=one) for one in PUBLIC_API_ROLES)
    if role and schema:
        sql += f"grant usage on schema {_quote_identifier(schema)} to {_quote_identifier(role)};\n"
    grant = f"grant select, update, delete on {quoted(table)} to"
    return sql + (f"{grant} {_quote_identifier(role)};\n" if role else f"-- {grant} <the relay's role>;\n")


def _quote_identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
