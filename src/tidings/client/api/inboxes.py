"""The inboxes of users, through the public API."""

from uuid import UUID

from tidings.client.api.users import UserName, path_of
from tidings.client.http import REPEATS, HttpClient
from tidings.client.paging import query
from tidings.contracts.inboxes import InboxCounts, InboxPage, InboxTopicMark, MarkedInbox, Selection


class UserInboxesClient(HttpClient):
    """The inboxes of users. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    async def read(
        self,
        user_id: UserName,
        *,
        status: Selection = "all",
        topic: str | None = None,
        category: str | None = None,
        before: str | None = None,
        limit: int = 20,
        sandbox: bool = False,
    ) -> InboxPage:
        """Messages of a user, latest first, with the counts. Nothing is marked as seen.

        `topic` may be a prefix, and also applies to the counts. `before` is the `next` of the previous page.
        `sandbox` selects the messages of test keys.
        """
        params = query(
            status=status, topic=topic, category=category, before=before, limit=limit, sandbox=sandbox or None
        )
        return await self._http.read(InboxPage, path_of(user_id, "inbox"), params=params)

    async def counts(
        self,
        user_id: UserName,
        *,
        topic: str | None = None,
        category: str | None = None,
        sandbox: bool = False,
    ) -> InboxCounts:
        """The number for the bell."""
        params = query(topic=topic, category=category, sandbox=sandbox or None)
        return await self._http.read(InboxCounts, path_of(user_id, "inbox/counts"), params=params)

    async def mark(
        self, user_id: UserName, topic: str, marks: InboxTopicMark, *, sandbox: bool = False
    ) -> MarkedInbox:
        """Mark a user's messages of a topic or a prefix, as the user would. Returns the topic's counts."""
        params = query(topic=topic, sandbox=sandbox or None)
        path = path_of(user_id, "inbox/mark")
        return await self._http.repeatable(MarkedInbox, "POST", path, body=marks, params=params)

    async def withdraw(self, user_id: UserName, item_id: UUID) -> None:
        """Remove a message from a user's inbox, and cancel its fallback. The notification remains."""
        await self._http.call("DELETE", path_of(user_id, f"inbox/{item_id}"), attempts=REPEATS)
