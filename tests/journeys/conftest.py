"""The running systems that journeys share.

Each has a name that begins with `@` and is part of its tests' ids, so that these run in one process:

- `@hosted` is `tidings serve` behind nginx. A test with the mark `smoke` gets `@served`, without the proxy.
- `@embedded` is `tidings up`, for tests with the mark `up`.
- `@real` is `tidings up` with RabbitMQ, and `@email` has every email provider.
"""

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from journeys.service_secrets import ServiceSecrets
from support.collector import Collector, collecting_spans
from support.commands import folder_for_homes
from support.email_world import EmailWorld, email_world
from support.hosted import hosted_stack, served_stack
from support.ports import free_port, free_port_base
from support.postgres import PostgresNode
from support.rabbitmq import RabbitNode
from support.servers import ValkeyNode, create_database
from support.stack import QUICK_RETRIES, Stack, default_stack

# All other priorities use a single provider, so that its failures affect the notification.
EMAIL_PROVIDERS = """
[lanes]
normal = ["relay"]
critical = ["api", "relay"]
[providers.api]
kind = "sendgrid"
url = "http://127.0.0.1:{http}/sendgrid"
api_key = "simulator-key"
[providers.relay]
kind = "smtp"
host = "127.0.0.1"
port = {smtp}
tls = "none"
"""
PUSH_PROVIDERS = """
[lanes]
normal = ["firebase", "expo"]
critical = ["unreachable", "firebase", "expo"]
[providers.firebase]
kind = "fcm"
credentials_file = "{home}/fcm-service-account.json"
url = "http://127.0.0.1:{http}/fcm"
seconds = 15.0
[providers.unreachable]
kind = "fcm"
credentials_file = "{home}/fcm-service-account.json"
url = "http://127.0.0.1:{nothing}/fcm"
[providers.expo]
kind = "expo"
url = "http://127.0.0.1:{http}/expo"
"""
_FIXTURES = {
    "@hosted": "shared_hosted_stack",
    "@served": "shared_served_stack",
    "@embedded": "shared_embedded_stack",
    "@real": "shared_real_world",
}
_REAL = pytest.param("@real", marks=pytest.mark.rabbitmq)


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Choose the system of `stack` by the test's marks. `world` also runs on RabbitMQ."""
    marks = {mark.name for mark in metafunc.definition.iter_markers()}
    system = "@embedded" if "up" in marks else "@served" if "smoke" in marks else "@hosted"
    if "shared_stack" in metafunc.fixturenames:
        metafunc.parametrize("shared_stack", [system], indirect=True)
    if "with_each_broker" in metafunc.fixturenames:
        metafunc.parametrize("with_each_broker", [system, _REAL], indirect=True)


@pytest.fixture(scope="session")
async def shared_hosted_stack() -> AsyncIterator[Stack]:
    """The recommended installation."""
    async with hosted_stack() as stack:
        yield stack


@pytest.fixture(scope="session")
async def shared_served_stack() -> AsyncIterator[Stack]:
    """The recommended installation without its proxy."""
    async with served_stack() as stack:
        yield stack


@pytest.fixture(scope="session")
async def shared_embedded_stack() -> AsyncIterator[Stack]:
    """The default start of `tidings up`, with the database as broker and short retry delays."""
    async with default_stack() as stack:
        yield stack


@pytest.fixture
def shared_stack(request: pytest.FixtureRequest) -> Stack:
    """A system with the database as broker."""
    return request.getfixturevalue(_FIXTURES[request.param])


@pytest.fixture
async def stack(shared_stack: Stack) -> Stack:
    """The shared stack with an empty simulator without faults."""
    await shared_stack.clear()
    return shared_stack


@pytest.fixture(scope="session")
def rabbit() -> Iterator[RabbitNode]:
    """A RabbitMQ node for `real_world`."""
    node = RabbitNode()
    try:
        node.start()
        yield node
    finally:
        node.remove()


@pytest.fixture(scope="session")
def postgres_node() -> Iterator[PostgresNode]:
    """A PostgreSQL server for `real_world`."""
    node = PostgresNode()
    try:
        node.start()
        yield node
    finally:
        node.remove()


@pytest.fixture(scope="session")
def cache() -> Iterator[ValkeyNode]:
    """A Valkey server for `real_world`."""
    node = ValkeyNode(hz="1")
    yield node
    node.stop()


@pytest.fixture(scope="session")
async def real_database(postgres_node: PostgresNode) -> str:
    """The superuser's DSN of the database of `real_world`."""
    return await create_database(postgres_node.admin_dsn)


@pytest.fixture(scope="session")
def service_secrets() -> Iterator[ServiceSecrets]:
    """The files with the service secrets of `real_world`."""
    with folder_for_homes() as folder:
        yield ServiceSecrets(folder)


@pytest.fixture(scope="session")
def collector() -> Iterator[Collector]:
    """Collects the spans of `real_world`."""
    with collecting_spans() as collector:
        yield collector


@pytest.fixture(scope="session")
async def shared_real_world(
    rabbit: RabbitNode,
    real_database: str,
    cache: ValkeyNode,
    service_secrets: ServiceSecrets,
    collector: Collector,
) -> AsyncIterator[Stack]:
    """`tidings up` on existing RabbitMQ, PostgreSQL and Valkey servers, with more providers.

    Its services record spans for requests with a `traceparent`.
    """
    base = free_port_base()
    with folder_for_homes() as folder:
        home = folder / "home"
        ports = {"http": base + 25, "smtp": base + 26, "nothing": free_port()}
        stack = await Stack.start(
            home,
            port_base=base,
            env={
                **QUICK_RETRIES,
                **service_secrets.environment,
                "TIDINGS_GATEWAY_LIMIT_RECIPIENT_PER_HOUR": "0",  # one user gets most of the notifications
                "OTEL_EXPORTER_OTLP_ENDPOINT": collector.url,
                "OTEL_BSP_SCHEDULE_DELAY": "500",
                "OTEL_TRACES_SAMPLER": "parentbased_always_off",
                "TIDINGS_EMAIL_PROVIDERS_FILE": _file(folder / "email.toml", EMAIL_PROVIDERS.format(**ports)),
                "TIDINGS_PUSH_PROVIDERS_FILE": _file(
                    folder / "push.toml", PUSH_PROVIDERS.format(home=home, **ports)
                ),
            },
            options={"broker": rabbit.url, "database": real_database, "cache": cache.url},
        )
        yield stack
        code = await stack.stop()
        assert code == 0, stack.output


def _file(path: Path, text: str) -> str:
    path.write_text(text)
    return str(path)


@pytest.fixture(params=[_REAL])
async def real_world(shared_real_world: Stack) -> Stack:
    """The stack on real servers with an empty simulator without faults."""
    await shared_real_world.clear()
    return shared_real_world


@pytest.fixture
def with_each_broker(request: pytest.FixtureRequest) -> Stack:
    """A system with each broker in turn, because both must behave in the same way."""
    return request.getfixturevalue(_FIXTURES[request.param])


@pytest.fixture
async def world(with_each_broker: Stack) -> Stack:
    """One of the two systems, with an empty simulator without faults."""
    await with_each_broker.clear()
    return with_each_broker


@pytest.fixture(scope="session", params=["@email"])
async def shared_email_world() -> AsyncIterator[EmailWorld]:
    """A system that can send emails through any provider, on embedded servers."""
    async with email_world() as world:
        yield world


@pytest.fixture
async def email_world_reset(shared_email_world: EmailWorld) -> AsyncIterator[None]:
    """Resets that system after the test."""
    yield
    await shared_email_world.reset()


@pytest.fixture(autouse=True)
def _leave_no_paused_provider(request: pytest.FixtureRequest) -> None:
    """Every test of `@email` ends with a reset, so that none depends on the tests before it."""
    if "shared_email_world" in request.fixturenames:
        request.getfixturevalue("email_world_reset")
