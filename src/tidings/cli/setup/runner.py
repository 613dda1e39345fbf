"""Runs a set-up job. Only the job's process imports this module, because its libraries are large."""

import asyncio

import aio_pika
from aio_pika.abc import AbstractConnection
from aio_pika.exceptions import CONNECTION_EXCEPTIONS, ChannelNotFoundEntity

from tidings.cli.errors import CannotContinue
from tidings.cli.setup.database import prepare
from tidings.cli.setup.first_data import ensure_seeded, usable_relay_key
from tidings.cli.setup.jobs import MAX_POLLS, POLL_SECONDS, BrokerCheck, DatabaseSetup, Job, RelayKey
from tidings.contracts.queues import STATUS_QUEUE, WORK_QUEUES

CONNECT_TIMEOUT = 5.0


async def run_job(job: Job) -> str | None:
    """Run the job, and return its result."""
    if isinstance(job, DatabaseSetup):
        await prepare(job)
        return None
    if isinstance(job, BrokerCheck):
        await check_broker_is_free(job)
        return None
    if isinstance(job, RelayKey):
        return await usable_relay_key(job)
    return await ensure_seeded(job)


async def check_broker_is_free(check: BrokerCheck) -> None:
    """Check that no other Tidings consumes notifications from the broker. Returns if the broker is down.

    Raises:
        CannotContinue: another Tidings does.
    """
    try:
        connection = await aio_pika.connect(check.broker_url, timeout=CONNECT_TIMEOUT)
    except (OSError, TimeoutError, *CONNECTION_EXCEPTIONS):
        return  # the services report this, and wait
    async with connection:
        for _ in range(MAX_POLLS):
            if not await _is_consumed(connection):
                return
            await asyncio.sleep(POLL_SECONDS)
    raise CannotContinue(
        "Another installation uses the broker in --broker. The two would take notifications from each other "
        "and could not send them. Stop the other one, or use a separate virtual host: "
        "rabbitmqctl add_vhost tidings-2"
    )


async def _is_consumed(connection: AbstractConnection) -> bool:
    for name in (*WORK_QUEUES, STATUS_QUEUE):
        channel = await connection.channel()
        try:
            queue = await channel.declare_queue(name, passive=True)
        except ChannelNotFoundEntity:  # this also closes the channel
            continue
        if queue.declaration_result.consumer_count:
            return True
        await channel.close()
    return False
