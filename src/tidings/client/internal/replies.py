"""Client for the replies that the user service keeps."""

from msgspec import structs

from tidings.client.http import REPEATS, HttpClient, RemoteProblem
from tidings.contracts.replies import NewReply


class KeptReplies(HttpClient):
    """Every method raises `RemoteUnavailable` if the user service is not responding."""

    async def add(self, reply: NewReply) -> None:
        """Store a reply. Storing it twice is not an error."""
        try:
            await self._post_reply(reply)
        except RemoteProblem:
            # During an upgrade, a user service of release 1.0 rejects these fields.
            older = structs.replace(reply, media=[], treated_as=None, advertising_sender=None)
            if older == reply:
                raise
            await self._post_reply(older)

    async def _post_reply(self, reply: NewReply) -> None:
        await self._http.call("POST", "/reply-changes/received", body=reply, attempts=REPEATS)
