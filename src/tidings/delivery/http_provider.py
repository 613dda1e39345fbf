"""The common part of providers with an HTTP API: one request per message, and its outcome."""

import re
from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from io import BytesIO
from math import isfinite
from time import monotonic
from typing import Any, ClassVar, Generic
from urllib.parse import quote_plus

import aiohttp
import msgspec
from yarl import URL

import tidings
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import BeforeBody, Content, OutboundMessage, Proven, Target
from tidings.delivery.outcome import Answer, ProviderAccepted, Refused
from tidings.kit.diagnosis.clocks import clock_in
from tidings.kit.ids import now
from tidings.kit.outbound import exact_url
from tidings.kit.settings import SettingsError

MAX_WORDS = 500
MAX_ANSWER_BYTES = 65_536
MAX_CONNECT_TIMEOUT = 10.0
JSON = {"Content-Type": "application/json", "Accept": "application/json"}
QUOTA_SECONDS = 900.0
"""The pause after a daily quota is used up. The quota is renewed gradually, or at an unknown time."""
REJECTED_LOGIN_SECONDS = 60.0
"""After rejected credentials, pings do not use them again for this time: many servers lock an account after a
few failed logins, and APIs limit requests."""

_MAX_WAIT_SECONDS = 24 * 3600.0
_WAITS = {
    ErrorOwner.THROTTLE: ("Retry-After", "X-RateLimit-Reset", "RateLimit-Reset"),
    # Each response contains the headers of rate limits, so they only mean a delay after a throttle.
    ErrorOwner.OUTAGE: ("Retry-After",),
}
"""The headers that ask for a delay, by the owner of the error. Only an operator can correct credentials."""
_FIRST_UNIX_TIME = 1e9
_FIRST_UNIX_MILLISECONDS = 1e12

_CLOUDFLARE_TIMEOUT = 524
"""https://developers.cloudflare.com/support/troubleshooting/http-status-codes/cloudflare-5xx-errors/error-524/"""
_BY_STATUS: Mapping[int, ErrorOwner] = {
    # The address would reject every request with this key, so the set-up is wrong.
    HTTPStatus.UNAUTHORIZED: ErrorOwner.CREDENTIAL,
    HTTPStatus.PAYMENT_REQUIRED: ErrorOwner.CREDENTIAL,
    HTTPStatus.FORBIDDEN: ErrorOwner.CREDENTIAL,
    HTTPStatus.NOT_FOUND: ErrorOwner.CREDENTIAL,
    HTTPStatus.METHOD_NOT_ALLOWED: ErrorOwner.CREDENTIAL,
    HTTPStatus.PROXY_AUTHENTICATION_REQUIRED: ErrorOwner.CREDENTIAL,
    HTTPStatus.GONE: ErrorOwner.CREDENTIAL,
    HTTPStatus.REQUEST_TIMEOUT: ErrorOwner.OUTAGE,
    HTTPStatus.TOO_EARLY: ErrorOwner.OUTAGE,
    HTTPStatus.TOO_MANY_REQUESTS: ErrorOwner.THROTTLE,
    # A gateway forwarded the request and got no response. The server behind it may have accepted the message.
    HTTPStatus.GATEWAY_TIMEOUT: ErrorOwner.AMBIGUOUS,
    _CLOUDFLARE_TIMEOUT: ErrorOwner.AMBIGUOUS,
}

_UNPRINTABLE = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]+")
_NO_ANSWER = (aiohttp.ClientError, TimeoutError, OSError)


@dataclass(frozen=True, slots=True)
class ApiRequest:
    """One request with its credentials, so it must not be shown."""

    url: URL
    headers: Mapping[str, str]
    body: bytes = b""
    method: str = "POST"

    def __repr__(self) -> str:
        """Shows only values that are not secret."""
        return f"<{self.method} {self.url.path}>"


@dataclass(frozen=True, slots=True)
class ApiReply:
    """A response with at most `MAX_ANSWER_BYTES` of its body."""

    status: int
    headers: Mapping[str, str]
    body: bytes


@dataclass(frozen=True, slots=True)
class AcceptedMessage:
    """The provider accepted the message, and identifies it as `ref`."""

    ref: str | None
    words: str = ""


@dataclass(frozen=True, slots=True)
class RejectedMessage:
    """The provider rejected the message: the owner of the error, and the provider's text.

    `wait` is in seconds, and replaces the delay in the response's headers. `sender`: the provider rejects the
    sender's address or domain, and would accept messages from another one. `elsewhere` and `opted_out` have
    the same meaning as in `Refused`.
    """

    owner: ErrorOwner
    words: str
    wait: float | None = None
    sender: bool = False
    elsewhere: bool = False
    opted_out: bool = False


class HttpProvider(ABC, Generic[Content, Target]):
    """A provider with an HTTP API. Subclasses write the request and interpret the response.

    If there is no connection, that is an outage. After the request was sent, a missing response is ambiguous.
    """

    idempotent: ClassVar[bool] = False

    def __init__(
        self, name: str, session: aiohttp.ClientSession, *, url: str, seconds: float, secrets: tuple[str, ...]
    ) -> None:
        self.name = name
        self._url = _base_url(name, url)
        self._session = session
        self._hide(*secrets)
        self._rejection = ""
        self._rejected_until = 0.0
        self._timeout = aiohttp.ClientTimeout(total=seconds, connect=min(seconds / 2, MAX_CONNECT_TIMEOUT))

    @abstractmethod
    async def _written(self, outbound: OutboundMessage[Content, Target]) -> ApiRequest | Refused:
        """The request that sends this message, or the reason why it cannot be written."""

    @abstractmethod
    def _judge(
        self, reply: ApiReply, outbound: OutboundMessage[Content, Target]
    ) -> AcceptedMessage | RejectedMessage | None:
        """The meaning of the response. None means that its status decides."""

    @abstractmethod
    def _ping(self) -> ApiRequest:
        """The cheapest request that shows whether the provider responds and accepts our credentials."""

    async def _authorised(self, request: ApiRequest) -> ApiRequest | Refused:
        """The request with credentials that change over time, or the reason why there are none."""
        return request

    def _known_by_ping(self, reply: ApiReply) -> bool:
        return HTTPStatus.OK <= reply.status < HTTPStatus.MULTIPLE_CHOICES

    def _owner_by_ping(self, reply: ApiReply) -> ErrorOwner:
        """The owner of the error if the response to a ping shows no valid credentials."""
        return owner_of_status(reply.status)

    async def send(self, outbound: OutboundMessage[Content, Target], before_body: BeforeBody) -> Answer:
        written = await self._written(outbound)
        request = written if isinstance(written, Refused) else await self._authorised(written)
        if isinstance(request, Refused):
            return request
        await before_body()
        try:
            reply = await self._ask(request)
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
            return self._refused(ErrorOwner.OUTAGE, f"No connection: {_words_of(error)}")
        except _NO_ANSWER as error:
            message = f"The request was sent, but got no response: {_words_of(error)}"
            return self._refused(ErrorOwner.AMBIGUOUS, message)
        return self._answer(reply, self._judge(reply, outbound))

    async def ping(self) -> None:
        """Send a small request that needs the credentials. After a rejection, wait a minute before the next.

        Raises:
            ConnectionError: the provider cannot be reached, or rejects our credentials. The message says
                which.
        """
        if monotonic() < self._rejected_until:
            raise ConnectionError(self._rejection)
        request = await self._authorised(self._ping())
        if isinstance(request, Refused):
            raise ConnectionError(request.detail)
        try:
            reply = await self._ask(request)
        except _NO_ANSWER as error:
            raise ConnectionError(self._clean(f"No answer: {_words_of(error)}")) from error
        if not self._known_by_ping(reply):
            words = self._clean(f"HTTP {reply.status}: {_text(reply.body)}")
            if self._owner_by_ping(reply) is ErrorOwner.CREDENTIAL:
                self._rejection, self._rejected_until = words, monotonic() + REJECTED_LOGIN_SECONDS
            raise ConnectionError(words)

    async def prove(self) -> Proven | Refused:
        """Send the same request. If it fails, return the owner of the error."""
        request = await self._authorised(self._ping())
        if isinstance(request, Refused):
            return request
        try:
            reply = await self._ask(request)
        except _NO_ANSWER as error:
            return self._refused(ErrorOwner.OUTAGE, _words_of(error))
        if not self._known_by_ping(reply):
            return self._refused(self._owner_by_ping(reply), f"HTTP {reply.status}: {_text(reply.body)}")
        return Proven("The key is valid", clock_in(reply.headers))

    async def close(self) -> None:
        """Do nothing by default: the session belongs to the service."""

    async def _ask(self, request: ApiRequest) -> ApiReply:
        headers = {"User-Agent": f"tidings/{tidings.__version__}", **request.headers}
        async with self._session.request(
            request.method,
            request.url,
            data=BytesIO(request.body) if request.body else None,  # aiohttp warns about large bytes objects
            headers=headers,
            timeout=self._timeout,
            allow_redirects=False,  # a redirect would send the key to another host
        ) as response:
            return ApiReply(response.status, response.headers, await _start_of_body(response))

    def _answer(self, reply: ApiReply, verdict: AcceptedMessage | RejectedMessage | None) -> Answer:
        if isinstance(verdict, AcceptedMessage):
            message = self._clean(f"HTTP {reply.status} {verdict.words}".strip())
            ref = self._clean(verdict.ref) if verdict.ref else None
            return ProviderAccepted(provider=self.name, provider_ref=ref, detail=message, at=now())
        if verdict is None:
            verdict = RejectedMessage(owner_of_status(reply.status), _text(reply.body))
        wait = verdict.wait or wait_of(reply.headers, verdict.owner, now())
        refused = self._refused(verdict.owner, f"HTTP {reply.status}: {verdict.words}", wait=wait)
        too_large = reply.status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE
        return replace(
            refused,
            sender_only=verdict.sender,
            elsewhere=verdict.elsewhere or too_large,
            opted_out=verdict.opted_out,
        )

    def _refused(self, owner: ErrorOwner, message: str, *, wait: float | None = None) -> Refused:
        return Refused(self.name, owner, self._clean(message), retry_after=wait)

    def _hide(self, *secrets: str) -> None:
        """Set the secrets that are removed from all texts."""
        self._secrets = (*secrets, *map(quote_plus, secrets))  # some are in a URL or a form

    def _clean(self, message: str) -> str:
        for secret in self._secrets:  # before the text is cut, because half a secret could remain
            message = message.replace(secret, "***")
        return _UNPRINTABLE.sub(" ", message)[:MAX_WORDS]


def in_json(body: bytes) -> dict[str, Any]:
    """The fields of a JSON object; empty for any other response."""
    try:
        decoded = msgspec.json.decode(body)
    except (msgspec.DecodeError, RecursionError):
        return {}
    return decoded if isinstance(decoded, dict) else {}


def text_of(members: Mapping[str, Any], name: str) -> str:
    """A field that should contain text, as text."""
    return str(members.get(name) or "")


def owner_of_status(status: int) -> ErrorOwner:
    """The owner of an error, by its status (RFC 9110, section 15).

    A success that cannot be read is ambiguous. Redirects are never followed.
    """
    if status in _BY_STATUS:
        return _BY_STATUS[status]
    if status < HTTPStatus.MULTIPLE_CHOICES:
        return ErrorOwner.AMBIGUOUS
    if status < HTTPStatus.BAD_REQUEST:
        return ErrorOwner.CREDENTIAL
    return ErrorOwner.CONTENT if status < HTTPStatus.INTERNAL_SERVER_ERROR else ErrorOwner.OUTAGE


def wait_of(headers: Mapping[str, str], owner: ErrorOwner, at: datetime) -> float | None:
    """The delay in seconds that an error asks for, at most a day; None if it asks for none.

    `Retry-After` is defined in RFC 9110, section 10.2.3, and `RateLimit-Reset`, which Resend sends, in
    draft-ietf-httpapi-ratelimit-headers. SendGrid's `X-RateLimit-Reset` is a Unix time.
    """
    for name in _WAITS.get(owner, ()):
        seconds = _seconds(headers.get(name, ""), at)
        if seconds is not None and seconds > 0:
            return min(seconds, _MAX_WAIT_SECONDS)
    return None


async def _start_of_body(response: aiohttp.ClientResponse) -> bytes:
    body = bytearray()
    try:
        async for chunk in response.content.iter_any():
            body += chunk
            if len(body) >= MAX_ANSWER_BYTES:
                break
    except _NO_ANSWER:
        pass  # The status is enough, even if the rest of the body is missing.
    return bytes(body[:MAX_ANSWER_BYTES])


def _words_of(error: Exception) -> str:
    """The error without its URL, which may contain credentials and the message."""
    text = error.message if isinstance(error, aiohttp.ClientResponseError) else error
    return f"{type(error).__name__}: {text}"


def _text(body: bytes) -> str:
    return body.decode(errors="replace").strip() or "no further details"


def _base_url(name: str, url: str) -> URL:
    try:
        base = exact_url(url.rstrip("/"))
    except ValueError as error:
        raise SettingsError(f"The url of the provider `{name}` is malformed: {error}") from error
    if not base.host:
        raise SettingsError(f"The url of the provider `{name}` names no host: {url}")
    return base


def _seconds(given: str, at: datetime) -> float | None:
    try:
        number = float(given)
    except ValueError:
        return _until(given, at)
    if not isfinite(number):
        return None
    if number >= _FIRST_UNIX_MILLISECONDS:
        return number / 1000 - at.timestamp()
    return number - at.timestamp() if number >= _FIRST_UNIX_TIME else number


def _until(given: str, at: datetime) -> float | None:
    try:
        then = parsedate_to_datetime(given)
    except (ValueError, OverflowError):
        return None
    # A date without a time zone is not a valid HTTP date (RFC 9110, section 5.6.7).
    return (then - at).total_seconds() if then.tzinfo else None
