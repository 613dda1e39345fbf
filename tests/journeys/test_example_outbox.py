"""The programs in `examples/outbox`, with a real relay."""

import asyncio
import secrets
import sys
from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path

import asyncpg
import pytest

from docs.markdown import ROOT
from support.commands import run_command, start_command
from support.npm import NODE, install, run
from support.polling import eventually
from support.ports import free_port
from support.servers import create_database
from support.stack import Stack
from tidings.kit.ids import now
from typescript.package import PACKAGE, build

pytestmark = pytest.mark.journey

EXAMPLE = ROOT / "examples" / "outbox"


@pytest.fixture(params=["sqlalchemy", pytest.param("drizzle", marks=pytest.mark.long)])
def program(request: pytest.FixtureRequest, tmp_path: Path) -> tuple[object, ...]:
    """The command that starts the example."""
    if request.param == "sqlalchemy":
        return sys.executable, EXAMPLE / "bookings.py"
    install(EXAMPLE, tmp_path)
    build()
    (tmp_path / "node_modules" / "tidings-client").symlink_to(PACKAGE)
    return NODE, "bookings.ts"


@pytest.fixture
async def database_url(stack: Stack, postgres_admin_url: str, tmp_path: Path) -> AsyncIterator[str]:
    """The application's database with its tables. A relay is reading its outbox."""
    url = await create_database(postgres_admin_url)
    code, table = await run_command("outbox", "sql")
    assert code == 0, table
    async with asyncpg.create_pool(url, min_size=1) as database:
        await database.execute(table + (EXAMPLE / "bookings.sql").read_text())
    settings = {
        "TIDINGS_OUTBOX_DATABASE_URL": url,
        "TIDINGS_OUTBOX_API_KEY": stack.ready["api_key"],
        "TIDINGS_GATEWAY_URL": stack.gateway,
        "TIDINGS_OUTBOX_PORT": str(free_port()),
    }
    relay = await start_command(tmp_path / "relay", "run", "outbox", env=settings)
    yield url
    relay.kill()
    await relay.wait()


async def test_outbox_example(
    stack: Stack, program: tuple[object, ...], database_url: str, tmp_path: Path
) -> None:
    """A booking gets its reminder, a cancelled one gets none, and that of an unknown user is listed."""

    async def bookings(*words: str) -> str:
        done = await asyncio.to_thread(run, tmp_path, *program, *words, DATABASE_URL=database_url)
        return done.stdout.strip()

    ada, bo, unknown = (secrets.token_hex(6) for _ in range(3))
    for customer in (ada, bo):
        account = {"external_id": customer, "email": f"{customer}@example.com", "confirmed": True}
        (await stack.http.post(f"{stack.gateway}/v1/users/identify", json=account)).raise_for_status()
    soon, later = ((now() + timedelta(hours=hours)).isoformat() for hours in (23, 25))
    cancelled = await bookings("book", bo, later)
    await bookings("book", ada, soon)
    rejected = await bookings("book", unknown, soon)
    async with asyncpg.create_pool(database_url, min_size=1) as database:

        async def states() -> list[str]:
            rows = await database.fetch("select status from tidings_outbox order by booking_id")
            return [row["status"].replace("delivered", "sent") for row in rows]

        async def is_reported() -> bool:
            return await states() == ["waiting", "sent", "rejected"]

        await eventually(is_reported)
        await bookings("cancel", cancelled)
        assert await states() == ["sent", "rejected"]
    assert [email["subject"] for email in await stack.inbox(f"{ada}@example.com")] == ["Your booking"]
    assert await stack.inbox(f"{bo}@example.com") == []
    assert await bookings("missed") == f"{rejected} {unknown} rejected unknown_user"
