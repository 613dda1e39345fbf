"""Bundles of notifications are off until no earlier release can get them."""

from pathlib import Path

import asyncpg

import tidings
from support.servers import create_database, provision
from tidings.gateway.notifications.dispatch.store import are_bundled
from tidings.kit.database import open_database


async def test_default_depends_on_release_that_created_database(postgres_admin_url, database):
    """By default, notifications are bundled only if this release created the database."""
    new = await provision(await create_database(postgres_admin_url), "gateway")
    assert await _choices(new) == [True, True, False]
    assert await _choices(await provision(database, "gateway")) == [False, True, False]


async def test_default_in_database_of_previous_release(postgres_admin_url):
    """They are also not bundled if the database comes from the previous release."""
    url = await provision(await create_database(postgres_admin_url), "gateway")
    connection = await asyncpg.connect(url, server_settings={"search_path": "gateway"})
    await connection.execute(
        "create table migrations (number text primary key, run_at timestamptz default now())"
    )
    for script in sorted((Path(tidings.__file__).parent / "gateway" / "migrations").glob("[0-9]*.sql")):
        if script.name < "0034":
            await connection.execute(script.read_text())
            await connection.execute("insert into migrations values ($1)", script.name.partition("_")[0])
    await connection.close()
    assert await _choices(url) == [False, True, False]


async def _choices(url):
    """Without the setting, and with each of its values."""
    async with open_database(url, schema="gateway", package="tidings.gateway") as opened:
        return [await are_bundled(chosen, opened) for chosen in (None, True, False)]
