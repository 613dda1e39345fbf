"""The number of connections to Redis, and the log of an outage."""

import asyncio
import json
import subprocess
import sys

import pytest
from redis.exceptions import ConnectionError as RedisConnectionError

from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, ValkeyNode
from tidings.kit.concurrency.sharing import sharing
from tidings.kit.redis.cache import open_redis


@pytest.fixture
def node():
    node = ValkeyNode()
    yield node
    node.stop()


async def test_services_share_a_connection(valkey_url):
    """Two clients of a process use the same connection, which stays open when the first one ends."""
    with sharing():
        async with open_redis(valkey_url, seconds=PATIENCE) as second:
            async with open_redis(valkey_url, seconds=PATIENCE) as first:
                connection_id = await first.client_id()
            assert await second.client_id() == connection_id


async def test_pool_grows_for_a_burst_and_shrinks_again(node):
    """A call gets past others that hang, and the connections of the burst are closed afterwards."""
    async with open_redis(node.url, seconds=PATIENCE) as redis:
        await asyncio.gather(*(redis.blpop(["burst"]) for _ in range(10)), redis.rpush("burst", *range(10)))

        async def has_one_client():
            return len(await redis.client_list()) == 1

        await eventually(has_one_client)


async def test_call_waits_if_redis_refuses_a_further_connection(node):
    """The call gets the busy connection as soon as that is free."""
    async with open_redis(node.url, seconds=PATIENCE) as redis, open_redis(node.url) as admin:
        await admin.config_set("maxclients", 2)
        calls = asyncio.gather(redis.blpop(["busy"]), redis.ping())

        async def has_refused():
            return (await admin.info("stats"))["rejected_connections"] > 0

        await eventually(has_refused)
        await admin.rpush("busy", "item")
        assert all(await calls)


async def test_calls_that_give_up_leave_the_pool_usable(valkey_url):
    """A wait for a connection ends at the URL's `timeout`. Neither that nor a cancel uses up a connection."""
    url = f"{valkey_url.partition('?')[0]}?max_connections=1&timeout=0.05"
    async with open_redis(url, seconds=PATIENCE) as redis:
        hanging = asyncio.gather(redis.blpop(["never"]), redis.ping(), return_exceptions=True)
        with pytest.raises(RedisConnectionError, match="No connection available"):
            await asyncio.create_task(redis.ping())
        hanging.cancel()
        await asyncio.gather(hanging, return_exceptions=True)
        assert await redis.ping()


REQUESTS_WITHOUT_REDIS = """
import asyncio, sys, structlog
from tidings.kit.redis.cache import Cache, open_redis
from tidings.kit.telemetry.logs import configure_logging, continue_trace

async def main():
    async with open_redis(sys.argv[1], seconds=60) as redis:
        for number in range(20):
            continue_trace({"x-correlation-id": f"order-{number}"})
            await Cache(redis, "down:").get_many(["key"])
        structlog.get_logger().info("request")

configure_logging("example")
asyncio.run(main())
"""


def test_outage_is_logged_once_for_many_requests():
    """The requests share one warning, and their own lines keep their ids."""
    command = [sys.executable, "-c", REQUESTS_WITHOUT_REDIS, f"redis://127.0.0.1:{free_port()}"]
    lines = map(json.loads, subprocess.run(command, capture_output=True, check=True).stdout.splitlines())
    found = [(one["event"], one.get("correlation_id")) for one in lines]
    assert found == [("cache_unavailable", None), ("request", "order-19")]
