"""One connection with one channel, and the reason why it ended."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

import aio_pika
import structlog
from aio_pika.abc import AbstractChannel, AbstractConnection, TimeoutType
from aio_pika.exceptions import AuthenticationError, ProbableAuthenticationError
from aiormq.abc import ExceptionType
from aiormq.channel import Channel
from aiormq.connection import TCPTransportFactory, TLSTransportFactory, TransportFactory
from aiormq.exceptions import (
    ChannelAccessRefused,
    ChannelInvalidStateError,
    ConnectionClosed,
    InvalidFrameError,
)
from pamqp.commands import Basic
from yarl import URL

from tidings.kit.broker.port import BrokerUnavailable, QueueCounts
from tidings.kit.broker.rabbitmq.errors import errors_as_unavailable
from tidings.kit.broker.rabbitmq.marks import RabbitMarks
from tidings.kit.broker.rabbitmq.topology import Layout, declare
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.installation.guard import Marks, NotAdmitted, SharedService, current_guard

log = structlog.get_logger(__name__)

Acknowledgement = Basic.Ack | Basic.Reject
AT_ONCE = 1000
RESPONSE_TIMEOUT = 10.0

_HEARTBEAT = 12  # seconds; the client gives up on a silent broker after three heartbeats
_ABORT_SECONDS = 2.0
_CLOSE_TIMEOUT = 3.0
CONNECT_SECONDS = 10.0
DECLARE_SECONDS = 30.0
"""Each new quorum queue elects a leader, which is slow in a cluster that has just lost a node."""


class _SettledTags:
    """Combines acknowledgements. RabbitMQ needs about as much time for many messages as for one.

    The broker numbers the messages of a channel from 1. An acknowledgement can cover all messages up to a
    number, but only if all of them are finished.
    """

    def __init__(self) -> None:
        self._all_until = 0
        self._later: set[int] = set()

    def merge_acknowledgements(self, settled: Sequence[Acknowledgement]) -> list[Acknowledgement]:
        """Combine consecutive acknowledgements into one AMQP frame. The others stay separate."""
        self._later.update(one.delivery_tag or 0 for one in settled)
        while self._all_until + 1 in self._later:
            self._all_until += 1
            self._later.remove(self._all_until)
        covered = 0
        frames = []
        for one in settled:
            if isinstance(one, Basic.Ack) and one.delivery_tag <= self._all_until:
                covered = max(covered, one.delivery_tag)
            else:
                frames.append(one)
        # Last, because it would also acknowledge the messages that this batch rejects.
        return [*frames, Basic.Ack(covered, multiple=True)] if covered else frames


class AcknowledgementBatcher:
    """Settles the messages of one channel. Simultaneous acknowledgements share a frame if they can."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._tags = _SettledTags()
        self._batches: Batcher[Acknowledgement, None] = Batcher(
            self._write_acknowledgements, max_size=AT_ONCE
        )

    async def send(self, acknowledgement: Acknowledgement) -> None:
        """Acknowledge or reject a message with the next batch, and wait until that is written to RabbitMQ.

        Raises:
            BrokerUnavailable: the channel is lost.
        """
        await self._batches.submit(acknowledgement)

    async def _write_acknowledgements(self, settled: list[Acknowledgement]) -> Sequence[None]:
        async with errors_as_unavailable("settling", RESPONSE_TIMEOUT):
            frames = self._tags.merge_acknowledgements(settled)
            for one in frames:
                tag = one.delivery_tag or 0
                wait = one is frames[-1]
                if isinstance(one, Basic.Ack):
                    await self._channel.basic_ack(tag, multiple=one.multiple, wait=wait)
                else:
                    await self._channel.basic_reject(tag, requeue=True, wait=wait)
        return [None] * len(settled)


@dataclass(slots=True)
class Link:
    """An open channel on its own connection. `lost` is set when either is closed."""

    connection: AbstractConnection
    channel: AbstractChannel
    acknowledgements: AcknowledgementBatcher
    lost: asyncio.Event = field(default_factory=asyncio.Event)

    def mark_lost(self, *_: object) -> None:
        """Mark the link as lost."""
        self.lost.set()

    async def underlay(self) -> Channel:
        """The channel object of aiormq, the library below aio-pika."""
        return await _aiormq_channel(self.channel)

    async def inspect(self, queue: str) -> QueueCounts:
        """The numbers of waiting messages and consumers, from the broker."""
        # Use a new channel below aio-pika: each of aio-pika's channels leaves a callback on the connection.
        transport = self.connection.transport
        if transport is None:
            raise BrokerUnavailable(f"asking for {queue}: the connection to RabbitMQ was lost")
        channel = await transport.connection.channel(publisher_confirms=False)
        try:
            declared = await channel.queue_declare(queue, passive=True)
        finally:
            await channel.close()
        return QueueCounts(declared.message_count or 0, declared.consumer_count or 0)

    async def close(self) -> None:
        """Close the connection. Unsettled messages return to their queue."""
        self.mark_lost()
        await self.connection.close()


async def _aiormq_channel(channel: AbstractChannel) -> Channel:
    found = await channel.get_underlay_channel()
    if not isinstance(found, Channel):
        raise TypeError(f"aio-pika runs on {type(found)}")
    return found


class _AbortableTransport(TransportFactory):
    """Opens the socket of one connection, and keeps it for `abort`."""

    _writer: asyncio.StreamWriter | None = None

    async def create(self, url: URL, **options: Any) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:  # noqa: ANN401 - as the library has it
        factory = TLSTransportFactory() if url.scheme == "amqps" else TCPTransportFactory()
        reader, self._writer = await factory.create(url, **options)
        return reader, self._writer

    def abort(self) -> None:
        if self._writer is not None:
            self._writer.transport.abort()


class _Connection(aio_pika.Connection):
    """A RabbitMQ connection that closes itself if connecting fails.

    aio-pika would leave that clean-up to the garbage collector.
    """

    async def connect(self, timeout: TimeoutType = None) -> None:
        self.kwargs["transport_factory"] = _AbortableTransport()
        try:
            await super().connect(timeout)
        except BaseException:
            await self.close()
            raise

    async def close(self, exc: ExceptionType | None = ConnectionClosed) -> None:
        """Close within seconds. With unsent data, the library waits for a silent broker even if cancelled."""
        aborting = self.loop.call_later(_ABORT_SECONDS, self.kwargs["transport_factory"].abort)
        with suppress(BrokerUnavailable):
            async with errors_as_unavailable("closing", _CLOSE_TIMEOUT):
                await super().close(exc)
            aborting.cancel()


async def open_link(url: str, layout: Layout, *, purpose: str) -> Link:
    """Connect, declare the topology and open a channel with confirms. Operators see `purpose` in RabbitMQ.

    Raises:
        BrokerUnavailable: no connection within 10 s, or the topology was not declared 30 s later, or the
            virtual host belongs to another installation.
    """
    async with errors_as_unavailable(f"connecting to {purpose}", CONNECT_SECONDS):
        connection = await _open_connection(url, f"{layout.direct}: {purpose}")
    try:
        async with errors_as_unavailable(f"declaring queues to {purpose}", DECLARE_SECONDS):
            await _require_own_virtual_host(RabbitMarks(connection))
            channel = await connection.channel(publisher_confirms=True, on_return_raises=True)
            underlay = await _aiormq_channel(channel)
            link = Link(connection, channel, AcknowledgementBatcher(underlay))
            channel.close_callbacks.add(link.mark_lost)
            connection.close_callbacks.add(link.mark_lost)
            await declare(underlay, layout, layout.routes.keys() - layout.optional.keys())
            for service in sorted(set(layout.optional.values())):
                await _declare_optional(connection, layout, service)
    except BaseException:
        await connection.close()
        raise
    return link


@asynccontextmanager
async def open_rabbitmq_marks(url: str) -> AsyncIterator[Marks]:
    """The marks of the virtual host at an `amqp://` URL, on a connection of their own."""
    async with (
        errors_as_unavailable("asking for the installation", DECLARE_SECONDS),
        await _open_connection(url, "tidings: marks") as connection,
    ):
        yield RabbitMarks(connection)


async def _require_own_virtual_host(marks: Marks) -> None:
    if guard := current_guard.get():
        try:
            await guard.admit(SharedService.BROKER, marks)
        except NotAdmitted as error:
            raise BrokerUnavailable(str(error)) from error


async def _declare_optional(connection: AbstractConnection, layout: Layout, service: str) -> None:
    """Declare the queues of an optional service, if the broker's user has permission.

    If an installation is older than this service, the broker's user may have no permission for its queues.
    """
    queues = [queue for queue, consumed_by in layout.optional.items() if consumed_by == service]
    # If RabbitMQ rejects a request, it closes the channel. So each service needs its own channel.
    channel = await connection.channel(publisher_confirms=False)
    underlay = await _aiormq_channel(channel)
    try:
        await declare(underlay, layout, queues)
    except (ChannelAccessRefused, ChannelInvalidStateError) as error:
        reason = await _closing_reason(underlay) or error
        log.warning("queues_not_declared", queues=queues, error=str(reason))
    finally:
        await channel.close()


async def _closing_reason(channel: Channel) -> BaseException | None:
    """The reason that RabbitMQ gave when it closed a channel.

    If it closes the channel early, aiormq raises an error about a timeout for the commands that follow.
    """
    closing = channel.closing
    await asyncio.wait([closing], timeout=_CLOSE_TIMEOUT)
    return closing.exception() if closing.done() and not closing.cancelled() else None


async def _open_connection(url: str, name: str) -> AbstractConnection:
    try:
        return await aio_pika.connect(
            url,
            heartbeat=_HEARTBEAT,
            client_properties={"connection_name": name},
            connection_class=_Connection,
        )
    except (AuthenticationError, ProbableAuthenticationError) as error:
        raise BrokerUnavailable(
            "RabbitMQ refuses the user or the password of TIDINGS_BROKER_URL. Correct it, or add the user "
            "(rabbitmqctl add_user)"
        ) from error
    # the client expects that the vhost opens, and gets an error message instead
    except InvalidFrameError as error:
        raise BrokerUnavailable(
            "RabbitMQ opens no vhost for TIDINGS_BROKER_URL. Correct what follows the port, or add the "
            "vhost and the user's rights in it (rabbitmqctl add_vhost, set_permissions)"
        ) from error
