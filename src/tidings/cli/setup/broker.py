"""Checks a RabbitMQ that `tidings up` was given."""

import asyncio

import aio_pika
from aio_pika.abc import AbstractConnection
from aio_pika.exceptions import CONNECTION_EXCEPTIONS, ChannelNotFoundEntity

from tidings.cli.errors import CannotContinue
from tidings.cli.setup.jobs import MAX_POLLS, POLL_SECONDS, BrokerCheck
from tidings.contracts.queues import STATUS_QUEUE, WORK_QUEUES

CONNECT_TIMEOUT = 5.0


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
