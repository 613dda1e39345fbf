"""`tidings migrate`, and services that do not migrate themselves."""

import asyncio
import re
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from support.commands import run_command, run_process
from support.polling import eventually
from support.servers import PATIENCE, create_database, open_schema, provision
from tidings.kit.postgres.database import open_database

pytestmark = pytest.mark.expensive


@pytest.fixture
async def environ(postgres_admin_url: str) -> dict[str, str]:
    """The variables of three services with empty schemas, and with a provider's parameters in the URLs."""
    database = await create_database(postgres_admin_url)
    services = ("gateway", "users", "templates")
    more = "&sslmode=require&channel_binding=require&connect_timeout=10"
    return {f"TIDINGS_{one.upper()}_DATABASE_URL": await provision(database, one) + more for one in services}


async def test_migrating_the_schemas(environ: dict[str, str], home: Path) -> None:
    """`--check` names missing migrations, with exit code 1, and migrating twice is harmless."""
    code, shown = await run_process(home, "migrate", "--check", env=environ)
    assert (code, shown.count("missing")) == (1, 3)
    assert "users: missing 0005_baseline" in shown
    for _ in range(2):
        code, shown = await run_process(home, "migrate", env=environ)
        assert (code, shown.count("up to date")) == (0, 3), shown
    assert "migrated" not in shown
    assert (await run_process(home, "migrate", "--check", env=environ))[0] == 0


async def test_check_names_missing_indexes(environ: dict[str, str], home: Path) -> None:
    """A schema with all migrations is not up to date while it lacks an index."""
    url = environ["TIDINGS_USERS_DATABASE_URL"]
    async with open_schema(url, "users") as database:
        await database.execute("drop index audit_log_by_correlation")
    code, shown = await run_process(home, "migrate", "users", "--check", env=environ)
    assert (code, shown.strip()) == (1, "users: missing index audit_log_by_correlation")


async def test_missing_database_url() -> None:
    """Without SERVICE, the URLs of all services are needed."""
    code, shown = await run_command("migrate", env={"TIDINGS_USERS_DATABASE_URL": "postgresql://db/tidings"})
    assert code == 2
    assert "TIDINGS_GATEWAY_DATABASE_URL is not set" in shown


@pytest.mark.parametrize(
    ("parameter", "named"), [("requirepeer=me", "requirepeer"), ("colour=red", "colour")]
)
async def test_unsupported_database_parameter_is_named(
    environ: dict[str, str], home: Path, parameter: str, named: str
) -> None:
    """A parameter of the URL that cannot be used is named in a sentence, with the setting."""
    url = f"{environ['TIDINGS_USERS_DATABASE_URL']}&{parameter}"
    code, shown = await run_process(home, "migrate", "users", env={"TIDINGS_USERS_DATABASE_URL": url})
    assert code == 2
    assert re.search(rf"TIDINGS_USERS_DATABASE_URL .*{named}", shown)
    assert "Traceback" not in shown


async def test_service_waits_for_the_migration(environ: dict[str, str], home: Path) -> None:
    """With `TIDINGS_MIGRATE=false`, it says what it waits for, and continues after the migration."""
    url = environ["TIDINGS_USERS_DATABASE_URL"]
    opening = open_database(
        url, schema="users", package="tidings.users", min_timeout=PATIENCE, migrating=False
    )
    with capture_logs() as lines:
        task = asyncio.create_task(opening.__aenter__())
        await eventually(lambda: "waiting_for_migrations" in {line["event"] for line in lines})
        assert not task.done()
        only = {"TIDINGS_USERS_DATABASE_URL": url}  # only the URLs of the given services are needed
        assert (await run_process(home, "migrate", "users", env=only))[0] == 0
        database = await task
    await database.ping()
    await opening.__aexit__(None, None, None)
