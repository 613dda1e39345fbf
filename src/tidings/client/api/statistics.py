"""Counts of notifications by outcome, through the public API."""

from collections.abc import Collection
from datetime import datetime
from uuid import UUID

from tidings.client.http import HttpClient
from tidings.client.paging import query
from tidings.contracts.codes import Channel, Status
from tidings.contracts.results import MailboxProvider, Results, ResultSplit
from tidings.contracts.statistics import Backlog, Interval, RejectedRequests, Split, Statistics


class StatisticsClient(HttpClient):
    """Counts of notifications by the hour in which they were accepted."""

    async def read(
        self,
        *,
        since: datetime | None = None,
        until: datetime | None = None,
        by: Interval | None = None,
        time_zone: str | None = None,
        split: Split | None = None,
        status: Collection[Status] = (),
        channel: Channel | None = None,
        template_id: str | None = None,
        provider: str | None = None,
        sandbox: bool | None = None,
    ) -> Statistics:
        """The counts of whole hours, by default of the last 24.

        `by` adds counts for each hour or day. Days begin at midnight in `time_zone`, by default in UTC.
        `split` selects what is counted separately, by default the states. The other parameters are filters;
        `sandbox` counts notifications sent with test keys instead of the others.
        """
        params = query(
            since=since,
            until=until,
            by=by,
            time_zone=time_zone,
            split=split,
            status=status,
            channel=channel,
            template_id=template_id,
            provider=provider,
            sandbox=sandbox,
        )
        return await self._http.read(Statistics, "/v1/statistics", params=params)

    async def results(
        self,
        *,
        since: datetime | None = None,
        until: datetime | None = None,
        by: Interval | None = None,
        time_zone: str | None = None,
        split: ResultSplit | None = None,
        template_id: str | None = None,
        broadcast_id: UUID | None = None,
        category: str | None = None,
        sender: str | None = None,
        channel: Channel | None = None,
        mailbox_provider: MailboxProvider | None = None,
        country: str | None = None,
        sandbox: bool | None = None,
    ) -> Results:
        """Counts and shares of deliveries, bounces, complaints and more, by default of the last 24 hours.

        With `broadcast_id`, the default is the whole time of the broadcast. `by` adds `periods`, and `split`
        adds `groups`. The other parameters are the same as for `read`, or are filters.
        """
        params = query(
            since=since,
            until=until,
            by=by,
            time_zone=time_zone,
            split=split,
            template_id=template_id,
            broadcast_id=broadcast_id,
            category=category,
            sender=sender,
            channel=channel,
            mailbox_provider=mailbox_provider,
            country=country,
            sandbox=sandbox,
        )
        return await self._http.read(Results, "/v1/results", params=params)

    async def backlog(self) -> Backlog:
        """The notifications that are due but not sent yet, by channel, with the cause of any outage."""
        return await self._http.read(Backlog, "/v1/statistics/backlog")

    async def rejections(self, template_id: str) -> RejectedRequests:
        """How many of the newest 10,000 notifications the draft of their template would reject.

        Raises:
            RemoteProblem: rejected, or there is no draft.
            RemoteUnavailable: no response.
        """
        params = {"template_id": template_id}
        return await self._http.read(RejectedRequests, "/v1/statistics/rejections", params=params)
