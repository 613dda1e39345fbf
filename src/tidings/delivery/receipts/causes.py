"""Finds the cause of an email's bounce or complaint, which decides what its suppression stops.

Complaints are rare and can come after weeks, so asking the gateway for their category costs less than a
record of each send in Redis.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Final
from uuid import UUID

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.messages import AnyReceipt, ReceiptKind
from tidings.contracts.results import SENT_CATEGORIES_PATH, SentCategory
from tidings.contracts.users.suppressions import SuppressionCause
from tidings.kit.ids import now

PAUSES: Final = (0.1, 0.2, 0.4, 0.8)
"""Seconds between look-ups, if a complaint has overtaken the worker's own report of the send."""
MAX_REPORT_DELAY: Final = timedelta(minutes=10)
"""This long after a complaint, the report of its send counts as lost, and the category as unknown."""


@dataclass(frozen=True, slots=True)
class CauseFinder:
    """Asks the gateway for the categories of complaints. Without a gateway, they are unknown."""

    gateway: ServiceHttp | None = None

    async def report(self, receipt: AnyReceipt, suppress: Callable[..., Awaitable[None]]) -> None:
        """Call `suppress` with the `cause` of a receipt.

        Raises:
            RemoteUnavailable: the category cannot be read yet. The address is suppressed in the meantime.
        """
        try:
            cause = await self._find_cause(receipt)
        except RemoteUnavailable:
            await suppress(cause=SuppressionCause(is_category_pending=True))
            raise
        await suppress(cause=cause)

    async def _find_cause(self, receipt: AnyReceipt) -> SuppressionCause:
        # Receipts that release 1.0 has queued mark a drop only by its complainant.
        if receipt.is_drop or receipt.complainant:
            return SuppressionCause(is_drop=True)
        if receipt.kind is not ReceiptKind.COMPLAINT or receipt.notification_id is None:
            return SuppressionCause()
        for pause in PAUSES:
            sent = await self._read_category(receipt.notification_id)
            if sent is None:
                return SuppressionCause()
            if sent.category or now() - receipt.at > MAX_REPORT_DELAY:
                return SuppressionCause(category=sent.category)
            await asyncio.sleep(pause)
        raise RemoteUnavailable("The gateway has not stored the category of the notification yet")

    async def _read_category(self, notification_id: UUID) -> SentCategory | None:
        """The gateway's response; None if the notification is deleted."""
        if self.gateway is None:
            return None
        try:
            return await self.gateway.read(SentCategory, f"{SENT_CATEGORIES_PATH}/{notification_id}")
        except RemoteProblem:
            return None
