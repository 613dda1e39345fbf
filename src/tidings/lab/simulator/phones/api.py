"""The simulator's own API for text messages."""

import asyncio
from datetime import datetime
from typing import Annotated
from uuid import UUID

import msgspec
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.kit.http.routes import Routes
from tidings.lab.simulator.journal import Cursor, Limit
from tidings.lab.simulator.phones.messages import (
    ArrivedSms,
    OptOuts,
    ReceivedSms,
    ReplyJournal,
    SmsProvider,
    TextMessages,
    arrivals_of,
    digits,
    read_sms,
)

LONGEST_WAIT = 20.0


class SmsPage(msgspec.Struct, frozen=True, kw_only=True):
    """Text messages, newest first. `dropped` counts old ones that were deleted to make room."""

    messages: list[ReceivedSms]
    total: int
    dropped: int
    next_cursor: int | None


routes = Routes("/api/sms", tags=["sms"], security=[{}])


@routes.get(summary="Text messages on phones, newest first")
async def list_sms(
    *,
    messages: TextMessages,
    limit: Limit = 100,
    cursor: Cursor = None,
    to: Annotated[str | None, QueryParameter(description="Only text messages to this number")] = None,
    provider: Annotated[
        SmsProvider | None, QueryParameter(description="Only those sent through this API")
    ] = None,
    wait_for: Annotated[
        int, QueryParameter(ge=0, description="Wait for this many text messages, for 20 seconds at most")
    ] = 0,
) -> SmsPage:
    """One page of the text messages. An unencoded plus sign in `to` is read as a space, which is ignored."""
    number = digits(to) if to else None

    def fits(stored: ArrivedSms) -> bool:
        return (number is None or digits(stored.to) == number) and provider in {None, stored.provider}

    only = fits if number or provider else None
    page = await messages.page_with(wait_for, LONGEST_WAIT, limit=limit, before=cursor, only=only)
    return SmsPage(messages=[read_sms(key, stored) for key, stored in page.entries], **page.counts)


@routes.get("/arrivals", summary="Arrival times of text messages, by notification")
async def list_arrivals(messages: TextMessages) -> dict[UUID, list[datetime]]:
    """The times at which text messages arrived, by notification. They show lost and repeated ones.

    The id of the notification is the first UUID in the data that the sender added to the message.
    """
    page = messages.page(limit=len(messages))
    return await asyncio.to_thread(arrivals_of, page.entries)


@routes.delete(summary="Delete all text messages")
async def clear_sms(
    messages: TextMessages, replies: NamedDependency[ReplyJournal], opt_outs: NamedDependency[OptOuts]
) -> None:
    """Delete all text messages, and unblock the numbers that sent STOP."""
    messages.clear()
    replies.clear()
    opt_outs.clear()
