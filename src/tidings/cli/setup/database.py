"""Creates and checks the database of a home folder, on a server that may contain others."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from urllib.parse import urlsplit

import asyncpg

from tidings.cli.errors import CannotContinue
from tidings.cli.setup.jobs import MAX_POLLS, POLL_SECONDS, DatabaseSetup
from tidings.cli.setup.provision import provision
from tidings.cli.setup.roles import role_name, without_login
from tidings.kit.postgres.urls import CONNECT_ERRORS
from tidings.kit.postgres.urls import connect as open_connection

CONNECT_TIMEOUT = 60.0
"""Enough for a busy server, or one that has to wake up. A refused connection fails immediately."""

_AT_WORK = """
    select usename as role, coalesce(host(client_addr), 'its own machine') as machine, count(*)
    from pg_stat_activity
    where datname = current_database() and application_name like 'tidings-%' and usename <> all($1::text[])
    group by usename, client_addr order by count(*) desc
"""


def describe_creation(name: str) -> str:
    """The statement that creates a database in UTF8, as the end of an error message."""
    return f"{_build_create_statement(name)}; If PostgreSQL rejects the server's locale, add LOCALE 'C'."


async def create_database(connection: asyncpg.Connection, name: str) -> None:
    """Create a database in UTF8, whatever the server's default is."""
    try:
        await connection.execute(_build_create_statement(name))
    except asyncpg.InvalidParameterValueError:
        # The server's locale is for another encoding. C fits each, but knows only the letters of ASCII.
        await connection.execute(f"{_build_create_statement(name)} LOCALE 'C'")


def _build_create_statement(name: str) -> str:
    return f"CREATE DATABASE \"{name}\" TEMPLATE template0 ENCODING 'UTF8'"


async def prepare(preparation: DatabaseSetup) -> None:
    """Create the database, the roles and the schemas that are missing."""
    url = preparation.database_url
    if preparation.server_url:
        name = urlsplit(url).path.lstrip("/")
        async with connected(preparation.server_url) as server:
            if not await server.fetchval("select 1 from pg_database where datname = $1", name):
                await create_database(server, name)
    logins = {
        schema: (role_name(schema, preparation.installation), password)
        for schema, password in preparation.passwords.items()
    }
    try:
        async with connected(url) as connection:
            await _check_database_is_free(connection, url, [role for role, _ in logins.values()])
            await provision(connection, logins)
    except asyncpg.InsufficientPrivilegeError as error:
        raise CannotContinue(
            f"The user of --database {without_login(url)} cannot set up roles and schemas: {error}. "
            "Use a superuser, or an empty database that the user owns."
        ) from error


async def _check_database_is_free(connection: asyncpg.Connection, url: str, ours: list[str]) -> None:
    """Reject a database that another installation uses: each would send the other's notifications."""
    for _ in range(MAX_POLLS):
        others = await connection.fetch(_AT_WORK, ours)
        if not others:
            return
        await asyncio.sleep(POLL_SECONDS)
    raise CannotContinue(
        f"Another installation works on {without_login(url)} now, as {others[0]['role']} from "
        f"{others[0]['machine']}. This one would take the notifications of the other and send them to the "
        f"simulator. Stop the other, or name a database of its own: {describe_creation('tidings_2')}"
    )


async def connect(url: str) -> asyncpg.Connection:
    """Open a connection, which the caller has to close."""
    try:
        return await open_connection(url, timeout=CONNECT_TIMEOUT)
    except asyncpg.InvalidCatalogNameError as error:
        name = urlsplit(url).path.lstrip("/")
        raise CannotContinue(
            f"PostgreSQL at {without_login(url)} cannot be used: {error}. Correct the name, or create the "
            f"database: {describe_creation(name)}"
        ) from error
    except CONNECT_ERRORS as error:
        reason = str(error) or f"no answer within {CONNECT_TIMEOUT:.0f} s"
        raise CannotContinue(f"PostgreSQL at {without_login(url)} cannot be used: {reason}") from error


@asynccontextmanager
async def connected(url: str) -> AsyncIterator[asyncpg.Connection]:
    """A connection for as long as the block runs."""
    connection = await connect(url)
    try:
        yield connection
    finally:
        await connection.close()
