"""Finds the statements that wait for a lock in PostgreSQL.

A test names the statement that it expects, because a job or another request may wait for the same lock.
"""

import asyncpg

from support.polling import eventually

_WAITING = """
select pid from pg_stat_activity
where datname = current_database() and wait_event_type = 'Lock' and strpos(query, $1) > 0
"""


async def waiting_sessions(connection: asyncpg.Connection, statement: str) -> list[int]:
    """The process ids of this database's sessions that wait in a statement which contains this text."""
    # Within a transaction, PostgreSQL would otherwise repeat its first result.
    await connection.execute("select pg_stat_clear_snapshot()")
    return [row["pid"] for row in await connection.fetch(_WAITING, statement)]


async def until_waiting(connection: asyncpg.Connection, statement: str, *, sessions: int = 1) -> None:
    """Return when at least so many sessions wait in this statement."""

    async def are_waiting() -> bool:
        return len(await waiting_sessions(connection, statement)) >= sessions

    await eventually(are_waiting)


async def end_waiting(connection: asyncpg.Connection, statement: str) -> bool:
    """End the sessions that wait in this statement. Returns whether there were any."""
    sessions = await waiting_sessions(connection, statement)
    await connection.execute("select pg_terminate_backend(pid) from unnest($1::int[]) pid", sessions)
    return bool(sessions)
