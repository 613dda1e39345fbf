"""A full disk of the database."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from journeys.callers import calling
from journeys.ledger_of_all import counted
from support.commands import folder_for_homes
from support.polling import eventually
from support.postgres import PostgresNode
from support.rabbitmq import RabbitNode
from support.servers import ValkeyNode, create_database
from support.skips import needs_root
from support.small_disk import SmallDisk, small_disk
from support.stack import Stack

pytestmark = [
    pytest.mark.journey,
    pytest.mark.rabbitmq,
    pytest.mark.long,
    needs_root,  # to mount a disk
]

CALLERS = 20
BEFORE = 200
REFUSED = 100
MEBIBYTES = 256


@pytest.fixture
async def cramped(rabbit: RabbitNode) -> AsyncIterator[tuple[Stack, PostgresNode, SmallDisk]]:
    """A system whose PostgreSQL has its own small disk."""
    rabbit.control("add_vhost", "cramped")
    rabbit.control("set_permissions", "--vhost", "cramped", "guest", ".*", ".*", ".*")
    cache = ValkeyNode()
    with folder_for_homes() as folder:
        (folder / "disk").mkdir()
        with small_disk(folder / "disk", MEBIBYTES) as disk:
            node = PostgresNode(durable=True, disk=disk.folder)
            node.start()
            options = {
                "broker": f"{rabbit.url}cramped",
                "database": await create_database(node.admin_dsn),
                "cache": cache.url,
            }
            stack = await Stack.start(folder / "home", options=options)
            try:
                yield stack, node, disk
            finally:
                code = await stack.stop()
                node.remove()
        assert code == 0, stack.output
    cache.stop()
    rabbit.control("delete_vhost", "cramped")


async def test_full_disk_of_postgresql(cramped: tuple[Stack, PostgresNode, SmallDisk]) -> None:
    """Callers get a 503 while the disk is full. Afterwards, all accepted notifications arrive once."""
    stack, node, disk = cramped
    async with calling(stack, CALLERS) as calls:
        await eventually(lambda: len(calls.taken) >= BEFORE)
        disk.fill()
        await eventually(lambda: calls.refusals.total() >= REFUSED)
        disk.clear()
        # If PostgreSQL could not write its log, it has ended, and its operator has to start it.
        await asyncio.to_thread(node.start)
        enough = len(calls.taken) + BEFORE
        await eventually(lambda: len(calls.taken) >= enough)
    assert calls.refusals.keys() == {503}
    counts = await counted(stack, calls.taken)
    assert counts.settled == {"sent": len(calls.taken)}
    assert (counts.settled_twice, counts.missing, counts.duplicates) == (0, 0, 0)
