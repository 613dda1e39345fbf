"""The common part of the HTTP APIs: faults, the inbox, and the announcement of accepted emails."""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any

import msgspec
from litestar import Request, Response, Router
from litestar.exceptions import HTTPException
from litestar.handlers import HTTPRouteHandler
from litestar.types import Empty, EmptyType

from tidings.kit.http.connection import BoundedConnection
from tidings.kit.ids import now
from tidings.lab.simulator.emails import ArrivedEmail
from tidings.lab.simulator.faults import ApiFault, Faults
from tidings.lab.simulator.journal import Journal

API_KEY = "simulator-key"
"""The only valid key (or server token), for all providers except SES."""


@dataclass(frozen=True, slots=True)
class Reply:
    """A response in its final form."""

    status: int
    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)
    media_type: str = "application/json"

    def response(self) -> Response[bytes]:
        return Response(
            self.body, status_code=self.status, headers=dict(self.headers), media_type=self.media_type
        )

    def broken(self) -> Reply:
        """The same status with JSON that is cut off, and without the headers that identify the email."""
        return Reply(self.status, b'{"', {}, self.media_type)

    def raw(self) -> bytes:
        """The response as HTTP/1.1."""
        headers = {
            "content-type": self.media_type,
            "content-length": str(len(self.body)),
            "connection": "close",
            **self.headers,
        }
        lines = [f"HTTP/1.1 {self.status} {HTTPStatus(self.status).phrase}"]
        lines += [f"{name}: {value}" for name, value in headers.items()]
        return "\r\n".join([*lines, "", ""]).encode("latin-1") + self.body


class ApiError(Exception):
    """A rejection, with the provider's body."""

    def __init__(self, reply: Reply) -> None:
        super().__init__(f"{reply.status} {reply.body!r}")
        self.reply = reply

    @property
    def fields(self) -> dict[str, Any]:
        """The body, if it is a JSON object."""
        return msgspec.json.decode(self.reply.body, type=dict)


Refusal = Callable[[int, str], ApiError]
"""Creates a provider's error from the status and the text of an error of the web framework."""


def json_reply(status: int, body: object, headers: Mapping[str, str] | None = None) -> Reply:
    return Reply(status, msgspec.json.encode(body), headers or {})


def render_api_error(_request: Request[Any, Any, Any], error: ApiError) -> Response[bytes]:
    """Render the rejection in the provider's format."""
    return error.reply.response()


def provider_api(
    path: str,
    handlers: Sequence[HTTPRouteHandler],
    refusal: Refusal,
    *,
    max_body_bytes: int | EmptyType = Empty,
    bearer: bool = False,
) -> Router:
    """An API below `/<provider>`."""

    def render_refusal(_request: Request[Any, Any, Any], error: HTTPException) -> Response[bytes]:
        return refusal(error.status_code, error.detail).reply.response()

    return Router(
        path=path,
        route_handlers=handlers,
        exception_handlers={ApiError: render_api_error, HTTPException: render_refusal},
        request_max_body_size=max_body_bytes,
        tags=[path.split("/")[1]],
        security=[{"bearer": []} if bearer else {}],
    )


def phrase(status: int) -> str:
    """The standard text for a status, even for those without one."""
    try:
        return HTTPStatus(status).phrase
    except ValueError:
        return "Error"


def wait_header(retry_after: int | None) -> dict[str, str]:
    """Retry-After, if the caller should wait."""
    return {} if retry_after is None else {"Retry-After": str(retry_after)}


def rate_headers(retry_after: int | None, *, prefix: str) -> dict[str, str]:
    """Retry-After, and three headers with the provider's prefix. The reset is a Unix time."""
    if retry_after is None:
        return {}
    reset = int(now().timestamp()) + retry_after
    return {
        "Retry-After": str(retry_after),
        f"{prefix}Limit": "600",
        f"{prefix}Remaining": "0",
        f"{prefix}Reset": str(reset),
    }


async def respond[F: ApiFault](
    request: Request[Any, Any, Any],
    fault: F | None,
    *,
    refuse: Callable[[F, int], Exception],
    take: Callable[[], Reply],
) -> Response[bytes]:
    """Respond to a valid request, with a fault, if there is one.

    `refuse` creates the provider's error for a fault and its status. `take` stores the message.

    Raises:
        Exception: the error of the fault or of `take`.
    """
    if fault is None:
        return take().response()
    await asyncio.sleep(fault.latency_s)
    if fault.drop_connection:
        await hang_up(request)
        return Response(b"")
    if fault.refusal is not None:
        raise refuse(fault, fault.refusal)
    reply = take()
    if fault.drop_response:
        await hang_up(request)
    if fault.bad_gateway:
        return Response(b"<h1>502 Bad Gateway</h1>", status_code=502, media_type="text/html")
    reply = reply.broken() if fault.malformed_answer else reply
    if fault.slow_answer_s:
        await respond_slowly(request, reply.raw(), fault.slow_answer_s)
    return reply.response()


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class ApiResponder:
    """Accepts emails for every API. `announce` is called with each accepted email and its id."""

    emails: Journal[ArrivedEmail]
    faults: Faults
    announce: Callable[[ArrivedEmail], None]

    async def serve[F: ApiFault](
        self,
        request: Request[Any, Any, Any],
        kind: type[F],
        recipients: Sequence[str],
        *,
        refuse: Callable[[F, int], Exception],
        take: Callable[[], Reply],
        email: bytes = b"",
    ) -> Response[bytes]:
        """Respond to a valid request with `respond`. `email` is needed for faults of one sender.

        Raises:
            Exception: the error of the fault or of `take`.
        """
        fault = self.faults.strike(kind, recipients, emails=[email])
        return await respond(request, fault, refuse=refuse, take=take)

    async def serve_emails[F: ApiFault](
        self,
        request: Request[Any, Any, Any],
        kind: type[F],
        emails: Sequence[ArrivedEmail],
        reply: Reply,
        *,
        refuse: Callable[[F, int], Exception],
        is_test: bool = False,
    ) -> Response[bytes]:
        """Do the same for emails that get this `reply`. In a provider's test mode, they are not kept."""

        def take() -> Reply:
            for email in () if is_test else emails:
                self.keep(email)
            return reply

        recipients = [address for email in emails for address in email.recipients]
        return await self.serve(request, kind, recipients, refuse=refuse, take=take, email=emails[0].raw)

    async def serve_batch[F: ApiFault](
        self,
        request: Request[Any, Any, Any],
        kind: type[F],
        emails: Sequence[ArrivedEmail | ApiError],
        *,
        refuse: Callable[[F, int], ApiError],
        take: Callable[[Iterator[ArrivedEmail | ApiError]], Reply],
    ) -> Response[bytes]:
        """Respond to a batch. `take` gets each email, or the reason why it is rejected.

        A fault with the status 422 rejects the emails that it matches. Other faults affect the whole request.

        Raises:
            Exception: the error of the fault or of `take`.
        """

        def strike(among: Sequence[ArrivedEmail | ApiError], *, singly: bool) -> F | None:
            valid = [email for email in among if isinstance(email, ArrivedEmail)]
            return self.faults.strike(
                kind,
                [address for email in valid for address in email.recipients],
                lambda fault: (fault.status == HTTPStatus.UNPROCESSABLE_ENTITY) == singly,
                emails=[email.raw for email in valid],
            )

        def checked(email: ArrivedEmail | ApiError) -> ArrivedEmail | ApiError:
            fault = strike([email], singly=True)
            return email if fault is None else refuse(fault, HTTPStatus.UNPROCESSABLE_ENTITY)

        fault = strike(emails, singly=False)
        return await respond(request, fault, refuse=refuse, take=lambda: take(map(checked, emails)))

    def keep(self, email: ArrivedEmail) -> None:
        stored = msgspec.structs.replace(email, received_at=now())  # a fault may have delayed it
        self.emails.add(stored)
        self.announce(stored)


class HttpConnection(BoundedConnection):
    """A connection that requests can access as `request.state.transport`.

    It adds two features that ASGI lacks: disconnecting without a response, and slow responses.
    """

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override] # as uvicorn's own
        """Store the transport where requests can find it."""
        super().connection_made(transport)
        self.app_state = {**self.app_state, "transport": transport}


async def hang_up(request: Request[Any, Any, Any]) -> None:
    """Close the connection of a request. Its handler's response is discarded."""
    transport: asyncio.WriteTransport = request.state.transport
    transport.abort()
    # The server only notices this in the next turn of the event loop.
    await asyncio.sleep(0)


async def respond_slowly(request: Request[Any, Any, Any], answer: bytes, seconds: float) -> None:
    """Write a complete HTTP response byte by byte over so many seconds, then close the connection."""
    transport: asyncio.WriteTransport = request.state.transport
    for byte in answer:
        if transport.is_closing():
            break
        transport.write(bytes([byte]))
        await asyncio.sleep(seconds / len(answer))
    transport.close()
    await asyncio.sleep(0)
