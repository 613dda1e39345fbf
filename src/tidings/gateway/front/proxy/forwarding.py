"""Forwards a request to another service. Both bodies are streamed."""

from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

import aiohttp
import msgspec
from litestar import Request
from litestar.exceptions import ClientException
from litestar.response.base import ASGIResponse
from multidict import CIMultiDict
from yarl import URL

from tidings.contracts.channels import OPTIONAL_SERVICES
from tidings.kit.errors import Problem, ProblemError, TooSlow, Unavailable
from tidings.kit.http.callers import until_caller_leaves
from tidings.kit.http.duplex import DuplexResponse
from tidings.kit.http.problems import PROBLEM_JSON
from tidings.kit.telemetry.logs import trace_headers

WITH_BODY = frozenset({"POST", "PUT", "PATCH"})
BODY_HEADERS = ("content-type", "content-length")
"""Only sent with a body. If a service expects a body that never comes, it reads it from the next request."""
AUTOMATIC_HEADERS = ("Accept", "Accept-Encoding", "Content-Type", "User-Agent")
"""Headers that aiohttp would add."""
WITHOUT_BODY = frozenset({HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED})


@dataclass(frozen=True, slots=True, kw_only=True)
class ForwardingPolicy:
    """The parts of a request that go to a service, and the response headers that come back.

    `path` may contain a query. It is percent-encoded and must not be changed: a client that resolves dot
    segments would leave the service's public paths.
    """

    service: str
    path: str
    headers: Mapping[str, str]
    response_headers: Collection[str]
    timeout: aiohttp.ClientTimeout
    body: bytes | None = None
    """The body, if the gateway has already taken it from the request's stream."""


@dataclass(frozen=True, slots=True)
class Forwarder:
    """Forwards requests to services. `urls` maps their names to their addresses."""

    session: aiohttp.ClientSession
    urls: Mapping[str, str]

    async def forward(self, request: Request[Any, Any, Any], policy: ForwardingPolicy) -> ASGIResponse:
        """Forward a request, and return the service's own response, even if it is an error.

        Raises:
            Unavailable: the service does not respond, or has no address.
            TooSlow, HTTPException: the caller's body does not arrive, or is too large.
        """
        if policy.service not in self.urls:
            raise missing_service_error(policy.service)
        has_body = request.method in WITH_BODY
        headers = CIMultiDict(policy.headers)
        headers.update(trace_headers())
        for name in BODY_HEADERS if has_body else ():
            if name in request.headers:
                headers.setdefault(name, request.headers[name])
        upload = _Upload(request)
        try:
            response = await self.session.request(
                request.method,
                URL(self.urls[policy.service].rstrip("/") + policy.path, encoded=True),
                data=upload.parts() if has_body and policy.body is None else policy.body,
                headers=headers,
                skip_auto_headers=AUTOMATIC_HEADERS,
                timeout=policy.timeout,
                allow_redirects=False,
                auto_decompress="content-encoding" not in policy.response_headers,
            )
            return await _relay_response(response, request.scope["path"], policy.response_headers)
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            if upload.fault is not None:
                raise upload.fault from None
            message = f"The {policy.service} service is not responding"
            raise Unavailable(message, code=f"{policy.service}_unavailable") from error


def missing_service_error(name: str) -> Unavailable:
    """The error for a request that needs a service that this installation does not run."""
    variable = f"TIDINGS_GATEWAY_{name.upper()}_URL"
    message = f"The gateway does not know the address of the {name} service. Set {variable}"
    if name in OPTIONAL_SERVICES:
        message = (
            f"This installation has no {name} service. Add {name} to TIDINGS_OPTIONAL_SERVICES. "
            f"If the service runs separately, set {variable}"
        )
    return Unavailable(message, code="channel_unavailable", retry_after=60)


def query_of(request: Request[Any, Any, Any]) -> str:
    """The query as it was sent, with its question mark."""
    query = request.scope["query_string"].decode("ascii")
    return f"?{query}" if query else ""


class _Upload:
    """A caller's body on its way to a service."""

    def __init__(self, request: Request[Any, Any, Any]) -> None:
        self._request = request
        self.fault: Exception | None = None
        """The caller's mistake that ended the upload. The service is not to blame then."""

    async def parts(self) -> AsyncIterator[bytes]:
        """Yield the chunks of the request body, and record if the caller's mistake ends the upload."""
        try:
            async for part in self._request.stream():
                yield part
        except (ProblemError, ClientException) as error:  # too slow, or too large
            self.fault = error
            raise


async def _relay_response(
    response: aiohttp.ClientResponse, path: str, response_headers: Collection[str]
) -> ASGIResponse:
    headers = {name: response.headers[name] for name in response_headers if name in response.headers}
    # The response to an import has no length.
    if response.content_length is None and response.status not in WITHOUT_BODY:
        return DuplexResponse(
            iterator=_stream_response_body(response), status_code=response.status, headers=headers
        )
    body = await response.read()
    if headers.get("content-type") == PROBLEM_JSON:
        body = _rewrite_problem_path(path, body)
    return ASGIResponse(body=body, status_code=response.status, headers=headers)


def _rewrite_problem_path(path: str, body: bytes) -> bytes:
    """A problem document with the path that the caller requested instead of the service's own."""
    try:
        problem = msgspec.json.decode(body, type=Problem)
    except msgspec.DecodeError, UnicodeDecodeError:
        return body
    return msgspec.json.encode(msgspec.structs.replace(problem, instance=path))


async def _stream_response_body(response: aiohttp.ClientResponse) -> AsyncIterator[bytes]:
    async with response:
        with suppress(TooSlow):  # leaving closes our connection, so the service stops too
            while chunk := await until_caller_leaves(response.content.readany()):
                yield chunk
