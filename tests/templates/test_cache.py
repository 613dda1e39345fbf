"""The cache makes reading faster, and everything works without it."""

from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

import httpx
import msgspec
import pytest
from redis.asyncio import Redis

from support.servers import ValkeyNode, client_of, create_database, provision
from tidings.kit.redis.cache import open_redis
from tidings.templates.app import open_app
from tidings.templates.settings import TemplatesSettings

Body = Callable[..., dict[str, Any]]


@pytest.fixture(scope="module")
def own_valkey() -> Iterator[ValkeyNode]:
    """A Valkey server that these tests can stop."""
    node = ValkeyNode()
    yield node
    node.stop()


@pytest.fixture
async def redis(own_valkey: ValkeyNode) -> AsyncIterator[Redis]:
    """A connection to that server, to read the cached values."""
    async with open_redis(own_valkey.url) as connection:
        yield connection


@pytest.fixture(scope="module")
async def templates(
    templates_settings: TemplatesSettings, own_valkey: ValkeyNode, service_token: Callable[..., str]
) -> AsyncIterator[httpx.AsyncClient]:
    """A client of the service on that server."""
    settings = msgspec.structs.replace(templates_settings, cache_url=own_valkey.url)
    async with (
        open_app(settings, background=False) as app,
        client_of(app, service_token("templates")) as client,
    ):
        yield client


@pytest.fixture
async def another(
    templates_settings: TemplatesSettings,
    own_valkey: ValkeyNode,
    postgres_admin_url: str,
    service_token: Callable[..., str],
) -> AsyncIterator[httpx.AsyncClient]:
    """A client of another installation on that server."""
    database = await provision(await create_database(postgres_admin_url), "templates")
    settings = msgspec.structs.replace(templates_settings, cache_url=own_valkey.url, database_url=database)
    async with (
        open_app(settings, background=False) as app,
        client_of(app, service_token("templates")) as client,
    ):
        yield client


async def subject_of(templates: httpx.AsyncClient, path: str) -> str:
    answer = await templates.get(path)
    assert answer.status_code == 200, answer.text
    subject: str = answer.json()["forms"]["en"]["email"]["subject"]
    return subject


async def test_versions_are_cached(templates: httpx.AsyncClient, template_id: str, redis: Redis) -> None:
    """The response from the cache equals the one from the database."""
    path, entry = f"/templates/{template_id}/compiled?version=1", f"templates:*:{template_id}:1"
    assert await redis.keys(entry) == []
    first = (await templates.get(path)).json()
    assert len(await redis.keys(entry)) == 1
    assert (await templates.get(path)).json() == first


async def test_cache_headers_of_versions(templates: httpx.AsyncClient, template_id: str) -> None:
    """A numbered version can be cached permanently, and the newest one cannot."""
    path = f"/templates/{template_id}/compiled"
    numbered, newest = await templates.get(f"{path}?version=1"), await templates.get(path)
    assert "immutable" in numbered.headers["cache-control"]
    assert "cache-control" not in newest.headers
    assert numbered.json() == newest.json()


async def test_unreadable_cache_entry_is_ignored(
    templates: httpx.AsyncClient, template_id: str, redis: Redis
) -> None:
    """An entry that another release has written does no harm."""
    path = f"/templates/{template_id}/compiled?version=1"
    await templates.get(path)
    [key] = await redis.keys(f"templates:*:{template_id}:1")
    await redis.set(key, b'{"id": 1}')
    assert await subject_of(templates, path) == "v1"


async def test_installations_share_a_cache(
    templates: httpx.AsyncClient, another: httpx.AsyncClient, template_id: str, email: Body
) -> None:
    """Two installations on the same Redis can have templates with the same id."""
    path = f"/templates/{template_id}/compiled?version=1"
    assert await subject_of(templates, path) == "v1"
    await another.post("/templates", json={"id": template_id, **email("theirs")})
    assert await subject_of(another, path) == "theirs"


async def test_templates_while_redis_is_down(
    templates: httpx.AsyncClient, template_id: str, own_valkey: ValkeyNode, email: Body
) -> None:
    """Templates can be written, read and rendered."""
    path = f"/templates/{template_id}"
    compiled = f"{path}/compiled"
    assert await subject_of(templates, f"{compiled}?version=1") == "v1"
    own_valkey.stop()
    try:
        assert (await templates.put(path, json=email("v2"))).json()["version"] == 2
        assert await subject_of(templates, compiled) == "v2"
        assert await subject_of(templates, f"{compiled}?version=1") == "v1"
        assert (await templates.post(f"{path}/render", json={"version": 1})).status_code == 200
    finally:
        own_valkey.start()
    assert await subject_of(templates, compiled) == "v2"


async def test_newest_version_is_never_outdated(
    templates: httpx.AsyncClient, template_id: str, email: Body
) -> None:
    """A read after a write returns the new version, whatever was read before."""
    path = f"/templates/{template_id}"
    for number in range(2, 5):
        await templates.get(f"{path}/compiled")
        await templates.put(path, json=email(f"v{number}"))
        assert await subject_of(templates, f"{path}/compiled") == f"v{number}"
