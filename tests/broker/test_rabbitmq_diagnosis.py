"""The diagnosis of RabbitMQ through its management API."""

import re
import shlex
from contextlib import ExitStack

import aiohttp
import pytest

from support.polling import eventually
from support.rabbitmq import RabbitNode
from support.servers import PATIENCE
from tidings.contracts.queues import topology
from tidings.kit.broker import open_broker
from tidings.kit.diagnosis.rabbitmq import rabbitmq_check

pytestmark = [pytest.mark.rabbitmq, pytest.mark.long]


@pytest.fixture
def node():
    """A separate node with the management plugin, which other tests do not need."""
    node = RabbitNode(management=True)
    try:
        node.start()
        yield node
    finally:
        node.remove()


async def test_diagnosis_of_policies_and_alarms(node):
    """A healthy node reports its free disk space. A policy that would lose messages is named."""
    async with (
        aiohttp.ClientSession() as http,
        open_broker(node.url, topology(), publish_timeout=PATIENCE) as broker,
    ):
        await broker.ping()
        check = rabbitmq_check(http, node.api_url, node.url, topology())

        async def measured():
            # A node that has just started has no figures yet: the API collects them every five seconds.
            (healthy,) = await check.examine()
            assert healthy.severity == "ok", healthy
            return "GiB are free" in healthy.detail

        await eventually(measured)

        definition = {"message-ttl": 1000, "max-length": 8_000_000}  # the limit of Tidings' queues is lower
        policy = {"pattern": r"^email\.", "definition": definition, "apply-to": "queues"}
        login = {"Authorization": aiohttp.encode_basic_auth("guest", "guest")}
        base = node.api_url.replace("guest:guest@", "")
        async with http.put(f"{base}/api/policies/%2F/tidy", json=policy, headers=login) as answer:
            assert answer.ok
        found = {}

        async def applied():
            # The API's data about queues is some seconds old.
            found.update({one.subject: one for one in await check.examine()})
            return "policy tidy" in found

        await eventually(applied)
        assert found["policy tidy"].severity == "error"
        assert "message-ttl on email." in found["policy tidy"].detail
        assert not [one for one in await check.examine() if "max-length" in one.detail]

        wrong = node.api_url.replace("guest:guest", "guest:hushhush")
        (unknown,) = await rabbitmq_check(http, wrong, node.url, topology()).examine()
        assert (unknown.severity, "HTTP 401" in unknown.detail, "hushhush" in str(unknown)) == (
            "unknown",
            True,
            False,
        )


@pytest.fixture
def cluster():
    """Three nodes of a cluster, and a fourth that has not joined it yet."""
    with ExitStack() as stack:
        first = RabbitNode(management=True)
        nodes = [first, *(RabbitNode(beside=first) for _ in range(3))]
        for node in nodes:
            stack.callback(node.remove)
            node.start()
        for node in nodes[1:3]:
            node.join()
        yield nodes


async def test_diagnosis_of_new_node_without_copies(cluster):
    """A new node has no copies of the existing queues, and the commands in the advice add them."""
    first, _, lost, replacement = cluster
    async with (
        aiohttp.ClientSession() as http,
        open_broker(first.url, topology(), publish_timeout=PATIENCE) as broker,
    ):
        await broker.ping()
        check = rabbitmq_check(http, first.api_url, first.url, topology())

        async def errors():
            return {one.subject: one for one in await check.examine() if one.severity == "error"}

        assert await errors() == {}
        lost.kill()
        first.control("forget_cluster_node", lost.name)
        replacement.join()

        subject = f"copies on {replacement.name}"

        async def noticed():
            return subject in await errors()

        await eventually(noticed)
        for command in re.findall(r"`([^`]+)`", (await errors())[subject].remedy):
            program, *arguments = shlex.split(command)
            first.control(*arguments, program=program)

        async def corrected():
            return await errors() == {}

        await eventually(corrected)
