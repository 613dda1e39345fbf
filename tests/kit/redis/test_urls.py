"""URLs for Sentinel and for a cluster, and what the errors and the doctor say about them."""

import asyncio
from urllib.parse import urlsplit

import pytest
from redis.exceptions import RedisError

from support.certificates import Certificates
from support.polling import eventually
from support.ports import free_cluster_ports, free_port
from support.relay import relay_to
from support.servers import PATIENCE, ValkeyNode
from support.valkeys import PASSWORD, port_of, running_valkeys
from tidings.kit.diagnosis.redis import redis_check
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.hash_slots import check_writes
from tidings.kit.redis.sentinel import POLL_SECONDS
from tidings.kit.redis.servers import redis_reason
from tidings.kit.settings import SettingsError


@pytest.fixture(scope="module")
async def watched():
    """Servers with Sentinel."""
    async with running_valkeys("sentinel") as servers:
        yield servers


@pytest.mark.parametrize("kind", ["sentinel", "cluster"])
async def test_plain_url_of_another_kind_of_server(watched, cluster, kind):
    """A Sentinel or a node of a cluster behind `redis://` stops the start, and the error has the remedy."""
    node = watched.sentinels[0] if kind == "sentinel" else cluster.nodes[0]
    with pytest.raises(SettingsError, match=rf"TIDINGS_CACHE_URL leads to .* redis\+{kind}://host"):
        async with open_redis(f"redis://:{PASSWORD}@127.0.0.1:{port_of(node)}/0", seconds=PATIENCE):
            raise AssertionError("it was accepted")


async def test_doctor_names_a_sentinel(watched):
    """If a Sentinel was not noticed at the start, the doctor names it."""
    (finding,) = await redis_check(watched.sentinels[0], production=True).examine()
    assert finding.severity == "error"
    assert "leads to a Sentinel" in finding.detail


async def test_clients_of_one_url_switch_together():
    """As soon as one client of a process uses the new primary, the others do."""
    async with running_valkeys("sentinel") as servers, open_redis(servers.url) as first:
        await asyncio.sleep(POLL_SECONDS / 2)  # so that the clients ask Sentinel at different times
        async with open_redis(servers.url) as second:
            replica = await servers.replica_of(await servers.primary_of("any"))

            async def has_switched(client):
                try:
                    return (await client.info("server"))["tcp_port"] == port_of(replica)
                except RedisError:
                    return False

            async def one_has_switched():
                return await has_switched(first) or await has_switched(second)

            promotion = asyncio.create_task(servers.promote(replica))
            await eventually(one_has_switched)
            switched = [await has_switched(first), await has_switched(second)]
            await promotion
    assert switched == [True, True]


async def test_doctor_examines_each_primary(cluster):
    """A wrong setting of one primary is reported with its address."""
    node = await cluster.primary_of("any")
    await node.config_set("maxmemory", "10gb")
    await node.config_set("maxmemory-policy", "allkeys-lru")
    try:
        async with open_redis(cluster.url) as redis:
            found = await redis_check(redis, production=True).examine()
    finally:
        await node.config_set("maxmemory", "0")
        await node.config_set("maxmemory-policy", "noeviction")
    problems = [one.subject for one in found if one.severity != "ok" and one.area == "cache"]
    assert problems == [f"redis memory at 127.0.0.1:{port_of(node)}"]


async def test_doctor_compares_the_clock_of_each_primary(cluster):
    """The clock of each primary has a finding, with its address."""
    ports = [port_of(await cluster.primary_of(key)) for key in ("a", "b", "c")]
    async with open_redis(cluster.url) as redis:
        found = await redis_check(redis, production=True).examine()
    clocks = {one.subject for one in found if one.area == "clocks"}
    assert clocks == {f"redis at 127.0.0.1:{port}" for port in ports}


async def test_health_check_writes_to_each_primary(cluster):
    """A cluster is not healthy if any primary rejects writes."""
    async with open_redis(cluster.url) as redis:
        for key in ("a", "b", "c"):  # one on each primary
            node = await cluster.primary_of(key)
            await node.config_set("min-replicas-to-write", "5")
            try:
                with pytest.raises(RedisError, match="NOREPLICAS"):
                    await check_writes(redis)
            finally:
                await node.config_set("min-replicas-to-write", "0")


@pytest.mark.parametrize(
    "url",
    [
        "redis+sentinel://:hidden@127.0.0.1:26379",
        "redis+sentinel://:hidden/too@127.0.0.1:26379/name",
        "redis+cluster://:hidden@127.0.0.1:6379/3",
        "redis+cluster://:hidden@",
    ],
)
async def test_unreadable_url(url):
    """The error shows the right form, and no part of the password."""
    with pytest.raises(SettingsError, match=r"must have the form|%2F") as raised:
        async with open_redis(url):
            raise AssertionError("it was accepted")
    assert "hidden" not in str(raised.value)
    assert raised.value.__context__ is None


@pytest.mark.parametrize("wrong", [("/tidings?", "/other?"), (f"={PASSWORD}", f"={PASSWORD}2")])
async def test_wrong_name_or_password_for_sentinel(watched, wrong):
    """The error says what to check, without a password."""
    async with open_redis(watched.url.replace(*wrong)) as redis:
        with pytest.raises(RedisError, match="No Sentinel names a working primary") as raised:
            await redis.ping()
    assert PASSWORD not in redis_reason(raised.value)


async def test_cluster_url_of_a_single_server(valkey_url):
    """The error is one that services survive, and says that the server is not a cluster."""
    async with open_redis(valkey_url.replace("redis:", "redis+cluster:")) as redis:
        with pytest.raises(RedisError, match="cluster support disabled"):
            await redis.get("any")


@pytest.mark.parametrize("kind", ["sentinel", "cluster"])
async def test_first_address_is_down(watched, cluster, kind):
    """One working address in the URL is enough."""
    url = (watched if kind == "sentinel" else cluster).url
    async with open_redis(url.replace("@", f"@127.0.0.1:{free_port()},")) as redis:
        await check_writes(redis)


async def test_database_behind_sentinel(watched):
    """A number after the name selects a database of the primary."""
    async with open_redis(watched.url.replace("/tidings", "/tidings/3")) as redis:
        await redis.set("third", "1")
        assert "db3" in await redis.info("keyspace")


async def test_primary_stays_in_use_without_sentinels():
    """If all Sentinels are down, even new connections reach the last primary."""
    async with running_valkeys("sentinel") as servers, open_redis(servers.url) as redis:
        for server in list(servers.sentinels):
            await servers.kill(server)
        await redis.connection_pool.disconnect()
        await eventually(redis.ping)


async def test_cluster_without_slots():
    """A cluster that has not been set up yet causes an error that services survive."""
    node = ValkeyNode(port=next(free_cluster_ports()), **{"cluster-enabled": "yes"})
    try:
        async with open_redis(node.url.replace("redis:", "redis+cluster:")) as redis:
            with pytest.raises(RedisError, match="has any slots"):
                await redis.get("any")
    finally:
        node.stop()


@pytest.mark.parametrize("scheme", ["redis", "rediss"])
async def test_advice_for_a_cluster_keeps_tls(scheme, tmp_path):
    """The URL that the error recommends has the scheme of the one that was given."""
    certificates = Certificates(tmp_path)
    node = ValkeyNode(port=next(free_cluster_ports()), **{"cluster-enabled": "yes"})
    try:
        async with relay_to(urlsplit(node.url).port, certificates.server("good")) as (url, _):
            with_tls = f"rediss://localhost:{urlsplit(url).port}?ssl_ca_certs={certificates.authority}"
            with pytest.raises(SettingsError, match=rf"as {scheme}\+cluster://"):
                async with open_redis(with_tls if scheme == "rediss" else node.url, seconds=PATIENCE):
                    pass
    finally:
        node.stop()
