"""Servers and credentials that every suite uses. The servers run for one session."""

import asyncio
import gc
import math
import os
import re
import subprocess
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path

import certifi
import pytest
import structlog
from hypothesis import HealthCheck, settings
from xdist.remote import Producer
from xdist.scheduler.loadfile import LoadFileScheduling
from xdist.workermanage import WorkerController

from support.collecting import SharedCompiling
from support.cpu_time import CpuTimeOfFiles
from support.expensive import ExpensiveFiles
from support.leftovers import watch_this_run
from support.needs import Needs
from support.postgres import PostgresNode
from support.seeds import Seeds
from support.servers import SERVICE_SECRET, ValkeyNode, create_database, provision
from support.serving import SERVICE_PROCESSES
from support.skips import NoSilentSkips
from support.systems import EndingSystems, system_in
from support.valkeys import Valkeys, running_valkeys
from tidings.kit.http.process import COLLECT_EVERY
from tidings.kit.security.auth import ServiceTokens

# Timing belongs in benchmarks/, so a slow machine never causes a failure.
# Few examples are enough, because each seed has others. Only the seed chooses them, also in CI.
settings.register_profile(
    "unhurried",
    max_examples=10,
    deadline=None,
    derandomize=False,
    database=None,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.register_profile("fuzz", settings.get_profile("unhurried"), max_examples=1_000)
settings.load_profile("unhurried")


SELDOM = 50
"""How many partial garbage collections precede a full one, which visits all running services."""
LONGEST_SYSTEMS = ("@real", "@console")
"""These two have the most to do. If they started last, the other processes would wait for them at the end."""
LONGEST_FILES = (
    "tests/deploy/test_image.py",
    "tests/gateway/http/test_anything_sent.py",
    "tests/inbox/browser/test_frameworks.py",
    "tests/cli/test_prove.py",
    "tests/upgrades/test_upgrade.py",
    "tests/upgrades/test_same_mail.py",
    "tests/deploy/test_server.py",
    "tests/journeys/test_mail_servers.py",
    "tests/deploy/test_dist.py",
    "tests/journeys/test_merge_kills.py",
    "tests/journeys/test_plugin_kills.py",
    "tests/stories/test_stories.py",
    "tests/serve/test_wear.py",
    "tests/serve/test_small_plan_under_load.py",
)
"""Their tests come next, for the same reason. The first ones compute while those of `@real` wait."""
FILES_PER_PROCESS = 2
"""A process needs seconds of CPU time to start, so it should get this many files."""
CRITICAL_HOURS = (0, 8)
"""The hours in UTC at which the servers reset all daily limits, and at which digests are due by default."""
BEFORE_CRITICAL_SECONDS = 45
"""No test starts this shortly before a critical hour."""

_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_WATCH = pytest.StashKey[subprocess.Popen[bytes]]()


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    """Seed all random values. The default is fixed, so that the same code gets the same values."""
    parser.addoption("--seed", type=int, default=1, help="Seed of all random values in tests. [default: 1]")
    pluginmanager.register(Seeds())


def pytest_make_parametrize_id(val: object, argname: str) -> str | None:
    """A name without a UUID: the processes that share the tests have to name them alike."""
    return argname if isinstance(val, str) and _UUID.search(val) else None


def pytest_configure(config: pytest.Config) -> None:
    """End everything that the tests started, and ignore the installation that the shell names."""
    for name in [name for name in os.environ if name.startswith("TIDINGS_")]:
        del os.environ[name]
    for plugin in (EndingSystems(), ExpensiveFiles(), Needs(), NoSilentSkips()):
        config.pluginmanager.register(plugin)
    if config.option.xmlpath:
        config.pluginmanager.register(CpuTimeOfFiles())
    if "PYTEST_XDIST_WORKER" in os.environ:
        config.pluginmanager.register(SharedCompiling())
    else:
        config.stash[_WATCH] = watch_this_run(small=config.option.markexpr != "long")
        os.environ["SSL_CERT_FILE"] = _one_authority(Path(tempfile.gettempdir()))


def _one_authority(folder: Path) -> str:
    """A file with the first of the authorities that clients believe: reading all takes each client 25 ms."""
    ending = "-----END CERTIFICATE-----\n"
    authority = folder / "authority.pem"
    authority.write_text(Path(certifi.where()).read_text("utf-8").partition(ending)[0] + ending)
    return str(authority)


def pytest_sessionstart() -> None:
    """Errors are logged without the values of variables, which would take longer than many a limit."""
    plain = structlog.dev.ConsoleRenderer(colors=False, exception_formatter=structlog.dev.plain_traceback)
    structlog.configure(processors=[*structlog.get_config()["processors"][:-1], plain])


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> object:
    """Exclude imported modules and collected tests from garbage collection, because they stay to the end.

    After that it runs as seldom as in a deployed service, which spares a tenth of the CPU.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(COLLECT_EVERY, 10, SELDOM)
        gc.enable()


def pytest_unconfigure(config: pytest.Config) -> None:
    """The run is over."""
    if _WATCH in config.stash:
        config.stash[_WATCH].communicate()


def _folder(scope: str) -> str:
    """The folder directly below `tests`, or the system."""
    return "/".join(scope.split("/")[:2])


class _BySystemOrFile(LoadFileScheduling):
    """Tests that share a system, such as `[@real]`, stay in one process, and so do all others of a file."""

    def _split_scope(self, nodeid: str) -> str:
        return system_in(nodeid) or super()._split_scope(nodeid)

    def _assign_work_unit(self, node: WorkerController) -> None:
        """Continue with the folder whose fixtures the process has already started, then with a new one.

        This saves starting them in each process. Long tests start in their order, so the longest begin early.
        """
        if self.config.option.markexpr != "long":
            self.workqueue.move_to_end(self._nearest(node), last=False)
        super()._assign_work_unit(node)

    def _nearest(self, node: WorkerController) -> str:
        own, others = set(), set()
        for process, work in self.assigned_work.items():
            (own if process is node else others).update(_folder(scope) for scope in [*work][-1:])
        # The first of equals keeps its place, so systems and long files still come first.
        return min(self.workqueue, key=lambda scope: (_folder(scope) not in own, _folder(scope) in others))


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> _BySystemOrFile:
    """How tests are shared among processes, where there are several."""
    return _BySystemOrFile(config, log)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """Tests wait for servers, so there are more processes than cores. A few files run in this process.

    `make test` gets fewer processes, because each one spends a lot of CPU time importing the test files.
    """
    paths = [Path(argument.partition("::")[0]) for argument in config.args]
    files = {file for path in paths for file in (path.rglob("test_*.py") if path.is_dir() else [path])}
    cores = len(os.sched_getaffinity(0))
    is_make_test = config.option.markexpr.endswith(" and not expensive")
    most = math.ceil(1.5 * cores) if is_make_test else 2 * cores + 1
    processes = min(math.ceil(len(files) / FILES_PER_PROCESS), most)
    return processes if processes > 1 else 0


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Slow tests run first, above all those that share a system. Small files fill the gaps."""
    items.sort(key=_order)


def _order(item: pytest.Item) -> tuple[bool, int, bool, bool, str]:
    system, file = system_in(item.nodeid), item.nodeid.partition("::")[0]
    return (
        system not in LONGEST_SYSTEMS,
        LONGEST_FILES.index(file) if file in LONGEST_FILES else len(LONGEST_FILES),
        system is None,
        item.get_closest_marker("journey") is None,
        system or "",
    )


def _until_critical_hour() -> float:
    """The seconds until a critical hour if it is near, and otherwise 0."""
    left = min((hour * 3_600 - time.time()) % 86_400 for hour in CRITICAL_HOURS)
    return left if left < BEFORE_CRITICAL_SECONDS else 0


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Function) -> None:
    """Only tests near a critical hour get the fixture that waits, because it would slow down all others."""
    if _until_critical_hour():
        item.fixturenames.append("_after_critical_hour")


@pytest.fixture
async def _after_critical_hour() -> None:
    """Waits for the critical hour, while the services in this process keep running."""
    await asyncio.sleep(_until_critical_hour())


@pytest.fixture(scope="session", autouse=True)
async def _service_processes() -> AsyncIterator[None]:
    """Starts services, and ends them with the session."""
    yield
    await SERVICE_PROCESSES.close()


@pytest.fixture(scope="session")
def postgres_admin_url() -> Iterator[str]:
    """The superuser's DSN of a PostgreSQL cluster."""
    node = PostgresNode()
    try:
        node.start()
        yield node.admin_dsn
    finally:
        node.remove()


@pytest.fixture(scope="module")
async def module_database(postgres_admin_url: str) -> str:
    """The superuser's DSN of a database that this test module has to itself."""
    return await create_database(postgres_admin_url)


@pytest.fixture(scope="module")
def service_database(module_database: str) -> Callable[[str], Awaitable[str]]:
    """Creates a role and its schema for a service, by name, and returns the role's URL."""

    async def provide(service: str) -> str:
        return await provision(module_database, service)

    return provide


@pytest.fixture(scope="session")
def valkey_url() -> Iterator[str]:
    """A Valkey server's URL. A test that stops its server runs a `ValkeyNode` of its own."""
    node = ValkeyNode(hz="1")
    yield node.url
    node.stop()


@pytest.fixture
def own_valkey_url() -> Iterator[str]:
    """The URL of a Valkey for one test, whose installation would otherwise keep the shared one for itself."""
    node = ValkeyNode()
    yield node.url
    node.stop()


@pytest.fixture(scope="session")
async def cluster() -> AsyncIterator[Valkeys]:
    """A Valkey cluster. A test that kills its nodes runs its own, with `running_valkeys`."""
    async with running_valkeys("cluster") as servers:
        yield servers


@pytest.fixture(scope="session", params=["single", "cluster"])
def any_valkey_url(request: pytest.FixtureRequest, valkey_url: str, cluster: Valkeys) -> str:
    """The URL of a single server, and then that of a cluster."""
    return cluster.url if request.param == "cluster" else valkey_url


@pytest.fixture(scope="session")
def service_token() -> Callable[..., str]:
    """Signs a token for calls to a service, with some scopes or with all."""

    def sign(audience: str, *scopes: str) -> str:
        return ServiceTokens("tests", SERVICE_SECRET).sign(audience, scopes or ("*",))

    return sign
