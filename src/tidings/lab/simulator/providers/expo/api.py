"""Expo's push service: accepts up to a hundred messages, and returns a ticket for each.

https://docs.expo.dev/push-notifications/sending-notifications/
"""

import re
from typing import Annotated, Any
from uuid import uuid4

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from msgspec import Meta

from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.providers.expo import errors
from tidings.lab.simulator.providers.expo.receipts import ExpoTickets, get_receipts
from tidings.lab.simulator.providers.http import ApiResponder, Reply, json_reply, provider_api
from tidings.lab.simulator.pushes import ArrivedPush, Pushes

MAX_PAYLOAD_BYTES = 4096

_TOKEN = re.compile(r"Expo(?:nent)?PushToken\[([^\[\]\s]+)\]")


class _Message(msgspec.Struct, frozen=True, kw_only=True):
    to: str
    title: str | None = None
    body: str | None = None
    data: dict[str, Any] = {}
    sound: str | None = None
    badge: int | None = None
    ttl: int | None = None
    priority: str | None = None

    def payload_bytes(self) -> int:
        """The size of the part that Expo forwards to Apple or Google."""
        return len(msgspec.json.encode([self.title, self.body, self.data]))


_MESSAGES: Any = _Message | Annotated[list[_Message], Meta(min_length=1, max_length=100)]


@post("/push/send", status_code=200, operation_id="sendWithExpo", summary="Expo: send pushes")
async def send(
    *,
    request: Request[Any, Any, Any],
    responder: NamedDependency[ApiResponder],
    expo_tickets: NamedDependency[ExpoTickets],
    pushes: Pushes,
) -> Response[bytes]:
    """Send push notifications. Each accepted one gets a ticket."""
    errors.check_key(request)
    body = await request.body()
    asked, sent = errors.read(body, _MESSAGES), msgspec.json.decode(body)
    alone = isinstance(asked, _Message)
    messages = [asked] if isinstance(asked, _Message) else asked

    def take() -> Reply:
        raw = [sent] if alone else sent
        tickets = [
            _ticket(message, pushes, expo_tickets, each) for message, each in zip(messages, raw, strict=True)
        ]
        return json_reply(200, {"data": tickets[0] if alone else tickets})

    return await responder.serve(
        request, errors.ExpoFault, [message.to for message in messages], refuse=errors.fault_error, take=take
    )


def _ticket(
    message: _Message, pushes: Journal[ArrivedPush], tickets: ExpoTickets, raw: dict[str, Any]
) -> dict[str, Any]:
    inside = _TOKEN.fullmatch(message.to)
    if inside is None:
        return errors.refused("DeviceNotRegistered", f'"{message.to}" is not a valid Expo push token')
    error = errors.push_error(inside[1], message.to)
    if error is not None:
        return error
    if message.payload_bytes() > MAX_PAYLOAD_BYTES:
        return errors.refused("MessageTooBig", "The total notification payload is more than 4096 bytes")
    ticket_id = str(uuid4())
    pushes.add(ArrivedPush(provider="expo", project="expo", token=message.to, name=ticket_id, message=raw))
    tickets.keep(ticket_id, message.to)
    return {"status": "ok", "id": ticket_id}


expo_routes = provider_api("/expo/--/api/v2", [send, get_receipts], errors.invalid)
