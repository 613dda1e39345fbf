"""Chat messages as web pages, roughly in the look of each service, and the addresses to register."""

import json
from typing import Annotated, Final

from litestar import Response, get
from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery, QueryParameter

from tidings.lab.simulator.chats.messages import ArrivedChat, ChatMessages, ChatProvider
from tidings.lab.simulator.pages.render import PER_PAGE, InboxPages, frame_of
from tidings.lab.simulator.providers.chat.telegram import BOT_TOKEN

SERVICES: Final[dict[ChatProvider, str]] = {
    "slack": "Slack",
    "teams": "Teams",
    "discord": "Discord",
    "telegram": "Telegram",
    "webhook": "Webhook",
}


@get(["/chats", "/chats/{chat_id:int}"])
async def chat_page(
    *,
    pages: NamedDependency[InboxPages],
    chats: ChatMessages,
    chat_id: FromPath[int | None] = None,
    cursor: Annotated[int | None, QueryParameter(ge=1)] = None,
    list_only: FromQuery[bool] = False,
    addresses: FromQuery[bool] = False,
) -> Response[str]:
    """The list of chat messages, and the selected one. A narrow window needs `addresses` to show those."""
    page = chats.page(limit=PER_PAGE, before=cursor)
    frame = frame_of(page, dropped=chats.dropped, selected=chat_id, cursor=cursor)
    frame["rows"] = [_row(key, stored) for key, stored in page.entries]
    if list_only:
        return pages.render("chat_list.html", frame)
    stored = chats.get(chat_id) if chat_id else None
    if chat_id and stored:
        frame["chat"] = _row(chat_id, stored) | _details(stored)
    frame |= {"bot_token": BOT_TOKEN, "addresses": addresses}
    return pages.render("chats.html", frame, found=bool(stored or not chat_id))


def _row(chat_id: int, stored: ArrivedChat) -> dict[str, object]:
    return {
        "id": chat_id,
        "received_at": stored.received_at,
        "provider": stored.provider,
        "service": SERVICES[stored.provider],
        "address": stored.address,
        "title": _title(stored).partition("\n")[0][:200],
        "discarded": stored.discarded,
    }


def _title(stored: ArrivedChat) -> str:
    match stored.message:
        case {"data": {"title": str(title)}}:  # an event for a webhook, whose first text is its type
            return title
        case _:
            return next((paragraph.text for paragraph in stored.display.paragraphs), "")


def _details(stored: ArrivedChat) -> dict[str, object]:
    return {
        "display": stored.display,
        "signature": [(name, text) for name, text in stored.headers.items() if name.startswith("webhook-")],
        "json": json.dumps(stored.message, indent=2, ensure_ascii=False),
    }
