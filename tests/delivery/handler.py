"""The delivery pipeline without a process and a queue. Tests pass in deliveries and get their settlements."""

import random
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager

import msgspec

from delivery.neighbours import NEIGHBOURS
from tidings.contracts.codes import Channel, ErrorOwner, Priority
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.queues import work_queue
from tidings.delivery.outcome import Refused
from tidings.delivery.worker import ChannelRuntime
from tidings.email.app import open_email
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Delivery, Message, Settlement


class EmailHandler:
    """The handler of the email queues. It delivers each single message in a list, among `NEIGHBOURS`."""

    def __init__(self, runtime: ChannelRuntime, *, shares_server: bool) -> None:
        self.runtime = runtime
        self._shares_server = shares_server

    async def deliver(
        self, message: DeliveryMessage, *, attempt: int = 1, redelivered: bool = False
    ) -> Settlement:
        """The settlement of a delivery of `message`."""
        delivery = delivery_of(message, attempt=attempt, redelivered=redelivered)
        return await self._among_neighbours(delivery, message.priority)

    async def deliver_body(self, body: bytes) -> Settlement:
        """The settlement of a delivery with these bytes."""
        delivery = Delivery("email.queue", Message("m", body), attempt=1, redelivered=False)
        return await self._among_neighbours(delivery, Priority.NORMAL)

    async def deliver_list(
        self, deliveries: Sequence[Delivery], on_settled: Callable[[Delivery], None] = lambda _: None
    ) -> list[Settlement]:
        """The settlements of exactly these deliveries, in their order. Each must be settled once."""
        settlements: dict[int, list[Settlement]] = {id(one): [] for one in deliveries}

        def settle(delivery: Delivery, settlement: Settlement) -> None:
            settlements[id(delivery)].append(settlement)
            on_settled(delivery)

        await self.runtime.handler(deliveries, settle)
        assert {len(own) for own in settlements.values()} == {1}, settlements
        return [own[0] for own in settlements.values()]

    async def _among_neighbours(self, delivery: Delivery, priority: Priority) -> Settlement:
        others = await NEIGHBOURS.messages(priority, use_server=self._shares_server)
        deliveries, place = [delivery_of(one) for one in others], random.randint(0, len(others))  # noqa: S311 - no secret
        deliveries.insert(place, delivery)
        return (await self.deliver_list(deliveries))[place]


def delivery_of(message: DeliveryMessage, *, attempt: int = 1, redelivered: bool = False) -> Delivery:
    """A message as the broker hands it over."""
    queued = Message(str(message.notification_id), msgspec.json.encode(message))
    return Delivery(work_queue(Channel.EMAIL, message.priority), queued, attempt, redelivered)


@contextmanager
def resting(handler: EmailHandler, provider: str, *, seconds: float = 60.0) -> Iterator[None]:
    """Failures in the block open the provider's breaker. Its pause starts at the end of the block.

    The first pause, of 5 s, could end before a slow machine gets to the test. So a call that started before
    the failures is answered after them, and asks for a longer pause.
    """
    call = handler.runtime.routes.by_name[provider].breaker.acquire_permit()
    assert call is not None, "it rests already"
    yield
    assert call.is_revoked, "its breaker has not opened"
    call.end(Refused(provider, ErrorOwner.THROTTLE, "not now", retry_after=seconds))


@asynccontextmanager
async def open_handler(settings: EmailSettings) -> AsyncIterator[EmailHandler]:
    """Open everything in the email service with these settings, except for its consumers."""
    async with open_email(settings) as (runtime, _):
        # Tests with their own providers count calls, failures or budgets, which neighbours would change.
        yield EmailHandler(runtime, shares_server=settings.providers_file is None)
