"""Client for the changes in the user service that callbacks announce."""

from tidings.client.http import REPEATS, HttpClient
from tidings.contracts.changes import AppliedChanges, Changes


class ChangeFeed(HttpClient):
    """Every method raises `RemoteUnavailable` if the user service is not responding."""

    async def pending(self) -> Changes:
        """The changes that callbacks do not have yet."""
        return await self._http.read(Changes, "/changes")

    async def note_applied(self, changes: Changes) -> None:
        applied = AppliedChanges(
            replies=[one.id for one in changes.replies],
            deleted_replies=changes.deleted_replies,
            removed_destinations=[one.id for one in changes.removed_destinations],
        )
        await self._http.call("POST", "/changes/applied", body=applied, attempts=REPEATS)
