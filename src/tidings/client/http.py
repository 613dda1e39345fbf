"""One HTTP connection to one service: time limits, retries of safe calls, a circuit breaker, trace ids."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from io import BytesIO
from typing import Any

import aiohttp
import msgspec
import stamina

from tidings.client.numbers import with_numbers
from tidings.contracts.base import given
from tidings.contracts.decoding import decode
from tidings.kit.concurrency.breaker import CallBreaker
from tidings.kit.concurrency.fair_queuing import FairSemaphore, TrafficClass, current_traffic_class
from tidings.kit.concurrency.timeouts import steady_timeout
from tidings.kit.errors import FieldFault, Problem
from tidings.kit.formats.surrogates import encode_json
from tidings.kit.ids import new_id
from tidings.kit.telemetry.logs import trace_headers
from tidings.kit.telemetry.tracing.calls import client_trace_configs

Params = Mapping[str, str | Sequence[str]]
"""Query parameters. A parameter with several values is repeated."""

REPEATS = 3
"""Attempts for calls that can safely be repeated."""
UNLIMITED = 0
"""For the connections of a service that passes on unchecked credentials. The gateway can take a second to
reject a token, so with a limit, wrong tokens could occupy all connections."""
BREAKER_FAILURES = 5
BREAKER_SECONDS = 5.0
LONGEST_WAIT = 20
"""How long a call waits for slots, over all its attempts, as a multiple of its time limit."""
BUG = "internal_error"
STILL_RUNNING = "idempotency_in_progress"
"""The code of the only 409 that is worth a retry: an earlier attempt, which we gave up, is still running."""
_LONG_CALLS = TrafficClass(source="long calls")
"""Long calls of all API keys share this traffic class, so they cannot take all of a service's connections."""
_LARGE_BYTES = 64 * 1024
"""Larger bodies are streamed, because aiohttp warns of large bytes. Smaller ones cost less in one piece."""
_NO_TIMEOUT = aiohttp.ClientTimeout()
_CONTROLS = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")


class RemoteUnavailable(ConnectionError):
    """The service did not respond in time, or cannot handle requests now. A later attempt may succeed.

    `problem` is the service's error, if there was a response. `retry_after` is in seconds, if the service
    asked for a delay. `cause` is that error too, or else the one after which calls were paused.
    """

    def __init__(
        self,
        words: str,
        *,
        problem: Problem | None = None,
        retry_after: float | None = None,
        cause: Problem | None = None,
    ) -> None:
        super().__init__(words)
        self.problem = problem
        self.cause = problem or cause
        self.retry_after = retry_after

    @property
    def is_outage(self) -> bool:
        """False if the service works, but has no room for this request or caller, or has met a bug."""
        if self.problem is None:
            return True
        return self.problem.status >= HTTPStatus.INTERNAL_SERVER_ERROR and self.problem.code not in {
            BUG,
            "busy",
        }


class Backlogged(RemoteUnavailable):
    """The call was not made, because it has waited too long behind calls of its own traffic class."""


class Unsendable(msgspec.ValidationError):
    """A value cannot be part of a request, such as a header with a line break. Nothing was sent."""


class RemoteProblem(Exception):
    """The service rejected the request, and would reject it again. `problem` contains the reason."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(f"{problem.detail} ({problem.code}, HTTP {problem.status})")
        self.problem = problem

    @property
    def code(self) -> str:
        """The reason for programs: one of the codes in docs/errors.md."""
        return self.problem.code

    @property
    def errors(self) -> list[FieldFault]:
        """The invalid fields, if the problem is about fields."""
        return self.problem.errors

    @property
    def correlation_id(self) -> str | None:
        """The id that finds the request in the services' logs."""
        return self.problem.correlation_id


@dataclass(frozen=True, slots=True)
class Answer:
    status: int
    headers: Mapping[str, str]
    body: bytes

    def read[T](self, kind: type[T]) -> T:
        """The body as `kind`.

        Raises:
            RemoteUnavailable: the body has another format, so this is not the response of the service.
        """
        try:
            return decode(self.body, kind)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise RemoteUnavailable(f"The answer is no {kind.__name__}: {error}") from error


class ServiceHttp:
    """Calls to one service, each within `seconds`. `credential` returns the bearer token for each call.

    After 5 failures in a row, a circuit breaker opens and only lets one probe through every `rest_seconds`.
    Until then, calls to a service that is down fail immediately with `RemoteUnavailable`. That only applies
    to the sources of traffic classes that have failed themselves.

    With `at_once`, further calls wait in a `FairQueue`, and their time starts when they leave it.

    With `patience`, a retry waits as long as the service asks for (`Retry-After`). If that is longer than
    `patience` seconds, there is no retry. Without `patience`, `Retry-After` is ignored.

    With `checks_numbers`, bodies pass through `sendable`. Services do not need that for values from JSON.
    """

    def __init__(
        self,
        session: aiohttp.ClientSession,
        base_url: str,
        credential: Callable[[], str],
        *,
        seconds: float = 2.0,
        rest_seconds: float = BREAKER_SECONDS,
        patience: float | None = None,
        checks_numbers: bool = False,
        at_once: int | None = None,
    ) -> None:
        self._session = session
        self._base_url = base_url.rstrip("/")
        self._credential = credential
        self._seconds = seconds
        self._slots = {is_long: FairSemaphore(at_once) for is_long in (False, True) if at_once}
        self._patience = patience
        self._checks_numbers = checks_numbers
        self._last_outage: Problem | None = None
        self._breakers = {
            is_long: CallBreaker(failures=BREAKER_FAILURES, seconds=rest_seconds) for is_long in (False, True)
        }

    async def call(
        self,
        method: str,
        path: str,
        *,
        body: object = None,
        params: Params | None = None,
        headers: Mapping[str, str] | None = None,
        attempts: int = 1,
        longer: float = 1,
    ) -> Answer:
        """Make one call. Allow more `attempts` only if repeating the call changes nothing.

        A call with much work may take `longer`, as a multiple of the time limit. Such calls have their own
        slots and breaker, so that short ones neither wait for them nor fail with them.

        Raises:
            RemoteProblem: rejected (4xx).
            RemoteUnavailable: no response, a 5xx, 429, or an earlier attempt is still running.
        """
        body = sendable(body) if self._checks_numbers else body
        content = None if body is None else encode_json(given(body))
        request = partial(self._send_request, method, path, content, params, headers, longer=longer)
        slots = self._slots.get(longer > 1)
        breaker = self._breakers[longer > 1]
        until = asyncio.get_running_loop().time() + self._seconds * LONGEST_WAIT if slots else None

        async def call_and_free_slot() -> Answer:
            try:
                return await self._through_breaker(breaker, request)
            finally:
                if slots:
                    slots.release()

        if slots:
            await self._wait_for_slot(slots, until)
        try:
            return await call_and_free_slot()
        except RemoteUnavailable as error:
            first_error = [error]  # removed below, because a reference cycle would keep the body
        # Preparing the retries takes 2 % of an email's CPU time, so that only happens after a failure.
        is_worth_repeating = partial(self._is_worth_repeating, breaker)
        async for attempt in stamina.retry_context(
            on=is_worth_repeating, attempts=attempts, wait_initial=0.05, wait_max=0.5, timeout=None
        ):
            if slots and not first_error:  # outside the attempt, so that a wait in vain is not repeated
                await self._wait_for_slot(slots, until)
            with attempt:
                if first_error:
                    raise first_error.pop()
                return await call_and_free_slot()
        raise AssertionError("stamina returns or raises")  # pragma: no cover

    async def once(
        self,
        method: str,
        path: str,
        *,
        body: object = None,
        params: Params | None = None,
        key: str | None = None,
    ) -> Answer:
        """Write to the gateway with an idempotency key, in up to three attempts: the write happens once.

        With your own `key`, it also happens once if you repeat the call.

        Do not use this for paths that the gateway forwards: a service may have finished a write although its
        response came too late.
        """
        headers = {"Idempotency-Key": key or str(new_id())}
        return await self.call(method, path, body=body, params=params, headers=headers, attempts=REPEATS)

    async def repeatable[T](
        self, kind: type[T], method: str, path: str, *, body: object = None, params: Params | None = None
    ) -> T:
        """Make a call that changes nothing if it is repeated, in up to three attempts, and decode it."""
        answer = await self.call(method, path, body=body, params=params, attempts=REPEATS)
        return answer.read(kind)

    async def read[T](self, kind: type[T], path: str, *, params: Params | None = None) -> T:
        """GET and decode, in up to three attempts."""
        return await self.repeatable(kind, "GET", path, params=params)

    @asynccontextmanager
    async def stream(
        self,
        path: str,
        *,
        params: Params,
        headers: Mapping[str, str],
        silence: float,
        upload: bytes | None = None,
    ) -> AsyncIterator[aiohttp.StreamReader]:
        """The lines of a long or endless response, without the breaker. An `upload` is posted.

        It ends after `silence` seconds without a line.

        Raises:
            RemoteProblem: rejected (4xx).
            RemoteUnavailable: no response, a 5xx, 429, or the response broke off.
        """
        try:
            async with self._session.request(
                "GET" if upload is None else "POST",
                self._base_url + path,
                data=None if upload is None else BytesIO(upload),
                params=params,
                headers={**self._own_headers(), **headers},
                timeout=aiohttp.ClientTimeout(total=None, connect=self._seconds, sock_read=silence),
                allow_redirects=False,
            ) as response:
                if response.status != HTTPStatus.OK:
                    answer = Answer(response.status, response.headers, await response.read())
                    _require_success(answer, self._base_url)
                yield response.content
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise RemoteUnavailable(
                f"{self._base_url} is not responding: {_describe_error(error)}"
            ) from error

    async def _wait_for_slot(self, slots: FairSemaphore, until: float | None) -> None:
        kind = Backlogged if slots.has_backlog() else RemoteUnavailable
        try:
            async with asyncio.timeout_at(until):
                await slots.acquire()
        except TimeoutError:
            raise kind(f"Too many calls are waiting for {self._base_url}") from None

    def _own_headers(self) -> dict[str, str]:
        return {**trace_headers(), "Authorization": f"Bearer {self._credential()}"}

    def _is_worth_repeating(self, breaker: CallBreaker, error: Exception) -> bool | float:
        """Whether to retry a call, or after how many seconds."""
        if not (isinstance(error, RemoteUnavailable) and breaker.closed):
            return False
        if self._patience is None or error.retry_after is None:
            return True
        return error.retry_after if error.retry_after <= self._patience else False

    async def _through_breaker(
        self, breaker: CallBreaker, request: Callable[[], Awaitable[Answer]]
    ) -> Answer:
        source = current_traffic_class.get().source
        if not breaker.admits(source):
            words = f"{self._base_url} has failed repeatedly, so calls to it are paused"
            raise RemoteUnavailable(words, cause=self._last_outage)
        try:
            answer = await request()
        except RemoteUnavailable as error:
            if error.is_outage:
                self._last_outage = error.problem
                breaker.failed(source)
            else:
                breaker.succeeded()
            raise
        except RemoteProblem:
            breaker.succeeded()
            raise
        breaker.succeeded()
        return answer

    async def _send_request(
        self,
        method: str,
        path: str,
        content: bytes | None,
        params: Params | None,
        headers: Mapping[str, str] | None,
        *,
        longer: float,
    ) -> Answer:
        traffic_class = _LONG_CALLS if longer > 1 else current_traffic_class.get()
        sent = {
            "Content-Type": "application/json",
            **self._own_headers(),
            **traffic_class.headers(),
            **(headers or {}),
        }
        for name, value in sent.items():
            if _CONTROLS.search(value):
                raise Unsendable(f"The value for the header {name} contains a control character")
        has_timeout = (self._seconds or 0) > 0  # as in aiohttp, 0 and None mean no limit
        try:
            async with (
                steady_timeout(self._seconds * longer) if has_timeout else asyncio.timeout(None) as timeout
            ):
                response = await self._session.request(
                    method,
                    self._base_url + path,
                    data=BytesIO(content) if content and len(content) > _LARGE_BYTES else content,
                    params=params,
                    headers=sent,
                    timeout=_NO_TIMEOUT,
                    trace_request_ctx={"timeout": timeout},
                    allow_redirects=False,
                )
                async with response:
                    answer = Answer(response.status, response.headers, await response.read())
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise RemoteUnavailable(
                f"{self._base_url} is not responding: {_describe_error(error)}"
            ) from error
        return _require_success(answer, self._base_url)


class HttpClient:
    """The base of clients that need nothing but their connection."""

    def __init__(self, http: ServiceHttp) -> None:
        self._http = http


def sendable(body: object) -> object:
    """An application's request, with its numbers in the form that templates need.

    Raises:
        Unsendable: a `Decimal` is NaN or infinite, or a value contains itself.
    """
    try:
        return with_numbers(body)
    except (ValueError, RecursionError) as error:
        raise Unsendable(f"This cannot be sent: {error}") from error


def _describe_error(error: Exception) -> str:
    return str(error) or type(error).__name__  # a timeout has no text


def _require_success(answer: Answer, url: str) -> Answer:
    if answer.status < HTTPStatus.BAD_REQUEST:
        return answer
    problem = problem_of(answer)
    passing = answer.status == HTTPStatus.TOO_MANY_REQUESTS or problem.code == STILL_RUNNING
    if answer.status >= HTTPStatus.INTERNAL_SERVER_ERROR or passing:
        raise RemoteUnavailable(
            f"{url} answered {answer.status}: {problem.detail}",
            problem=problem,
            retry_after=_retry_after(answer),
        )
    raise RemoteProblem(problem)


def _retry_after(answer: Answer) -> float | None:
    """The requested delay, if it is in seconds, as in the responses of all our services."""
    seconds = answer.headers.get("Retry-After", "")
    return float(seconds) if seconds.isascii() and seconds.isdigit() else None


def problem_of(answer: Answer) -> Problem:
    """The problem in an error response; if the body contains none, one derived from the status."""
    try:
        return msgspec.json.decode(answer.body, type=Problem)
    except msgspec.DecodeError:
        message = answer.body[:200].decode(errors="replace")
        return Problem(title="Error", status=answer.status, code="unknown", detail=message)


@asynccontextmanager
async def open_session(*, connections: int = 50) -> AsyncIterator[aiohttp.ClientSession]:
    """Connections to other services, kept open between calls."""
    connector = aiohttp.TCPConnector(limit=connections, keepalive_timeout=60)
    options: dict[str, Any] = {
        "auto_decompress": True,
        "trust_env": False,
        "trace_configs": client_trace_configs(),
    }
    async with aiohttp.ClientSession(connector=connector, **options) as session:
        yield session
