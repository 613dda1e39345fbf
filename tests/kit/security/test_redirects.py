"""A download follows redirects, and each of them passes the same guards as the first URL."""

import asyncio
from base64 import b64encode

import pytest

from support.answering import Answering, answering, http
from support.certificates import trusted_certificates
from support.file_server import SIGNATURE, serving_files
from support.timeouts import TIMEOUT
from tidings.kit.security.downloads import MAX_REDIRECTS, DownloadedFile, FailedDownload, download_file
from tidings.kit.security.outbound import TooLarge, open_outbound

LIMIT = 1_000
FILE = DownloadedFile(b"%PDF")
LOGIN = f"ada:{SIGNATURE}%2F"
AUTHORIZATION = b"Authorization: Basic " + b64encode(f"ada:{SIGNATURE}/".encode())


async def download(url: str, *listed: str, seconds: float = TIMEOUT) -> DownloadedFile | FailedDownload:
    async def on_size(_smallest: int, _largest: int) -> None:
        pass

    async with open_outbound(allow=frozenset(one.rpartition("/")[2] for one in listed)) as outbound:
        return await download_file(outbound, url, limit_bytes=LIMIT, on_size=on_size, seconds=seconds)


def paths_of(server: Answering) -> list[str]:
    return [one.split()[1].decode() for one in server.requests]


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
async def test_up_to_five_redirects(status):
    """The fifth redirect is followed, and the sixth is not."""
    async with serving_files() as files:
        links = [files.add()]
        for _ in range(MAX_REDIRECTS + 1):
            links.append(files.add_redirect(links[-1].url, status=status))
        assert await download(links[-2].url, files.host) == FILE
        assert await download(links[-1].url, files.host) == FailedDownload(
            "its server redirects more than 5 times"
        )
    assert links[0].requests == 1


@pytest.mark.parametrize(
    ("location", "path"),
    [
        ("{url}/a//b%2Fc?s=a%2Fb%3D+%7E&t=", "/a//b%2Fc?s=a%2Fb%3D+%7E&t="),
        ("/a//b%2Fc?s=a%2Fb#page=2", "/a//b%2Fc?s=a%2Fb"),
        ("/My März.pdf", "/My%20M%C3%A4rz.pdf"),
        ("../17.pdf", "/17.pdf"),
        ("?s=2", "/invoices/17?s=2"),
    ],
)
async def test_location_keeps_its_signature(location, path):
    """An absolute or relative target is requested as it is written."""
    async with answering(None) as shop:
        shop.answer = http(302, Location=location.format(url=shop.url))
        await download(f"{shop.url}/invoices/17?s=1", shop.url)
    assert paths_of(shop)[1] == path


@pytest.mark.parametrize("start", ["http://127.0.0.1", "http://localhost", "//127.0.0.1", "ftp://127.0.0.1"])
async def test_forbidden_target_gets_no_request(start):
    """A redirect to a server that is not listed fails permanently, and names no more than its host."""
    async with answering(http(200, "private")) as inside, answering(None) as shop:
        target = inside.url.replace("http://127.0.0.1", start)
        shop.answer = http(302, Location=f"{target}/{SIGNATURE}")
        failure = await download(f"{shop.url}/{SIGNATURE}", shop.url)
    assert (inside.requests, failure.is_temporary) == ([], False)
    assert failure.why.startswith("after a redirect, ")
    assert SIGNATURE not in failure.why


@pytest.mark.parametrize(
    "location",
    ["http://[", "http://127.0.0.1:port/", "mailto:a", "http://a%3Ab:c@{host}/", "http://%E2%82%AC@{host}/"],
)
async def test_malformed_target_fails(location):
    """A redirect that cannot be followed is a failed download, and not an exception."""
    async with answering(None) as shop:
        shop.answer = http(302, Location=location.format(host=shop.url.removeprefix("http://")))
        assert isinstance(await download(shop.url, shop.url), FailedDownload)


@pytest.mark.parametrize("scheme", ["http:", ""])
async def test_other_server_gets_no_credentials(scheme):
    """Neither the password, nor a cookie, nor the first URL goes to the target."""
    async with answering(http(200, "%PDF")) as storage, answering(None) as shop:
        location = storage.url.replace("http:", scheme)
        shop.answer = http(302, Location=location, Set_Cookie=f"session={SIGNATURE}")
        url = f"{shop.url.replace('//', f'//{LOGIN}@')}/{SIGNATURE}"
        assert await download(url, shop.url, storage.url) == FILE
    assert AUTHORIZATION in shop.requests[0]
    assert b"Authorization" not in storage.requests[0]
    assert SIGNATURE.encode() not in storage.requests[0]


@pytest.mark.parametrize("location", ["/moved", "{url}/moved"])
async def test_same_server_keeps_its_credentials(location):
    """A server that redirects to itself gets the password again."""
    async with answering(None) as shop:
        shop.answer = http(302, Location=location.format(url=shop.url))
        await download(shop.url.replace("//", f"//{LOGIN}@"), shop.url)
    assert paths_of(shop)[1] == "/moved"
    assert AUTHORIZATION in shop.requests[1]


async def test_https_leads_to_http_only_at_a_listed_host():
    """A redirect from HTTPS to HTTP is refused for that reason, unless its host is listed."""
    async with answering(http(200, "%PDF")) as storage:
        target = storage.url.replace("127.0.0.1", "localhost")
        shop = Answering(http(302, Location=target))
        tls = trusted_certificates().server("good")
        async with await asyncio.start_server(shop.handle, "127.0.0.1", 0, ssl=tls) as server:
            url = f"https://localhost:{server.sockets[0].getsockname()[1]}"
            assert "cannot use http://" in (await download(url, url)).why
            assert storage.requests == []
            assert await download(url, url, target) == FILE


async def test_size_limit_applies_behind_a_redirect():
    """The file counts towards the limit, and the body of a redirect does not."""
    async with serving_files() as files:
        fitting, large = (files.add_redirect(files.add(bytes(size)).url) for size in (LIMIT, LIMIT + 1))
        fitting.content = bytes(2 * LIMIT)
        assert (await download(fitting.url, files.host)).content == bytes(LIMIT)
        with pytest.raises(TooLarge):
            await download(large.url, files.host)


async def test_redirects_share_the_time_limit():
    """Redirects that each come within the limit run out of time together."""

    async def redirect_slowly(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await asyncio.sleep(0.2)
        await Answering(http(302, Location="/again")).handle(reader, writer)

    async with await asyncio.start_server(redirect_slowly, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        failure = await download(url, url, seconds=0.5)
    assert failure.is_temporary
    assert " within " in failure.why
