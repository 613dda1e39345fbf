"""Idle connections that a proxy resets. These tests run on uvloop, whose errors differ from asyncio's."""

import asyncio
from contextlib import suppress
from urllib.parse import urlsplit

import pytest
import uvloop
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from redis.asyncio import Redis
from redis.exceptions import RedisError

from support.polling import eventually
from support.relay import relay_to
from support.valkeys import port_of, running_valkeys
from tidings.client.http import open_session
from tidings.kit.redis.cache import dedicated_connection, open_redis


async def reset_idle(relay):
    """Reset the connections, and return when their clients in this event loop can know it."""
    assert relay.is_in_use
    relay.reset()
    await eventually(lambda: not relay.is_in_use)


async def count_across_resets(url, relay):
    async with open_redis(url) as redis:
        for count in (1, 2, 3):
            assert await redis.incr("resets") == count
            await reset_idle(relay)


async def test_reset_connections_to_redis(valkey_url):
    """The pool's next command succeeds. The ledger's own connection first shows that Redis may be new."""
    port = urlsplit(valkey_url).port

    async def run():
        async with relay_to(port) as (url, relay):
            relayed = valkey_url.replace(f":{port}", f":{urlsplit(url).port}")
            await count_across_resets(relayed, relay)
            async with open_redis(relayed) as redis, dedicated_connection(redis) as own:
                await own.ping()
                await reset_idle(relay)
                with pytest.raises(RedisError):
                    await own.ping()
                assert await own.ping()
            async with open_redis(relayed) as redis, dedicated_connection(redis, like_pool=True) as own:
                for count in (1, 2):
                    assert await own.incr("resets:like-pool") == count
                    await reset_idle(relay)

    await asyncio.to_thread(uvloop.run, run())


async def test_reset_connections_to_a_cluster():
    """The next command to the node succeeds, and runs once."""

    async def run(servers, port):
        seed = urlsplit(servers.url)
        address = f"{seed.netloc.partition('@')[0]}@127.0.0.1:{port}?{seed.query}"
        async with (
            relay_to(port) as (url, relay),
            Redis.from_url(f"redis://{address.partition('?')[0]}") as node,
        ):
            await node.config_set("cluster-announce-port", urlsplit(url).port)
            await count_across_resets(f"redis+cluster://{address}", relay)

    async with running_valkeys("cluster") as servers:
        await asyncio.to_thread(uvloop.run, run(servers, port_of(await servers.primary_of("resets"))))


async def test_failover_after_reset_connections_to_sentinel():
    """The client still follows the new primary."""
    servers_loop = asyncio.get_running_loop()

    async def run(servers, replica):
        seed = urlsplit(servers.url)
        async with relay_to(port_of(servers.sentinels[0])) as (url, relay):
            relayed = seed._replace(netloc=f"{seed.netloc.partition('@')[0]}@{urlsplit(url).netloc}")
            async with open_redis(relayed.geturl()) as redis:

                async def uses_replica():
                    with suppress(RedisError):  # Sentinel closes connections during a failover.
                        return (await redis.info("server"))["tcp_port"] == port_of(replica)
                    return False

                await redis.ping()
                relay.reset()
                await asyncio.wrap_future(
                    asyncio.run_coroutine_threadsafe(servers.promote(replica), servers_loop)
                )
                await eventually(uses_replica)

    async with running_valkeys("sentinel") as servers:
        await asyncio.to_thread(uvloop.run, run(servers, await servers.replica_of(servers.nodes[0])))


async def test_reset_http_connections():
    """The next POST succeeds at its first attempt."""

    async def respond(_request):
        return web.Response()

    async def run():
        async with (
            RawTestServer(respond) as server,
            relay_to(server.port) as (url, relay),
            open_session() as session,
        ):
            for _ in range(2):
                async with session.post(url, data=b"{}") as response:
                    assert response.status == 200
                await reset_idle(relay)

    await asyncio.to_thread(uvloop.run, run())
