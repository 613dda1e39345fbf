"""The tests run on the servers that `SERVERS` chooses, and the sets have the versions that users run."""

import os
import re
from pathlib import Path

import aiormq
import asyncpg
import pytest
from redis.asyncio import Redis

from support.commands import folder_for_homes
from support.polling import eventually
from support.ports import free_port
from support.programs import require_program
from support.rabbitmq import SERVER, RabbitNode
from support.stack import Stack
from tidings.cli.engines.rabbitmq import NodePorts, RabbitMQ
from tidings.cli.home import Home

ROOT = Path(__file__).parents[1]
SETS = {
    name: set(servers.split())
    for name, servers in re.findall(r"(?m)^(\w+): (.+)", (ROOT / "scripts/server-sets.txt").read_text())
}
USUAL = {"postgres=18", "valkey=9"}
"""The servers of the wheels."""
DISTRIBUTED = {"rabbitmq=3", "rabbitmq=4"}
CHOSEN = SETS.get(os.environ.get("TEST_SERVERS"), USUAL)


def assert_chosen(server, version):
    wanted = [one for one in CHOSEN if one.startswith(server)]
    if server == "rabbitmq" and not wanted:
        wanted = DISTRIBUTED
    assert f"{server}={version}.".startswith(tuple(f"{one}." for one in wanted))


async def read_rabbitmq_version(url):
    async with aiormq.Connection(url) as connection:
        return connection.server_properties["version"]


@pytest.mark.parametrize(
    ("file", "left_out"),
    [("compose.yaml", ()), ("compose.small.yaml", ("rabbitmq",))],
    ids=["trial", "small"],
)
def test_shipped_set_has_the_versions_of_compose(file, left_out):
    """Each image of a server in Compose has the version of the set `shipped`."""
    images = re.findall(r"image: \S+/(postgres|valkey|redis|rabbitmq):(\S+)", (ROOT / file).read_text())
    assert set(map("=".join, images)) == {one for one in SETS["shipped"] if not one.startswith(left_out)}


async def test_postgresql_of_the_tests(postgres_admin_url):
    """The PostgreSQL of the fixtures has the chosen version."""
    connection = await asyncpg.connect(postgres_admin_url)
    version = connection.get_server_version()
    await connection.close()
    assert_chosen("postgres", version.major)


async def test_valkey_of_the_tests(valkey_url, cluster):
    """A single server and the nodes of a cluster have the chosen version."""
    async with Redis.from_url(valkey_url.partition("?")[0], socket_timeout=None) as single:
        for node in (single, *cluster.nodes):
            about = await node.info("server")
            name = about.get("server_name", "redis")
            assert_chosen(name, about[f"{name}_version"])


async def test_servers_of_tidings_up():
    """The servers that `tidings up` starts have the chosen versions, according to their logs."""
    with folder_for_homes() as folder:
        home = Home(folder / "home")
        stack = await Stack.start(home.root)
        await stack.stop()
        logs = "".join(log.read_text() for log in home.logs.iterdir())
    postgres = re.search(r"starting PostgreSQL ([\d.]+)", logs)
    valkey = re.search(r"(Redis|Valkey) version=([\d.]+)", logs)
    assert_chosen("postgres", postgres[1])
    assert_chosen(valkey[1].lower(), valkey[2])


@pytest.mark.rabbitmq
async def test_rabbitmq_of_the_tests():
    """The RabbitMQ of the fixtures has the chosen version."""
    node = RabbitNode()
    try:
        node.start()
        assert_chosen("rabbitmq", await read_rabbitmq_version(node.url))
    finally:
        node.remove()


@pytest.mark.rabbitmq
async def test_rabbitmq_of_the_proof(tmp_path):
    """The RabbitMQ that `tidings prove` starts has the chosen version."""
    require_program(SERVER)
    ports = NodePorts(clients=free_port(), nodes=free_port(), directory=free_port())
    node = RabbitMQ(tmp_path / "data", ports=ports, password="a-secret", log=tmp_path / "log")
    process = await node.start()
    try:
        await eventually(node.is_ready)
        assert_chosen("rabbitmq", await read_rabbitmq_version(node.url))
    finally:
        process.kill()
        await process.wait()
        await node.close()
