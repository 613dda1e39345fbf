"""One HTTP/2 connection: reads frames, passes on complete requests, and sends responses."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto

import h2.config
import h2.connection
import h2.events
import h2.exceptions
from hyperframe.frame import GoAwayFrame

from tidings.kit.concurrency.background import TaskSet

MAX_BODY_BYTES = 64 * 1024
LINGER_SECONDS = 0.5
GRACE_SECONDS = 60.0
"""How long a graceful shutdown waits for the client to read its responses and close the connection."""


@dataclass(frozen=True, slots=True)
class ApnsResponse:
    """A complete response. With `farewell`, the connection sends GOAWAY first."""

    status: int
    headers: Mapping[str, str]
    body: bytes = b""
    farewell: bool = False


class ConnectionEnd(Enum):
    """The way in which a connection ends without a response to a request."""

    ABORT = auto()
    GOAWAY_UNPROCESSED = auto()
    GOAWAY_PROCESSED = auto()


Responder = Callable[[Mapping[str, str], bytes], Awaitable[ApnsResponse | ConnectionEnd]]


@dataclass(slots=True)
class _Request:
    headers: Mapping[str, str]
    body: bytearray = field(default_factory=bytearray)


class ApnsConnection(asyncio.Protocol):
    """Serves parallel requests. While it is open, it is in `alive`."""

    def __init__(self, responder: Responder, alive: set[ApnsConnection]) -> None:
        self._responder = responder
        self._alive = alive
        self._h2 = h2.connection.H2Connection(
            h2.config.H2Configuration(client_side=False, header_encoding="utf-8")
        )
        self._requests: dict[int, _Request] = {}
        self._tasks = TaskSet()
        self._last_responded_stream = 0
        self._last: int | None = None
        self._transport: asyncio.Transport

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override] # a TCP server's transports are whole ones
        self._transport = transport
        self._alive.add(self)
        self._h2.initiate_connection()
        self._flush()

    def data_received(self, data: bytes) -> None:
        try:
            events = self._h2.receive_data(data)
        except h2.exceptions.ProtocolError:
            self._flush()  # h2 has already prepared a GOAWAY with the reason
            self._transport.close()
            return
        for event in events:
            self._take_in(event)
        self._flush()

    def connection_lost(self, _error: Exception | None) -> None:
        """Cancel all current requests."""
        self._alive.discard(self)
        for task in self._tasks:
            task.cancel()

    def abort(self) -> None:
        """Close the connection immediately."""
        self._transport.abort()

    def _take_in(self, event: h2.events.Event) -> None:
        match event:
            case h2.events.RequestReceived(stream_id=int(stream), headers=list(headers)):
                self._requests[stream] = _Request({str(name): str(value) for name, value in headers})
            case h2.events.DataReceived(stream_id=int(stream), data=bytes(data)):
                self._h2.acknowledge_received_data(event.flow_controlled_length or 0, stream)
                if stream in self._requests and len(self._requests[stream].body) <= MAX_BODY_BYTES:
                    self._requests[stream].body += data
            case h2.events.StreamEnded(stream_id=int(stream)):
                if stream in self._requests:
                    self._start_request(stream, self._requests.pop(stream))
            case h2.events.StreamReset(stream_id=int(stream)):
                self._requests.pop(stream, None)
            case h2.events.ConnectionTerminated():
                self._transport.close()

    def _start_request(self, stream: int, request: _Request) -> None:
        if self._last is not None and stream > self._last:
            return  # the client was told that later requests are ignored
        task = asyncio.get_running_loop().create_task(self._serve_request(stream, request))
        self._tasks.keep_until_done(task)

    async def _serve_request(self, stream: int, request: _Request) -> None:
        answer = await self._responder(request.headers, bytes(request.body))
        if answer is ConnectionEnd.ABORT:
            self.abort()
        elif isinstance(answer, ApnsResponse):
            if answer.farewell:
                # After its own GOAWAY, the library would send nothing more.
                self._last = self._h2.highest_inbound_stream_id
                self._transport.write(GoAwayFrame(0, last_stream_id=self._last).serialize())
                self._schedule_close(GRACE_SECONDS)
            self._send_response(stream, answer)
        else:
            last = stream if answer is ConnectionEnd.GOAWAY_PROCESSED else self._last_responded_stream
            self._h2.close_connection(last_stream_id=last)
            self._flush()
            self._schedule_close(LINGER_SECONDS)

    def _schedule_close(self, seconds: float) -> None:
        # If unread requests are left when the connection closes, the system discards data that the client has
        # not read yet.
        asyncio.get_running_loop().call_later(seconds, self._transport.close)

    def _send_response(self, stream: int, answer: ApnsResponse) -> None:
        headers = [(":status", str(answer.status)), *answer.headers.items()]
        try:
            self._h2.send_headers(stream, headers, end_stream=not answer.body)
            if answer.body:
                self._h2.send_data(stream, answer.body, end_stream=True)
        except h2.exceptions.ProtocolError:
            return  # the client has cancelled this request
        self._last_responded_stream = max(self._last_responded_stream, stream)
        self._flush()

    def _flush(self) -> None:
        if not self._transport.is_closing():
            self._transport.write(self._h2.data_to_send())
