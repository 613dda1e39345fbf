"""Client for the replies that the user service keeps."""

from tidings.client.http import REPEATS, HttpClient, RemoteProblem, RemoteUnavailable
from tidings.contracts.replies import NewReply


class KeptReplies(HttpClient):
    """Every method raises `RemoteUnavailable` if the user service is not responding."""

    async def add(self, reply: NewReply) -> None:
        """Store a reply. Storing it twice is not an error."""
        try:
            await self._http.call("POST", "/reply-changes/received", body=reply, attempts=REPEATS)
        except RemoteProblem as problem:
            if problem.code != "no_such_path":
                raise
            raise RemoteUnavailable("The user service does not know replies. Upgrade it") from problem
