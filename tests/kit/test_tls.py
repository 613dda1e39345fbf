"""PostgreSQL and Redis with TLS and a certificate from a private authority."""

import asyncio
from collections.abc import Awaitable, Callable
from urllib.parse import urlsplit

import pytest
from redis.exceptions import RedisError
from structlog.testing import capture_logs

from support.certificates import Certificates
from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.relay import relay_to
from support.servers import PATIENCE
from tidings.kit.postgres.migrations import Migrator
from tidings.kit.redis.cache import open_redis

REASONS = {
    "expired": "certificate has expired",
    "wrong_host": "localhost",
    "self_signed": "signed certificate",
}
bad = pytest.mark.parametrize(("kind", "reason"), REASONS.items())


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    return Certificates(tmp_path_factory.mktemp("certificates"))


@bad
async def test_redis_certificate_is_verified(
    certificates: Certificates, valkey_url: str, kind: str, reason: str
) -> None:
    """An invalid certificate is rejected with the reason, until it is renewed."""
    server = certificates.server(kind)
    async with relay_to(urlsplit(valkey_url).port or 0, server) as (url, _):
        address = f"rediss://localhost:{urlsplit(url).port}/0?ssl_ca_certs={certificates.authority}"
        async with open_redis(address, seconds=PATIENCE) as redis:
            with pytest.raises(RedisError, match=reason):
                await redis.ping()
            server.load_cert_chain(certificates.file("good"))
            assert await redis.ping()


@bad
async def test_postgresql_certificate_is_verified(
    certificates: Certificates, service_database: Callable[[str], Awaitable[str]], kind: str, reason: str
) -> None:
    """With an invalid certificate, a start waits and logs the reason, until it is renewed."""
    url = await service_database("bookshop")
    roles = ["tidings_bookshop"]
    with capture_logs() as lines:
        with pgbouncer(url, roles, certificate=certificates.file(kind)) as port:
            address = through(port, url).replace("127.0.0.1", "localhost")
            address += f"?sslmode=verify-full&sslrootcert={certificates.authority}"
            starting = asyncio.create_task(
                Migrator(address, "bookshop", "kit.bookshop", min_timeout=PATIENCE).migrate()
            )
            await eventually(lambda: any(reason in line.get("error", "") for line in lines))
        with pgbouncer(url, roles, certificate=certificates.file("good"), port=port):
            await starting
