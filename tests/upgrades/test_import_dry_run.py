"""Today's `tidings users import --dry-run` with the servers of release 1.0."""

from contextlib import asynccontextmanager
from functools import partial

import httpx
import pytest

from gateway.conftest import API_KEY
from support.commands import run_command
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET, create_database, provision
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.gateway.settings import GatewaySettings
from tidings.users.settings import UsersSettings
from upgrades.conftest import FIFTH_FORMAT

ADDRESS = "ada@example.com"


@pytest.fixture
def release():
    return FIFTH_FORMAT


@pytest.fixture
async def database(postgres_admin_url):
    """The superuser's URL of an empty database."""
    return await create_database(postgres_admin_url)


@pytest.fixture
async def users(database, valkey_url):
    """The settings of a user service."""
    return UsersSettings(
        port=free_port(),
        environment="development",
        service_secret=SERVICE_SECRET,
        database_url=await provision(database, "users"),
        cache_url=valkey_url,
        database_seconds=PATIENCE,
    )


@pytest.fixture
async def settings(database, users):
    """The settings of a gateway beside that user service."""
    return GatewaySettings(
        port=free_port(),
        environment="development",
        service_secret=SERVICE_SECRET,
        database_url=await provision(database, "gateway"),
        broker_url=await provision(database, "broker"),
        cache_url=users.cache_url,
        users_url=f"http://127.0.0.1:{users.port}",
        templates_url=f"http://127.0.0.1:{free_port()}",
        bootstrap_api_key=API_KEY,
        database_seconds=PATIENCE,
        look_up_seconds=PATIENCE,
    )


@asynccontextmanager
async def running_gateway(settings, start):
    """A client of a gateway process."""
    url, headers = f"http://127.0.0.1:{settings.port}", {"Authorization": f"Bearer {API_KEY}"}
    async with (
        service_process("gateway", settings, start),
        httpx.AsyncClient(base_url=url, headers=headers, timeout=TIMEOUT) as client,
    ):
        yield client


async def test_dry_run_of_an_import_with_release_1_0(settings, users, process_of_then, tmp_path):
    """Today's command tries a file of users there, but never reads unsubscribes as users."""
    file = tmp_path / "users.csv"
    file.write_text(f"email\n{ADDRESS}\n")
    async with (
        service_process("users", users, process_of_then),
        running_gateway(settings, process_of_then) as gateway,
    ):
        env = {"TIDINGS_URL": str(gateway.base_url), "TIDINGS_API_KEY": API_KEY}
        dry_run = partial(run_command, "users", "import", str(file), "--dry-run", env=env)
        code, shown = await dry_run()
        assert (code, "1 added" in shown) == (0, True), shown
        code, shown = await dry_run("--means", "unsubscribes")
        assert (code != 0, "'means'" in shown) == (True, True), shown
