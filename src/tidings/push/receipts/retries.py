"""Sends a push again if its receipt says that the device gets too many. Expo asks for a slow retry.

Source: https://docs.expo.dev/push-notifications/sending-notifications/#push-receipt-errors

The retry follows the receipt, and each new ticket waits twice as long for its own. Until a retry is made, the
old ticket stays in the queue, and Expo repeats its receipt.
"""

from dataclasses import replace
from datetime import timedelta
from typing import Any, Final

import msgspec

from tidings.contracts.codes import ErrorOwner, Reason, Status
from tidings.contracts.decoding import decode
from tidings.contracts.messages import DeliveryMessage, StatusEvent
from tidings.contracts.push import PushTicket, TakenPush
from tidings.delivery.outcome import DETAIL_CHARS, Failed, ProviderResponse, Refused, Retry, Sent, Suppressed
from tidings.delivery.pipeline.steps import Pipeline
from tidings.delivery.reporting.reporter import Reporter
from tidings.kit.ids import now
from tidings.push.receipts.tickets import Tickets

MAX_RETRIES: Final = 4
RETRY_WINDOW: Final = timedelta(hours=6)
"""How long a retry may be put off, for example in an outage. The receipt must still exist at the next try."""


class ThrottledPushes:
    """Retries pushes with all the checks of a first send. Each ticket leads to at most one retry."""

    def __init__(self, pipeline: Pipeline[Any, Any], tickets: Tickets, reporter: Reporter) -> None:
        self._pipeline = pipeline
        self._tickets = tickets
        self._reporter = reporter

    async def after(
        self, push: TakenPush, ticket: PushTicket, receipt: ProviderResponse
    ) -> PushTicket | ProviderResponse:
        """The ticket to wait for after a receipt, or the final outcome of the push.

        Raises:
            BrokerUnavailable: the retry could not be reported.
        """
        kept = push.message if ticket.retries < MAX_RETRIES else None
        if kept is None or not isinstance(receipt, Refused) or receipt.owner is not ErrorOwner.THROTTLE:
            return receipt
        message = decode(kept.encode(), DeliveryMessage)
        match await self._pipeline.send_again(message, str(ticket.device_id), after=ticket.id):
            case Sent(taken):
                await self._reporter.report(_build_retry_event(push, ticket, receipt), linger=0)
                if (following := self._tickets.ticket(taken)) is None:
                    return taken
                return msgspec.structs.replace(
                    ticket, id=following, provider=taken.provider, at=taken.at, retries=ticket.retries + 1
                )
            case Retry() if now() - ticket.at < RETRY_WINDOW:
                return ticket
            case Failed(detail=why) | Suppressed(detail=why) | Retry(detail=why):
                return replace(receipt, detail=f"{receipt.detail} [no retry: {why}]")
            case _:
                return replace(
                    receipt, detail=f"{receipt.detail} [no retry: it has expired or was cancelled]"
                )


def _build_retry_event(push: TakenPush, ticket: PushTicket, receipt: Refused) -> StatusEvent:
    """A step about the device, which leaves the state `sent`. Its attempt is the number of the retry."""
    return StatusEvent(
        notification_id=push.notification_id,
        status=Status.RETRYING,
        at=now(),
        attempt=ticket.retries + 1,
        reason=Reason.PROVIDER_THROTTLED,
        detail=receipt.detail[:DETAIL_CHARS],
        provider=ticket.provider,
        provider_ref=ticket.id,
        target=str(ticket.device_id),
    )
