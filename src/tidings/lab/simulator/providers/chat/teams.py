"""A workflow of Microsoft Teams that posts the Adaptive Cards of a webhook request.

The trigger responds with 202 before the workflow runs, so the sender never learns that a post failed.

https://learn.microsoft.com/en-us/connectors/teams/
"""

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
from tidings.lab.simulator.providers.chat.markup import MARKDOWN, read_markup
from tidings.lab.simulator.providers.chat.responder import ChatFault, ChatResponder, ChatService, chat_api
from tidings.lab.simulator.providers.http import ApiError, Reply, json_reply, phrase, wait_header
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json

_LIMITS: Final = [RateLimit(25, 300)]
_MAX_BYTES: Final = 28 * 1024
_MARKDOWN: Final = re.compile(MARKDOWN)


class TeamsFault(ChatFault, frozen=True, kw_only=True, tag_field="provider", tag="teams"):
    """A fault of Teams. `gone` responds with 404 `WorkflowNotFound`, which Microsoft does not document."""

    error: Annotated[str, Meta(description="the code of the error, with `status`")] | None = None


class _Element(msgspec.Struct, frozen=True, kw_only=True, tag_field="type", rename="camel"):
    pass


class _OpenUrl(_Element, frozen=True, tag="Action.OpenUrl"):
    url: str
    title: str = ""


class _TextRun(_Element, frozen=True, tag="TextRun"):
    text: str
    weight: str = "default"
    select_action: _OpenUrl | None = None

    def piece(self) -> Piece:
        if self.select_action:
            return Piece(self.text, "link", self.select_action.url)
        return Piece(self.text, "bold" if self.weight.lower() == "bolder" else "text")


class _RichTextBlock(_Element, frozen=True, tag="RichTextBlock"):
    inlines: list[_TextRun | str]


class _TextBlock(_Element, frozen=True, tag="TextBlock"):
    text: str
    weight: str = "default"


class _Mention(msgspec.Struct, frozen=True):
    text: str


class _Extensions(msgspec.Struct, frozen=True):
    entities: list[_Mention] = []


class _Card(msgspec.Struct, frozen=True):
    type: Literal["AdaptiveCard"]
    version: Annotated[str, Meta(pattern=r"^1\.[0-5]$")]
    body: list[_TextBlock | _RichTextBlock] = []
    actions: list[_OpenUrl] = []
    msteams: _Extensions = _Extensions()


class _Attachment(msgspec.Struct, frozen=True, rename="camel"):
    content_type: Literal["application/vnd.microsoft.card.adaptive"]
    content: _Card


class _Message(msgspec.Struct, frozen=True):
    type: Literal["message"]
    attachments: Annotated[list[_Attachment], Meta(min_length=1)]


def _build_error(status: int, code: str | None = None, retry_after: int | None = None) -> ApiError:
    error = {"code": code or phrase(status).replace(" ", ""), "message": phrase(status)}
    return ApiError(json_reply(status, {"error": error}, wait_header(retry_after)))


def _build_fault_error(fault: TeamsFault, status: int) -> ApiError:
    return (
        _build_error(404, "WorkflowNotFound")
        if fault.gone
        else _build_error(status, fault.error, fault.retry_after)
    )


_SERVICE = ChatService(provider="teams", fault=TeamsFault, refuse=_build_fault_error)


@post(
    [
        "/workflows/{workflow:str}/triggers/manual/paths/invoke",
        "/powerautomate/automations/direct/workflows/{workflow:str}/triggers/manual/paths/invoke",
    ],
    status_code=202,
    operation_id=lambda _, __, path: "postToTeams" + "InPowerPlatform" * ("powerautomate" in path),
    summary="Teams: start a workflow that posts cards",
)
async def send(request: Request[Any, Any, Any], responder: NamedDependency[ChatResponder]) -> Response[bytes]:
    """Start a workflow. Each path is another channel, and the URL needs a signature, `sig`."""
    body = await request.body()
    if not request.query_params.get("sig") or "authorization" in request.headers:
        raise _build_error(HTTPStatus.UNAUTHORIZED, "AuthorizationFailed")
    try:
        display = _render_cards([attachment.content for attachment in read_json(body, _Message).attachments])
        discarded = "Larger than 28 KB" if len(body) > _MAX_BYTES else None
    except UnreadableBody as error:
        raise _build_error(HTTPStatus.BAD_REQUEST, "InvalidRequestContent") from error
    except MisshapenBody as error:
        display, discarded = Display(), f"Not a message with Adaptive Cards: {error}"
    return await responder.serve(
        request,
        _SERVICE,
        display=display,
        message=msgspec.json.decode(body),
        accept=lambda _: Reply(202, b"", media_type="text/plain"),
        limits=_LIMITS,
        discarded=discarded,
    )


def _render_cards(cards: list[_Card]) -> Display:
    return Display(
        [paragraph for card in cards for paragraph in _render_paragraphs(card)],
        [ChatLink(action.title, action.url) for card in cards for action in card.actions],
        [mention.text for card in cards for mention in card.msteams.entities],
    )


def _render_paragraphs(card: _Card) -> Iterator[Paragraph]:
    for block in card.body:
        if isinstance(block, _TextBlock):
            yield Paragraph(read_markup(block.text, _MARKDOWN), is_heading=block.weight.lower() == "bolder")
        else:
            yield Paragraph([Piece(run) if isinstance(run, str) else run.piece() for run in block.inlines])


teams_routes = chat_api("teams", [send], lambda status, _: _build_error(status))
