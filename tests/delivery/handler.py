"""The delivery pipeline without a process and a queue. Tests pass in deliveries and get their settlements."""

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

import msgspec

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.messages import DeliveryMessage
from tidings.delivery.outcome import Refused
from tidings.delivery.worker import ChannelRuntime
from tidings.email.app import open_email
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Delivery, Message, Settlement


class EmailHandler:
    """The handler of the email queue."""

    def __init__(self, runtime: ChannelRuntime) -> None:
        self.runtime = runtime

    async def deliver(
        self, message: DeliveryMessage, *, attempt: int = 1, redelivered: bool = False
    ) -> Settlement:
        """The settlement of a delivery of `message`."""
        return await self.deliver_body(msgspec.json.encode(message), attempt=attempt, redelivered=redelivered)

    async def deliver_body(self, body: bytes, *, attempt: int = 1, redelivered: bool = False) -> Settlement:
        """The settlement of a delivery with these bytes."""
        return await self.runtime.handler(
            Delivery("email.queue", Message("m", body), attempt=attempt, redelivered=redelivered)
        )


@contextmanager
def resting(handler: EmailHandler, provider: str, *, seconds: float = 60.0) -> Iterator[None]:
    """Failures in the block open the provider's breaker. Its pause starts at the end of the block.

    The first pause, of 5 s, could end before a slow machine gets to the test. So a call that started before
    the failures is answered after them, and asks for a longer pause.
    """
    call = handler.runtime.routes.by_name[provider].breaker.enter()
    assert call is not None, "it rests already"
    yield
    assert call.lapsed, "its breaker has not opened"
    call.end(Refused(provider, ErrorOwner.THROTTLE, "not now", retry_after=seconds))


@asynccontextmanager
async def open_handler(settings: EmailSettings) -> AsyncIterator[EmailHandler]:
    """Open everything in the email service with these settings, except for its consumers."""
    async with open_email(settings) as (runtime, _):
        yield EmailHandler(runtime)
