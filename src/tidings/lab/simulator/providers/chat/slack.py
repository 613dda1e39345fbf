"""Slack's incoming webhooks, with the blocks that show text and buttons.

https://api.slack.com/changelog/2016-05-17-changes-to-errors-for-incoming-webhooks
"""

import math
import re
from collections.abc import Iterator
from http import HTTPStatus
from typing import Annotated, Any, Final, Literal

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from msgspec import Meta

from tidings.lab.simulator.chats.messages import ChatLink, Display, Paragraph, Piece
from tidings.lab.simulator.chats.rates import RateLimit
from tidings.lab.simulator.providers.chat.markup import URL, read_markup
from tidings.lab.simulator.providers.chat.responder import ChatFault, ChatResponder, ChatService, chat_api
from tidings.lab.simulator.providers.http import ApiError, Reply, wait_header
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json

# One message a second. Slack allows short bursts, and does not document their size.
_LIMITS: Final = [RateLimit(5, 4)]
_LONGEST_TEXT: Final = 40_000
_LONGEST_FIELD: Final = 2_000
_ERRORS: Final = {
    400: "invalid_payload",
    403: "action_prohibited",
    404: "channel_not_found",
    410: "channel_is_archived",
    429: "rate_limited",
}
_CONTROL: Final = r"<(?P<mention>[!@][^<>]+)>|<(?P<target>[^<>|\s]+)(?:\|(?P<label>[^<>]*))?>"
_MRKDWN: Final = re.compile(
    rf"{_CONTROL}|{URL}|\B\*(?P<bold>[^*\n<]+)\*\B|\b_(?P<italic>[^_\n<]+)_\b"
    r"|\B~(?P<struck>[^~\n<]+)~\B|`(?P<code>[^`\n]+)`"
)
_WITHOUT_MRKDWN: Final = re.compile(f"{_CONTROL}|{URL}")
_BARE_MENTION: Final = re.compile(r"\B@(?:here|channel|everyone)\b")


class SlackFault(ChatFault, frozen=True, kw_only=True, tag_field="provider", tag="slack"):
    """A fault of Slack. `gone` responds with 404 `no_service`, as for a revoked URL."""

    error: Annotated[str, Meta(description="the code of the error, with `status`")] | None = None


class _Part(msgspec.Struct, frozen=True, kw_only=True, tag_field="type"):
    pass


class _Text(msgspec.Struct, frozen=True):
    type: Literal["plain_text", "mrkdwn"]
    text: Annotated[str, Meta(min_length=1, max_length=3000)]
    verbatim: bool = False

    def check_plain(self, longest: int) -> None:
        if self.type != "plain_text" or len(self.text) > longest:
            raise ValueError(f"Expected plain text of at most {longest} characters")


class _Button(_Part, frozen=True, tag="button"):
    text: _Text
    url: Annotated[str, Meta(max_length=3000)] = ""
    action_id: Annotated[str, Meta(max_length=255)] | None = None

    def __post_init__(self) -> None:
        self.text.check_plain(75)


class _Header(_Part, frozen=True, tag="header"):
    text: _Text

    def __post_init__(self) -> None:
        self.text.check_plain(150)


class _Section(_Part, frozen=True, tag="section"):
    text: _Text | None = None
    fields: Annotated[list[_Text], Meta(max_length=10)] = []
    accessory: _Button | None = None

    def __post_init__(self) -> None:
        if not (self.text or self.fields) or any(len(one.text) > _LONGEST_FIELD for one in self.fields):
            raise ValueError(f"Expected a text, or fields of at most {_LONGEST_FIELD} characters")


class _Context(_Part, frozen=True, tag="context"):
    elements: Annotated[list[_Text], Meta(min_length=1, max_length=10)]


class _Actions(_Part, frozen=True, tag="actions"):
    elements: Annotated[list[_Button], Meta(min_length=1, max_length=25)]

    def __post_init__(self) -> None:
        ids = [button.action_id for button in self.elements if button.action_id]
        if len(ids) != len(set(ids)):
            raise ValueError("Each `action_id` must be unique in its block")


class _Divider(_Part, frozen=True, tag="divider"):
    pass


class _Run(msgspec.Struct, frozen=True):
    type: Literal["text", "link", "broadcast"]
    text: str = ""
    url: str | None = None
    range: str = ""
    style: dict[str, bool] = {}

    def piece(self) -> Piece:
        if self.type == "broadcast":
            return Piece(f"@{self.range}", "mention")
        if self.url:
            return Piece(self.text or self.url, "link", self.url)
        return Piece(self.text, "bold" if self.style.get("bold") else "text")


class _RichSection(_Part, frozen=True, tag="rich_text_section"):
    elements: list[_Run]


class _RichText(_Part, frozen=True, tag="rich_text"):
    elements: list[_RichSection]


_Block = _Header | _Section | _Context | _Actions | _Divider | _RichText


class _Message(msgspec.Struct, frozen=True):
    text: str = ""
    mrkdwn: bool = True
    blocks: Annotated[list[_Block], Meta(max_length=50)] = []


def _build_error(status: int, code: str | None = None, retry_after: int | None = None) -> ApiError:
    body = code or _ERRORS.get(status, "rollup_error")
    return ApiError(Reply(status, body.encode(), wait_header(retry_after), "text/plain"))


def _build_fault_error(fault: SlackFault, status: int) -> ApiError:
    return (
        _build_error(404, "no_service")
        if fault.gone
        else _build_error(status, fault.error, fault.retry_after)
    )


_SERVICE = ChatService(
    provider="slack",
    fault=SlackFault,
    refuse=_build_fault_error,
    throttle=lambda wait: _build_error(429, retry_after=math.ceil(wait)),
)


@post(
    "/services/{team:str}/{bot:str}/{token:str}",
    status_code=200,
    operation_id="postToSlack",
    summary="Slack: post to an incoming webhook",
)
async def send(request: Request[Any, Any, Any], responder: NamedDependency[ChatResponder]) -> Response[bytes]:
    """Post a message. Each path is another channel."""
    body = await request.body()
    return await responder.serve(
        request,
        _SERVICE,
        display=_render_message(_parse_message(body)),
        message=msgspec.json.decode(body),
        accept=lambda _: Reply(200, b"ok", media_type="text/plain"),
        limits=_LIMITS,
    )


def _parse_message(body: bytes) -> _Message:
    try:
        message = read_json(body, _Message)
    except UnreadableBody as error:
        raise _build_error(HTTPStatus.BAD_REQUEST) from error
    except MisshapenBody as error:
        raise _build_error(400, "invalid_blocks" if error.path.startswith("blocks") else None) from error
    if not message.text and not message.blocks:
        raise _build_error(400, "no_text")
    return message


def _render_message(message: _Message) -> Display:
    # If there are blocks, `text` only appears in notifications. Its mentions still count.
    text = _parse_paragraph(message.text[:_LONGEST_TEXT], _MRKDWN if message.mrkdwn else _WITHOUT_MRKDWN)
    shown = [paragraph for block in message.blocks for paragraph in _render_block(block)]
    mentions = [one.text for paragraph in [text, *shown] for one in paragraph.pieces if one.kind == "mention"]
    buttons = [
        ChatLink(_unescape_entities(button.text.text), button.url)
        for block in message.blocks
        for button in (block.elements if isinstance(block, _Actions) else [getattr(block, "accessory", None)])
        if button
    ]
    return Display(shown if message.blocks else [text], buttons, list(dict.fromkeys(mentions)))


def _render_block(block: _Block) -> Iterator[Paragraph]:
    match block:
        case _Header(text=text):
            yield Paragraph([Piece(_unescape_entities(text.text))], is_heading=True)
        case _Section():
            yield from (_text_object(one) for one in (block.text, *block.fields) if one)
        case _Context(elements=texts):
            yield from map(_text_object, texts)
        case _RichText(elements=sections):
            yield from (Paragraph([run.piece() for run in section.elements]) for section in sections)


def _text_object(text: _Text) -> Paragraph:
    if text.type == "plain_text":
        return Paragraph([Piece(_unescape_entities(text.text))])
    # Unless the text is verbatim, Slack turns the names of groups into mentions.
    source = text.text if text.verbatim else _BARE_MENTION.sub(lambda name: f"<!{name[0][1:]}>", text.text)
    return _parse_paragraph(source, _MRKDWN)


def _parse_paragraph(source: str, markup: re.Pattern[str]) -> Paragraph:
    return Paragraph(
        [
            Piece(f"@{one.text[1:]}", "mention")
            if one.kind == "mention"
            else Piece(_unescape_entities(one.text), one.kind, one.url and _unescape_entities(one.url))
            for one in read_markup(source, markup)
        ]
    )


def _unescape_entities(text: str) -> str:
    return text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")


slack_routes = chat_api("slack", [send], lambda status, _: _build_error(status, "invalid_payload"))
