"""A customer's own server, which gets the message as JSON, signed like a callback.

https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md
"""

from collections.abc import Mapping
from http import HTTPStatus

from tidings.chat.providers.http import JsonChatProvider, OutboundChat, Verdict, gone, is_success
from tidings.chat.providers.texts import Draft
from tidings.chat.targets import OpenDestination, Pace
from tidings.delivery.providers.http import AcceptedMessage, ApiReply
from tidings.kit.ids import now
from tidings.kit.security.outbound import Outbound
from tidings.kit.security.standard_webhooks import signed_headers

EVENT_TYPE = "chat.message"


class WebhookProvider(JsonChatProvider):
    """Posts the content unchanged."""

    name = "webhook"

    def __init__(self, outbound: Outbound, seconds: float, pace: Pace) -> None:
        super().__init__(outbound, seconds)
        self._pace = pace

    def paces(self, _target: OpenDestination) -> list[Pace]:
        return [self._pace]

    def _build_payload(self, draft: Draft, outbound: OutboundChat) -> object:
        data: dict[str, object] = {
            "notification_id": outbound.message.notification_id,
            "user_id": outbound.contact.user_id,
            "external_id": outbound.contact.external_id,
            "destination_id": outbound.target.id,
            "title": draft.title,
            "body": draft.body,
            "link": draft.link,
            "actions": draft.actions,
        }
        if facts := outbound.content.shown_facts():
            data["fields"] = facts
        return {"type": EVENT_TYPE, "timestamp": outbound.message.begins_at, "data": data}

    def _build_headers(self, outbound: OutboundChat, body: bytes) -> Mapping[str, str]:
        target = outbound.target
        # The id is the same on every attempt, so that the server can ignore a duplicate.
        event_id = f"{outbound.message.notification_id}_{target.id}"
        return signed_headers(event_id, now(), body, [target.secret] if target.secret else [])

    def _interpret_reply(self, reply: ApiReply, _url: str) -> Verdict:
        if reply.status == HTTPStatus.GONE:
            return gone(reply.text)
        return AcceptedMessage(None) if is_success(reply) else None
