"""Dead letters, their edits and replays, through the public API."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from uuid import UUID

import msgspec

from tidings.client.http import HttpClient, ServiceHttp, open_session
from tidings.client.paging import Filter, Listing, each, query
from tidings.contracts.dead_letters import (
    DeadLetter,
    DeadLetterDetail,
    DeadLetterFilter,
    DeadLetterGroups,
    DeadLetterPatch,
    DeadLetters,
    Discarded,
    NewReplay,
    NewReplayJob,
    Replayed,
    ReplayItem,
    ReplayItems,
    ReplayJob,
    ReplayJobs,
    ReplayPlan,
)

SECONDS = 30.0
PATH = "/v1/dead-letters"


class DeadLettersClient(HttpClient):
    """Dead letters through the public API.

    Open it with `async with DeadLettersClient.open(url, api_key) as dead_letters`. Every method may raise
    `RemoteProblem` (rejected) and `RemoteUnavailable`.
    """

    @classmethod
    @asynccontextmanager
    async def open(cls, url: str, api_key: str) -> AsyncIterator[DeadLettersClient]:
        """A client with kept connections to the gateway at `url`."""
        async with open_session() as session:
            yield cls(ServiceHttp(session, url, lambda: api_key, seconds=SECONDS, checks_numbers=True))

    def find(self, wanted: DeadLetterFilter | None = None) -> Listing[DeadLetter, DeadLetters]:
        """All matching dead letters, newest first. Pages are requested as you iterate."""
        filters = _build_filter_params(wanted or DeadLetterFilter())
        return each(self._http, DeadLetters, PATH, lambda page: page.dead_letters, **filters)

    async def page(
        self, wanted: DeadLetterFilter, *, cursor: str | None = None, limit: int = 50
    ) -> DeadLetters:
        """One page of matching dead letters, newest first. `limit` is at most 200."""
        return await self.find(wanted).page(cursor=cursor or None, limit=limit)

    async def groups(self, wanted: DeadLetterFilter, *, limit: int = 50) -> DeadLetterGroups:
        """Matching dead letters grouped by cause, the largest groups first."""
        params = query(**_build_filter_params(wanted), limit=limit)
        return await self._http.read(DeadLetterGroups, f"{PATH}/groups", params=params)

    async def read(self, letter_id: UUID) -> DeadLetterDetail:
        """A dead letter with all its details."""
        return await self._http.read(DeadLetterDetail, f"{PATH}/{letter_id}")

    async def edit(self, letter_id: UUID, patch: DeadLetterPatch) -> DeadLetterDetail:
        """Edit the notification that a replay will send."""
        return (await self._http.once("PATCH", f"{PATH}/{letter_id}", body=patch)).read(DeadLetterDetail)

    async def replay(
        self,
        letter_id: UUID,
        *,
        again: bool = False,
        to_current_address: bool | msgspec.UnsetType = msgspec.UNSET,
        key: str | None = None,
    ) -> Replayed:
        """Replay a dead letter as a new notification. Calls with the same `key` replay it only once."""
        path = f"{PATH}/{letter_id}/replay"
        wanted = NewReplay(again=again, to_current_address=to_current_address)
        return (await self._http.once("POST", path, body=wanted, key=key)).read(Replayed)

    async def plan(self, wanted: NewReplayJob) -> ReplayPlan:
        """Plan a replay job without starting it."""
        body = msgspec.structs.replace(wanted, dry_run=True)
        return await self._http.repeatable(ReplayPlan, "POST", f"{PATH}/replays", body=body)

    async def start(self, wanted: NewReplayJob, *, key: str | None = None) -> ReplayJob:
        """Start a replay job. Calls with the same `key` start only one."""
        body = msgspec.structs.replace(wanted, dry_run=False)
        return (await self._http.once("POST", f"{PATH}/replays", body=body, key=key)).read(ReplayJob)

    def jobs(self) -> Listing[ReplayJob, ReplayJobs]:
        """Running and finished replay jobs, newest first."""
        return each(self._http, ReplayJobs, f"{PATH}/replays", lambda page: page.replays)

    def items(self, job_id: UUID, *, outcome: str | None = None) -> Listing[ReplayItem, ReplayItems]:
        """The outcome of each dead letter in a job, oldest first. `outcome` selects one kind."""
        path = f"{PATH}/replays/{job_id}/items"
        return each(self._http, ReplayItems, path, lambda page: page.items, outcome=outcome)

    async def job(self, job_id: UUID) -> ReplayJob:
        """The progress of a replay job."""
        return await self._http.read(ReplayJob, f"{PATH}/replays/{job_id}")

    async def cancel(self, job_id: UUID) -> ReplayJob:
        """Stop a replay job permanently."""
        return (await self._http.once("DELETE", f"{PATH}/replays/{job_id}")).read(ReplayJob)

    async def discard(self, wanted: DeadLetterFilter, *, everything: bool = False) -> Discarded:
        """Delete matching dead letters permanently. Without a filter, this needs `everything`."""
        params = query(**_build_filter_params(wanted), everything=everything or None)
        return (await self._http.once("DELETE", PATH, params=params)).read(Discarded)


def _build_filter_params(wanted: DeadLetterFilter) -> dict[str, Filter]:
    """A filter as query parameters.

    Raises:
        ValueError: the filter has several ids, but a query parameter has only one value here.
    """
    values = dict(msgspec.to_builtins(wanted))
    ids = values.pop("ids", None)
    if ids is not None:
        (values["id"],) = ids
    return values
