"""Broadcasts to audiences, through the public API."""

from uuid import UUID

import msgspec

from tidings.client.http import ServiceHttp
from tidings.client.paging import Listing, each
from tidings.contracts.broadcast_changes import BroadcastPatch, BroadcastRetry
from tidings.contracts.broadcast_dry_runs import BroadcastDryRun
from tidings.contracts.broadcasts import (
    Broadcast,
    BroadcastOutcome,
    BroadcastPlan,
    BroadcastRecipient,
    BroadcastRecipients,
    Broadcasts,
    BroadcastStatus,
    NewBroadcast,
    NewBroadcastTest,
)
from tidings.contracts.notifications import Accepted
from tidings.kit.ids import new_id

PATH = "/v1/broadcasts"
REPEATS = 3


class BroadcastsClient:
    """Notifications to audiences. Every method may raise `RemoteProblem` and `RemoteUnavailable`."""

    def __init__(self, http: ServiceHttp) -> None:
        self._http = http

    async def send(self, broadcast: NewBroadcast) -> Broadcast:
        """Send a notification to everyone in an audience.

        With a `request_id`, you can repeat the call at any time, even after a crash. Without one, it is only
        retried while the gateway is not responding.
        """
        headers = {} if broadcast.request_id else {"Idempotency-Key": str(new_id())}
        answer = await self._http.call("POST", PATH, body=broadcast, headers=headers, attempts=REPEATS)
        return answer.read(Broadcast)

    async def plan(self, broadcast: NewBroadcast) -> BroadcastPlan:
        """Count the users who would get a broadcast now, and why others would not. Nothing is sent."""
        dry = msgspec.structs.replace(broadcast, dry_run=True)
        return (await self._http.call("POST", PATH, body=dry, attempts=REPEATS)).read(BroadcastPlan)

    async def start_dry_run(self, broadcast: NewBroadcast) -> BroadcastDryRun:
        """Start to count the whole audience in the background. `plan` stops after five seconds."""
        headers = {"Idempotency-Key": str(new_id())}
        path = f"{PATH}/dry-runs"
        answer = await self._http.call("POST", path, body=broadcast, headers=headers, attempts=REPEATS)
        return answer.read(BroadcastDryRun)

    async def read_dry_run(self, dry_run_id: UUID) -> BroadcastDryRun:
        """A complete dry run, with its numbers so far."""
        return await self._http.read(BroadcastDryRun, f"{PATH}/dry-runs/{dry_run_id}")

    async def test(self, test: NewBroadcastTest) -> Accepted:
        """Send the notification of a broadcast to one recipient, such as yourself."""
        headers = {"Idempotency-Key": str(new_id())}
        answer = await self._http.call("POST", f"{PATH}/test", body=test, headers=headers, attempts=REPEATS)
        return answer.read(Accepted)

    async def read(self, broadcast_id: UUID) -> Broadcast:
        """A broadcast with its progress."""
        return await self._http.read(Broadcast, f"{PATH}/{broadcast_id}")

    def find(
        self, *, status: BroadcastStatus | None = None, user_id: UUID | str | None = None
    ) -> Listing[Broadcast, Broadcasts]:
        """The API key's own broadcasts, newest first; with the scope `*`, all broadcasts."""
        return each(
            self._http, Broadcasts, PATH, lambda page: page.broadcasts, status=status, user_id=user_id
        )

    def recipients(
        self,
        broadcast_id: UUID,
        *,
        outcome: BroadcastOutcome | None = None,
        reason: str | None = None,
        addresses: bool = False,
    ) -> Listing[BroadcastRecipient, BroadcastRecipients]:
        """The recipients of a broadcast. The progress lists each `reason` with its number of recipients."""
        return each(
            self._http,
            BroadcastRecipients,
            f"{PATH}/{broadcast_id}/recipients",
            lambda page: page.recipients,
            outcome=outcome,
            reason=reason,
            addresses=addresses or None,
        )

    async def edit(self, broadcast_id: UUID, patch: BroadcastPatch) -> Broadcast:
        """Change a scheduled, paused or finished broadcast, for the recipients who have not got it."""
        return (await self._http.once("PATCH", f"{PATH}/{broadcast_id}", body=patch)).read(Broadcast)

    async def retry(self, broadcast_id: UUID, *, dry_run: bool = False) -> BroadcastRetry:
        """Send a broadcast again to the recipients who failed. A `dry_run` only counts them."""
        path = f"{PATH}/{broadcast_id}/retry"
        if dry_run:
            answer = await self._http.call("POST", f"{path}/dry-run", attempts=REPEATS)
        else:
            answer = await self._http.once("POST", path)
        return answer.read(BroadcastRetry)

    async def pause(self, broadcast_id: UUID) -> Broadcast:
        """Pause a broadcast. After a few seconds, it sends nothing until you resume it."""
        answer = await self._http.call("POST", f"{PATH}/{broadcast_id}/pause", attempts=REPEATS)
        return answer.read(Broadcast)

    async def resume(self, broadcast_id: UUID) -> Broadcast:
        """Continue a paused broadcast."""
        answer = await self._http.call("POST", f"{PATH}/{broadcast_id}/resume", attempts=REPEATS)
        return answer.read(Broadcast)

    async def stop(self, broadcast_id: UUID) -> Broadcast:
        """Stop a broadcast permanently."""
        return (await self._http.call("DELETE", f"{PATH}/{broadcast_id}", attempts=REPEATS)).read(Broadcast)
