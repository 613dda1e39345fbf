"""Requests to addresses from users: only to the public Internet, and only up to the given size.

The check and the connection use the same IP addresses: names are resolved here, and the connection goes to
the addresses that passed. So it does not help an attacker if a name resolves differently the second time (DNS
rebinding). Redirects are not followed, and proxies and cookies are not used.
"""

import asyncio
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from typing import Final
from urllib.parse import quote

import aiohttp
from aiohttp.abc import AbstractResolver, ResolveResult
from yarl import URL

from tidings.kit.security.public_addresses import is_public
from tidings.kit.telemetry.tracing.calls import client_trace_configs

_CHUNK_BYTES: Final = 64 * 1024
_MAX_URL_CHARS: Final = 8_000
_KEPT_IN_URLS: Final = "".join(map(chr, range(0x21, 0x7F))).translate(dict.fromkeys(b'"<>'))
"""The characters that browsers do not encode in a query (URL Standard, "query percent-encode set")."""

OnSize = Callable[[int, int], Awaitable[None]]
"""Gets the smallest and the largest size that a body can have, before each part of it is kept."""


class ForbiddenAddress(Exception):
    """The URL is forbidden: it has another scheme, or its host is not on the public Internet."""


class TooLarge(Exception):
    """The response has more bytes than allowed. It was not read to its end."""


class Unreachable(Exception):
    """There was no complete response: unknown name, no connection, invalid certificate, or a timeout."""


class NotConnected(Unreachable):
    """No connection was made, so the request was not sent."""


@dataclass(frozen=True, slots=True)
class Fetched:
    """A response with any status, including redirects. The body of an error may be cut off."""

    status: int
    content_type: str
    body: bytes
    headers: Mapping[str, str]


class Outbound:
    """Sends requests to addresses from users. Create one with `open_outbound`."""

    def __init__(self, session: aiohttp.ClientSession, allow: frozenset[str]) -> None:
        self._session = session
        self._allow = allow

    async def request(
        self,
        method: str,
        url: str,
        *,
        limit_bytes: int,
        seconds: float,
        headers: Mapping[str, str] | None = None,
        body: bytes | None = None,
        on_size: OnSize | None = None,
        needs_https: bool = False,
    ) -> Fetched:
        """Send one HTTP request, and read at most `limit_bytes` of the response body (after decompression).

        The request may take `seconds` in total, and connecting half of that. With `needs_https`, only the
        hosts in `allow` can use `http://`.

        `on_size` lets the caller reserve memory: it is awaited before each chunk is kept, with the smallest
        and largest possible size of the body. The timeout is paused meanwhile. If `on_size` is given, only
        the body of a successful response is kept.

        Raises:
            ForbiddenAddress, TooLarge, Unreachable: the message names the host and the reason.
            NotConnected: the same, and nothing was sent.
        """
        parsed = checked_url(url, self._allow)
        where = _host_and_port(parsed)
        if needs_https and parsed.scheme == "http" and where not in self._allow:
            raise ForbiddenAddress(f"{where} is not listed, so it cannot use http://")
        try:
            async with (
                asyncio.timeout(seconds) as timeout,
                self._session.request(
                    method,
                    parsed,
                    data=body,
                    headers={"Accept-Encoding": "identity", **(headers or {})},
                    allow_redirects=False,
                    # Connecting has its own limit, so that the total time can only run out after the request
                    # was sent.
                    timeout=aiohttp.ClientTimeout(total=None, connect=seconds / 2),
                ) as response,
            ):
                untimed = partial(_call_with_timeout_paused, timeout, on_size) if on_size else None
                return await _read_response(response, limit_bytes, where, untimed)
        except aiohttp.ConnectionTimeoutError as error:
            raise NotConnected(f"{where} took no connection within {seconds / 2:g} s") from error
        except TimeoutError as error:
            raise Unreachable(f"{where} did not answer within {seconds:g} s") from error
        except (aiohttp.ClientConnectorError, UnicodeError) as error:
            raise NotConnected(f"{where} cannot be reached: {_describe_failure(error)}") from error
        except (aiohttp.ClientError, OSError) as error:
            raise Unreachable(f"{where} cannot be reached: {_describe_failure(error)}") from error


@asynccontextmanager
async def open_outbound(
    *, allow: frozenset[str] = frozenset(), connections: int = 50, resolver: AbstractResolver | None = None
) -> AsyncIterator[Outbound]:
    """A client with at most `connections` at the same time; 0 means no limit.

    `allow` contains exact `host:port` pairs, as in URLs, that may be called whatever their address: for
    simulators on this machine. `resolver` looks up names; the default is the system's.
    """
    connector = aiohttp.TCPConnector(
        limit=connections,
        # Do not cache names, because a cached address would only be checked once. Connections are kept open,
        # so few names are looked up twice.
        use_dns_cache=False,
        resolver=_CheckedResolver(resolver or aiohttp.ThreadedResolver(), allow),
    )
    async with aiohttp.ClientSession(
        connector=connector,
        timeout=aiohttp.ClientTimeout(total=None),
        cookie_jar=aiohttp.DummyCookieJar(),
        trust_env=False,
        trace_configs=client_trace_configs(),
    ) as session:
        yield Outbound(session, allow)


def checked_url(url: str, allow: frozenset[str] = frozenset()) -> URL:
    """Parse a URL, and reject forbidden schemes and IP addresses. The name of the host is not looked up.

    Raises:
        ForbiddenAddress: not http or https, no host, or an IP address that is not public.
    """
    if len(url) > _MAX_URL_CHARS:
        raise ForbiddenAddress(f"A URL has at most {_MAX_URL_CHARS} characters")
    try:
        parsed = exact_url(url)
        host_and_port = _host_and_port(parsed)
    except ValueError as error:
        raise ForbiddenAddress("The URL is malformed") from error
    if ":" in (parsed.user or ""):  # RFC 7617, section 2
        raise ForbiddenAddress("The user name in a URL cannot contain a colon")
    if parsed.scheme not in {"http", "https"} or not parsed.raw_host:
        raise ForbiddenAddress("Only http:// and https:// URLs with a host can be asked")
    if host_and_port not in allow and _ends_in_number(parsed.raw_host) and not is_public(parsed.raw_host):
        raise ForbiddenAddress(f"{host_and_port} is not a public address")
    return parsed


def exact_url(url: str) -> URL:
    """The URL with its path and query unchanged, except for characters that no URL may contain.

    `URL(url)` would decode and encode them again. The server of a signed URL rejects the result: `%2F` and
    `/` are not the same (RFC 3986, sections 2.2 and 6.2.2).

    Raises:
        ValueError: the URL is malformed.
    """
    parsed = URL(url)
    given = URL(url, encoded=True)
    if not parsed.raw_authority:
        return parsed
    return URL.build(
        scheme=parsed.scheme,
        authority=parsed.raw_authority,
        path=quote(given.raw_path, safe=_KEPT_IN_URLS),
        query_string=quote(given.raw_query_string, safe=_KEPT_IN_URLS),
        encoded=True,
    )


class _CheckedResolver(AbstractResolver):
    """Resolves a host to its public addresses only. A `host:port` in `allow` is not checked."""

    def __init__(self, resolver: AbstractResolver, allow: frozenset[str]) -> None:
        self._resolver = resolver
        self._allow = allow

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_UNSPEC
    ) -> list[ResolveResult]:
        found = await self._resolver.resolve(host, port, family)
        if f"{host}:{port}" in self._allow:
            return found
        public = [result for result in found if is_public(result["host"])]
        if not public:
            raise ForbiddenAddress(f"{host}:{port} is not a public address")
        return public

    async def close(self) -> None:
        await self._resolver.close()


async def _call_with_timeout_paused(
    deadline: asyncio.Timeout, on_size: OnSize, smallest: int, largest: int
) -> None:
    now = asyncio.get_running_loop().time
    remaining = (deadline.when() or 0) - now()
    deadline.reschedule(None)
    await on_size(smallest, largest)
    deadline.reschedule(now() + remaining)


async def _read_response(
    response: aiohttp.ClientResponse, limit_bytes: int, where: str, on_size: OnSize | None
) -> Fetched:
    failed = response.status >= HTTPStatus.MULTIPLE_CHOICES
    too_large = TooLarge(f"{where} answered with more than {limit_bytes} bytes")
    if not failed and response.content_length is not None and response.content_length > limit_bytes:
        raise too_large
    declared = None if "Content-Encoding" in response.headers else response.content_length
    body = bytearray()
    async for chunk in response.content.iter_chunked(_CHUNK_BYTES):
        if on_size is not None:
            if failed:
                break
            await on_size(declared or len(body) + len(chunk), declared or limit_bytes)
        body += chunk
        if len(body) > limit_bytes:
            if not failed:
                raise too_large
            del body[limit_bytes:]
            break
    return Fetched(response.status, response.content_type, bytes(body), response.headers)


def _ends_in_number(host: str) -> bool:
    """Whether the host must be an IP address (URL Standard, "ends in a number"). No name has this form."""
    last = host.rstrip(".").rpartition(".")[2].lower()
    return ":" in host or last.isdigit() or last.startswith("0x")


def _host_and_port(url: URL) -> str:
    host = f"[{url.raw_host}]" if url.raw_host and ":" in url.raw_host else url.raw_host
    return f"{host}:{url.port}"


def _describe_failure(error: Exception) -> str:
    """The kind of failure. The operating system's own message could reveal the addresses behind a name."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return "its certificate is not valid"
    if isinstance(error, aiohttp.ClientConnectorDNSError | UnicodeError):
        return "its name is not known"
    if isinstance(error, aiohttp.ClientConnectorError | ConnectionError):
        return "no connection could be made"
    return f"the answer broke off or is not HTTP ({type(error).__name__})"
