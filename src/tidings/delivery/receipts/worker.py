"""Applies receipts from the queue to timelines, the suppression list and the delivery ledger."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from functools import partial
from itertools import product
from operator import attrgetter
from uuid import UUID

from msgspec import structs
from prometheus_client import Counter, Histogram

from tidings.client.http import RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.messages import AddressReceipt, Receipt, ReceiptKind, ReceiptReport, StatusEvent
from tidings.contracts.queues import RECEIPTS_QUEUES
from tidings.delivery.channel import SANDBOX
from tidings.delivery.ledger.entries import UnconfirmedSend
from tidings.delivery.ledger.store import Ledger, LedgerUnavailable
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.receipts.matching import ReceiptMatcher
from tidings.delivery.receipts.memory import ReceiptMemory
from tidings.delivery.receipts.rejections import RejectedWebhooks
from tidings.delivery.receipts.suppressions import SuppressionRules, SuppressionUpdater, run_concurrently
from tidings.delivery.reporting.messages import read_message
from tidings.delivery.reporting.quoted_secrets import SecretRedactor
from tidings.delivery.reporting.reporter import Reporter
from tidings.kit.broker.port import (
    Acknowledge,
    Broker,
    BrokerUnavailable,
    Delay,
    Delivery,
    Reject,
    Settlement,
    consuming,
)
from tidings.kit.ids import now
from tidings.kit.telemetry.outages import log_outage

CONCURRENCY = 4
"""The number of reports that are processed at the same time."""
LOOKUPS_AT_ONCE = 20
EVENTS_AT_ONCE = 200
SERVICE_DOWN_SECONDS = 5.0

RECEIPTS = Counter("tidings_receipts_total", "Receipts applied, each event once", ["provider", "kind"])
SENT_TO_DELIVERED = Histogram(
    "tidings_sent_to_delivered_seconds",
    "From the provider's acceptance until the recipient's mail server or phone had the message",
    ["provider"],
    buckets=(0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 7200, 86400),
)

_STEPS = {
    ReceiptKind.ACCEPTED: (Status.SENT, None),
    ReceiptKind.DELIVERED: (Status.DELIVERED, None),
    ReceiptKind.DEFERRED: (Status.SENT, Reason.DEFERRED),
    ReceiptKind.SOFT_BOUNCE: (Status.BOUNCED, Reason.SOFT_BOUNCE),
    ReceiptKind.HARD_BOUNCE: (Status.BOUNCED, Reason.HARD_BOUNCE),
    ReceiptKind.COMPLAINT: (Status.DELIVERED, Reason.COMPLAINED),
}


@dataclass(frozen=True, slots=True)
class ReceiptRules:
    """A channel's rules for handling receipts: providers' reports of deliveries, bounces and so on.

    `channel` also identifies the send to the user's own address in the delivery ledger. `counted_as` returns
    a receipt's metric label: by default its kind, or one of the extra labels in `further_kinds`.
    """

    channel: Channel
    suppressions: SuppressionRules
    counted_as: Callable[[Receipt], str] = attrgetter("kind")
    further_kinds: tuple[str, ...] = ()


@dataclass(eq=False, repr=False)
class ReceiptsConsumer:
    """The handler of a receipts queue. Applying a report twice, or out of order, causes no error."""

    rules: ReceiptRules
    memory: ReceiptMemory
    users: UsersClient
    ledger: Ledger
    reporter: Reporter
    quotes: SecretRedactor
    rejected: RejectedWebhooks = field(default_factory=RejectedWebhooks)

    def __post_init__(self) -> None:
        self._addresses = SuppressionUpdater(self.users, self.memory, self.rules.suppressions, self.rejected)
        self._matcher = ReceiptMatcher(self.users, self.memory, self.rejected)

    def running(
        self, broker: Broker, providers: Iterable[str], *, timeout: float
    ) -> AbstractAsyncContextManager[None]:
        """Apply receipts for as long as the block runs. At its end, the last ones have `timeout` seconds."""
        for provider, kind in product(providers, (*ReceiptKind, *self.rules.further_kinds)):
            RECEIPTS.labels(provider, kind)  # so that the first receipts of a process count as an increase
        queue = RECEIPTS_QUEUES[self.rules.channel]
        return consuming(broker, queue, self, concurrency=CONCURRENCY, timeout=timeout)

    async def __call__(self, delivery: Delivery) -> Settlement:
        """Apply one report. It is acknowledged after all its effects."""
        report = read_message(delivery, ReceiptReport)
        if isinstance(report, Reject):
            return report
        try:
            await self._apply_receipts([*report.receipts, *report.accepted])
            if report.by_address:
                await self._apply_address_receipts(report.by_address)
            opt_outs = await self._matcher.match_opt_outs(report.opt_outs)
            for change in sorted([*report.subscriptions, *opt_outs], key=attrgetter("at")):
                await self._addresses.note_subscription(change)
            for reply in report.replies:
                await self.users.replies.add(reply)
        except (RemoteUnavailable, BrokerUnavailable) as error:
            log_outage("receipts_wait", error=str(error))
            return Delay(SERVICE_DOWN_SECONDS, counted=False)
        return Acknowledge()

    async def _apply_address_receipts(self, receipts: Sequence[AddressReceipt]) -> None:
        new = await self.memory.unseen(receipts)
        with_notification, address_only = await self._matcher.match_receipts(new)
        await self._apply_receipts(with_notification)
        await self._addresses.apply_receipts(sorted(address_only, key=attrgetter("at")))
        await self.memory.remember(new)

    async def _apply_receipts(self, receipts: Sequence[Receipt]) -> None:
        new = await self.quotes.redact(sorted(await self.memory.unseen(receipts), key=attrgetter("at")))
        real = [receipt for receipt in new if receipt.provider != SANDBOX]
        # Use the latest receipt of each send, and prefer the user's to a copy's. Any of them proves that a
        # provider accepted the send.
        latest = {(one.notification_id, one.target): one for one in sorted(real, key=_is_about_user)}
        senders: dict[UUID, str] = {}
        proven: set[UUID] = set()
        await run_concurrently(
            LOOKUPS_AT_ONCE, partial(self._reconcile_with_ledger, senders, proven), latest.values()
        )
        await self._addresses.apply_receipts(real)
        # The worker itself reports each send with a response.
        reported = [
            one for one in new if one.kind is not ReceiptKind.ACCEPTED or one.notification_id in proven
        ]
        events = map(_to_status_event, filter(_is_about_user, reported))
        await run_concurrently(EVENTS_AT_ONCE, self.reporter.report, events)
        # Do this last, because a remembered receipt is never applied again.
        await self.memory.remember(new)
        for receipt in new:
            self.rejected.count_matched(receipt.provider)  # another process may have received the webhook
            # A receipt from the bounce mailbox counts for the relay that sent the email.
            RECEIPTS.labels(
                senders.get(receipt.notification_id, receipt.provider), self.rules.counted_as(receipt)
            ).inc()

    async def _reconcile_with_ledger(
        self, senders: dict[UUID, str], proven: set[UUID], receipt: Receipt
    ) -> None:
        """Record a send in the ledger if only this provider receipt proves it, so that it is not sent again.

        If the send had ended with an unknown outcome, the notification's id is added to `proven`, for the
        caller to update its status. If the send is already recorded, this measures the delivery time, and
        puts the provider's name into `senders`, for the caller's metrics.
        """
        try:
            history = await self.ledger.history(receipt.notification_id)
        except LedgerUnavailable:
            return
        # An email that was sent in spite of its cancellation also has no record, so it is handled in the same
        # way.
        key = receipt.target or self.rules.channel
        known = history.get(key) if isinstance(history, dict) else None
        if known is None and receipt.copy:  # a provider may accept copies, although it rejects the user
            return
        if not isinstance(known, ProviderAccepted):
            accepted = ProviderAccepted(
                provider=receipt.provider,
                provider_ref=receipt.provider_ref,
                # A copy must follow its email and its earlier steps, whatever the provider's clock says.
                at=now() if receipt.target else receipt.at,
            )
            await self.ledger.record(receipt.notification_id, key, accepted)
            if not isinstance(known, UnconfirmedSend) or not known.attempt:  # the send is still running
                return
            if receipt.target:
                # With an attempt, the step belongs to the copy and leaves the notification's state.
                event = _to_status_event(structs.replace(receipt, kind=ReceiptKind.ACCEPTED, at=accepted.at))
                await self.reporter.report(
                    structs.replace(event, target=key, attempt=known.attempt), linger=0
                )
            else:
                proven.add(receipt.notification_id)
            return
        senders[receipt.notification_id] = known.provider
        if receipt.kind is ReceiptKind.DELIVERED and not receipt.copy:
            seconds = (receipt.at - known.at).total_seconds()
            SENT_TO_DELIVERED.labels(known.provider).observe(max(0.0, seconds))


def _is_about_user(receipt: Receipt) -> bool:
    """Whether a receipt applies to the notification's own recipient, and not only to a cc or bcc."""
    # Providers accept an email for all its recipients together, unless a copy was sent alone.
    return not receipt.copy or (receipt.kind is ReceiptKind.ACCEPTED and not receipt.target)


def _to_status_event(receipt: Receipt) -> StatusEvent:
    status, reason = _STEPS[receipt.kind]
    return StatusEvent(
        notification_id=receipt.notification_id,
        status=status,
        at=receipt.at,
        reason=reason,
        detail=receipt.detail,
        provider=receipt.provider,
        provider_ref=receipt.provider_ref,
    )
