"""Client for the replies that the user service keeps."""

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.replies import NewReply


class KeptReplies:
    """Every method raises `RemoteUnavailable` if the user service is not responding."""

    def __init__(self, http: ServiceHttp) -> None:
        self._http = http

    async def add(self, reply: NewReply) -> None:
        """Store a reply. Storing it twice is not an error."""
        try:
            await self._http.call("POST", "/reply-changes/received", body=reply, attempts=3)
        except RemoteProblem as problem:
            if problem.code != "no_such_path":
                raise
            raise RemoteUnavailable("The user service does not know replies. Upgrade it") from problem
