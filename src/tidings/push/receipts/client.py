"""Requests Expo's receipts. The tickets of many broker messages share one request."""

import asyncio
from collections.abc import Sequence

from tidings.delivery.outcome import Answer, Refused
from tidings.kit.batching import Batcher
from tidings.push.providers.expo.provider import ExpoProvider


class NoReceipts(Exception):
    """The provider did not return receipts. The message contains the reason."""

    def __init__(self, refused: Refused) -> None:
        super().__init__(f"{refused.provider}: {refused.detail}")
        self.refused = refused


class ReceiptsClient:
    """Requests receipts from one provider. During a request, the tickets for the next one are collected."""

    def __init__(self, provider: ExpoProvider) -> None:
        self._provider = provider
        self._batches: Batcher[str, Answer | None] = Batcher(self._ask, max_size=provider.most)

    async def receipts(self, tickets: Sequence[str]) -> dict[str, Answer]:
        """The available receipts, by ticket.

        Raises:
            NoReceipts: the provider did not return any.
        """
        answers = await asyncio.gather(*map(self._batches.submit, tickets))
        return {ticket: answer for ticket, answer in zip(tickets, answers, strict=True) if answer}

    async def _ask(self, tickets: list[str]) -> Sequence[Answer | None]:
        found = await self._provider.receipts(tickets)
        if isinstance(found, Refused):
            raise NoReceipts(found)
        return [found.get(ticket) for ticket in tickets]
