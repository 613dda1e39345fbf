"""Turns all errors around RabbitMQ into one, `BrokerUnavailable`."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from aio_pika.exceptions import CONNECTION_EXCEPTIONS

from tidings.kit.broker.port import BrokerUnavailable


@asynccontextmanager
async def errors_as_unavailable(operation: str, timeout: float) -> AsyncIterator[None]:
    """Raise `BrokerUnavailable` for broker and connection errors in the block, or after `timeout` seconds.

    Raises:
        BrokerUnavailable: its message contains the operation and the cause.
    """
    try:
        async with asyncio.timeout(timeout):
            yield
    except BrokerUnavailable:
        raise
    except TimeoutError as error:
        raise BrokerUnavailable(f"{operation}: RabbitMQ did not answer within {timeout:g} s") from error
    except asyncio.CancelledError as error:
        # If the client loses a connection, it cancels the calls that wait for it. This is not our
        # cancellation.
        task = asyncio.current_task()
        if task is None or task.cancelling():
            raise
        raise BrokerUnavailable(f"{operation}: the connection to RabbitMQ was lost") from error
    except CONNECTION_EXCEPTIONS as error:
        raise BrokerUnavailable(f"{operation}: {error!r}") from error
