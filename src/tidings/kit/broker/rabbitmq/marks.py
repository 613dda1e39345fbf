"""The ids of the installation that a virtual host belongs to.

Each id is the argument `alternate-exchange` of an exchange that gets no messages. RabbitMQ rejects the
declaration of an existing exchange if this argument differs, so one command both compares and stores an id.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from aio_pika.abc import AbstractConnection
from aiormq.abc import AbstractChannel
from aiormq.exceptions import ChannelNotFoundEntity, ChannelPreconditionFailed

from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.installation.guard import OWNERS

_PREFIX = "notifications.installation."
"""It begins like the other exchanges, so the broker's user needs no further permission."""


class RabbitMarks:
    """Keeps each id in an exchange. See `Marks`."""

    def __init__(self, connection: AbstractConnection) -> None:
        self._connection = connection

    async def exists(self, owner: str) -> bool:
        try:
            async with self._own_channel() as channel:
                await channel.exchange_declare(_PREFIX + owner, passive=True)
        except ChannelNotFoundEntity:
            return False
        return True

    async def claim(self, owner: str, installation_id: str) -> bool:
        try:
            async with self._own_channel() as channel:
                await channel.exchange_declare(
                    _PREFIX + owner,
                    durable=True,
                    arguments={"alternate-exchange": _PREFIX + installation_id},
                )
        except ChannelPreconditionFailed:
            return False
        return True

    async def remove(self) -> None:
        async with self._own_channel() as channel:
            for owner in OWNERS:
                await channel.exchange_delete(_PREFIX + owner)

    @asynccontextmanager
    async def _own_channel(self) -> AsyncIterator[AbstractChannel]:
        """A channel for one request, because RabbitMQ closes a channel whose request it rejects."""
        transport = self._connection.transport
        if transport is None:
            raise BrokerUnavailable("asking for the installation: the connection to RabbitMQ was lost")
        channel = await transport.connection.channel(publisher_confirms=False)
        try:
            yield channel
        finally:
            await channel.close()
