"""Publishes Expo's tickets to a queue, where they wait for their receipts."""

from collections.abc import Container, Sequence
from datetime import timedelta

import msgspec

from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.push import PushTicket, TakenPush, TicketReport
from tidings.contracts.queues import TICKETS_QUEUE
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.reporting.messages import new_message
from tidings.kit.broker.port import Broker
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.ids import now

PUSHES_PER_REPORT = 100
LARGEST_KEPT_BYTES = 8 * 1024
"""Twice the size of the largest push. A report with larger messages could be too large for the broker."""


def kept_for_retry(message: DeliveryMessage) -> str | None:
    """The message to keep with its tickets. None if it has secrets, which must be deleted once it is sent."""
    encoded = msgspec.json.encode(message)
    return None if message.secrets or len(encoded) > LARGEST_KEPT_BYTES else encoded.decode()


class Tickets:
    """Publishes tickets from `providers` with receipts. Under load, many tickets share one broker message."""

    def __init__(self, broker: Broker, providers: Container[str], seconds: float) -> None:
        self._broker = broker
        self._providers = providers
        self._seconds = seconds
        self._batches: Batcher[TakenPush, None] = Batcher(self._keep_new, max_size=PUSHES_PER_REPORT)

    def ticket(self, taken: ProviderAccepted) -> str | None:
        """The ticket from a provider; None if it has no receipts."""
        return taken.provider_ref if taken.provider in self._providers else None

    def first_wait(self, ticket: PushTicket) -> float:
        """The seconds until a ticket's receipt is first requested. They double with each retry."""
        return self._seconds * (1 << ticket.retries)

    async def keep(self, push: TakenPush) -> None:
        """Publish a push's tickets, and return when they are durable.

        Raises:
            BrokerUnavailable: the tickets are not durable.
        """
        await self._batches.submit(push)

    async def keep_for(self, seconds: float, pushes: Sequence[TakenPush]) -> None:
        """Publish pushes whose receipts should be requested after so many seconds.

        Raises:
            BrokerUnavailable: the pushes are not durable.
        """
        report = TicketReport(ask_at=now() + timedelta(seconds=seconds), pushes=list(pushes))
        await self._broker.publish(TICKETS_QUEUE, [new_message(report)])

    async def _keep_new(self, pushes: list[TakenPush]) -> Sequence[None]:
        await self.keep_for(self._seconds, pushes)
        return [None] * len(pushes)
