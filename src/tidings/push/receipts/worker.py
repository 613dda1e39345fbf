"""Reads tickets from the queue, requests their receipts, and reports them to the timelines.

After a positive receipt, a push stays `sent`: Apple's or Google's push service has accepted it, which is also
the meaning of `sent` if they are called directly. After a negative one, it is `bounced`, if no other device
has it.

A ticket waits for its receipt in the broker, so this service needs no table, and a restart loses none.

The state is never `delivered`, because that would cancel a fallback although the push may not have arrived.
"""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from datetime import timedelta
from uuid import UUID

import msgspec
import structlog
from prometheus_client import Counter

from tidings.client.http import RemoteUnavailable
from tidings.contracts.codes import Status
from tidings.contracts.messages import StatusEvent
from tidings.contracts.push import PushTicket, TakenPush, TicketReport
from tidings.contracts.queues import TICKETS_QUEUE
from tidings.delivery.outcome import DETAIL_CHARS, ProviderResponse, Refused
from tidings.delivery.pipeline.provider_outcomes import REASONS
from tidings.delivery.reporting.messages import read_message
from tidings.delivery.worker import ChannelRuntime
from tidings.kit.broker.port import (
    Acknowledge,
    BrokerUnavailable,
    Delay,
    Delivery,
    Reject,
    Settlement,
    consuming,
)
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.ids import now
from tidings.push.providers.expo.provider import ExpoProvider
from tidings.push.receipts.retries import ThrottledPushes
from tidings.push.receipts.tickets import Tickets

CONCURRENCY = 10
"""The number of reports that are processed at the same time."""
KEPT = timedelta(hours=24)
"""How long Expo keeps receipts."""
SHORTEST_WAIT = 1.0
PROVIDER_DOWN_SECONDS = 60.0
NEIGHBOUR_DOWN_SECONDS = 5.0

RECEIPTS = Counter(
    "tidings_push_receipts_total",
    "Receipts of push notifications: accepted, the owner of the error, or missing",
    ["provider", "outcome"],
)

log = structlog.get_logger(__name__)


class NoReceipts(Exception):
    """The provider did not return receipts. The message contains the reason."""

    def __init__(self, refused: Refused) -> None:
        super().__init__(f"{refused.provider}: {refused.detail}")
        self.refused = refused


class ReceiptsClient:
    """Requests receipts from one provider. During a request, tickets of any report gather for the next."""

    def __init__(self, provider: ExpoProvider) -> None:
        self._provider = provider
        self._batches: Batcher[str, ProviderResponse | None] = Batcher(
            self._request_batch, max_size=provider.most
        )

    async def receipts(self, tickets: Sequence[str]) -> dict[str, ProviderResponse]:
        """The available receipts, by ticket.

        Raises:
            NoReceipts: the provider did not return any.
        """
        responses = await asyncio.gather(*map(self._batches.submit, tickets))
        return {ticket: response for ticket, response in zip(tickets, responses, strict=True) if response}

    async def _request_batch(self, tickets: list[str]) -> Sequence[ProviderResponse | None]:
        found = await self._provider.receipts(tickets)
        if isinstance(found, Refused):
            raise NoReceipts(found)
        return [found.get(ticket) for ticket in tickets]


class TicketsConsumer:
    """The handler of the tickets queue. Handling a message twice causes no error."""

    def __init__(self, providers: Sequence[ExpoProvider], tickets: Tickets, runtime: ChannelRuntime) -> None:
        given = runtime.collaborators
        self._asking = {provider.name: ReceiptsClient(provider) for provider in providers}
        self._tickets = tickets
        self._throttled = ThrottledPushes(runtime.pipeline, tickets, given.reporter)
        self._users = given.users
        self._reporter = given.reporter
        self._quotes = given.quotes

    async def __call__(self, delivery: Delivery) -> Settlement:
        """Request the receipts of one report, unless it is too early.

        It is acknowledged after all its effects.
        """
        report = read_message(delivery, TicketReport)
        if isinstance(report, Reject):
            return report
        early = (report.ask_at - now()).total_seconds()
        if early > 0:
            return Delay(early, counted=False)
        try:
            await self._apply_receipts(report.pushes)
        except NoReceipts as error:
            log.warning("receipts_not_answered", error=str(error))
            return self._delay_or_give_up(report, error.refused.retry_after or PROVIDER_DOWN_SECONDS)
        except (RemoteUnavailable, BrokerUnavailable) as error:
            log.warning("receipts_wait", error=str(error))
            return Delay(NEIGHBOUR_DOWN_SECONDS, counted=False)
        return Acknowledge()

    async def _apply_receipts(self, pushes: Sequence[TakenPush]) -> None:
        receipts = await self._fetch_receipts([ticket for push in pushes for ticket in push.tickets])
        pushes = [await self._retry_throttled_tickets(push, receipts) for push in pushes]
        known = [
            (push, ticket, receipts[ticket.id])
            for push in pushes
            for ticket in push.tickets
            if ticket.id in receipts
        ]
        for push, ticket, receipt in known:
            if isinstance(receipt, Refused) and receipt.dead:
                await self._remove_device(push.user_id, ticket, receipt)
        events = [event for push in pushes for event in events_of(push, receipts)]
        await self._reporter.report(*await self._quotes.redact(events))
        left = [one for push in pushes if (one := still_open(push, receipts))]
        age = _measure_newest_ticket_age(left)
        if left and timedelta(seconds=2 * age) < KEPT:
            # Wait as long again as the push is old: late receipts are found soon, and missing ones cost few
            # requests.
            first = max(self._tickets.first_wait(ticket) for push in left for ticket in push.tickets)
            await self._tickets.keep_for(max(age, first, SHORTEST_WAIT), left)
        else:
            _give_up(left)
        for _, ticket, receipt in known:
            RECEIPTS.labels(ticket.provider, receipt.owner if isinstance(receipt, Refused) else "taken").inc()

    async def _remove_device(self, user_id: UUID, ticket: PushTicket, refused: Refused) -> None:
        """Remove a device that no longer exists, unless it was registered again after the push."""
        contact = await self._users.contact(str(user_id))
        tokens = contact.tokens if contact else []
        device = next((one for one in tokens if one.id == ticket.device_id), None)
        if device is None or (device.last_seen or device.created_at) > ticket.at:
            return
        await self._users.remove_token(user_id, device.id, reason=refused.detail[:200])
        log.info("token_removed", token_id=str(device.id), provider=refused.provider)

    async def _retry_throttled_tickets(
        self, push: TakenPush, receipts: dict[str, ProviderResponse]
    ) -> TakenPush:
        """The push with the tickets of its retries. Only final outcomes stay in `receipts`."""
        tickets = []
        for ticket in push.tickets:
            receipt = receipts.get(ticket.id)
            after = ticket if receipt is None else await self._throttled.after(push, ticket, receipt)
            if isinstance(after, PushTicket):
                receipts.pop(ticket.id, None)
            else:
                receipts[ticket.id] = after
            tickets.append(after if isinstance(after, PushTicket) else ticket)
        return msgspec.structs.replace(push, tickets=tickets)

    async def _fetch_receipts(self, tickets: Sequence[PushTicket]) -> dict[str, ProviderResponse]:
        """All available receipts, by ticket. A provider that was removed from the settings has none."""
        by_provider = {
            name: [ticket.id for ticket in tickets if ticket.provider == name] for name in self._asking
        }
        asked = [self._asking[name].receipts(ids) for name, ids in by_provider.items()]
        return {ticket: one for found in await asyncio.gather(*asked) for ticket, one in found.items()}

    def _delay_or_give_up(self, report: TicketReport, seconds: float) -> Settlement:
        if timedelta(seconds=_measure_newest_ticket_age(report.pushes) + seconds) < KEPT:
            return Delay(seconds, counted=False)
        _give_up(report.pushes)
        return Acknowledge()


def consuming_tickets(
    providers: Sequence[ExpoProvider], tickets: Tickets, runtime: ChannelRuntime
) -> AbstractAsyncContextManager[None]:
    """Request receipts for as long as the block runs."""
    given = runtime.collaborators
    handler = TicketsConsumer(providers, tickets, runtime)
    timeout = given.settings.shutdown_seconds
    return consuming(given.broker, TICKETS_QUEUE, handler, concurrency=CONCURRENCY, timeout=timeout)


def _measure_newest_ticket_age(pushes: Sequence[TakenPush]) -> float:
    """The age of the newest ticket in seconds."""
    newest = max((ticket.at for push in pushes for ticket in push.tickets), default=now())
    return (now() - newest).total_seconds()


def _give_up(pushes: Sequence[TakenPush]) -> None:
    for push in pushes:
        for ticket in push.tickets:
            RECEIPTS.labels(ticket.provider, "missing").inc()
            log.info("receipt_missing", notification_id=str(push.notification_id), ticket=ticket.id)


def events_of(push: TakenPush, receipts: Mapping[str, ProviderResponse]) -> list[StatusEvent]:
    """The events for the receipts: one for the notification, and for each device if there are several."""
    known = [(ticket, receipts[ticket.id]) for ticket in push.tickets if ticket.id in receipts]
    events = [_build_status_event(push.notification_id, ticket, receipt) for ticket, receipt in known]
    if push.devices == 1:
        return [msgspec.structs.replace(event, target=None) for event in events]
    bounced = [event for event in events if event.status is Status.BOUNCED]
    if bounced and push.bounced + len(bounced) == push.devices:
        events.append(msgspec.structs.replace(bounced[-1], target=None))
    return events


def still_open(push: TakenPush, receipts: Mapping[str, ProviderResponse]) -> TakenPush | None:
    """The rest of a push whose receipts are still missing; None if all are known."""
    left = [ticket for ticket in push.tickets if ticket.id not in receipts]
    if not left:
        return None
    refused = sum(isinstance(receipts.get(ticket.id), Refused) for ticket in push.tickets)
    return msgspec.structs.replace(push, tickets=left, bounced=push.bounced + refused)


def _build_status_event(notification_id: UUID, ticket: PushTicket, receipt: ProviderResponse) -> StatusEvent:
    refused = isinstance(receipt, Refused)
    return StatusEvent(
        notification_id=notification_id,
        status=Status.BOUNCED if refused else Status.SENT,
        at=now(),
        reason=REASONS[receipt.owner] if isinstance(receipt, Refused) else None,
        detail=(receipt.detail or "")[:DETAIL_CHARS] or None,
        provider=ticket.provider,
        provider_ref=ticket.id,
        target=str(ticket.device_id),
    )
