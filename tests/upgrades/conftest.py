"""A database of the first release, and the code of each earlier release.

After a release:

In `tests/upgrades`, set `PREVIOUS` to the release's commit, and keep the former value in `RELEASES`. Add the
release's new data to `test_upgrade_after_a_stop`. In `test_effects.py` and `test_script_effects.py`, move
`CHANGED` into `RELEASED`. `test_stop.py` and `test_accepted_work.py` continue to test against 1.4. If the
data format has not changed, make `test_rolling_deploy` start from `PREVIOUS`.
"""

import asyncio
import subprocess
import sys
from contextlib import asynccontextmanager
from pathlib import Path

import asyncpg
import httpx
import msgspec
import pytest

import tidings
from simulator.running import running, settings_in
from support.ports import free_port
from support.programs import require_program
from support.rabbitmq import RabbitNode
from support.servers import PATIENCE, SERVICE_SECRET, ValkeyNode, client_of, create_database, provision
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.kit.postgres.urls import connected
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from upgrades.installation import open_installation

RELEASE = "1aa48a8"
SECOND_FORMAT = "e590bf7"
"""The last commit that stores data in the second format."""
THIRD_FORMAT = "cc78712"
FOURTH_FORMAT = "ec478a4"
FIFTH_FORMAT = "f75ddc97"
"""Release 1.0.0."""
SIXTH_FORMAT = "e903566f"
"""Release 1.1.0."""
SEVENTH_FORMAT = "8dd2b9c2b"
"""Release 1.2.0, with a later correction of its manual."""
RELEASE_1_3 = "ef7f289df"
"""Release 1.3.0, with a later correction of its manual. It also has the seventh format."""
PREVIOUS = "931a8d05e"
"""Release 1.4.0, with the commit that names it. It also has the seventh format."""
EIGHTH_FORMAT = "194d81bcc"
"""Release 2.0.0, with later corrections of its tests. It can run beside the current code."""
FORMATS = {
    1: RELEASE,
    2: SECOND_FORMAT,
    3: THIRD_FORMAT,
    4: FOURTH_FORMAT,
    5: FIFTH_FORMAT,
    6: SIXTH_FORMAT,
    7: PREVIOUS,
}
"""The last release of each earlier data format."""
BEFORE_1_2 = {RELEASE, SECOND_FORMAT, THIRD_FORMAT, FOURTH_FORMAT, FIFTH_FORMAT, SIXTH_FORMAT}
BEFORE_2_1 = {*BEFORE_1_2, SEVENTH_FORMAT, RELEASE_1_3, PREVIOUS, EIGHTH_FORMAT}
OLD_LIBRARIES = {"css_inline": BEFORE_1_2, "jsonschema_rs": BEFORE_2_1, "minijinja": BEFORE_2_1}
"""The releases that fail or give other results with today's version. scripts/setup.sh installs theirs."""
DESTINATION = {"provider": "webhook", "address": "https://hooks.example.com/of-ada"}
"""Tests store it, and send nothing there."""
RABBITMQ = pytest.param("rabbitmq", marks=[pytest.mark.rabbitmq, pytest.mark.long])
ROWS = Path(__file__).with_name("first_release") / "rows.sql"
PACKAGE = Path(tidings.__file__).parent
USERS_BASELINE = PACKAGE / "users" / "migrations" / "0005_baseline.sql"


def as_parameters(*releases, long):
    """The releases as parameters of a test. Those in `long` get that mark."""
    return [pytest.param(one, marks=pytest.mark.long) if one in long else one for one in releases]


@pytest.fixture(scope="module")
async def database(postgres_admin_url):
    """The superuser's URL of a database that the first release has created."""
    return await first_database(postgres_admin_url)


async def create_first_schemas(database):
    """Create the schemas of the first release, which would need Alembic to do that itself."""
    for script in PACKAGE.glob("*/migrations/*_baseline.sql"):
        service = script.parts[-3]
        owner = await asyncpg.connect(await provision(database, service))
        await owner.execute(f"set search_path to {service}; {script.read_text()}")
        await owner.close()


async def first_database(postgres_admin_url):
    """Create a database with the schema and the rows of the first release."""
    database = await create_database(postgres_admin_url)
    await create_first_schemas(database)
    admin = await asyncpg.connect(database)
    await admin.execute(ROWS.read_text())
    # The history of callbacks is deleted by its age, even without a retention period.
    await admin.execute("update gateway.callback_deliveries set created_at = now()")
    await admin.close()
    return database


@pytest.fixture
def valkey():
    """A Valkey server for this test alone: other tests must not see the report of an earlier release."""
    node = ValkeyNode()
    yield node
    node.stop()


@pytest.fixture
def valkey_url(valkey):
    """That server's URL, instead of the one that other tests share."""
    return valkey.url


@pytest.fixture
def release():
    """The earlier release of a test. By default, it is the previous one."""
    return PREVIOUS


@pytest.fixture
def process_of_then(tmp_path_factory, release):
    """Starts a service with the code of `release`."""
    return process_of_release(tmp_path_factory, release)


def process_of_release(tmp_path_factory, release):
    """Starts a service with an earlier release's code."""
    source = extract_release(tmp_path_factory, release) / "src"
    if release in {RELEASE, SECOND_FORMAT, THIRD_FORMAT, FOURTH_FORMAT}:
        return process_of(source, "from tidings.{}.app import main; main()")
    return process_of(source)


def extract_release(tmp_path_factory, release):
    """The folder with an earlier release's files. Tests share them, so that they compile once."""
    folder = tmp_path_factory.getbasetemp() / release
    if not folder.exists():
        command = [require_program("git"), "archive", release]
        archive = subprocess.run(command, cwd=PACKAGE.parents[1], capture_output=True, check=False)
        if archive.returncode:
            pytest.skip(f"this clone lacks the commit {release}: {archive.stderr.decode()}")
        folder.mkdir()
        subprocess.run(["tar", "--extract", "--directory", folder], input=archive.stdout, check=True)
        for library in (name for name, releases in OLD_LIBRARIES.items() if release in releases):
            installed = Path(sys.prefix, "earlier-releases", library).resolve(strict=True)
            (folder / "src" / library).symlink_to(installed)
    return folder


def process_of(source, program="from tidings.cli.run import run_service; run_service('{}')"):
    """Starts a service with the code in a folder."""

    async def start(service, environment, log):
        # Tests pass the current default of each setting, and earlier releases reject this one.
        environment.pop("TIDINGS_OPENID_ROLES", None)
        with log.open("wb") as output:
            return await asyncio.create_subprocess_exec(
                sys.executable,
                "-c",
                program.format(service),
                env={**environment, "PYTHONPATH": str(source)},
                stdout=output,
                stderr=output,
            )

    return start


@pytest.fixture
async def simulator(tmp_path):
    """The simulator, which is not upgraded."""
    async with running(settings_in(tmp_path)) as simulator:
        yield simulator


@pytest.fixture
def broker():
    return "postgres"


@pytest.fixture
def rabbit_url(broker):
    """The URL of a RabbitMQ node for this test alone; None if PostgreSQL is the `broker`."""
    if broker == "postgres":
        yield None
        return
    node = RabbitNode()
    node.start()
    yield node.url
    node.remove()


@pytest.fixture
async def installation(postgres_admin_url, rabbit_url, valkey, simulator):
    """Services on an empty database, which are not running yet."""
    database = await create_database(postgres_admin_url)
    broker_url = rabbit_url or await provision(database, "broker")
    async with open_installation(database, broker_url, valkey, simulator, is_new=True) as installation:
        yield installation


@pytest.fixture
async def users_url(postgres_admin_url):
    """The URL of the user service's database, as the first release created it."""
    return await provision(await create_database(postgres_admin_url), "users")


@pytest.fixture
async def users_connection(users_url):
    """A connection like those of the first release's processes."""
    opened = await asyncpg.connect(users_url, server_settings={"search_path": "users"})
    await opened.execute(USERS_BASELINE.read_text())
    yield opened
    await opened.close()


@pytest.fixture
def users_settings(users_url, valkey_url):
    """The settings of the user service on that database."""
    return UsersSettings(
        port=0,
        service_secret=SERVICE_SECRET,
        database_url=users_url,
        cache_url=valkey_url,
        database_seconds=PATIENCE,
    )


@pytest.fixture
def users_service(users_settings, service_token):
    """Opens the current user service on that database."""

    @asynccontextmanager
    async def opened():
        async with open_app(users_settings) as app, client_of(app, service_token("users")) as client:
            yield client

    return opened


@pytest.fixture
def earlier_users_service(users_settings, tmp_path_factory, service_token):
    """Starts the user service of an earlier release on the same database."""

    @asynccontextmanager
    async def started(release):
        if release == RELEASE:
            async with connected(users_settings.database_url) as owner:
                await owner.execute(f"set search_path to users; {USERS_BASELINE.read_text()}")
        settings = msgspec.structs.replace(users_settings, port=free_port(), environment="development")
        headers = {"Authorization": f"Bearer {service_token('users')}"}
        url = f"http://127.0.0.1:{settings.port}"
        async with (
            service_process("users", settings, process_of_release(tmp_path_factory, release)),
            httpx.AsyncClient(base_url=url, headers=headers, timeout=TIMEOUT) as client,
        ):
            yield client

    return started
