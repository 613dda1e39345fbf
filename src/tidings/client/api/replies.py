"""Replies to text messages, through the public API."""

from uuid import UUID

from tidings.client.http import REPEATS, HttpClient
from tidings.client.paging import Listing, each
from tidings.contracts.replies import Replies, Reply

PATH = "/v1/replies"


class RepliesClient(HttpClient):
    """Replies that a person should read. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    def find(self, *, phone: str | None = None) -> Listing[Reply, Replies]:
        """All replies, or those from one phone, newest first."""
        return each(self._http, Replies, PATH, lambda page: page.replies, phone=phone)

    async def delete(self, reply_id: UUID) -> None:
        """Delete a reply. Deleting it twice is not an error."""
        await self._http.call("DELETE", f"{PATH}/{reply_id}", attempts=REPEATS)
