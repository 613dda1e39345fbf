"""Discord's webhooks, with embeds and link buttons.

https://discord.com/developers/docs/resources/webhook#execute-webhook
"""

import math
import re
from collections.abc import Iterator
from http import HTTPStatus
from typing import Annotated, Any, Final, Literal

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery
from msgspec import Meta

from tidings.kit.ids import now
from tidings.lab.simulator.chats.messages import ChatLink, Display, Paragraph, Piece
from tidings.lab.simulator.chats.rates import RateLimit
from tidings.lab.simulator.providers.chat.markup import MARKDOWN, read_markup
from tidings.lab.simulator.providers.chat.responder import ChatFault, ChatResponder, ChatService, chat_api
from tidings.lab.simulator.providers.http import ApiError, Reply, json_reply, phrase, wait_header
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json

# Discord documents no numbers for a webhook, but sends them in headers. These are the usual ones.
_LIMITS: Final = [RateLimit(5, 2), RateLimit(30, 60)]
_MAX_IN_EMBEDS: Final = 6000
_VERSION: Final = "/api/v10/"
_LINK: Final = r"""<?(?P<url>(?<=<)https?://[^\s<>]+(?=>)|https?://[^\s<]*[^\s<.,:;"')\]])>?"""
"""Without `<>`, a link only ends at a space."""
_MENTION: Final = re.compile(r"(?P<everyone>@everyone|@here)|(?P<roles><@&\d+>)|(?P<users><@!?\d+>)")
_MARKUP: Final = re.compile(
    rf"{MARKDOWN}|{_LINK}|~~(?P<struck>[^~]+)~~|`(?P<code>[^`]+)`|(?P<mention><@[!&]?\d+>)"
)
_Url = Annotated[str, Meta(pattern=r"^https?://\S+$", max_length=2048)]


class DiscordFault(ChatFault, frozen=True, kw_only=True, tag_field="provider", tag="discord"):
    """A fault of Discord. `gone` responds with 404 and the code 10015, as for a deleted webhook."""

    error: Annotated[int, Meta(description="the code of the error, with `status`")] | None = None


class _Field(msgspec.Struct, frozen=True):
    name: Annotated[str, Meta(pattern=r"\S", max_length=256)]
    value: Annotated[str, Meta(pattern=r"\S", max_length=1024)]
    inline: bool = False


class _Embed(msgspec.Struct, frozen=True, omit_defaults=True):
    title: Annotated[str, Meta(max_length=256)] | None = None
    description: Annotated[str, Meta(max_length=4096)] | None = None
    url: _Url | None = None
    fields: Annotated[list[_Field], Meta(max_length=25)] = []


class _LinkButton(msgspec.Struct, frozen=True):
    type: Literal[2]
    style: Literal[5]
    label: Annotated[str, Meta(min_length=1, max_length=80)]
    url: Annotated[str, Meta(pattern=r"^(https?|discord)://\S+$", max_length=512)]


class _Row(msgspec.Struct, frozen=True):
    type: Literal[1]
    components: Annotated[list[_LinkButton], Meta(min_length=1, max_length=5)]


class _AllowedMentions(msgspec.Struct, frozen=True):
    parse: list[Literal["everyone", "roles", "users"]] = []


class _Message(msgspec.Struct, frozen=True):
    content: Annotated[str, Meta(max_length=2000)] | None = None
    embeds: Annotated[list[_Embed], Meta(max_length=10)] = []
    components: Annotated[list[_Row], Meta(max_length=5)] = []
    allowed_mentions: _AllowedMentions | None = None


def _build_error(status: int, code: int = 0, message: str | None = None, **more: object) -> ApiError:
    body = {"message": message or f"{status}: {phrase(status)}", "code": code, **more}
    return ApiError(json_reply(status, body))


def _build_validation_error(path: str, words: str) -> ApiError:
    errors: dict[str, object] = {"_errors": [{"code": "BASE_TYPE_INVALID", "message": words}]}
    for name in reversed(path.split(".") if path else []):
        errors = {name: errors}
    return _build_error(400, 50035, "Invalid Form Body", errors=errors)


def _in_version(request: Request[Any, Any, Any], error: ApiError) -> Response[bytes]:
    """The default version, v6, only names invalid fields, and gives delays in milliseconds."""
    if _VERSION in request.scope["path"] or not error.reply.body:
        return error.reply.response()
    body = error.fields
    headers = dict(error.reply.headers)
    if "retry_after" in body:
        body["retry_after"] = math.ceil(body["retry_after"] * 1000)
        headers["Retry-After"] = str(body["retry_after"])
    invalid = {name: ["0"] for name in body.get("errors", ())}
    return json_reply(error.reply.status, invalid or body, headers).response()


def _build_rate_limit_error(wait: float) -> ApiError:
    body = {"message": "You are being rate limited.", "retry_after": round(wait, 3), "global": False}
    headers = {
        "Retry-After": str(math.ceil(wait)),
        "X-RateLimit-Limit": str(_LIMITS[0].messages),
        "X-RateLimit-Remaining": "0",
        "X-RateLimit-Reset-After": f"{wait:.3f}",
        "X-RateLimit-Scope": "user",
        # Clients take a 429 without this header for a ban by Cloudflare.
        "Via": "1.1 google",
    }
    return ApiError(json_reply(429, body, headers))


def _build_fault_error(fault: DiscordFault, status: int) -> ApiError:
    if fault.gone:
        return _build_error(404, 10015, "Unknown Webhook")
    if fault.error is not None:
        return _build_error(status, fault.error)
    if status == HTTPStatus.TOO_MANY_REQUESTS:
        return _build_rate_limit_error(1 if fault.retry_after is None else fault.retry_after)
    if status == HTTPStatus.BAD_REQUEST:
        return _build_validation_error("", "Rejected by a fault")
    body = {"message": f"{status}: {phrase(status)}", "code": 0}
    return ApiError(json_reply(status, body, wait_header(fault.retry_after)))


_SERVICE = ChatService(
    provider="discord", fault=DiscordFault, refuse=_build_fault_error, throttle=_build_rate_limit_error
)


@post(
    ["/webhooks/{webhook_id:int}/{token:str}", "/v10/webhooks/{webhook_id:int}/{token:str}"],
    status_code=200,
    operation_id=lambda _, __, path: "postToDiscord" + "V10" * ("v10" in path),
    summary="Discord: execute a webhook",
    exception_handlers={ApiError: _in_version},
)
async def send(
    *,
    request: Request[Any, Any, Any],
    responder: NamedDependency[ChatResponder],
    webhook_id: FromPath[int],
    wait: FromQuery[bool] = False,
    with_components: FromQuery[bool] = False,
) -> Response[bytes]:
    """Post a message. Without `wait`, the response is empty. Buttons need `with_components`."""
    body = await request.body()
    message = _parse_message(body)
    rows = message.components if with_components else []
    # Mentions in embeds notify no one. By default, a webhook only notifies users.
    allowed = message.allowed_mentions.parse if message.allowed_mentions else ["users"]
    display = Display(
        list(_render_paragraphs(message)),
        [ChatLink(button.label, button.url) for row in rows for button in row.components],
        [found[0] for found in _MENTION.finditer(message.content or "") if found.lastgroup in allowed],
    )
    if not display.paragraphs and not display.buttons:
        raise _build_error(400, 50006, "Cannot send an empty message")

    def accept(message_id: int) -> Reply:
        if not wait:
            return Reply(204, b"", media_type="text/plain")
        return json_reply(200, _describe_created_message(message_id, str(webhook_id), message, display))

    return await responder.serve(
        request,
        _SERVICE,
        display=display,
        message=msgspec.json.decode(body),
        accept=accept,
        limits=_LIMITS,
        address=request.scope["path"].replace(_VERSION, "/api/", 1),
    )


def _parse_message(body: bytes) -> _Message:
    try:
        message = read_json(body, _Message)
    except UnreadableBody as error:
        raise _build_error(400, 50109, "The request body contains invalid JSON.") from error
    except MisshapenBody as error:
        raise _build_validation_error(error.path, error.words) from error
    length = sum(len(embed.title or "") + len(embed.description or "") for embed in message.embeds)
    length += sum(len(one.name) + len(one.value) for embed in message.embeds for one in embed.fields)
    if length > _MAX_IN_EMBEDS:
        raise _build_validation_error("embeds", f"Embed size exceeds maximum size of {_MAX_IN_EMBEDS}")
    return message


def _render_paragraphs(message: _Message) -> Iterator[Paragraph]:
    if message.content and message.content.strip():
        yield Paragraph(read_markup(message.content, _MARKUP))
    for embed in message.embeds:
        if embed.title:
            title = Paragraph(read_markup(embed.title, _MARKUP), is_heading=True)
            yield Paragraph([Piece(title.text, "link", embed.url)], is_heading=True) if embed.url else title
        if embed.description:
            yield Paragraph(read_markup(embed.description, _MARKUP))
        for one in embed.fields:
            yield Paragraph(read_markup(one.name, _MARKUP), is_heading=True)
            yield Paragraph(read_markup(one.value, _MARKUP))


def _describe_created_message(
    message_id: int, webhook_id: str, message: _Message, display: Display
) -> dict[str, object]:
    return {
        "id": str(message_id),
        "type": 0,
        "channel_id": webhook_id,
        "webhook_id": webhook_id,
        "author": {
            "id": webhook_id,
            "username": "Webhook",
            "discriminator": "0000",
            "avatar": None,
            "bot": True,
        },
        "content": message.content or "",
        "embeds": [{"type": "rich", **msgspec.to_builtins(embed)} for embed in message.embeds],
        "timestamp": now(),
        "edited_timestamp": None,
        "mention_everyone": any(mention.startswith("@") for mention in display.mentions),
        "mentions": [],
        "mention_roles": [],
        "attachments": [],
        "components": [],
        "flags": 0,
        "pinned": False,
        "tts": False,
    }


discord_routes = chat_api("discord/api", [send], lambda status, _: _build_error(status))
