"""Responds to frequent, plain requests on their connection, without the layers of ASGI.

Requests that arrive together form a batch, so they share the work of the fast path. If the fast path leaves a
request to the application, the request is still complete, because only the application takes the body from
the connection.
"""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from time import perf_counter
from typing import Any, NamedTuple, Protocol, cast

import structlog
from litestar import Litestar
from litestar.types import HTTPScope
from uvicorn.protocols.http.httptools_impl import STATUS_LINE, RequestResponseCycle

from tidings.kit.concurrency.background import TaskSet
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.http.callers import connection_end
from tidings.kit.http.connection import BoundedConnection
from tidings.kit.http.requests import CORRELATION_ID, begin_request, record_request
from tidings.kit.telemetry.logs import log_ids, set_log_ids
from tidings.kit.telemetry.tracing.spans import tracing

BODY_SECONDS = 0.2
"""How long a body may take after its head. Slower requests are left to the application, which has limits."""

Application = Callable[..., Any]

log = structlog.get_logger(__name__)


class FastPathResponse(NamedTuple):
    """The status, headers and body of an HTTP response that is written without the web framework."""

    status: int
    headers: Sequence[tuple[bytes, bytes]]
    body: bytes


class FastPathRequest:
    """An HTTP request that may bypass the web framework. Either the fast path or the application responds."""

    def __init__(self, connection: FastPathConnection, cycle: RequestResponseCycle, app: Application) -> None:
        self.scope = cast("HTTPScope", cycle.scope)
        self.log_ids: dict[str, Any] = {}
        """Added to the log lines about this request."""
        self._connection = connection
        self._cycle = cycle
        self._app = app
        self._started = perf_counter()
        self._is_open = True

    @property
    def is_complete(self) -> bool:
        """Whether the body has arrived."""
        return not self._cycle.more_body

    @property
    def body(self) -> bytes:
        return bytes(self._cycle.body)

    def begin(self) -> None:
        """Give the request its correlation id and its trace id."""
        begin_request(self.scope)
        self.log_ids = log_ids()

    def send(self, response: FastPathResponse) -> float | None:
        """Send a response; returns the seconds since the request, or None if there was a response already."""
        if not self._is_open:
            return None
        self._is_open = False
        self._connection.write_response(self._cycle, response, self.log_ids["correlation_id"])
        return perf_counter() - self._started

    def leave_to_application(self) -> None:
        """Pass the request from the fast path to the web framework, unless it has been handled already."""
        if self._is_open:
            self._is_open = False
            self._connection.start_application(self._cycle, self._app)

    async def wait_for_body(self) -> None:
        """Wait until the body has arrived, the client disconnects or the time is over."""
        cycle = self._cycle
        with suppress(TimeoutError):
            async with asyncio.timeout(BODY_SECONDS):
                while cycle.more_body and not cycle.disconnected:
                    cycle.message_event.clear()
                    await cycle.message_event.wait()
        cycle.message_event.set()  # the application waits for the same event


class FastPath(Protocol):
    """Handles simple, frequent requests directly on their connection, bypassing the web framework."""

    def accepts(self, scope: HTTPScope) -> bool:
        """Whether the fast path may handle a request, judging by its method, URL and headers."""

    def respond(self, requests: Sequence[FastPathRequest]) -> None:
        """Respond to each request now or later, or leave it to the application.

        It is not async, because all callers pass through it, and would share any wait.
        """


def respond_to(responses: Mapping[FastPathRequest, FastPathResponse]) -> None:
    """Send responses, and then log and measure them, so that no caller waits for the log line of another."""
    durations = [request.send(response) for request, response in responses.items()]
    for (request, response), seconds in zip(responses.items(), durations, strict=True):
        if seconds is not None:
            set_log_ids(request.log_ids)
            record_request(request.scope, request.scope["method"], response.status, seconds)


def fall_back(requests: Collection[FastPathRequest], error: Exception) -> None:
    """Log an unexpected `error` of the fast path, and pass its unanswered requests to the web framework."""
    log.error("shortcut_failed", requests=len(requests), exc_info=error)
    for one in requests:
        one.leave_to_application()


class FastPathBatcher:
    """Passes requests to a fast path in batches."""

    def __init__(self, fast_path: FastPath) -> None:
        self.accepts = fast_path.accepts
        self._fast_path = fast_path
        self._batcher: Batcher[FastPathRequest, None] = Batcher(self._dispatch_batch)
        self._waiting = TaskSet()

    def add(self, request: FastPathRequest) -> None:
        """Queue a request whose headers have arrived for the fast path's next batch."""
        self._batcher.add(request)

    async def _dispatch_batch(self, requests: list[FastPathRequest]) -> Sequence[None]:
        complete = [one for one in requests if one.is_complete]
        for one in requests:
            if not one.is_complete:
                self._waiting.keep_until_done(asyncio.create_task(self._wait_for_body(one)))
        for one in complete:
            one.begin()
        try:
            self._fast_path.respond(complete)
        except Exception as error:  # noqa: BLE001 - each request gets a response
            fall_back(complete, error)
        return [None] * len(requests)

    async def _wait_for_body(self, request: FastPathRequest) -> None:
        await request.wait_for_body()
        if request.is_complete:
            self.add(request)
        else:
            request.leave_to_application()


class FastPathConnection(BoundedConnection):
    """A connection on which a service may have a fast path.

    Uvicorn treats all requests in the same way, so pipelined requests, keep-alive and the shutdown also work
    with a fast path. It has no public hook before a request's task, so pyproject.toml limits its version.
    """

    def __init__(self, *arguments: Any, fast_path: FastPathBatcher | None, **named: Any) -> None:  # noqa: ANN401 - uvicorn's own
        super().__init__(*arguments, **named)
        self._fast_path = fast_path
        self._end: asyncio.Future[None] = self.loop.create_future()

    def connection_lost(self, exc: Exception | None) -> None:
        super().connection_lost(exc)
        self._end.set_result(None)

    def _start_asgi_task(self, cycle: RequestResponseCycle, app: Application) -> None:
        if (
            self._fast_path is not None
            and self._fast_path.accepts(cast("HTTPScope", cycle.scope))
            and not self.flow.write_paused  # otherwise, the client does not read its responses
        ):
            self._fast_path.add(FastPathRequest(self, cycle, app))
        else:
            self.start_application(cycle, app)

    def start_application(self, cycle: RequestResponseCycle, app: Application) -> None:
        """Start the ASGI task in which the web framework, instead of the fast path, handles a request."""
        connection_end.set(self._end)  # the task inherits it
        super()._start_asgi_task(cycle, app)

    def write_response(
        self, cycle: RequestResponseCycle, response: FastPathResponse, correlation_id: str
    ) -> None:
        """Send a response in one piece, which saves a system call."""
        # After several requests at once, uvicorn only marks the last one as disconnected.
        if cycle.disconnected or self.transport.is_closing():
            return
        headers = [
            *cycle.default_headers,
            *response.headers,
            (CORRELATION_ID, correlation_id.encode()),
            *([] if cycle.keep_alive else [(b"connection", b"close")]),
        ]
        lines = b"\r\n".join(map(b": ".join, headers))
        self.transport.write(b"".join([STATUS_LINE[response.status], lines, b"\r\n\r\n", response.body]))
        cycle.response_started = True
        cycle.response_complete = True
        if not cycle.keep_alive:
            self.transport.close()
        self.on_response_complete()


def connection_factory(app: Litestar) -> Callable[..., BoundedConnection]:
    """Return the factory for a service's HTTP connections.

    They use the service's fast path, which bypasses the web framework, only while tracing is off.
    """
    fast_path = None if tracing.begin else app.state.get("fast_path")
    return partial(FastPathConnection, fast_path=fast_path and FastPathBatcher(fast_path))
