"""Mail servers, an SMS gateway, a push service and a receiver of webhooks that fail on request.

They run in their own process, so that they always respond immediately. Instructions arrive as lines of JSON
on stdin. Each received message is reported as a line on stdout.
"""

import asyncio
import re
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable
from email import message_from_bytes, policy
from time import time
from typing import Final, Literal
from uuid import uuid4

import msgspec

from tidings.cli.ports import LOOPBACK

EVENTS_SUBJECT: Final = "Events: "
"""The subject of an email about events begins with it, and ends with their count."""
EVENT_MARK: Final = "event-"
"""The text of such an email has it before the number of each event."""

_COUNT = re.compile(rf"^subject: {EVENTS_SUBJECT}(\d+)".encode(), re.IGNORECASE | re.MULTILINE)
_MESSAGE_ID = re.compile(rb"^message-id:\s*<([^@>\r\n]{1,100})@", re.IGNORECASE | re.MULTILINE)
_WEBHOOK_ID = re.compile(rb"^webhook-id: *([0-9a-f-]{36})", re.IGNORECASE | re.MULTILINE)
_END = b"\r\n.\r\n"
_RESPONSES: Final = {
    b"EHLO": b"250-relay\r\n250-PIPELINING\r\n250-8BITMIME\r\n250 SMTPUTF8\r\n",
    b"QUIT": b"221 Bye\r\n",
}
_OK = b"250 OK\r\n"
_NOT_NOW = b"451 4.3.2 Not now, try again later\r\n"
_HTTP = b"HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s"
_LENGTH = re.compile(rb"^content-length: *(\d+)", re.IGNORECASE | re.MULTILINE)


class Arrival(msgspec.Struct, frozen=True, kw_only=True):
    """A completely received message to these mailboxes, or to a phone, a device or a webhook.

    `id` is the notification's id. Emails contain it in the Message-ID. `count` and `events` are what the
    subject and the text of an email say about events.
    """

    id: str
    mailboxes: list[str]
    at: float
    count: int = 0
    events: list[int] = []


class TextMessage(msgspec.Struct, frozen=True):
    """A request to the SMS gateway."""

    id: str
    to: str


class PushMessage(msgspec.Struct, frozen=True):
    """A request to the push service."""

    to: str
    data: dict[str, str]


class Instruction(msgspec.Struct, frozen=True, kw_only=True):
    """Tells the server on `port` how to behave from now on.

    `keep` and `drop` apply only to the next message. It gets no response; `keep` stores it anyway.
    After `withhold`, all messages to `mailbox` are stored and get no response.
    """

    port: int
    do: Literal["work", "stop", "refuse", "keep", "drop", "withhold"]
    mailbox: str | None = None


class Relay:
    """A server on loopback, for one protocol."""

    def __init__(self, port: int, report: Callable[[Arrival], None], protocol: str) -> None:
        self.refuses = False
        self._withheld_mailbox: str | None = None
        self._silences: list[bool] = []
        """One item for each of the next messages without a response: whether the message is stored anyway."""
        self._conversation = _CONVERSATIONS[protocol]
        self._port = port
        self._report = report
        self._server: asyncio.Server | None = None
        self.connections: set[asyncio.Transport] = set()

    async def obey(self, order: Instruction) -> None:
        """Work from now on, or fail in one of the ways."""
        if order.do in {"keep", "drop"}:
            self._silences.append(order.do == "keep")
            return
        self.refuses = order.do == "refuse"
        self._withheld_mailbox = order.mailbox
        if order.do == "stop":
            if self._server is not None:
                self._server.close()
                self._server = None
            for transport in tuple(self.connections):
                transport.abort()
        elif self._server is None:
            loop = asyncio.get_running_loop()
            self._server = await loop.create_server(lambda: self._conversation(self), LOOPBACK, self._port)

    def take(self, notification: str, mailboxes: list[str], email: bytes = b"") -> bool:
        """Receive a message. Returns whether it gets a response."""
        keeps = self._silences.pop(0) if self._silences else None
        if keeps is not False:
            count, events = _events_in(email)
            self._report(Arrival(id=notification, mailboxes=mailboxes, at=time(), count=count, events=events))
        return keeps is None and self._withheld_mailbox not in mailboxes


class _Conversation(asyncio.Protocol, ABC):
    """A connection that answers each complete command or request."""

    greeting = b""

    def __init__(self, relay: Relay) -> None:
        self._relay = relay
        self._buffer = bytearray()
        self._is_silent = False

    @abstractmethod
    def _respond_to_next(self) -> bytes | None:
        """The response to the next command or request; None if it is not complete, or gets none."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport: asyncio.Transport = transport  # type: ignore[assignment]  # the addresses of a server have this type
        self._relay.connections.add(self._transport)
        self._transport.write(self.greeting)

    def connection_lost(self, error: Exception | None) -> None:  # noqa: ARG002 - asyncio's signature
        self._relay.connections.discard(self._transport)

    def data_received(self, data: bytes) -> None:
        self._buffer += data
        answers = bytearray()
        while not self._is_silent and (answer := self._respond_to_next()):
            answers += answer
        if answers:
            self._transport.write(bytes(answers))


class _SmtpConversation(_Conversation):
    greeting = b"220 relay\r\n"

    def __init__(self, relay: Relay) -> None:
        super().__init__(relay)
        self._has_sender = False
        self._mailboxes: list[str] = []
        self._in_body = False

    def _respond_to_next(self) -> bytes | None:
        return self._respond_to_body() if self._in_body else self._respond_to_command()

    def _respond_to_command(self) -> bytes | None:
        line, found, rest = self._buffer.partition(b"\r\n")
        if not found:
            return None
        self._buffer = rest
        verb = bytes(line[:4]).upper()
        if verb == b"MAIL":
            self._has_sender = not self._relay.refuses
            self._mailboxes = []
            return _OK if self._has_sender else _NOT_NOW
        if verb == b"RCPT":
            address = line.partition(b"<")[2].partition(b">")[0]
            self._mailboxes.append(address.decode(errors="replace"))
        if verb == b"DATA":
            if not self._has_sender:
                return b"503 5.5.1 MAIL comes first\r\n"
            self._in_body = True
            return b"354 Go on\r\n"
        return _RESPONSES.get(verb, _OK)

    def _respond_to_body(self) -> bytes | None:
        content, found, rest = self._buffer.partition(_END)
        if not found:
            return None
        self._buffer = rest
        self._in_body = False
        name = _MESSAGE_ID.search(content)
        notification = name[1].decode(errors="replace") if name else ""
        answers = self._relay.take(notification, self._mailboxes, bytes(content))
        self._is_silent = not answers
        return _OK if answers else None


class _HttpConversation(_Conversation):
    @abstractmethod
    def _respond_to_request(self, head: bytes, body: bytes) -> bytes | None:
        """The response to a request with a body; None if it gets none."""

    def _respond_to_next(self) -> bytes | None:
        head, found, rest = self._buffer.partition(b"\r\n\r\n")
        length = _LENGTH.search(head)
        size = int(length[1]) if length else 0
        if not found or len(rest) < size:
            return None
        self._buffer = rest[size:]
        if not size:  # a health check
            return _build_http_response(b"200 OK")
        if self._relay.refuses:
            return _build_http_response(b"503 Not now")
        response = self._respond_to_request(bytes(head), bytes(rest[:size]))
        self._is_silent = response is None
        return response


class _SmsConversation(_HttpConversation):
    """Accepts text messages as JSON."""

    def _respond_to_request(self, _head: bytes, body: bytes) -> bytes | None:
        message = msgspec.json.decode(body, type=TextMessage)
        return _build_http_response(b"202 Accepted") if self._relay.take(message.id, [message.to]) else None


class _PushConversation(_HttpConversation):
    """Accepts push notifications like Expo. It has no receipts."""

    def _respond_to_request(self, head: bytes, body: bytes) -> bytes | None:
        if b"/getReceipts" in head:
            return _build_http_response(b"200 OK", b'{"data": {}}')
        push = msgspec.json.decode(body, type=PushMessage)
        ticket = msgspec.json.encode({"data": {"status": "ok", "id": uuid4()}})
        return (
            _build_http_response(b"200 OK", ticket)
            if self._relay.take(push.data["notification_id"], [push.to])
            else None
        )


class _WebhookConversation(_HttpConversation):
    """Accepts signed webhooks. Each path is a mailbox."""

    def _respond_to_request(self, head: bytes, _body: bytes) -> bytes | None:
        name = _WEBHOOK_ID.search(head)
        path = head.split()[1].decode()
        return (
            _build_http_response(b"200 OK")
            if self._relay.take(name[1].decode() if name else "", [path])
            else None
        )


_CONVERSATIONS: Final[dict[str, Callable[[Relay], _Conversation]]] = {
    "smtp": _SmtpConversation,
    "sms": _SmsConversation,
    "expo": _PushConversation,
    "webhook": _WebhookConversation,
}


def _events_in(email: bytes) -> tuple[int, list[int]]:
    count = _COUNT.search(email)
    if count is None:
        return 0, []
    body = message_from_bytes(email, policy=policy.default).get_body(("plain",))
    text = body.get_content() if body else ""
    return int(count[1]), [int(number) for number in re.findall(rf"{EVENT_MARK}(\d+)", text)]


def _build_http_response(status: bytes, body: bytes = b"") -> bytes:
    return _HTTP % (status, len(body), body)


async def _run_relays(protocols: dict[int, str]) -> None:
    loop = asyncio.get_running_loop()
    orders = asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(orders), sys.stdin)
    out, _ = await loop.connect_write_pipe(asyncio.BaseProtocol, sys.stdout)

    def report(arrival: Arrival) -> None:
        out.write(msgspec.json.encode(arrival) + b"\n")

    relays = {port: Relay(port, report, protocol) for port, protocol in protocols.items()}
    async for line in orders:
        order = msgspec.json.decode(line, type=Instruction)
        await relays[order.port].obey(order)


if __name__ == "__main__":
    asyncio.run(_run_relays(msgspec.json.decode(sys.argv[1], type=dict[int, str])))
