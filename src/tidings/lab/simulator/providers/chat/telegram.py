"""The method `sendMessage` of Telegram's Bot API, with entities, HTML and link buttons.

https://core.telegram.org/bots/api#sendmessage
"""

import html
import math
import re
import zlib
from collections.abc import Iterator
from http import HTTPStatus
from typing import Annotated, Any, Final
from urllib.parse import parse_qsl

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from litestar.params import FromPath
from msgspec import Meta

from tidings.kit.ids import now
from tidings.lab.simulator.chats.messages import ChatLink, Display, Paragraph, Piece
from tidings.lab.simulator.chats.rates import RateLimit
from tidings.lab.simulator.providers.chat.markup import URL, read_markup
from tidings.lab.simulator.providers.chat.responder import ChatFault, ChatResponder, ChatService, chat_api
from tidings.lab.simulator.providers.http import API_KEY, ApiError, Reply, json_reply, phrase, wait_header
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json

BOT_TOKEN: Final = f"123456:{API_KEY}"

# One message a second with short bursts, and in a group twenty a minute.
_CHAT_LIMITS: Final = [RateLimit(5, 4)]
_GROUP_LIMITS: Final = [*_CHAT_LIMITS, RateLimit(20, 60)]
_LONGEST_TEXT: Final = 4096
_CHAT_ID: Final = re.compile(r"-?[1-9]\d{0,18}|@\w+", re.ASCII)
# Telegram finds these in every text, also without `parse_mode`.
_AUTOMATIC: Final = re.compile(rf"{URL}|\B(?P<mention>@[A-Za-z]\w{{3,31}})\b")
_HTML: Final = re.compile(
    r"<b>(?P<bold>[^<]*)</b>|<i>(?P<italic>[^<]*)</i>|<code>(?P<code>[^<]*)</code>"
    r'|<a href="(?P<target>[^"]+)">(?P<label>[^<]*)</a>'
)
_KINDS: Final[dict[str, Any]] = {"bold": "bold", "italic": "italic", "code": "code", "pre": "code"}


class TelegramFault(ChatFault, frozen=True, kw_only=True, tag_field="provider", tag="telegram"):
    """A fault of Telegram. `gone` responds with 403, as if the user had blocked the bot."""

    error: Annotated[str, Meta(description="the text of the error, with `status`")] | None = None
    moved_to: Annotated[int, Meta(lt=0, description="respond that the group now has this id")] | None = None

    @property
    def own_effects(self) -> list[object]:
        """The effects that only chat services have. Each of them replaces the response."""
        return [*super().own_effects, self.moved_to]


class _Entity(msgspec.Struct, frozen=True):
    type: str
    offset: Annotated[int, Meta(ge=0)]
    length: Annotated[int, Meta(ge=0)]
    url: str | None = None


class _Button(msgspec.Struct, frozen=True):
    text: Annotated[str, Meta(min_length=1)]
    url: Annotated[str, Meta(pattern=r"^(https?|tg)://\S+$")]


class _Keyboard(msgspec.Struct, frozen=True):
    inline_keyboard: list[list[_Button]] = []


class _Message(msgspec.Struct, frozen=True):
    chat_id: int | str = ""
    text: str = ""
    parse_mode: str | None = None
    entities: list[_Entity] = []
    reply_markup: _Keyboard = _Keyboard()


def _build_error(status: int, reason: str | None = None, **parameters: int) -> ApiError:
    description = f"{phrase(status)}: {reason}" if reason else phrase(status)
    body = {"ok": False, "error_code": status, "description": description}
    more = {"parameters": parameters} if parameters else {}
    return ApiError(json_reply(status, body | more, wait_header(parameters.get("retry_after"))))


def _build_rate_limit_error(wait: float) -> ApiError:
    return _build_error(429, f"retry after {math.ceil(wait)}", retry_after=math.ceil(wait))


def _build_fault_error(fault: TelegramFault, status: int) -> ApiError:
    if fault.moved_to:
        return _build_error(
            400, "group chat was upgraded to a supergroup chat", migrate_to_chat_id=fault.moved_to
        )
    if fault.gone:
        return _build_error(403, "bot was blocked by the user")
    if status == HTTPStatus.TOO_MANY_REQUESTS:
        return _build_rate_limit_error(1 if fault.retry_after is None else fault.retry_after)
    if fault.retry_after is None:
        return _build_error(status, fault.error)
    return _build_error(status, fault.error, retry_after=fault.retry_after)


_SERVICE = ChatService(
    provider="telegram", fault=TelegramFault, refuse=_build_fault_error, throttle=_build_rate_limit_error
)


@post(
    "/{bot:str}/sendMessage",
    status_code=200,
    operation_id="sendWithTelegram",
    summary="Telegram: send a text",
)
async def send(
    request: Request[Any, Any, Any], responder: NamedDependency[ChatResponder], bot: FromPath[str]
) -> Response[bytes]:
    """Send a message, given as JSON or as a form. `bot` is the word `bot` and the token."""
    _check_token(bot)
    body = await _as_json(request)
    try:
        message = read_json(body, _Message)
    except UnreadableBody as error:
        raise _build_error(400, "can't parse JSON object") from error
    except MisshapenBody as error:
        raise _build_error(400, f"can't parse {error}") from error
    if not _CHAT_ID.fullmatch(str(message.chat_id)):
        raise _build_error(400, "chat not found" if message.chat_id else "chat_id is empty")
    chat = str(message.chat_id)
    paragraph = Paragraph(list(_split_into_pieces(message)))
    if not paragraph.text.strip():
        raise _build_error(400, "message text is empty")
    if len(paragraph.text) > _LONGEST_TEXT:
        raise _build_error(400, "message is too long")
    is_group = chat.startswith(("-", "@"))

    def accept(message_id: int) -> Reply:
        number = -zlib.crc32(chat.encode()) if chat.startswith("@") else int(chat)
        sent = {"message_id": message_id, "date": int(now().timestamp()), "text": paragraph.text}
        place = {"id": number, "type": "supergroup" if is_group else "private"}
        return json_reply(200, {"ok": True, "result": sent | {"chat": place}})

    display = Display(
        [paragraph],
        [ChatLink(button.text, button.url) for row in message.reply_markup.inline_keyboard for button in row],
        [piece.text for piece in paragraph.pieces if piece.kind == "mention"],
    )
    return await responder.serve(
        request,
        _SERVICE,
        display=display,
        message=msgspec.json.decode(body),
        accept=accept,
        limits=_GROUP_LIMITS if is_group else _CHAT_LIMITS,
        address=chat,
    )


@post("/{bot:str}/getMe", status_code=200, operation_id="getTelegramBot", summary="Telegram: test the token")
async def get_me(bot: FromPath[str]) -> Response[bytes]:
    """The bot to which the token belongs."""
    _check_token(bot)
    user = {"id": 123456, "is_bot": True, "first_name": "Tidings", "username": "simulator_bot"}
    return json_reply(200, {"ok": True, "result": user}).response()


def _check_token(bot: str) -> None:
    if bot != f"bot{BOT_TOKEN}":
        raise _build_error(HTTPStatus.UNAUTHORIZED)


async def _as_json(request: Request[Any, Any, Any]) -> bytes:
    """The body as JSON. In a form, each field that is not a text already contains JSON."""
    body = await request.body()
    if request.content_type[0] == "application/json":
        return body
    nested = {"entities", "reply_markup", "link_preview_options"}
    fields = parse_qsl(body.decode("utf-8", "replace"))
    return msgspec.json.encode({name: msgspec.Raw(text) if name in nested else text for name, text in fields})


def _split_into_pieces(message: _Message) -> Iterator[Piece]:
    for piece in _from_html(message) if message.parse_mode else _from_entities(message):
        if piece.kind in {"code", "link"}:
            yield piece
        else:
            for part in read_markup(piece.text, _AUTOMATIC):
                yield Piece(part.text, piece.kind) if part.kind == "text" else part


def _from_html(message: _Message) -> Iterator[Piece]:
    if str(message.parse_mode).upper() != "HTML":
        raise _build_error(400, "unsupported parse_mode")
    for piece in read_markup(message.text, _HTML):
        if "<" in piece.text:
            raise _build_error(400, "can't parse entities: Unsupported start tag")
        yield Piece(html.unescape(piece.text), piece.kind, piece.url and html.unescape(piece.url))


def _from_entities(message: _Message) -> Iterator[Piece]:
    """The pieces of a text. Entities count UTF-16 code units, and one inside another is ignored."""
    units = message.text.encode("utf-16-le")
    end = 0

    def between(first: int, last: int) -> str:
        try:
            return units[2 * first : 2 * last].decode("utf-16-le")
        except UnicodeDecodeError as error:
            raise _build_error(
                400, "can't parse entities: entity begins or ends in a UTF-16 symbol"
            ) from error

    length = len(units) // 2
    for entity in sorted(message.entities, key=lambda one: (one.offset, one.url is None)):
        if entity.offset + entity.length > length:
            raise _build_error(400, "can't parse entities: entity ends after the end of the text")
        if entity.offset >= end:
            yield Piece(between(end, entity.offset))
            end = entity.offset + entity.length
            kind: Any = "link" if entity.url else _KINDS.get(entity.type, "text")
            yield Piece(between(entity.offset, end), kind, entity.url)
    yield Piece(between(end, length))


telegram_routes = chat_api("telegram", [send, get_me], lambda status, _: _build_error(status))
