"""Requests to URLs from users. A server on this machine must not be reachable."""

import asyncio
import gzip
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

import pytest
from aiohttp import web
from aiohttp.abc import AbstractResolver, ResolveResult

from support.ports import free_port
from support.timeouts import TIMEOUT
from tidings.kit.security.outbound import ForbiddenAddress, Outbound, TooLarge, Unreachable, open_outbound

LIMIT = 1_000


@dataclass
class Inside:
    """A server that only this machine should reach, and the requested paths."""

    port: int
    asked: list[str] = field(default_factory=list)

    @property
    def place(self) -> str:
        return f"127.0.0.1:{self.port}"

    def url(self, path: str, host: str = "127.0.0.1") -> str:
        return f"http://{host}:{self.port}{path}"

    async def answer(self, request: web.Request) -> web.StreamResponse:
        self.asked.append(request.raw_path)
        kind = request.match_info["kind"]
        if kind.isdigit():
            return web.Response(body=b"x" * int(kind), content_type="application/pdf")
        return await ANSWERS[kind](request)


async def _plain(_request: web.Request) -> web.Response:
    return web.Response(text="plain")


async def _echo(request: web.Request) -> web.Response:
    message = f"{request.method} {request.headers['X-Mark']} {await request.text()}"
    return web.Response(text=message, headers={"Retry-After": "7"})


async def _redirect(_request: web.Request) -> web.Response:
    return web.Response(status=302, headers={"Location": "/plain"})


async def _failing(_request: web.Request) -> web.Response:
    return web.Response(status=500, body=b"x" * LIMIT * 2)


async def _bomb(_request: web.Request) -> web.Response:
    return web.Response(body=gzip.compress(b"\0" * 5_000_000), headers={"Content-Encoding": "gzip"})


async def _hanging(_request: web.Request) -> web.Response:
    await asyncio.Event().wait()
    return web.Response()


async def _breaking(request: web.Request) -> web.Response:
    if request.transport:
        request.transport.abort()
    return web.Response()


async def _chunked(request: web.Request) -> web.StreamResponse:
    answer = web.StreamResponse()
    answer.enable_chunked_encoding()
    await answer.prepare(request)
    for _ in range(3):
        await answer.write(b"x" * (LIMIT // 2))
    return answer


ANSWERS: dict[str, Callable[[web.Request], Awaitable[web.StreamResponse]]] = {
    "plain": _plain,
    "echo": _echo,
    "redirect": _redirect,
    "failing": _failing,
    "bomb": _bomb,
    "hanging": _hanging,
    "breaking": _breaking,
    "chunked": _chunked,
}


class Names(AbstractResolver):
    """A DNS resolver with one name for the given addresses."""

    def __init__(self, *addresses: str) -> None:
        self._addresses = addresses
        self.lookups = 0

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
    ) -> list[ResolveResult]:
        self.lookups += 1
        if not self._addresses:
            raise OSError(None, "Name or service not known at 10.0.0.53")
        return [
            ResolveResult(hostname=host, host=address, port=port, family=family, proto=0, flags=0)
            for address in self._addresses
        ]

    async def close(self) -> None:
        pass


@pytest.fixture(scope="module")
async def shared_inside() -> AsyncIterator[Inside]:
    """The server, shared by the module."""
    inside = Inside(free_port())
    app = web.Application()
    app.router.add_route("*", "/{kind:[^/]+}{rest:.*}", inside.answer)
    runner = web.AppRunner(app, handler_cancellation=True)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", inside.port).start()
    yield inside
    await runner.cleanup()


@pytest.fixture
def inside(shared_inside: Inside) -> Inside:
    """The server, without any requests so far."""
    shared_inside.asked.clear()
    return shared_inside


@pytest.fixture
async def allowed(inside: Inside) -> AsyncIterator[Outbound]:
    """A client that may call the server by its address."""
    async with open_outbound(allow=frozenset({inside.place})) as outbound:
        yield outbound


@asynccontextmanager
async def named(
    inside: Inside, *addresses: str, allow: bool = False
) -> AsyncIterator[tuple[Outbound, Names]]:
    names = Names(*addresses)
    permitted = frozenset({f"files.example.com:{inside.port}"} if allow else ())
    async with open_outbound(allow=permitted, resolver=names) as outbound:
        yield outbound, names


async def fetch(outbound: Outbound, url: str, seconds: float = TIMEOUT) -> bytes:
    return (await outbound.request("GET", url, limit_bytes=LIMIT, seconds=seconds)).body


@pytest.mark.parametrize(
    "host",
    [
        "127.0.0.1",
        "127.0.0.1.",
        "127.1",
        "127.255.255.254",
        "2130706433",
        "0x7f000001",
        "0x7f.1",
        "0177.0.0.1",
        "017700000001",
        "0",
        "0.0.0.0",
        "127。0。0。1",
        "localhost",
        "LOCALHOST",
        "[::1]",
        "[::]",
        "[0:0:0:0:0:0:0:1]",
        "[::127.0.0.1]",
        "[::ffff:127.0.0.1]",
        "[::ffff:7f00:1]",
        "[64:ff9b::7f00:1]",
        "[64:ff9b:1::7f00:1]",
        "[2002:7f00:1::]",
        "[fe80::1]",
        "10.0.0.1",
        "user:secret@127.0.0.1",
    ],
)
async def test_private_addresses_are_unreachable(inside: Inside, host: str) -> None:
    """However a private address is written, it is not called, and the error reveals nothing else."""
    async with open_outbound() as outbound:
        with pytest.raises(ForbiddenAddress, match=rf":{inside.port} is not a public address$") as raised:
            await fetch(outbound, inside.url("/plain", host))
    assert "secret" not in str(raised.value)
    assert inside.asked == []


@pytest.mark.parametrize("addresses", [["127.0.0.1"], ["192.168.0.1", "::1"], ["fe80::1%1"], ["224.0.0.1"]])
async def test_public_name_with_private_address(inside: Inside, addresses: list[str]) -> None:
    """A public name for a private address is never called, however often it is tried."""
    async with named(inside, *addresses) as (outbound, names):
        for _ in range(2):
            with pytest.raises(ForbiddenAddress, match=r"files\.example\.com:\d+ is not a public address"):
                await fetch(outbound, inside.url("/plain", "files.example.com"))
        assert names.lookups == 2
    assert inside.asked == []


async def test_checked_address_is_used_for_connection(inside: Inside) -> None:
    """A name is looked up once per connection, so a second lookup cannot return another address."""
    async with named(inside, "127.0.0.1", allow=True) as (outbound, names):
        assert await fetch(outbound, inside.url("/plain", "files.example.com")) == b"plain"
        assert names.lookups == 1


async def test_exemption_is_for_one_port(inside: Inside) -> None:
    """Other ports of the same machine stay unreachable."""
    async with open_outbound(allow=frozenset({"127.0.0.1:1", f"localhost:{inside.port}"})) as outbound:
        with pytest.raises(ForbiddenAddress):
            await fetch(outbound, inside.url("/plain"))
        assert await fetch(outbound, inside.url("/plain", "localhost")) == b"plain"


@pytest.mark.parametrize(
    "url",
    [
        "",
        "files.example.com/x",
        "//files.example.com/x",
        "file:///etc/passwd",
        "ftp://files.example.com/x",
        "gopher://127.0.0.1:6379/_FLUSHALL",
        "http://",
        "http:///x",
        "http://[::1",
        "http://x:99999/",
        "http://x/" + "x" * 8_000,
    ],
)
async def test_other_urls_are_rejected(allowed: Outbound, url: str) -> None:
    """Only http and https URLs with a host are called."""
    with pytest.raises(ForbiddenAddress):
        await fetch(allowed, url)


@pytest.mark.parametrize(
    "query",
    [
        # Signed URLs in the formats of Amazon S3, CloudFront, Google Cloud Storage and Azure.
        "X-Amz-Credential=AKIA%2F20260102%2Feu%2Fs3%2Faws4_request&X-Amz-Signature=0a1b",
        "response-content-disposition=attachment%3B%20filename%3D%22a%2Bb.pdf%22&X-Amz-Expires=60",
        "Expires=1767225600&Signature=Zm9v~YmFy-YmF6__&Key-Pair-Id=K1",
        "GoogleAccessId=a%40b.iam.gserviceaccount.com&Expires=1&Signature=Zm9v%2BYmFy%2F%3D%3D",
        "sv=2026-01-01&se=2026-01-02T03%3A04%3A05Z&sr=b&sp=r&sig=Zm9v%2bYmFy%2f%3d",
        "a=1&&b&c=&d=x+y&e=%7E%7e&f={g}|h[]&i=100%&j=?k/l:@",
    ],
)
async def test_url_is_sent_unchanged(inside: Inside, allowed: Outbound, query: str) -> None:
    """The server gets every character of the path and the query, so signatures stay valid."""
    path = f"/1?{query}"
    await fetch(allowed, inside.url(path) + "#fragment")
    path_too = "/1%2F..%2fa%20b;v=1/./c%3F//d?x=%2F"
    await fetch(allowed, inside.url(path_too))
    assert inside.asked == [path, path_too]


async def test_forbidden_characters_in_urls_are_encoded(inside: Inside, allowed: Outbound) -> None:
    """Spaces, quotes and letters beyond ASCII are encoded as in browsers."""
    await fetch(allowed, inside.url('/1?name=Zoë "B" <c>'))
    assert inside.asked == ["/1?name=Zo%C3%AB%20%22B%22%20%3Cc%3E"]


async def test_response_is_returned(inside: Inside, allowed: Outbound) -> None:
    """This includes status, type, headers and a body up to the exact limit."""
    fetched = await allowed.request("GET", inside.url(f"/{LIMIT}"), limit_bytes=LIMIT, seconds=TIMEOUT)
    assert (fetched.status, fetched.content_type, len(fetched.body)) == (200, "application/pdf", LIMIT)
    posted = await allowed.request(
        "POST",
        inside.url("/echo"),
        limit_bytes=LIMIT,
        seconds=TIMEOUT,
        headers={"X-Mark": "m"},
        body=b"content",
    )
    assert posted.body == b"POST m content"
    assert posted.headers["retry-after"] == "7"


async def test_redirects_are_not_followed(inside: Inside, allowed: Outbound) -> None:
    """A redirect is returned as a response, and its target is not called."""
    fetched = await allowed.request("GET", inside.url("/redirect"), limit_bytes=LIMIT, seconds=TIMEOUT)
    assert fetched.status == 302
    assert inside.asked == ["/redirect"]


@pytest.mark.parametrize("path", [f"/{LIMIT + 1}", "/chunked", "/bomb"])
async def test_too_large_response_is_rejected(inside: Inside, allowed: Outbound, path: str) -> None:
    """The limit applies to the announced, the real and the decompressed size."""
    with pytest.raises(TooLarge, match=f"more than {LIMIT} bytes"):
        await fetch(allowed, inside.url(path))


async def test_long_error_body_is_cut(inside: Inside, allowed: Outbound) -> None:
    """The body of an error is cut off at the limit."""
    fetched = await allowed.request("GET", inside.url("/failing"), limit_bytes=LIMIT, seconds=TIMEOUT)
    assert (fetched.status, len(fetched.body)) == (500, LIMIT)


async def test_hanging_server_is_cut_off(inside: Inside, allowed: Outbound) -> None:
    """A server that does not respond in time is disconnected."""
    await fetch(allowed, inside.url("/plain"))  # this opens the connection, which may take longer than 0.2 s
    with pytest.raises(Unreachable, match=f"{inside.place} did not answer within 0.2 s"):
        await fetch(allowed, inside.url("/hanging"), seconds=0.2)


async def test_connection_error_hides_system_message(inside: Inside, allowed: Outbound) -> None:
    """The error for a broken or impossible connection contains no details of the machine."""
    with pytest.raises(Unreachable, match=r"broke off|no connection"):
        await fetch(allowed, inside.url("/breaking"))
    port = free_port()
    async with open_outbound(allow=frozenset({f"127.0.0.1:{port}"})) as outbound:
        with pytest.raises(Unreachable, match=f"127.0.0.1:{port} cannot be reached: no connection"):
            await fetch(outbound, f"http://127.0.0.1:{port}/")


async def test_unknown_name_can_be_retried(inside: Inside) -> None:
    """An unknown name may exist later. The DNS server's message is hidden."""
    async with open_outbound() as outbound:
        with pytest.raises(Unreachable, match=r"its name is not known$"):
            await fetch(outbound, inside.url("/plain", "x" * 64 + ".example.com"))
    async with named(inside) as (outbound, _):
        with pytest.raises(Unreachable, match=r"its name is not known$"):
            await fetch(outbound, inside.url("/plain", "files.example.com"))


async def test_invalid_certificate_gets_no_request(inside: Inside, allowed: Outbound) -> None:
    """A server without a valid certificate gets no request."""
    with pytest.raises(Unreachable, match="cannot be reached"):
        await fetch(allowed, f"https://{inside.place}/plain")
    assert inside.asked == []


async def test_proxies_from_environment_are_ignored(inside: Inside, monkeypatch: pytest.MonkeyPatch) -> None:
    """A proxy would resolve names itself, and avoid every check."""
    monkeypatch.setenv("HTTP_PROXY", f"http://127.0.0.1:{free_port()}")
    async with open_outbound(allow=frozenset({inside.place})) as outbound:
        assert await fetch(outbound, inside.url("/plain")) == b"plain"
