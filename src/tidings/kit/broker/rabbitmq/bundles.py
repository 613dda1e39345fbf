"""Bundles: several of our messages in one message of RabbitMQ.

RabbitMQ and its clients work for each message that passes: frames, a confirm, an entry in the log of every
replica, an acknowledgement. A bundle needs all that only once.
"""

import asyncio
from collections import OrderedDict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from uuid import uuid4

import msgspec

from tidings.kit.broker.handler_runner import HandlerRunner
from tidings.kit.broker.port import Delivery, Message, QueueCounts, Settlement
from tidings.kit.broker.rabbitmq.settling import MessageSettler, ReceivedMessage, SettledDelivery

MAX_MESSAGES = 50
"""A consumer gets as many bundles ahead of its work as it would get messages. Larger ones would keep other
consumers idle."""
MAX_BYTES = 64 * 1024

_HEADER = "x-bundle"
_REMEMBERED = 1000

_Member = tuple[str, bytes, dict[str, str]]
_decode = msgspec.msgpack.Decoder(list[_Member]).decode


def pack_bundles(messages: Sequence[Message]) -> Iterator[Message]:
    """The messages in bundles, in the same order. A large message stays alone."""
    members: list[Message] = []
    size = 0
    for message in messages:
        size += len(message.body)
        if members and (len(members) == MAX_MESSAGES or size > MAX_BYTES):
            yield _encode_bundle(members)
            members = []
            size = len(message.body)
        members.append(message)
    if members:
        yield _encode_bundle(members)


def unpack_bundle(delivery: Delivery) -> list[Delivery]:
    """A delivery for each message of the bundle; the same delivery if it is not a bundle."""
    if _HEADER not in delivery.message.headers:
        return [delivery]
    try:
        members = _decode(delivery.message.body)
    except msgspec.DecodeError:
        members = []
    if not members:  # another program published it, and the handler rejects it
        return [delivery]
    # If the whole bundle became a dead letter, its headers say why.
    common = {name: value for name, value in delivery.message.headers.items() if name != _HEADER}
    return [
        Delivery(
            delivery.queue, Message(own_id, body, headers | common), delivery.attempt, delivery.redelivered
        )
        for own_id, body, headers in members
    ]


def _encode_bundle(members: Sequence[Message]) -> Message:
    if len(members) == 1:
        return members[0]
    body = msgspec.msgpack.encode([(one.id, one.body, dict(one.headers)) for one in members])
    return Message(uuid4().hex, body, {_HEADER: str(len(members))})


@dataclass(slots=True, eq=False)
class _PendingBundle:
    """A bundle that is not acknowledged yet.

    `settled` collects the handlers' decisions until there are as many as `members`. `original` changes if the
    broker redelivers the bundle.
    """

    id: str
    original: ReceivedMessage
    members: int
    settled: list[SettledDelivery] = field(default_factory=list)


class BundleTracker:
    """Passes each message of a bundle to the handler, and settles the bundle when all are finished.

    So if this process dies, the broker delivers the whole bundle again.
    """

    def __init__(self, settler: MessageSettler, runner: HandlerRunner) -> None:
        self._settler = settler
        self._runner = runner
        self._pending: OrderedDict[str, _PendingBundle] = OrderedDict()

    @property
    def settled_ids(self) -> list[str]:
        """The ids of finished messages that wait for the rest of their bundles."""
        unfinished = (pending for pending in self._pending.values() if len(pending.settled) < pending.members)
        return [one.delivery.message.id for pending in unfinished for one in pending.settled]

    async def start_bundle(
        self, original: ReceivedMessage, bundle: Delivery, members: Sequence[Delivery], *, returns: int
    ) -> None:
        """Start a handler for each message in a bundle, unless this consumer has started them before.

        `returns` counts the bundle's redeliveries. After more than one, its messages are republished
        separately instead, so that a message that crashes consumers is dead-lettered alone.
        """
        known = self._pending.get(bundle.message.id)
        if known is not None:
            known.original = original
            await self._settle_if_complete(known)
            return
        if returns > 1:
            await self._settler.split_bundle(original, members)
            return
        pending = _PendingBundle(bundle.message.id, original, len(members))
        self._pending[bundle.message.id] = pending
        if len(self._pending) > _REMEMBERED:
            self._pending.popitem(last=False)  # its connection was lost, and another consumer has got it
        settle = partial(self._record_member_settlement, pending)
        self._runner.start([(member, settle) for member in members])

    def _record_member_settlement(
        self, pending: _PendingBundle, member: Delivery, settlement: Settlement
    ) -> asyncio.Task[bool] | None:
        pending.settled.append(SettledDelivery(member, settlement))
        is_complete = len(pending.settled) == pending.members
        return asyncio.create_task(self._settle_if_complete(pending)) if is_complete else None

    async def _settle_if_complete(self, pending: _PendingBundle) -> bool:
        """Acknowledge or requeue a bundle if all its messages are handled.

        It always returns True, which tells the caller that no retry is needed: if the connection is lost, the
        handlers' results stay in `pending`, and are applied when RabbitMQ redelivers the bundle.
        """
        is_complete = len(pending.settled) == pending.members
        if is_complete and await self._settler.settle(pending.original, pending.settled):
            self._pending.pop(pending.id, None)
        return True


class BundleSizes:
    """Estimates how many of our messages wait in a queue, because RabbitMQ counts a bundle as one.

    Queues keep their order, so those that wait are like those that this process published last.
    """

    def __init__(self) -> None:
        self._latest: deque[tuple[int, int]] = deque(maxlen=_REMEMBERED)

    def add(self, published: int, messages: int) -> None:
        """Record a publish: `messages` counts ours, and `published` the RabbitMQ messages that held them."""
        self._latest.append((published, messages))

    def estimate_counts(self, counts: QueueCounts) -> QueueCounts:
        """Scale RabbitMQ's counts by the recent mean size of a bundle, to estimate single messages."""
        published = 0
        messages = 0
        for bundles, members in reversed(self._latest):
            if published >= counts.waiting:
                break
            published += bundles
            messages += members
        mean = messages / published if published else 1.0
        most = None if counts.most is None else round(counts.most * mean)
        return replace(counts, waiting=round(counts.waiting * mean), most=most)
