"""The common part of providers with an HTTP API: one request per message, and its outcome."""

import re
from abc import abstractmethod
from collections.abc import AsyncIterator, Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from http import HTTPStatus
from typing import Any, ClassVar
from urllib.parse import quote_plus

import aiohttp
import msgspec
from yarl import URL

import tidings
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import BeforeBody, OutboundMessage, ProbeResult, Provider
from tidings.delivery.outcome import Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers.statuses import evidence_of_status, owner_of_status, requested_delay
from tidings.kit.diagnosis.clocks import clock_in
from tidings.kit.ids import now
from tidings.kit.security.outbound import exact_url
from tidings.kit.settings import SettingsError

MAX_DETAIL_CHARS = 500
MAX_REPLY_BYTES = 65_536
MAX_CONNECT_TIMEOUT = 10.0
JSON = {"Content-Type": "application/json", "Accept": "application/json"}

_UNPRINTABLE = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]+")
_SLICE_BYTES = 256 * 1024
"""Larger bodies are streamed. aiohttp and TLS would copy the whole body, also from a `BytesIO`."""
_NO_RESPONSE = (aiohttp.ClientError, TimeoutError, OSError)


@dataclass(frozen=True, slots=True)
class ApiRequest:
    """An HTTP request to a provider. It contains credentials, so it must not be shown."""

    url: URL
    headers: Mapping[str, str]
    body: bytes = b""
    method: str = "POST"
    source: object = None
    """The message from which the request was written, if its response cannot be interpreted without it."""

    def __repr__(self) -> str:
        """Shows only values that are not secret."""
        return f"<{self.method} {self.url.path}>"


@dataclass(frozen=True)
class ApiReply:
    """A response with the start of its body. Header names can have any case."""

    status: int
    headers: Mapping[str, str]
    body: bytes
    source: object = None
    """The `source` of its request."""

    @property
    def text(self) -> str:
        """The response body as text, for error messages."""
        return self.body.decode(errors="replace").strip() or "no further details"

    @property
    def summary(self) -> str:
        """The status and the start of the body, for people."""
        return f"HTTP {self.status} {self.body[:300].decode(errors='replace')}".rstrip()

    @cached_property
    def members(self) -> dict[str, Any]:
        """The body's fields, if it is a JSON object."""
        return self.decoded(dict[str, Any]) or {}

    def field(self, name: str) -> str:
        """A field of the JSON body as text; empty if it is missing."""
        return text_of(self.members, name)

    def objects(self, name: str) -> list[dict[str, Any]]:
        """The objects in a list field of the JSON body; empty if the field is not a list."""
        listed = self.members.get(name)
        return [one for one in listed if isinstance(one, dict)] if isinstance(listed, list) else []

    def decoded[T](self, kind: type[T]) -> T | None:
        """The body as JSON of this kind; None if it has another format."""
        try:
            return msgspec.json.decode(self.body, type=kind)
        except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
            return None


@dataclass(frozen=True, slots=True)
class AcceptedMessage:
    """A provider's acceptance of a message. `ref` is the provider's id for the message.

    `rejected` lists the cc and bcc copies that the provider did not accept with it.
    """

    ref: str | None
    detail: str = ""
    rejected: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RejectedMessage:
    """A provider's rejection of a message, as read from its HTTP response.

    `owner` is the cause, such as the recipient or an outage, and `detail` is the provider's text. `wait` is
    the retry delay in seconds, and overrides the response's headers. Without `evidence`, the HTTP status
    supplies it. The other fields are passed on to `Refused`, which describes them.
    """

    owner: ErrorOwner
    detail: str
    wait: float | None = None
    elsewhere: bool = False
    opted_out: bool = False
    dead: bool = False
    evidence: Evidence | None = None
    accepted_copies: tuple[str, ...] = ()


class HttpProvider[Content, Target](Provider[Content, Target]):
    """A provider with an HTTP API. Subclasses write the request and interpret the response.

    If there is no connection, that is an outage. After the request was sent, a missing response is ambiguous.
    """

    max_reply_bytes: ClassVar[int] = MAX_REPLY_BYTES
    """The rest of a longer response is not read."""

    def __init__(
        self, name: str, session: aiohttp.ClientSession, url: str, seconds: float, *, secrets: Iterable[str]
    ) -> None:
        self.name = name
        self._url = _parse_base_url(name, url)
        self._session = session
        self._set_secrets(*secrets)
        self._probe_detail = "The key is valid"
        self._timeout = aiohttp.ClientTimeout(total=seconds, connect=min(seconds / 2, MAX_CONNECT_TIMEOUT))

    @abstractmethod
    async def _build_request(self, outbound: OutboundMessage[Content, Target]) -> ApiRequest | Refused:
        """The request that sends this message, or the reason why it cannot be written."""

    @abstractmethod
    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundMessage[Content, Target]
    ) -> AcceptedMessage | RejectedMessage | None:
        """Read from a provider's HTTP response whether it accepted or rejected the message.

        Subclasses return None to have the response judged by its HTTP status alone.
        """

    @abstractmethod
    def _ping_request(self) -> ApiRequest:
        """The cheapest request that shows whether the provider responds and accepts our credentials."""

    async def _authorise_request(self, request: ApiRequest) -> ApiRequest | Refused:
        """Add short-lived credentials, such as a token, to the request. `Refused` if there are none."""
        return request

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        return HTTPStatus.OK <= reply.status < HTTPStatus.MULTIPLE_CHOICES

    def _ping_error_owner(self, reply: ApiReply) -> ErrorOwner:
        """Classify the error response to a provider's health check, such as bad credentials or an outage."""
        return owner_of_status(reply.status)

    async def send(
        self, outbound: OutboundMessage[Content, Target], before_body: BeforeBody
    ) -> ProviderResponse:
        written = await self._build_request(outbound)
        request = written if isinstance(written, Refused) else await self._authorise_request(written)
        if isinstance(request, Refused):
            return request
        await before_body()
        return await self._post_message(request, outbound)

    async def ping(self) -> None:
        """Send a small request that needs the credentials.

        Raises:
            ConnectionError: the provider cannot be reached, or rejects our credentials. The message says
                which.
        """
        request = await self._authorise_request(self._ping_request())
        if isinstance(request, Refused):
            raise ConnectionError(request.detail)
        try:
            reply = await self._send_request(request)
        except _NO_RESPONSE as error:
            raise ConnectionError(self._sanitise_text(f"No answer: {_describe_error(error)}")) from error
        if not self._is_ping_successful(reply):
            raise ConnectionError(self._sanitise_text(f"HTTP {reply.status}: {reply.text}"))

    async def probe(self) -> ProbeResult | Refused:
        """Test the credentials with the request of a ping. A failure is returned as `Refused`."""
        request = await self._authorise_request(self._ping_request())
        if isinstance(request, Refused):
            return request
        try:
            reply = await self._send_request(request)
        except _NO_RESPONSE as error:
            return self._build_refusal(ErrorOwner.OUTAGE, _describe_error(error))
        if not self._is_ping_successful(reply):
            return self._build_refusal(self._ping_error_owner(reply), f"HTTP {reply.status}: {reply.text}")
        return ProbeResult(self._probe_detail, clock_in(reply.headers))

    async def _send_request(self, request: ApiRequest) -> ApiReply:
        headers = {"User-Agent": f"tidings/{tidings.__version__}", **request.headers}
        is_streamed = len(request.body) > _SLICE_BYTES
        if is_streamed:
            headers["Content-Length"] = str(len(request.body))
        async with self._session.request(
            request.method,
            request.url,
            data=_slice_body(request.body) if is_streamed else request.body or None,
            headers=headers,
            timeout=self._timeout,
            allow_redirects=False,  # a redirect would send the key to another host
        ) as response:
            body = await _read_body_start(response, self.max_reply_bytes)
            return ApiReply(response.status, response.headers, body, request.source)

    async def _try_request(self, request: ApiRequest) -> ApiReply | Refused:
        """Send a request. A network error is returned as `Refused`: an outage, or an unknown outcome."""
        try:
            return await self._send_request(request)
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
            return self._build_refusal(ErrorOwner.OUTAGE, f"No connection: {_describe_error(error)}")
        except _NO_RESPONSE as error:
            detail = f"The request was sent, but got no response: {_describe_error(error)}"
            return self._build_refusal(ErrorOwner.AMBIGUOUS, detail)

    async def _post_message(
        self, request: ApiRequest, outbound: OutboundMessage[Content, Target]
    ) -> ProviderResponse:
        """Send the request of a claimed message, and interpret the response."""
        reply = await self._try_request(request)
        return reply if isinstance(reply, Refused) else self._to_response(reply, outbound)

    def _to_response(self, reply: ApiReply, outbound: OutboundMessage[Content, Target]) -> ProviderResponse:
        """Convert an HTTP response to `ProviderAccepted` or `Refused`."""
        verdict = self._interpret_reply(reply, outbound)
        if not isinstance(verdict, AcceptedMessage):
            return self._refusal_from_reply(reply, verdict)
        detail = self._sanitise_text(f"HTTP {reply.status} {verdict.detail}".strip())
        ref = self._sanitise_text(verdict.ref) if verdict.ref else None
        return ProviderAccepted(
            provider=self.name, provider_ref=ref, detail=detail, at=now(), rejected=verdict.rejected
        )

    def _refusal_from_reply(self, reply: ApiReply, verdict: RejectedMessage | None) -> Refused:
        """Convert a provider's HTTP error response to a `Refused` result, with secrets removed from its text.

        `verdict` is the subclass's interpretation of the response. Without it, the HTTP status decides the
        cause, such as bad credentials or an outage.
        """
        verdict = verdict or RejectedMessage(owner_of_status(reply.status), reply.text)
        return Refused(
            self.name,
            verdict.owner,
            self._sanitise_text(f"HTTP {reply.status}: {verdict.detail}"),
            retry_after=verdict.wait or requested_delay(reply.headers, verdict.owner),
            dead=verdict.dead,
            evidence=verdict.evidence or evidence_of_status(reply.status, verdict.owner),
            elsewhere=verdict.elsewhere or reply.status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE,
            opted_out=verdict.opted_out,
            accepted_copies=verdict.accepted_copies,
        )

    def _build_refusal(self, owner: ErrorOwner, detail: str) -> Refused:
        return Refused(self.name, owner, self._sanitise_text(detail))

    def _set_secrets(self, *secrets: str) -> None:
        """Set the secrets that are removed from all texts."""
        self._secrets = (*secrets, *map(quote_plus, secrets))  # some are in a URL or a form

    def _sanitise_text(self, text: str) -> str:
        return sanitise_text(text, self._secrets)


def sanitise_text(text: str, secrets: Iterable[str]) -> str:
    """Remove secrets and control characters from a provider's text, and shorten it."""
    for secret in secrets:  # before the text is cut, because half a secret could remain
        text = text.replace(secret, "***")
    return _UNPRINTABLE.sub(" ", text)[:MAX_DETAIL_CHARS]


def text_of(members: Mapping[str, Any], name: str) -> str:
    """Read a field of a JSON object as text; empty if it is missing."""
    return str(members.get(name) or "")


async def _slice_body(body: bytes) -> AsyncIterator[bytes]:
    for start in range(0, len(body), _SLICE_BYTES):
        yield body[start : start + _SLICE_BYTES]


async def _read_body_start(response: aiohttp.ClientResponse, max_bytes: int) -> bytes:
    body = bytearray()
    try:
        while len(body) < max_bytes and not response.content.at_eof():
            body += await response.content.readany()
    except _NO_RESPONSE:
        pass  # The status is enough, even if the rest of the body is missing.
    return bytes(body[:max_bytes])


def _describe_error(error: Exception) -> str:
    """The error without its URL, which may contain credentials and the message."""
    text = error.message if isinstance(error, aiohttp.ClientResponseError) else error
    return f"{type(error).__name__}: {text}"


def _parse_base_url(name: str, url: str) -> URL:
    try:
        base = exact_url(url.rstrip("/"))
    except ValueError as error:
        raise SettingsError(f"The url of the provider `{name}` is malformed: {error}") from error
    if not base.host:
        raise SettingsError(f"The url of the provider `{name}` names no host: {url}")
    return base
