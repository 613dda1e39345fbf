"""The roles and schemas that `tidings up` creates on an existing server."""

import secrets
from urllib.parse import urlsplit

import asyncpg
import pytest

from support.servers import create_database
from tidings.cli.errors import CannotContinue
from tidings.cli.setup.database import prepare
from tidings.cli.setup.jobs import DatabaseSetup
from tidings.cli.setup.roles import OWNERS, role_name

TABLES = """
    create schema {0};
    create table {0}.made (id serial primary key, number int generated always as identity);
    create table {0}.weeks (at timestamptz) partition by range (at);
    create table {0}.rest partition of {0}.weeks default;
    create function {0}.one(int) returns int language sql as 'select 1';
"""
CHANGES = """
    alter table made add column {0} text;
    alter table weeks add column {0} text;
    create or replace function one(int) returns int language sql as 'select 2';
    create table {0} (id int)
"""


@pytest.fixture
async def database(postgres_admin_url):
    return await create_database(postgres_admin_url)


@pytest.fixture
async def user(database):
    """The DSN of a user who may log in and nothing else."""
    name = f"user_{secrets.token_hex(4)}"
    await run(database, f"create role {name} login")
    return login(database, name)


def login(database, role):
    return urlsplit(database)._replace(netloc=f"{role}@").geturl()


async def run(url, statements, schema="public"):
    connection = await asyncpg.connect(url, server_settings={"search_path": schema})
    try:
        await connection.execute(statements)
    finally:
        await connection.close()


async def set_up(url, installation=None):
    """Prepare the database as `up` does for this installation; returns its name."""
    installation = installation or secrets.token_hex(4)
    passwords = dict.fromkeys(OWNERS, "secret")
    setup = DatabaseSetup(database_url=url, server_url=None, installation=installation, passwords=passwords)
    await prepare(setup)
    return installation


async def works_in(database, installation):
    """Whether the services' roles can do what a migration does, whoever made what is there."""
    for schema in OWNERS:
        url = login(database, role_name(schema, installation))
        await run(url, CHANGES.format(f"added_{installation}"), schema)


@pytest.mark.parametrize("restored", [True, False])
async def test_installations_one_after_another(database, restored):
    """Each can change the objects of the others, and those of a dump that was restored without roles."""
    homes = []
    if not restored:
        homes.append(await set_up(database))
        for schema in OWNERS:
            tables = TABLES.format(schema).replace(f"create schema {schema};", "")
            await run(login(database, role_name(schema, homes[0])), tables, schema)
    else:
        await run(database, "".join(map(TABLES.format, OWNERS)))
    homes += [await set_up(database), await set_up(database)]
    for home in (*homes, *homes):
        assert await set_up(database, home) == home
    for home in homes:
        await works_in(database, home)


async def test_a_user_without_rights(database, user):
    """The commands that are shown let a user do it who could not."""
    with pytest.raises(CannotContinue, match="Let an administrator of the server run") as refusal:
        await set_up(user)
    await run(database, str(refusal.value).partition("\n")[2])
    await set_up(user)
    await set_up(user)


async def test_roles_of_another_user(database, user):
    """The shown commands also work for a database that another user has set up."""
    await set_up(database)
    with pytest.raises(CannotContinue, match="Let an administrator of the server run") as refusal:
        await set_up(user)
    connection = await asyncpg.connect(database)
    version = connection.get_server_version().major
    await connection.close()
    # In PostgreSQL 15, CREATEROLE is enough to grant any role.
    assert ("ADMIN OPTION" in str(refusal.value)) == (version >= 16)
    await run(database, str(refusal.value).partition("\n")[2])
    await set_up(user)


async def test_a_database_in_use(database):
    """Two installations at once would send each other's notifications: the second is refused."""
    first = await set_up(database)
    at_work = await asyncpg.connect(
        login(database, role_name("gateway", first)), server_settings={"application_name": "tidings-gateway"}
    )
    try:
        assert await set_up(database, first) == first
        with pytest.raises(CannotContinue, match=f"Another installation .* as tidings_gateway_{first}"):
            await set_up(database)
    finally:
        await at_work.close()
