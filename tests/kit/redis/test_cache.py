"""The cache, with and without its server."""

import asyncio
import socket
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from select import select
from threading import Thread
from urllib.parse import urlsplit

import pytest
from prometheus_client import REGISTRY
from redis.asyncio import Redis
from redis.exceptions import RedisError, ResponseError
from structlog.testing import capture_logs

from support.certificates import Certificates
from support.load_balancer import load_balancer
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, ValkeyNode
from tidings.kit.redis.cache import Cache, dedicated_connection, open_redis
from tidings.kit.redis.hash_slots import check_writes, with_hash_tag


@pytest.fixture
async def redis(any_valkey_url: str) -> AsyncIterator[Redis]:
    """A client with a long time limit, because slow responses also count here."""
    async with open_redis(any_valkey_url) as redis:
        yield redis


@pytest.fixture
def node() -> Iterator[ValkeyNode]:
    node = ValkeyNode()
    yield node
    node.stop()


def errors(call: str) -> float:
    return REGISTRY.get_sample_value("tidings_cache_errors_total", {"call": call}) or 0.0


async def test_cached_values(redis: Redis) -> None:
    """Values are returned as bytes in the requested order, and missing ones as None."""
    cache = Cache(redis, "found:")
    await cache.set_many({"a": b"1", "b": b"\x00\xff"}, seconds=60)
    assert await cache.get_many(["b", "missing", "a"]) == [b"\x00\xff", None, b"1"]


async def test_prefixes_separate_services(redis: Redis) -> None:
    """The same key of two services is two different keys."""
    users, templates = Cache(redis, "users:"), Cache(redis, "templates:")
    await users.set_many({"7": b"Ada"}, seconds=60)
    assert await templates.get_many(["7"]) == [None]
    assert await redis.ttl(with_hash_tag(redis, "users:") + "7") > 0


async def test_log_contains_reason_of_redis(node: ValkeyNode) -> None:
    """If Redis rejects a write, the log contains its reason, but not the value."""
    async with open_redis(node.url) as redis:
        await redis.config_set("maxmemory", "1")
        with capture_logs() as lines:
            await Cache(redis, "full:").set_many({"a": b"Ada Lovelace"}, seconds=60)
    (line,) = lines
    assert line["event"] == "cache_unavailable"
    assert "command not allowed when used memory" in line["error"]
    assert "Ada" not in str(line)


async def test_redis_that_does_not_confirm_closing(node: ValkeyNode, tmp_path: Path) -> None:
    """A service starts and stops, even if a slow server does not end its TLS connections in time."""
    certificates = Certificates(tmp_path)
    ends: list[socket.socket] = []
    with socket.create_server(("127.0.0.1", 0)) as listener:
        Thread(target=serve_silently, args=(listener, node, certificates, ends), daemon=True).start()
        port = listener.getsockname()[1]
        address = f"rediss://localhost:{port}?ssl_ca_certs={certificates.authority}"
        async with open_redis(address, seconds=2):
            pass
        await eventually(lambda: len(ends) == 2)
    for end in ends:
        end.close()


def serve_silently(
    listener: socket.socket, node: ValkeyNode, certificates: Certificates, ends: list[socket.socket]
) -> None:
    """Connect one client with Redis over TLS, and keep the connection open when the client ends it."""
    client = certificates.server("good").wrap_socket(listener.accept()[0], server_side=True)
    server = socket.create_connection(("127.0.0.1", urlsplit(node.url).port or 0))
    while True:
        for end, other in ((client, server), (server, client)):
            if end in select([client, server], [], [], 0.01)[0]:
                data = end.recv(65_536)
                if not data:
                    ends.extend((client, server))
                    return
                other.sendall(data)


async def test_cache_with_size_limit(redis: Redis) -> None:
    """Beyond the limit, the oldest value is deleted, however often it was written."""
    cache = Cache(redis, "limited:")
    for key in ("a", "a", "b", "c", "large", "d"):
        value = b"x" * (200 if key == "large" else 40)
        await cache.set_bounded(key, value, seconds=60, limit_bytes=100)
    assert await cache.get_many(["a", "b", "c", "large", "d"]) == [None, None, None, None, b"x" * 40]
    await redis.delete(with_hash_tag(redis, "limited:") + ":ages")  # as by a server that is short of memory
    await cache.set_bounded("e", b"x" * 90, seconds=60, limit_bytes=100)
    await cache.set_bounded("f", b"x" * 90, seconds=60, limit_bytes=100)
    assert await cache.get_many(["f"]) == [b"x" * 90]


async def test_empty_calls_do_nothing(redis: Redis) -> None:
    """Calls without keys are permitted, and return nothing."""
    cache = Cache(redis, "empty:")
    await cache.set_many({}, seconds=60)
    assert await cache.get_many([]) == []


async def test_cache_without_server_misses_and_counts() -> None:
    """Without a server, every call still returns and is counted. Only the health check raises."""
    async with open_redis(f"redis://127.0.0.1:{free_port()}") as redis:
        cache = Cache(redis, "down:")
        before = [errors(call) for call in ("get", "set")]
        await cache.set_many({"a": b"1"}, seconds=60)
        assert await cache.get_many(["a", "b"]) == [None, None]
        assert [errors(call) for call in ("get", "set")] == [count + 1 for count in before]
        with pytest.raises(RedisError):
            await check_writes(redis)


@pytest.mark.parametrize(
    ("commands", "is_kept"),
    [
        ([], True),
        (["REPLICAOF 127.0.0.1 0", "REPLICAOF NO ONE"], False),
        (["ACL SETUSER default -info"], False),
    ],
)
async def test_only_a_new_server_loses_the_key(node: ValkeyNode, commands, is_kept) -> None:
    """A pool that grows keeps the key `deleting`, unless the server was promoted or hides who it is."""
    async with open_redis(node.url, seconds=PATIENCE, deleting="generation") as redis:
        await redis.set("generation", "1")
        for command in commands:
            await redis.execute_command(*command.split())
        await asyncio.gather(redis.blpop(["growing"]), redis.rpush("growing", "item"))
        assert len(await redis.client_list()) > 1
        assert await redis.exists("generation") == is_kept


async def test_health_check_writes(node: ValkeyNode) -> None:
    """A server that only responds to reads is not healthy."""
    async with open_redis(node.url) as redis:
        await redis.config_set("min-replicas-to-write", "1")
        with pytest.raises(ResponseError, match="NOREPLICAS"):
            await check_writes(redis)


async def test_cache_works_again_after_restart(node: ValkeyNode) -> None:
    """After a restart of the server, existing connections are replaced automatically."""
    async with open_redis(node.url) as redis:
        cache = Cache(redis, "back:")
        await cache.set_many({"a": b"1"}, seconds=60)
        node.stop()
        assert await cache.get_many(["a"]) == [None]
        node.start()

        async def kept() -> bool:
            await cache.set_many({"a": b"2"}, seconds=60)
            return await cache.get_many(["a"]) == [b"2"]

        await eventually(kept)


@pytest.mark.parametrize("stale", ["yes", "no"])
async def test_cache_follows_failover(node: ValkeyNode, stale: str) -> None:
    """Commands that the old primary rejects as a replica are repeated on the new one."""
    successor, port = ValkeyNode(), free_port()
    old, new = (int(url.rpartition(":")[2]) for url in (node.hasty_url, successor.hasty_url))
    try:
        async with (
            load_balancer(port) as address,
            open_redis(node.url.replace(str(old), str(port))) as redis,
            open_redis(node.url) as primary,
            open_redis(successor.url) as next_primary,
        ):
            address.targets = [old]
            script = redis.register_script("return redis.call('INCR', KEYS[1])")
            assert await script(keys=["count"]) == 1
            address.targets = [new]
            await primary.config_set("replica-serve-stale-data", stale)
            await primary.execute_command("REPLICAOF", "127.0.0.1", free_port())
            with pytest.raises(ResponseError):
                await primary.set("refused", "1")
            assert await script(keys=["count"]) == 1
            assert await next_primary.get("count") == b"1"
    finally:
        successor.stop()


async def test_busy_own_connection_overflows_to_the_pool(valkey_url):
    """With `like_pool`, a call does not wait for another one that hangs."""
    async with (
        open_redis(valkey_url, seconds=PATIENCE) as redis,
        dedicated_connection(redis, like_pool=True) as own,
    ):
        popped, _ = await asyncio.gather(own.blpop(["overflow"]), own.rpush("overflow", "item"))
    assert list(popped) == [b"overflow", b"item"]


async def test_own_connection_stays_closed(valkey_url):
    """A task that outlives the block gets an error, and takes no new connection."""
    async with open_redis(valkey_url) as redis:
        async with dedicated_connection(redis) as own:
            assert await own.ping()
        with pytest.raises(RedisError, match="closed"):
            await own.ping()
