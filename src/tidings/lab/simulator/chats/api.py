"""The simulator's own API for chat messages."""

from typing import Annotated
from urllib.parse import unquote

import msgspec
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.kit.http.routes import Routes
from tidings.lab.simulator.chats.messages import ChatMessages, ChatProvider, ReceivedChat, read_chat
from tidings.lab.simulator.chats.rates import ChatRates
from tidings.lab.simulator.journal import Cursor, Limit
from tidings.lab.simulator.phones.api import LONGEST_WAIT


class ChatPage(msgspec.Struct, frozen=True, kw_only=True):
    """Chat messages, newest first. `dropped` counts old ones that were deleted to make room.

    `throttled` counts the requests to the selected destinations that were over a rate limit.
    """

    messages: list[ReceivedChat]
    total: int
    dropped: int
    throttled: int
    next_cursor: int | None


routes = Routes("/api/chat", tags=["chat"], security=[{}])


@routes.get(summary="Chat messages, newest first")
async def list_chats(
    *,
    chats: ChatMessages,
    rates: NamedDependency[ChatRates],
    limit: Limit = 100,
    cursor: Cursor = None,
    address: Annotated[str | None, QueryParameter(description="Only to this URL or Telegram chat")] = None,
    match: Annotated[str, QueryParameter(description="Only if the path or chat id contains this")] = "",
    provider: Annotated[ChatProvider | None, QueryParameter(description="Only those of this service")] = None,
    wait_for: Annotated[
        int, QueryParameter(ge=0, description="Wait for this many messages, for 20 seconds at most")
    ] = 0,
) -> ChatPage:
    """One page of the chat messages. The host and the query of `address` are ignored."""
    wanted = _as_stored(address) if address else None

    def fits(service: str, destination: str) -> bool:
        return provider in {None, service} and wanted in {None, destination} and match in destination

    page = await chats.page_with(
        wait_for, LONGEST_WAIT, limit=limit, before=cursor, only=lambda one: fits(one.provider, one.address)
    )
    messages = [read_chat(key, stored) for key, stored in page.entries]
    return ChatPage(messages=messages, throttled=rates.throttled(fits), **page.counts)


@routes.delete(summary="Delete all chat messages")
async def clear_chats(chats: ChatMessages, rates: NamedDependency[ChatRates]) -> None:
    """Delete all chat messages, and reset the rate limits."""
    chats.clear()
    rates.clear()


def _as_stored(address: str) -> str:
    _, start, rest = address.partition("?")[0].partition("/chat/")
    return unquote(start + rest).rstrip("/") or address
