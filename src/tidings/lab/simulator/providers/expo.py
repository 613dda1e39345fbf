"""Expo's push service: accepts up to a hundred messages, and returns a ticket for each, and later a receipt.

https://docs.expo.dev/push-notifications/sending-notifications/
https://docs.expo.dev/push-notifications/sending-notifications/#check-push-receipts-for-errors
"""

import re
from typing import Annotated, Any
from uuid import uuid4

import msgspec
from litestar import Request, Response, post
from litestar.di import NamedDependency
from msgspec import Meta

from tidings.lab.simulator.faults import ApiFault
from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.providers.http import (
    API_KEY,
    ApiError,
    ApiResponder,
    Reply,
    json_reply,
    phrase,
    provider_api,
    wait_header,
)
from tidings.lab.simulator.providers.requests import MisshapenBody, UnreadableBody, read_json
from tidings.lab.simulator.pushes import ArrivedPush, Pushes

PUSH_ERRORS = {
    "dead": ("DeviceNotRegistered", '"{token}" is not a registered push notification recipient'),
    "rate": ("MessageRateExceeded", "Messages are sent too frequently to this device"),
    "mismatch": ("MismatchSenderId", "The FCM server key is of another sender than the device's"),
    "credentials": ("InvalidCredentials", "The push credentials of the app are invalid or missing"),
}
"""Errors for tokens whose brackets begin with such a word: in the ticket for `ExponentPushToken[dead...]`, in
the receipt for `ExponentPushToken[later-dead...]`."""
OTHER_PROJECT_KEY = "simulator-other-key"
OTHER_PROJECT_PREFIX = "foreign-"
"""`ExponentPushToken[foreign-...]` belongs to a second project, which requires `OTHER_PROJECT_KEY`."""


class ExpoFault(ApiFault, frozen=True, kw_only=True, tag_field="provider", tag="expo"):
    """A fault of Expo's push service. The results in single tickets depend on their tokens."""


class ExpoReceiptsFault(ApiFault, frozen=True, kw_only=True, tag_field="provider", tag="expo_receipts"):
    """A fault of Expo's receipts. The results in single receipts depend on the tokens of their pushes."""


def _push_error(inside: str, token: str) -> dict[str, Any] | None:
    """The error that the text in the brackets asks for; None if there is none."""
    for word, (error, message) in PUSH_ERRORS.items():
        if inside.startswith(word):
            return _build_error_result(error, message.format(token=token))
    return None


def _build_error_result(error: str, message: str) -> dict[str, Any]:
    """A ticket or a receipt with an error."""
    return {"status": "error", "message": message, "details": {"error": error}}


def _check_key(request: Request[Any, Any, Any]) -> None:
    """Check the access token. A missing one is fine, as for a project without enhanced security.

    Raises:
        ApiError: the access token is wrong.
    """
    if request.headers.get("authorization") not in {None, f"Bearer {API_KEY}", f"Bearer {OTHER_PROJECT_KEY}"}:
        raise _expo_error(401, "UNAUTHORIZED", "The bearer token is invalid")


def _check_project(request: Request[Any, Any, Any], tokens: list[str]) -> None:
    """Raise `ApiError` for the whole request if the access token is not for the project of each device."""
    is_other_project = request.headers.get("authorization") == f"Bearer {OTHER_PROJECT_KEY}"
    if any((f"[{OTHER_PROJECT_PREFIX}" in token) != is_other_project for token in tokens):
        raise _expo_error(403, "UNAUTHORIZED", "The access token may not send to this device's project")


def _expo_error(status: int, code: str, message: str, headers: dict[str, str] | None = None) -> ApiError:
    return ApiError(json_reply(status, {"errors": [{"code": code, "message": message}]}, headers))


def _fault_error(fault: ExpoFault | ExpoReceiptsFault, status: int) -> ApiError:
    codes = {400: "VALIDATION_ERROR", 401: "UNAUTHORIZED", 429: "TOO_MANY_REQUESTS"}
    headers = wait_header(fault.retry_after)
    return _expo_error(status, codes.get(status, "INTERNAL_SERVER_ERROR"), phrase(status), headers)


def _build_validation_error(status: int, message: str) -> ApiError:
    return _expo_error(status, "VALIDATION_ERROR", message)


def _decode_body[T](body: bytes, shape: type[T]) -> T:
    """The body as a value of `shape`. Raises `ApiError` if it has another format."""
    try:
        return read_json(body, shape)
    except UnreadableBody as error:
        raise _build_validation_error(400, "The request body is not valid JSON") from error
    except MisshapenBody as error:
        raise _build_validation_error(400, f'"{error.path}" {error.words}') from error


MAX_IDS = 1000
MAX_REMEMBERED = 100_000
NEVER, SECOND, ONCE = "never", "second", "once"
"""`ExponentPushToken[later-never...]` never gets a receipt. `[later-second...]`, such as
`[later-second-dead...]`, gets it at the second request. `[later-once-...]` has its error only in the receipt
of its first push."""

_LATER = re.compile(r"\[later-([^\[\]]+)\]")


class _ReceiptsRequest(msgspec.Struct, frozen=True):
    ids: list[str]


class ExpoTickets:
    """Tokens by ticket, with the number of requests for each. Beyond 100,000, the oldest are deleted."""

    def __init__(self) -> None:
        self._tokens: dict[str, str] = {}
        self._asked: dict[str, int] = {}

    def keep(self, ticket: str, token: str) -> None:
        """Create receipts for this ticket from now on."""
        self._tokens[ticket] = token
        if len(self._tokens) > MAX_REMEMBERED:
            oldest = next(iter(self._tokens))
            del self._tokens[oldest]
            self._asked.pop(oldest, None)

    def tokens(self, tickets: list[str]) -> list[str]:
        """The devices of the known tickets."""
        return [self._tokens[ticket] for ticket in tickets if ticket in self._tokens]

    def receipts(self, tickets: list[str]) -> dict[str, dict[str, Any]]:
        """A receipt for each known ticket, depending on its token."""
        return {ticket: one for ticket in tickets if (one := self._issue_receipt(ticket)) is not None}

    def _issue_receipt(self, ticket: str) -> dict[str, Any] | None:
        token = self._tokens.get(ticket)
        if token is None:
            return None
        before = self._asked.get(ticket, 0)
        self._asked[ticket] = before + 1
        later = _LATER.search(token)
        wish = later[1] if later else ""
        if wish.startswith(NEVER) or (wish.startswith(SECOND) and not before):
            return None
        if wish.startswith(ONCE):
            first = next(one for one, its in self._tokens.items() if its == token)
            wish = wish.removeprefix(f"{ONCE}-") if ticket == first else ""
        return _push_error(wish.removeprefix(f"{SECOND}-"), token) or {"status": "ok"}


@post("/push/getReceipts", status_code=200, summary="Expo: what became of pushes")
async def get_receipts(
    request: Request[Any, Any, Any],
    responder: NamedDependency[ApiResponder],
    expo_tickets: NamedDependency[ExpoTickets],
) -> Response[bytes]:
    """Receipts by ticket. Unknown tickets are left out."""
    _check_key(request)
    asked = _decode_body(await request.body(), _ReceiptsRequest)
    if len(asked.ids) > MAX_IDS:
        message = f"The maximum number of push receipts per request is {MAX_IDS}"
        raise _expo_error(400, "PUSH_TOO_MANY_RECEIPTS", message)

    return await responder.serve(
        request,
        ExpoReceiptsFault,
        expo_tickets.tokens(asked.ids),
        refuse=_fault_error,
        take=lambda: json_reply(200, {"data": expo_tickets.receipts(asked.ids)}),
    )


MAX_PAYLOAD_BYTES = 4096

_TOKEN = re.compile(r"Expo(?:nent)?PushToken\[([^\[\]\s]+)\]")


class _Message(msgspec.Struct, frozen=True, kw_only=True):
    to: str
    title: str | None = None
    body: str | None = None
    data: dict[str, Any] = {}
    sound: str | None = None
    channel_id: str | None = msgspec.field(default=None, name="channelId")
    badge: int | None = None
    ttl: int | None = None
    priority: str | None = None

    def payload_bytes(self) -> int:
        """The size of the part that Expo forwards to Apple or Google. Android gets the texts twice."""
        return len(msgspec.json.encode([self.title, self.body, self.title, self.body, self.data]))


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
    _check_key(request)
    body = await request.body()
    asked = _decode_body(body, _MESSAGES)
    sent = msgspec.json.decode(body)
    alone = isinstance(asked, _Message)
    messages = [asked] if isinstance(asked, _Message) else asked
    tokens = [message.to for message in messages]
    _check_project(request, tokens)

    def take() -> Reply:
        raw = [sent] if alone else sent
        tickets = [
            _issue_ticket(message, pushes, expo_tickets, each)
            for message, each in zip(messages, raw, strict=True)
        ]
        return json_reply(200, {"data": tickets[0] if alone else tickets})

    return await responder.serve(request, ExpoFault, tokens, refuse=_fault_error, take=take)


def _issue_ticket(
    message: _Message, pushes: Journal[ArrivedPush], tickets: ExpoTickets, raw: dict[str, Any]
) -> dict[str, Any]:
    inside = _TOKEN.fullmatch(message.to)
    if inside is None:
        return _build_error_result("DeviceNotRegistered", f'"{message.to}" is not a valid Expo push token')
    error = _push_error(inside[1].removeprefix(OTHER_PROJECT_PREFIX), message.to)
    if error is not None:
        return error
    if message.payload_bytes() > MAX_PAYLOAD_BYTES:
        return _build_error_result("MessageTooBig", "The total notification payload is more than 4096 bytes")
    ticket_id = str(uuid4())
    pushes.add(ArrivedPush(provider="expo", project="expo", token=message.to, name=ticket_id, message=raw))
    tickets.keep(ticket_id, message.to)
    return {"status": "ok", "id": ticket_id}


expo_routes = provider_api("/expo/--/api/v2", [send, get_receipts], _build_validation_error)
