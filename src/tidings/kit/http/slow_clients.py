"""Disconnects clients that send too slowly. Otherwise they could block connections permanently.

Uvicorn waits for the rest of a request without a limit. A head is small, so it has a fixed time. A body has
the same time, plus more for each byte that has arrived. So the limit is a rate, not a size.

The number of concurrent requests has no cap, because a cap would reject requests that can be served within
seconds.
"""

import gc
import sys
from asyncio import Timeout, get_running_loop, timeout
from collections.abc import Callable, Iterable
from contextlib import suppress

from litestar.enums import ScopeType
from litestar.types import ASGIApp, HTTPScope, Message, Receive, ReceiveMessage, Scope, Send
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol

from tidings.kit.concurrency.turns import LARGE_BYTES, MIB, Demand, Turns
from tidings.kit.errors import TooSlow, Unavailable
from tidings.kit.heap import return_free_memory
from tidings.kit.http.body_budget import BodyBudget
from tidings.kit.http.connection import last_request, raw_error_response

BYTES_PER_SECOND = 1024
"""The minimum average rate of a body after its first seconds."""

TAKES_TURNS = "takes_turns"
"""The option of a route whose large bodies take turns. Its value is a `MemoryRule`."""

RETURN_AFTER_BYTES = 8 * MIB
"""Free memory is returned after so many bytes of large bodies, because that stops the event loop."""

_SLOW_HEAD = raw_error_response(TooSlow("The request did not arrive in time"))


type MemoryRule = Callable[[HTTPScope, int], Demand]
"""Estimates the memory of a request from the size of its body, which is huge while it is unknown."""


def limit_bodies(app: ASGIApp, seconds: float, turns: Turns) -> ASGIApp:
    """Middleware: if a body arrives too slowly, or its sender leaves, reading it raises `TooSlow`.

    Only the time spent waiting for the client counts, not the handler's work between two parts. Until a guard
    has set the request's `user`, the body also counts against a `BodyBudget`, and may raise `Unavailable`.
    So may a large body that waits for its turn (`TAKES_TURNS`), which lasts until the request ends.

    If the connection ends with the response, the rest of the body is read as well, for up to the same time.
    Otherwise the connection would be reset, and a client that is still sending would lose the response.
    """
    budget = BodyBudget()
    unreturned = 0

    def clean_up(body: _TimedBodyReader) -> None:
        nonlocal unreturned
        budget.release(body)
        turns.release(body)
        unreturned += body.size if body.has_turn else 0
        if unreturned >= RETURN_AFTER_BYTES:
            unreturned = 0
            get_running_loop().call_soon(return_free_memory)
        elif body.size >= MIB:
            # The traceback of a failed request keeps its body in memory until the garbage collector runs.
            get_running_loop().call_soon(gc.collect, 1)

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != ScopeType.HTTP:
            await app(scope, receive, send)
            return
        body = _TimedBodyReader(scope, receive, seconds, budget, turns)
        must_drain = False

        async def send_without_closing(message: Message) -> None:
            nonlocal must_drain
            body.has_response = True
            if message["type"] == "http.response.body" and not message.get("more_body"):
                must_drain = not body.is_complete and _closes_after_response(scope)
                message = {**message, "more_body": must_drain}
            await send(message)

        try:
            await app(scope, body.receive, send_without_closing)
        finally:
            scope["state"].clear()  # it contains the body, and the connection keeps its last scope
            clean_up(body)
        if must_drain:
            await body.discard(seconds)
            await send({"type": "http.response.body", "body": b"", "more_body": False})

    return middleware


class _TimedBodyReader:
    """Reads a request's body within the time that its client has, and within the memory for bodies."""

    def __init__(
        self, scope: HTTPScope, receive: Receive, seconds: float, budget: BodyBudget, turns: Turns
    ) -> None:
        self._scope = scope
        self._receive = receive
        self._seconds = seconds
        self._left = seconds
        self._budget = budget
        self._turns = turns
        self._wait: Timeout | None = None
        self._is_refused = False
        self.has_response = False
        self.has_turn = False
        self.is_complete = False
        self.size = 0

    async def receive(self) -> ReceiveMessage:
        if self.is_complete:  # the next message is the end of the connection, which may come much later
            return await self._receive()
        self._raise_if_refused()
        message = await self._receive_in_time()
        if message["type"] == "http.request":
            if self._scope.get("user") is None:
                self._budget.charge(self, len(message["body"]))
            elif rule := self._scope["route_handler"].opt.get(TAKES_TURNS):
                await self._take_turn(rule)
            self._raise_if_refused()
        elif not self.has_response:  # a streamed response waits for this message, to stop
            raise TooSlow("The caller has closed the connection")
        return message

    def refuse(self) -> None:
        """Let the current or the next `receive` raise `Unavailable`."""
        self._is_refused = True
        if self._wait and not self._wait.expired():
            self._wait.reschedule(0)

    async def discard(self, seconds: float) -> None:
        """Read until the body is complete, the client disconnects or is too slow, or the time is over."""
        with suppress(TimeoutError, TooSlow, Unavailable):
            async with timeout(seconds):
                while not self.is_complete and (await self._receive_in_time())["type"] == "http.request":
                    pass

    async def _take_turn(self, rule: MemoryRule) -> None:
        """If the body is large, wait for the memory of what has arrived, and read no more meanwhile."""
        announced = int(dict(self._scope["headers"]).get(b"content-length", 0))
        if max(self.size, announced) <= LARGE_BYTES:
            return
        demand = rule(self._scope, self.size if self.is_complete else announced or sys.maxsize)
        size = demand.own if self.is_complete else demand.share_of(self.size)
        await self._turns.take(self, size, demand)
        self.has_turn = True
        self._left = min(self._left, self._seconds)  # a sender that has vanished must not keep its bytes

    async def _receive_in_time(self) -> ReceiveMessage:
        now = get_running_loop().time
        started = now()
        try:
            async with timeout(self._left) as self._wait:
                message = await self._receive()
        except TimeoutError:
            self._raise_if_refused()
            raise TooSlow("The body did not arrive in time, so the connection is closed") from None
        finally:
            self._wait = None
        if message["type"] == "http.request":
            self.size += len(message["body"])
            self._left += len(message["body"]) / BYTES_PER_SECOND - (now() - started)
            self.is_complete = not message["more_body"]
        return message

    def _raise_if_refused(self) -> None:
        if self._is_refused:
            detail = "Too many requests without a credential are arriving. Send this request again"
            raise Unavailable(detail, code="busy", retry_after=5) from None


def _closes_after_response(scope: HTTPScope) -> bool:
    """Whether the request has a body, and its connection ends with the response."""
    headers = dict(scope["headers"])
    if b"expect" in headers or headers.keys().isdisjoint((b"content-length", b"transfer-encoding")):
        return False  # a client with `Expect` only sends the body after a request for it
    return scope["http_version"] == "1.0" or headers.get(b"connection", b"").lower() == b"close"


class HeaderTimeouts:
    """Closes connections whose request headers do not arrive in time.

    They are checked together from time to time, so requests that arrive in time cost nothing.
    """

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._since: dict[HttpToolsProtocol, float] = {}

    def cut_off(self, connections: Iterable[object], now: float) -> None:
        """Close connections that have waited too long. `now` is the time of any clock, in seconds."""
        self._since = {
            connection: self._since.get(connection, now)
            for connection in connections
            if isinstance(connection, HttpToolsProtocol) and _awaits_head(connection)
        }
        for connection, since in self._since.items():
            if now - since > self._seconds:
                _close_slow_connection(connection)


def _awaits_head(connection: HttpToolsProtocol) -> bool:
    # Between two requests, uvicorn's own timer runs. If it does not run, data has arrived: a part of the next
    # head, or the rest of a body after an early response.
    last = last_request(connection)
    return (last is None or last.response_complete) and connection.timeout_keep_alive_task is None


def _close_slow_connection(connection: HttpToolsProtocol) -> None:
    if connection.transport.is_closing():  # After a reset, a write would raise, and end the server.
        return
    last = last_request(connection)
    if connection.scope is not (last and last.scope):  # a head has started, so its sender gets an error
        connection.transport.write(_SLOW_HEAD)
    connection.transport.close()
