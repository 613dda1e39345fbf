"""Every kind of connection trusts a CA from a bare `openssl req -x509`, and still verifies the server."""

import asyncio
import os
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from pathlib import Path
from urllib.parse import urlsplit

import aiohttp
import pytest
from aiosmtpd.handlers import Sink
from aiosmtpd.smtp import SMTP
from redis.exceptions import RedisError

from support.answering import answering, http
from support.collector import collecting_spans
from support.pgbouncer import pgbouncer
from support.polling import eventually
from support.ports import free_port
from support.private_ca import Attempt, PrivateCa, each_attempt
from support.programs import require_program
from support.rabbitmq import RabbitNode
from support.relay import relay_to
from support.servers import PATIENCE
from support.smtp_provider import Sending, config_at, provider_of
from support.timeouts import TIMEOUT
from tidings.cli.repeating import open_repeating_session
from tidings.client.http import open_session
from tidings.delivery.outcome import Refused
from tidings.kit.broker import open_broker_marks
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.postgres.urls import connected, is_verified
from tidings.kit.redis.cache import open_redis
from tidings.kit.security.outbound import NotConnected, open_outbound

pytestmark = each_attempt

# In a process of its own, because the SDK's thread repeats a failed export.
TRACING = """
import os
from tidings.kit.telemetry.tracing.export import open_tracing
from tidings.kit.telemetry.tracing.spans import span
with open_tracing("example", os.environ):
    with span("work"):
        pass
    input()
"""


@pytest.fixture(scope="module")
def ca(tmp_path_factory: pytest.TempPathFactory) -> PrivateCa:
    return PrivateCa(tmp_path_factory.mktemp("ca"))


@pytest.fixture
def ca_file(ca: PrivateCa, attempt: Attempt) -> str:
    return str(ca.folder / attempt.ca_file)


@pytest.fixture(params=["named", "SSL_CERT_FILE"])
def named(request: pytest.FixtureRequest, ca_file: str, monkeypatch: pytest.MonkeyPatch) -> str | None:
    """The file that the connection's own settings name; None if the variable names it instead."""
    if request.param == "named":
        return ca_file
    monkeypatch.setenv("SSL_CERT_FILE", ca_file)
    return None


def expecting(attempt: Attempt, error: type[Exception]) -> AbstractContextManager[object]:
    return pytest.raises(error, match=attempt.rejection) if attempt.rejection else nullcontext()


@pytest.fixture(scope="module")
async def redis_port(ca: PrivateCa) -> AsyncIterator[int]:
    """Debian's Redis, because the Valkey of the wheel has no TLS."""
    port = free_port()
    log = ca.folder / "redis.log"
    options = ["--port", "0", "--bind", "127.0.0.1", "--save", "", "--logfile", log, "--tls-port", str(port)]
    tls = ["--tls-cert-file", ca.certificate, "--tls-key-file", ca.certificate, "--tls-auth-clients", "no"]
    server = await asyncio.create_subprocess_exec(
        require_program("redis-server"), *options, *tls, cwd=ca.folder, stdout=subprocess.DEVNULL
    )
    try:
        await eventually(lambda: log.exists() and "Ready to accept" in log.read_text())
        yield port
    finally:
        server.kill()
        await server.wait()


async def test_redis(redis_port: int, attempt: Attempt, named: str | None) -> None:
    """Redis responds only with the right CA and host name."""
    url = f"rediss://{attempt.host}:{redis_port}" + (f"?ssl_ca_certs={named}" if named else "")
    async with open_redis(url, seconds=PATIENCE) as redis:
        with expecting(attempt, RedisError):
            assert await redis.ping()


@pytest.fixture(scope="module")
def postgres_port(ca: PrivateCa, postgres_admin_url: str) -> Iterator[int]:
    """PgBouncer, because the PostgreSQL of the wheel has no TLS."""
    with pgbouncer(postgres_admin_url, ["postgres"], certificate=ca.certificate) as port:
        yield port


async def test_postgresql(postgres_port: int, attempt: Attempt, named: str | None) -> None:
    """PostgreSQL responds only with the right CA and host name."""
    query = f"sslmode=verify-full&sslrootcert={named or 'system'}"
    with expecting(attempt, OSError):
        async with connected(
            f"postgresql://postgres@{attempt.host}:{postgres_port}/postgres?{query}"
        ) as database:
            assert is_verified(database)


@pytest.fixture(scope="module")
def rabbit(ca: PrivateCa) -> Iterator[RabbitNode]:
    node = RabbitNode(certificate=ca.certificate)
    try:
        node.start()
        yield node
    finally:
        node.remove()


@pytest.mark.rabbitmq
async def test_rabbitmq(rabbit: RabbitNode, attempt: Attempt, named: str | None) -> None:
    """RabbitMQ accepts a login only with the right CA and host name."""
    url = f"amqps://guest:guest@{attempt.host}:{rabbit.tls_port}/" + (f"?cafile={named}" if named else "")
    with expecting(attempt, BrokerUnavailable):
        async with open_broker_marks(url):
            pass


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
async def test_smtp(ca: PrivateCa, attempt: Attempt, named: str | None, tls: str) -> None:
    """A mail server gets an email only with the right CA and host name."""
    starttls, implicit = (ca.server(), None) if tls == "starttls" else (None, ca.server())
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(Sink(), hostname="localhost", tls_context=starttls), "127.0.0.1", 0, ssl=implicit
    )
    config = config_at(server.sockets[0].getsockname()[1], host=attempt.host, tls=tls, ca_file=named)
    async with server, provider_of(config) as provider:
        sending = Sending(provider)
        if attempt.rejection:
            assert "certificate" in (await sending.refused()).detail
        else:
            assert not isinstance(await sending.send(), Refused)
        server.abort_clients()


@asynccontextmanager
async def behind_tls(url: str, ca: PrivateCa, attempt: Attempt) -> AsyncIterator[str]:
    """The HTTPS address of a proxy in front of `url`."""
    async with relay_to(urlsplit(url).port or 0, ca.server()) as (proxy, _):
        yield f"https://{attempt.host}:{urlsplit(proxy).port}"


@pytest.fixture
async def https_url(
    ca: PrivateCa, attempt: Attempt, ca_file: str, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[str]:
    monkeypatch.setenv("SSL_CERT_FILE", ca_file)
    async with answering(http(200)) as server, behind_tls(server.url, ca, attempt) as url:
        yield url


@pytest.mark.parametrize("open_client", [open_session, open_repeating_session])
async def test_services_and_commands(https_url: str, attempt: Attempt, open_client) -> None:
    """Providers, other services and the gateway get a request only with the right CA and host name."""
    with expecting(attempt, aiohttp.ClientError):
        async with open_client() as session, session.get(https_url) as response:
            assert response.ok


async def test_callbacks_and_downloads(https_url: str, attempt: Attempt) -> None:
    """An address from a user gets a request only with the right CA and host name."""
    async with open_outbound(allow=frozenset({urlsplit(https_url).netloc})) as outbound:
        with expecting(attempt._replace(rejection=attempt.rejection and "(?i)certificate"), NotConnected):
            assert (await outbound.request("GET", https_url, limit_bytes=1, seconds=TIMEOUT)).status == 200


async def test_traces(ca: PrivateCa, attempt: Attempt, named: str | None, tmp_path: Path) -> None:
    """A collector gets spans only with the right CA and host name."""
    program = [sys.executable, "-c", TRACING]
    log = tmp_path / "log"
    # These would replace the other files.
    environment = {name: value for name, value in os.environ.items() if not name.endswith("_CA_BUNDLE")}
    with collecting_spans() as collector:
        async with behind_tls(collector.url, ca, attempt) as url:
            variables = {"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_BSP_SCHEDULE_DELAY": "10"}
            variables |= {"OTEL_EXPORTER_OTLP_CERTIFICATE": named} if named else {}
            with log.open("wb") as output:
                process = await asyncio.create_subprocess_exec(
                    *program, env=environment | variables, stdin=subprocess.PIPE, stderr=output
                )
            try:
                if attempt.rejection:
                    await eventually(lambda: attempt.rejection in log.read_text())
                else:
                    await eventually(lambda: bool(collector.spans))
            finally:
                process.kill()
                await process.communicate()
