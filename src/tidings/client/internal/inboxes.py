"""Client of the inbox service, for gateways."""

from collections.abc import AsyncGenerator, Sequence

import msgspec

from tidings.client.http import REPEATS, HttpClient
from tidings.contracts.inboxes import (
    ChangedInboxes,
    CountedInboxes,
    InboxCounts,
    InboxItem,
    InboxOwner,
    InboxOwners,
    InboxPage,
    InboxPart,
)
from tidings.contracts.withdrawals import InboxWithdrawal, WithdrawnMessages

SILENCE_SECONDS = 15.0
"""The service sends a line every five seconds."""


class InboxesClient(HttpClient):
    """Follows changes of inboxes, and counts and withdraws their messages."""

    async def counts(self, parts: Sequence[InboxPart]) -> list[InboxCounts]:
        """The counts of several inboxes, in the same order."""
        answer = await self._http.call(
            "POST", "/inboxes/counts", body=InboxOwners(owners=list(parts)), attempts=REPEATS
        )
        return answer.read(CountedInboxes).counts

    async def messages(self, owner: InboxOwner) -> list[InboxItem]:
        """All messages in an inbox, including archived ones, latest arrival first."""
        messages: list[InboxItem] = []
        query = {"sandbox": str(owner.sandbox).lower()}
        while True:
            page = await self._http.read(InboxPage, f"/inboxes/{owner.user_id}/messages", params=query)
            messages += page.items
            if page.next is None:
                return messages
            query["before"] = page.next

    async def withdraw(self, wanted: InboxWithdrawal) -> WithdrawnMessages:
        """Withdraw messages. Repeating it is harmless."""
        answer = await self._http.call("POST", "/inboxes/withdrawals", body=wanted, attempts=REPEATS)
        return answer.read(WithdrawnMessages)

    async def changes(self) -> AsyncGenerator[ChangedInboxes]:
        """Changes from now on, until the connection ends. The first one says that any may have changed.

        Raises:
            RemoteUnavailable: the service is not responding, or the connection broke off.
        """
        async with self._http.stream(
            "/inboxes/changes", params={}, headers={}, silence=SILENCE_SECONDS
        ) as lines:
            async for line in lines:
                if line.strip():
                    yield msgspec.json.decode(line, type=ChangedInboxes)
