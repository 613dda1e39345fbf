"""Sends one broadcast to many users, instead of single notifications."""

import asyncio
from collections.abc import Mapping
from time import monotonic
from uuid import UUID

from tidings.cli.errors import CannotContinue
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.broadcasts import BroadcastNotification, BroadcastStatus, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.notifications import Notification
from tidings.lab.prove.callers import AcceptedRequest
from tidings.lab.prove.channels import NEWS_TEMPLATE
from tidings.lab.prove.recipients import AUDIENCE
from tidings.lab.prove.records import POLL_SECONDS


class BroadcastSender:
    """A broadcast to the users of the run.

    `responses` maps user ids to notifications. `accepted` is the number of recipients that the broadcast has
    listed. If nothing changes for `stall` seconds, it will not finish.
    """

    def __init__(self, tidings: Tidings, channel: Channel, *, rate: float, run: str, stall: float) -> None:
        self.responses: dict[str, AcceptedRequest] = {}
        self.accepted = 0
        self._tidings = tidings
        self._stall = stall
        self._request = NewBroadcast(
            request_id=run,
            audience=AUDIENCE,
            notification=BroadcastNotification(channel=channel, template_id=NEWS_TEMPLATE.id),
            per_second=int(rate),
        )
        self._id: UUID | None = None

    async def run(self) -> None:
        """Send the broadcast, and wait until it is finished or stalls."""
        while self._id is None:
            try:
                self._id = (await self._tidings.broadcasts.send(self._request)).id
            except RemoteUnavailable:
                await asyncio.sleep(POLL_SECONDS)
            except RemoteProblem as refused:
                raise CannotContinue(f"The broadcast was rejected: {refused}") from refused
        await self.until_finished()

    async def until_finished(self) -> None:
        """Wait until the broadcast is finished or stalls."""
        before = None
        since = monotonic()
        while self._id and monotonic() - since < self._stall:
            await asyncio.sleep(POLL_SECONDS)
            try:
                broadcast = await self._tidings.broadcasts.read(self._id)
            except RemoteUnavailable:
                continue  # the gateway is also killed
            progress = broadcast.progress
            self.accepted = progress.people
            if broadcast.status is BroadcastStatus.FINISHED:
                return
            counts = (progress.people, progress.waiting, progress.on_hold, progress.sent)
            if counts != before:
                before = counts
                since = monotonic()

    async def read_recipients(self, recorded: Mapping[UUID, Notification]) -> None:
        """Read which notification the broadcast created for each user."""
        if self._id is None:
            return
        async for one in self._tidings.broadcasts.recipients(self._id):
            if one.notification_id is not None:
                known = recorded.get(one.notification_id)
                at = known.accepted_at.timestamp() if known else 0.0
                self.responses[one.user_id] = AcceptedRequest(one.notification_id, at)
