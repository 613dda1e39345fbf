"""Connections to PostgreSQL with URLs in libpq's format."""

import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import unquote, urlsplit
from uuid import uuid4

import pytest

from support.certificates import Certificates
from support.relay import relay_to
from support.servers import PATIENCE
from support.timeouts import TIMEOUT
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.pool import open_pool
from tidings.kit.postgres.urls import connect

LIBPQ = (
    "connect_timeout=10&keepalives=1&keepalives_idle=30&tcp_user_timeout=1000&gssencmode=disable&sslsni=1"
    "&client_encoding=auto&fallback_application_name=shell&load_balance_hosts=random"
    "&application_name=shop&options=-c%20work_mem%3D5MB&sslmode=prefer&channel_binding=prefer"
)
SETTINGS = "select current_setting('application_name'), current_setting('work_mem')"


@asynccontextmanager
async def reachable_by_tcp(url: str, tls: ssl.SSLContext | None = None) -> AsyncIterator[int]:
    """A port of this machine that leads to the server, which only has a socket."""
    folder = unquote(urlsplit(url).query.partition("host=")[2])
    async with relay_to(Path(folder, ".s.PGSQL.5432"), tls) as (address, _):
        yield urlsplit(address).port or 0


async def settings_at(url: str) -> tuple[str, ...]:
    connection = await connect(url, timeout=TIMEOUT)
    try:
        return tuple(await connection.fetchrow(SETTINGS))
    finally:
        await connection.close()


async def test_parameters_of_libpq(postgres_admin_url: str) -> None:
    """Parameters for the server reach it, and those without an effect here are ignored."""
    assert await settings_at(f"{postgres_admin_url}&{LIBPQ}") == ("shop", "5MB")
    async with open_pool(f"{postgres_admin_url}&{LIBPQ}", size=1, seconds=PATIENCE) as pool:
        assert await Database(pool, min_timeout=PATIENCE).fetchval("show work_mem") == "5MB"


async def test_built_in_types_are_looked_up_once(postgres_admin_url: str) -> None:
    """A second connection that uses an array sends no additional queries."""
    ids = [uuid4()]
    for _ in range(2):
        queries: list[str] = []
        connection = await connect(postgres_admin_url, timeout=TIMEOUT)
        connection.add_query_logger(lambda record, sent=queries: sent.append(record.query))
        try:
            assert await connection.fetchval("select $1::uuid[]", ids) == ids
        finally:
            await connection.close()
    assert queries == ["select $1::uuid[]"]


@pytest.mark.parametrize(
    ("parameter", "named"),
    [
        ("hostaddr=127.0.0.1&require_auth=md5", "hostaddr, require_auth"),
        ("gssencmode=require", "gssencmode"),
        ("sslmode=verify-full&sslrootcert=/nowhere.pem", "/nowhere.pem"),
        ("sslmode=verify-full&ssl_min_protocol_version=TLSv1.3", "ssl_min_protocol_version"),
        ("sslmod=require", "sslmod"),
        ("work_mem=red", "work_mem"),
        ("sslmode=perhaps", "sslmode"),
    ],
)
async def test_unsupported_parameters_are_named(postgres_admin_url: str, parameter: str, named: str) -> None:
    """The error names the parameter, even if only the server knows that it is invalid."""
    with pytest.raises(ValueError, match=named):
        await connect(f"{postgres_admin_url}&{parameter}")


@pytest.mark.parametrize(
    "parameters", ["sslmode=verify-full", "sslmode=require&channel_binding=require", "sslrootcert=system"]
)
async def test_system_authorities_are_trusted(
    postgres_admin_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, parameters: str
) -> None:
    """Without a file in the URL, only certificates from the system's authorities are accepted."""
    certificates = Certificates(tmp_path)
    async with reachable_by_tcp(postgres_admin_url, certificates.server("good")) as port:
        url = f"postgresql://postgres@localhost:{port}/postgres?{parameters}&sslnegotiation=direct"
        with pytest.raises(ssl.SSLCertVerificationError):
            await connect(url, timeout=TIMEOUT)
        monkeypatch.setenv("SSL_CERT_FILE", str(certificates.authority))
        await (await connect(url, timeout=TIMEOUT)).close()


async def test_first_working_host_is_used(postgres_admin_url: str) -> None:
    """Hosts that are silent or reject the connection are skipped. If none is left, each error is named."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        async with reachable_by_tcp(postgres_admin_url) as port:
            hosts = f"127.0.0.1:{silent.getsockname()[1]},127.0.0.1:1,127.0.0.1:{port}"
            url = f"postgresql://postgres@{hosts}/postgres?sslmode=disable&target_session_attrs="
            await (await connect(f"{url}read-write", timeout=PATIENCE / 5)).close()
            with pytest.raises(ConnectionError) as failure:
                await connect(f"{url}standby", timeout=PATIENCE / 5)
    errors = dict(one.split(": ", 1) for one in str(failure.value).split("; "))
    assert list(errors) == hosts.split(",")
    assert errors[hosts.partition(",")[0]] == "no response within 6 s"
    assert "target attribute" in errors[f"127.0.0.1:{port}"]
