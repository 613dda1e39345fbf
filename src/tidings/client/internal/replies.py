"""Client for the replies that the user service keeps."""

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.replies import AppliedReplyChanges, NewReply, ReplyChanges

_NO_PATH = "no_such_path"


class KeptReplies:
    """Every method raises `RemoteUnavailable` if the user service is not responding."""

    def __init__(self, http: ServiceHttp) -> None:
        self._http = http

    async def add(self, reply: NewReply) -> None:
        """Store a reply. Storing it twice is not an error."""
        try:
            await self._http.call("POST", "/reply-changes/received", body=reply, attempts=3)
        except RemoteProblem as problem:
            if problem.code != _NO_PATH:
                raise
            raise RemoteUnavailable("The user service does not know replies. Upgrade it") from problem

    async def changes(self) -> ReplyChanges:
        """The changes that callbacks do not have yet. An earlier release of the service has none."""
        try:
            return await self._http.read(ReplyChanges, "/reply-changes")
        except RemoteProblem as problem:
            if problem.code != _NO_PATH:
                raise
            return ReplyChanges()

    async def note_applied(self, changes: ReplyChanges) -> None:
        applied = AppliedReplyChanges(received=[one.id for one in changes.received], deleted=changes.deleted)
        await self._http.call("POST", "/reply-changes/applied", body=applied, attempts=3)
