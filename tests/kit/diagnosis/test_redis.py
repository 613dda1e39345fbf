"""The diagnosis of the Redis with the delivery ledger."""

from urllib.parse import urlsplit

import pytest
from redis.asyncio import Redis

from docs.markdown import ROOT, blocks
from support.certificates import Certificates
from support.ports import free_cluster_ports, free_port
from support.relay import relay_to
from support.servers import ValkeyNode
from support.timeouts import TIMEOUT
from tidings.kit.diagnosis.redis import redis_check
from tidings.kit.redis.cache import open_redis

HEALTHY = {"appendonly": "yes", "save": "", "maxmemory": "0", "maxmemory-policy": "noeviction"}


@pytest.fixture(scope="module")
def node():
    """A server whose settings each test chooses."""
    node = ValkeyNode()
    yield node
    node.stop()


async def found_with(node, *, production=True, **changed):
    """The problems with these settings, by subject."""
    settings = HEALTHY | {name.replace("_", "-"): value for name, value in changed.items()}
    async with open_redis(node.url) as redis:
        for name, value in settings.items():
            await redis.config_set(name, value)
        found = list(await redis_check(redis, production=production).examine())
    assert [one.subject for one in found][-3:] == ["redis", "redis memory", "redis persistence"]
    return {one.subject: one for one in found if one.severity != "ok"}


async def test_durable_redis_has_no_findings(node):
    """A server with an append-only file that never evicts keys has no problems."""
    assert await found_with(node) == {}


async def test_redis_that_evicts_keys_is_reported(node):
    """A server that evicts keys loses records of sent notifications."""
    found = await found_with(node, maxmemory="1gb", maxmemory_policy="allkeys-lru")
    assert (found["redis memory"].severity, list(found)) == ("error", ["redis memory"])
    assert "allkeys-lru" in found["redis memory"].detail
    assert "noeviction" in found["redis memory"].remedy


async def test_nearly_full_redis_is_reported():
    """The warning comes before the server rejects writes."""
    node = ValkeyNode(appendonly="no")
    try:
        async with open_redis(node.url) as redis:
            await redis.setrange("filling", 30_000_000, "x")
            used = (await redis.info("memory"))["used_memory"]
        found = await found_with(node, production=False, appendonly="no", maxmemory=int(used / 0.95))
    finally:
        node.stop()
    assert (found["redis memory"].severity, list(found)) == ("warning", ["redis memory"])


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("REPLICAOF 127.0.0.1 0", "read only replica"),
        ("CONFIG SET min-replicas-to-write 1", "NOREPLICAS"),
        ("CONFIG SET maxmemory 1", "maxmemory"),
        ("ACL SETUSER default -@scripting", "eval"),
    ],
)
async def test_redis_that_rejects_writes_is_reported(command, reason):
    """A server that responds but cannot keep the ledger is an error, with the server's own reason."""
    node = ValkeyNode()
    try:
        async with open_redis(node.url) as redis:
            await redis.execute_command(*command.split())
            (error,) = await errors_of(redis)
    finally:
        node.stop()
    assert reason in error.detail
    assert "user_script" not in error.detail


async def test_sharded_redis_is_reported():
    """The check does not depend on what the server calls itself: its script has keys of two slots."""
    node = ValkeyNode(port=next(free_cluster_ports()), **{"cluster-enabled": "yes"})
    try:
        async with Redis.from_url(node.hasty_url, socket_timeout=TIMEOUT) as redis:
            await redis.execute_command("CLUSTER", "ADDSLOTS", *range(16_384))
            (error,) = await errors_of(redis)
    finally:
        node.stop()
    assert ("same slot" in error.detail, "redis+cluster://" in error.remedy) == (True, True)


async def test_closed_idle_connection_is_not_reported(node):
    """If Redis has closed the connection since the last check, the next one opens another."""
    await found_with(node)
    async with open_redis(node.url) as redis, open_redis(node.url) as admin:
        await admin.client_kill_filter(_id=await redis.client_id())
        await admin.ping()  # the end of the connection has arrived before this response
        assert await errors_of(redis) == []


async def errors_of(redis):
    return [one for one in await redis_check(redis, production=False).examine() if one.severity == "error"]


async def test_redis_without_persistence_is_reported(node):
    """Losing all data in a restart is a warning, except in development. Snapshots are enough."""
    found = await found_with(node, appendonly="no")
    assert found["redis persistence"].severity == "warning"
    assert await found_with(node, appendonly="no", production=False) == {}
    assert await found_with(node, appendonly="no", save="3600 1") == {}


async def test_unreachable_redis_is_reported_without_password():
    """A server that is not responding is an error, and no finding contains its password."""
    async with open_redis(f"redis://:hushhush@127.0.0.1:{free_port()}") as redis:
        (found,) = await redis_check(redis, production=True).examine()
    assert (found.severity, "hushhush" in str(found)) == ("error", False)


async def test_expired_redis_certificate_is_named(node, tmp_path):
    """If the certificate has expired, the finding says so, instead of only asking whether Redis runs."""
    certificates = Certificates(tmp_path)
    port = urlsplit(node.url).port
    async with relay_to(port, certificates.server("expired")) as (url, _):
        address = f"rediss://localhost:{urlsplit(url).port}?ssl_ca_certs={certificates.authority}"
        async with open_redis(address) as redis:
            (found,) = await redis_check(redis, production=True).examine()
    assert found.severity == "error"
    assert "certificate has expired" in found.detail


async def test_missing_redis_permissions_are_named(node):
    """The Redis user in the manual has all permissions that the doctor needs. Missing ones are named."""
    page = ROOT / "docs/backing-services.md"
    (command,) = [one.text for one in blocks(page) if "ACL SETUSER" in one.text]
    permissions = "+info +config|get"
    assert permissions in command
    login = node.url.replace("//", "//tidings:SECRET@")
    async with open_redis(node.url) as admin, open_redis(login) as redis:
        await admin.config_set("maxmemory", "0")
        await admin.execute_command(*command.split())
        found = list(await redis_check(redis, production=False).examine())
        assert {one.severity for one in found} == {"ok"}, found
        await admin.execute_command(*["ACL", "SETUSER", "tidings", "-info"])
        *_, unknown = await redis_check(redis, production=False).examine()
    assert (unknown.severity, permissions in unknown.remedy) == ("unknown", True)


async def test_too_few_clients_are_reported():
    """The doctor names the limit and the need, and a client that Redis refuses names the need."""
    node = ValkeyNode(maxclients="10")
    try:
        async with open_redis(node.url) as redis:
            few = {one.subject: one for one in await redis_check(redis, production=False).examine()}
            await redis.config_set("maxclients", 1)
            full = {one.subject: one for one in await redis_check(redis, production=False).examine()}
            async with open_redis(node.url) as further:
                (refused,) = await redis_check(further, production=False).examine()
    finally:
        node.stop()
    assert "allows 10 clients. Tidings needs 20 clients for one copy, and 40" in few["redis clients"].detail
    assert "refuses further ones" in full["redis clients"].detail
    assert "needs 20 clients" in refused.detail
    assert "maxclients" in refused.remedy
