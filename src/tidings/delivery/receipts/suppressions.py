"""Applies receipts to the suppression list."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

import structlog
from msgspec import structs

from tidings.client.http import RemoteProblem
from tidings.client.internal.users import UsersClient
from tidings.contracts.messages import AnyReceipt, ReceiptKind, SubscriptionChange
from tidings.contracts.secrets import HIDDEN
from tidings.contracts.users import SuppressionReason
from tidings.contracts.users.suppressions import (
    UNKNOWN_TO_PROVIDER,
    SuppressionCause,
    describe_unsubscription,
)
from tidings.delivery.receipts.memory import SOFT_BOUNCE_LIMIT, ReceiptMemory
from tidings.delivery.receipts.rejections import RejectedWebhooks

ADDRESSES_AT_ONCE = 10

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class SuppressionRules:
    """How a channel's bounces and opt-outs change the suppression list.

    `address` names the contact field to suppress. `opt_out` is the reason to store if a recipient has told
    the provider to stop. `has_subscriptions`: recipients opt out of single subscriptions, such as mailing
    lists, so an opt-in only ends an opt-out from the same one. On any channel, this also applies if the
    provider's report names a subscription. `soft_bounces_count`: repeated soft bounces suppress an address.
    """

    address: Literal["email", "phone"]
    opt_out: SuppressionReason
    has_subscriptions: bool
    soft_bounces_count: bool


class SuppressionUpdater:
    """Updates the suppression list after receipts."""

    def __init__(
        self, users: UsersClient, memory: ReceiptMemory, rules: SuppressionRules, rejected: RejectedWebhooks
    ) -> None:
        self._users = users
        self._memory = memory
        self._rules = rules
        self._rejected = rejected

    async def apply_receipts(self, receipts: Sequence[AnyReceipt]) -> None:
        """Apply receipts, sorted by time. Each address is handled in order."""
        by_address: defaultdict[str, list[AnyReceipt]] = defaultdict(list)
        for receipt in receipts:
            if receipt.address:
                by_address[receipt.address.casefold()].append(receipt)
            if receipt.complainant:
                complaint = structs.replace(receipt, kind=ReceiptKind.COMPLAINT, address=receipt.complainant)
                by_address[receipt.complainant.casefold()].append(complaint)
        await run_concurrently(ADDRESSES_AT_ONCE, self._apply_for_address, by_address.values())

    async def note_subscription(self, change: SubscriptionChange) -> None:
        """Suppress an address that unsubscribed at a provider, or end that suppression."""
        try:
            if await self._memory.note_subscription(change):
                await self._update_opt_out(change)
        except RemoteProblem as problem:
            log.warning("subscription_refused", address=change.address, problem=str(problem))
            if not change.wanted:
                self._rejected.count_refused_suppression(change.provider, str(problem))
                return  # its repetition gets another try
        if change.event_id:
            await self._memory.remember_change(change)

    async def _update_opt_out(self, change: SubscriptionChange) -> None:
        address = change.address
        notification_id = change.notification_id
        argument = self._address_argument(address)
        reason = self._rules.opt_out
        source = ""
        if self._rules.has_subscriptions or change.scope:
            reason = SuppressionReason.UNSUBSCRIBE
            source = describe_unsubscription(change.provider, change.scope)
        if change.only_unblocks or change.unknown_to_provider:
            # An address has one entry for each reason. So an opt-out that outlasts the provider's block
            # must replace the entry for that block.
            block = source or f"{change.provider}: "
            await self._users.end_suppression(
                **argument, reason=reason, source=block, unless=UNKNOWN_TO_PROVIDER
            )
        elif change.wanted:
            await self._users.end_suppression(**argument, reason=reason, source=source)
        if not change.wanted:
            source = source or f"{change.provider}: the recipient asked for it"
            source += UNKNOWN_TO_PROVIDER if change.unknown_to_provider else ""
            await self._users.suppress(
                **argument, reason=reason, source=source, notification_id=notification_id
            )

    async def _apply_for_address(self, receipts: Sequence[AnyReceipt]) -> None:
        """Apply the receipts of one address, kind by kind."""
        for kind in dict.fromkeys(receipt.kind for receipt in receipts):
            await self._apply_kind(kind, [receipt for receipt in receipts if receipt.kind is kind])

    async def _apply_kind(self, kind: ReceiptKind, receipts: Sequence[AnyReceipt]) -> None:
        """Apply one address's receipts of one kind, oldest first."""
        latest = receipts[-1]
        address = latest.address or ""
        match kind:
            case ReceiptKind.HARD_BOUNCE:
                await self._memory.note_dead(address, latest.at)
                await self._suppress_address(latest, SuppressionReason.HARD_BOUNCE, _describe_source(latest))
            case ReceiptKind.COMPLAINT:
                await self._suppress_address(latest, SuppressionReason.COMPLAINT, _describe_source(latest))
            case ReceiptKind.SOFT_BOUNCE if self._rules.soft_bounces_count:
                await self._count_soft_bounces(address, receipts)
            case ReceiptKind.DELIVERED:
                async with self._memory.clearing_bounces(address, latest.at) as is_reachable:
                    if is_reachable:
                        await self._report_success(address)
            case _:
                pass

    async def _count_soft_bounces(self, address: str, bounces: Sequence[AnyReceipt]) -> None:
        """Count soft bounces, and suppress the address if they reach the limit."""
        full = [await self._memory.note_soft_bounce(address, bounce) for bounce in bounces]
        if any(full):
            latest = bounces[-1]
            await self._memory.note_dead(address, latest.at)
            source = f"{SOFT_BOUNCE_LIMIT} soft bounces within 7 days; the last: {_describe_source(latest)}"
            await self._suppress_address(latest, SuppressionReason.HARD_BOUNCE, source)

    async def _suppress_address(self, receipt: AnyReceipt, reason: SuppressionReason, source: str) -> None:
        address = receipt.address
        # Only the entries of email addresses have a cause.
        cause = SuppressionCause(is_drop=receipt.is_drop) if self._rules.address == "email" else None
        try:
            await self._users.suppress(
                **self._address_argument(address or ""),
                reason=reason,
                source=source,
                notification_id=receipt.notification_id,
                cause=cause,
            )
        except RemoteProblem as problem:
            # Providers may report addresses that our user service would never have accepted.
            log.warning("suppression_refused", address=address, problem=str(problem))
            self._rejected.count_refused_suppression(receipt.provider, str(problem))

    async def _report_success(self, address: str) -> None:
        """Report to the user service that a message has reached this address."""
        try:
            await self._users.succeeded(**self._address_argument(address))
        except RemoteProblem as problem:
            log.warning("success_refused", address=address, problem=str(problem))

    def _address_argument(self, address: str) -> dict[str, Any]:
        """The address as the keyword argument `email` or `phone`, for the user service."""
        return {self._rules.address: address}


def _describe_source(receipt: AnyReceipt) -> str:
    """The provider and its text, which are stored as the source of a suppression.

    Links are left out. They may be quoted from the message, which a worker no longer has.
    """
    words = (receipt.detail or receipt.kind).split(" ")
    return f"{receipt.provider}: {' '.join(HIDDEN if '://' in word else word for word in words)}"


async def run_concurrently[T](limit: int, call: Callable[[T], Awaitable[None]], items: Iterable[T]) -> None:
    """Call the function for each item, at most `limit` at a time.

    The first error is raised after all calls.
    """
    slots = asyncio.Semaphore(limit)

    async def call_in_slot(item: T) -> None:
        async with slots:
            await call(item)

    results = await asyncio.gather(*map(call_in_slot, items), return_exceptions=True)
    for result in results:
        if result is not None:
            raise result
