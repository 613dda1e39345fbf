"""Starting and stopping `tidings up`."""

from pathlib import Path

import asyncpg
import pytest

from support.commands import run_process, up_arguments
from support.ports import free_port, free_port_base
from support.servers import create_database, provision
from support.stack import Stack
from tidings.cli.ports import SERVICES
from tidings.cli.setup.roles import OWNERS

pytestmark = pytest.mark.journey


async def test_invalid_setting(home: Path) -> None:
    """A setting that a service cannot use is named without earlier mistakes, and everything is stopped."""
    arguments = up_arguments(home, free_port_base())
    (home / "logs").mkdir(parents=True)
    for service in SERVICES:
        (home / "logs" / f"{service}.log").write_text('{"event": "yesterday"}\nA mistake of yesterday\n')
    code, shown = await run_process(home, *arguments, env={"TIDINGS_MAX_ATTEMPTS": "none"})
    assert code == 1
    assert "TIDINGS_MAX_ATTEMPTS is malformed" in shown
    assert "yesterday" not in shown
    assert not (home / "for-scripts.json").exists()
    assert not (home / "postgres" / "postmaster.pid").exists()


async def test_unreachable_database(home: Path) -> None:
    """The error contains the database's address without its password."""
    server = f"127.0.0.1:{free_port()}"
    arguments = up_arguments(home, free_port_base(), database=f"postgresql://me:hidden@{server}/tidings")
    code, shown = await run_process(home, *arguments)
    assert code == 1
    assert f"PostgreSQL at postgresql://{server}/tidings cannot be used" in shown
    assert "hidden" not in shown


async def test_own_servers(home: Path, postgres_admin_url: str, own_valkey_url: str) -> None:
    """Two homes, one after the other, use the database and cache that are named; each has its own user."""
    # The first was made by the first release, whose roles may serve other installations on the same server.
    database = await create_database(postgres_admin_url)
    for schema in OWNERS:
        await provision(database, schema)
    before = await logins(database)
    users = set()
    for name in ("one", "two"):
        stack = await Stack.start(home / name, options={"database": database, "cache": own_valkey_url})
        try:
            assert (stack.ready["database"], stack.ready["cache"]) == (database, own_valkey_url)
            assert (await stack.wait_settled(await stack.accept()))["status"] == "sent"
            assert not (home / name / "postgres").exists()
            users.add(stack.ready["user_id"])
        finally:
            assert await stack.stop() == 0
    assert len(users) == 2
    assert before.items() <= (await logins(database)).items()


async def logins(database: str) -> dict[str, object]:
    """The rights of each role on the server, and how it logs in."""
    connection = await asyncpg.connect(database)
    try:
        return {str(row["rolname"]): tuple(row) for row in await connection.fetch("select * from pg_authid")}
    finally:
        await connection.close()
