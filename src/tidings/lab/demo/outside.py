"""Uses the simulator for the story: reads the emails that arrived, and sets faults."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import aiohttp
import msgspec

from tidings.cli.repeating import CALL_SECONDS
from tidings.client.http import ServiceHttp
from tidings.client.paging import query
from tidings.contracts.email import HeaderField
from tidings.kit.ids import uuid_of

DOMAIN: Final = "demo.example"
"""Domain of all addresses in the story.

It cannot be registered (RFC 2606), so no email there reaches anyone.
"""
FAULTS: Final = "/api/faults"
PAGE: Final = 1_000

Fault = Mapping[str, Any]
"""A fault, in the format of the simulator's API."""


class Email(msgspec.Struct, frozen=True, kw_only=True):
    """An email that has arrived. `headers` is only set if a single email is read."""

    id: int
    received_at: datetime
    message_id: str | None = None
    headers: list[HeaderField] = []


class _Inbox(msgspec.Struct, frozen=True):
    messages: list[Email]
    next_cursor: int | None


class _Reported(msgspec.Struct, frozen=True):
    fault: dict[str, Any]
    fired: int


class _Faults(msgspec.Struct, frozen=True):
    faults: list[_Reported]


class OutsideWorld:
    """Simulated mail servers and mailboxes."""

    def __init__(self, session: aiohttp.ClientSession, url: str) -> None:
        self._session = session
        self._http = ServiceHttp(session, url, lambda: "none", seconds=CALL_SECONDS)

    async def arrivals(self, since: datetime) -> dict[UUID, list[datetime]]:
        """The times at which emails of each notification arrived, since a given time."""
        found: dict[UUID, list[datetime]] = {}
        cursor: int | None = None
        while True:
            page = await self._fetch_inbox_page(limit=PAGE, cursor=cursor)
            for one in page.messages:
                if one.received_at < since:
                    return found
                if (notification_id := _notification_of(one)) is not None:
                    found.setdefault(notification_id, []).append(one.received_at)
            cursor = page.next_cursor
            if cursor is None:
                return found

    async def email_of(self, notification_id: UUID, to: str) -> Email | None:
        """The newest email of a notification, with its headers; None if there is none."""
        for one in (await self._fetch_inbox_page(limit=20, to=to)).messages:
            if _notification_of(one) == notification_id:
                return await self._http.read(Email, f"/api/inbox/{one.id}")
        return None

    async def unsubscribe(self, link: str) -> None:
        """Unsubscribe with one click, as email programs do (RFC 8058)."""
        async with self._session.post(link, data={"List-Unsubscribe": "One-Click"}) as answer:
            answer.raise_for_status()

    @asynccontextmanager
    async def misbehaving(self, *faults: Fault) -> AsyncIterator[None]:
        """Add these faults to the simulator until the block ends. They only affect the story's addresses."""
        await self._set_faults([*faults, *await self.others_faults()])
        try:
            yield
        finally:
            end = asyncio.create_task(self.behave())
            try:
                await asyncio.shield(end)
            except asyncio.CancelledError:  # a terminal that closes ends the wait for a key, then the command
                await end
                raise

    async def behave(self) -> None:
        """Remove the story's faults, including those of earlier demos."""
        await self._set_faults(await self.others_faults())

    async def others_faults(self) -> list[Fault]:
        """The active faults that do not belong to the story."""
        reports = (await self._http.read(_Faults, FAULTS)).faults
        theirs = (one for one in reports if not str(one.fault.get("match", "")).endswith(f"@{DOMAIN}"))
        return [left for one in theirs if (left := _left_of(one)) is not None]

    async def _set_faults(self, faults: list[Fault]) -> None:
        await self._http.call("PUT", FAULTS, body=faults, attempts=3)

    async def _fetch_inbox_page(self, **filters: int | str | None) -> _Inbox:
        return await self._http.read(_Inbox, "/api/inbox", params=query(bodies=False, **filters))


def _notification_of(email: Email) -> UUID | None:
    return uuid_of((email.message_id or "").strip("<>").partition("@")[0])


def _left_of(reported: _Reported) -> Fault | None:
    """The rest of a fault, because setting it again restarts its count; None if it is used up."""
    times = reported.fault.get("times")
    if times is None:
        return reported.fault
    return {**reported.fault, "times": times - reported.fired} if times > reported.fired else None
