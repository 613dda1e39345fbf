"""A customer's server, which accepts any JSON. The list of messages has the headers with its signature."""

from http import HTTPStatus
from typing import Annotated, Any

from litestar import Request, Response, post
from litestar.di import NamedDependency
from msgspec import Meta

from tidings.lab.simulator.chats.messages import Display, Paragraph, Piece
from tidings.lab.simulator.providers.chat.responder import ChatFault, ChatResponder, ChatService, chat_api
from tidings.lab.simulator.providers.http import ApiError, json_reply, phrase, wait_header
from tidings.lab.simulator.providers.requests import UnreadableBody, read_json


class PlainWebhookFault(ChatFault, frozen=True, kw_only=True, tag_field="provider", tag="webhook"):
    """A fault of a customer's server. `gone` responds with 410."""

    error: Annotated[str, Meta(description="the text of the error")] | None = None


def _build_error(status: int, retry_after: int | None = None, text: str | None = None) -> ApiError:
    return ApiError(json_reply(status, {"error": text or phrase(status)}, wait_header(retry_after)))


_SERVICE = ChatService(
    provider="webhook",
    fault=PlainWebhookFault,
    refuse=lambda fault, status: _build_error(status, fault.retry_after, fault.error),
)


@post("/{name:path}", status_code=200, operation_id="postToWebhook", summary="A customer's webhook")
async def receive(
    request: Request[Any, Any, Any], responder: NamedDependency[ChatResponder]
) -> Response[bytes]:
    """Accept any JSON. Each path is another destination."""
    try:
        message: object = read_json(await request.body(), object)
    except UnreadableBody as error:
        raise _build_error(HTTPStatus.BAD_REQUEST) from error
    return await responder.serve(
        request,
        _SERVICE,
        message=message,
        display=Display([Paragraph([Piece(text)]) for text in _collect_strings(message)]),
        accept=lambda _: json_reply(200, {"received": True}),
    )


def _collect_strings(message: object) -> list[str]:
    """The strings in a JSON value, in order."""
    texts = []
    rest = [message]
    while rest:
        match rest.pop():
            case str(text):
                texts.append(text)
            case dict(fields):
                rest += reversed(fields.values())
            case list(items):
                rest += reversed(items)
    return texts


plain_webhook_routes = chat_api("webhook", [receive], lambda status, _: _build_error(status))
