"""Loading the files of an email, from the gateway and from URLs."""

import asyncio
from collections.abc import AsyncIterator
from itertools import chain
from uuid import UUID, uuid4

import pytest
from aiohttp import web

from support.file_server import serving_files
from support.ports import free_port
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.email import MAX_FILE_BYTES, Attachment, EmailParts
from tidings.delivery.outcome import Failed, Retry
from tidings.email.attachments import Attachments
from tidings.email.composed_email import AttachedFile
from tidings.email.file_memory import FileMemory
from tidings.kit.errors import Problem
from tidings.kit.security.outbound import Outbound, open_outbound

LIMIT = 1_000
KEPT, BIG, LOST, ASLEEP = (UUID(int=number) for number in range(4))
GONE = Problem(title="Not Found", status=404, code="unknown_attachment", detail="It is kept no longer")


@pytest.fixture(scope="module")
async def shop() -> AsyncIterator[str]:
    """The URL of a server on which each path sets the status and the size."""

    async def answer(request: web.Request) -> web.Response:
        status, size = (int(request.match_info[name]) for name in ("status", "size"))
        return web.Response(status=status, body=b"x" * size)

    app = web.Application()
    app.router.add_get("/{status}/{size}", answer)
    runner = web.AppRunner(app)
    await runner.setup()
    port = free_port()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    yield f"http://127.0.0.1:{port}"
    await runner.cleanup()


@pytest.fixture(scope="module")
async def outbound(shop: str) -> AsyncIterator[Outbound]:
    """A client that may call this server, and a port without a server."""
    async with open_outbound(allow=frozenset({shop.removeprefix("http://"), "127.0.0.1:1"})) as client:
        yield client


@pytest.fixture
def attachments(outbound: Outbound) -> Attachments:
    """A loader with a limit of 1,000 bytes per email."""
    return Attachments(outbound, fetch_kept, {Priority.NORMAL: FileMemory(20 * LIMIT, 50)}, LIMIT)


async def fetch_kept(kept: UUID) -> bytes:
    if kept == LOST:
        raise RemoteProblem(GONE)
    if kept == ASLEEP:
        raise RemoteUnavailable("The gateway does not answer")
    return b"k" * (LIMIT + 1 if kept == BIG else 10)


def kept(file: UUID) -> Attachment:
    return Attachment(filename="kept.pdf", content_type="application/pdf", id=file)


def linked(url: str) -> Attachment:
    return Attachment(filename="linked.png", content_type="image/png", url=url, content_id="logo")


async def test_attachments_keep_their_order(attachments: Attachments, shop: str) -> None:
    """Stored and linked files are loaded in the requested order."""
    parts = EmailParts(attachments=[linked(f"{shop}/200/5"), kept(KEPT), linked(f"{shop}/200/0")])
    assert await attachments.load(parts) == (
        AttachedFile("linked.png", "image/png", b"xxxxx", "logo"),
        AttachedFile("kept.pdf", "application/pdf", b"k" * 10),
        AttachedFile("linked.png", "image/png", b"", "logo"),
    )
    assert await attachments.load(EmailParts()) == ()


@pytest.mark.parametrize("status", [202, 204, 301, 304, 400, 401, 403, 404, 410])
async def test_rejected_download_fails_permanently(attachments: Attachments, shop: str, status: int) -> None:
    """If a server rejects the request or responds without the file, a retry would not help."""
    outcome = await attachments.load(EmailParts(attachments=[kept(KEPT), linked(f"{shop}/{status}/0")]))
    assert isinstance(outcome, Failed)
    assert outcome.reason is Reason.ATTACHMENT_REFUSED
    assert f"linked.png' cannot be sent: its server responded with {status}" in outcome.detail


async def test_stored_link_gives_its_file() -> None:
    """A worker follows the redirects of a stored link, and attaches a web page only as text."""
    async with serving_files() as files, open_outbound(allow=frozenset({files.host})) as outbound:
        loader = Attachments(outbound, fetch_kept, {Priority.NORMAL: FileMemory(20 * LIMIT, 50)}, LIMIT)
        image = linked(files.add_redirect(files.add(b"image").url).url)
        page = Attachment(filename="a.html", content_type="text/html", url=files.add_page(b"<p>").url)
        loaded = await loader.load(EmailParts(attachments=[image, page]))
        refused = await loader.load(EmailParts(attachments=[linked(page.url)]))
    assert [one.content for one in loaded] == [b"image", b"<p>"]
    assert isinstance(refused, Failed)
    assert "a web page" in refused.detail


@pytest.mark.parametrize("status", [408, 425, 429, 500, 503, 599])
async def test_temporary_download_error_is_retried(attachments: Attachments, shop: str, status: int) -> None:
    """If a server is unavailable, the file is requested again later."""
    outcome = await attachments.load(EmailParts(attachments=[linked(f"{shop}/{status}/0")]))
    assert isinstance(outcome, Retry)
    assert (outcome.reason, outcome.counted) == (Reason.ATTACHMENT_REFUSED, True)
    assert str(status) in outcome.detail


async def test_unreachable_file_server_is_retried(attachments: Attachments) -> None:
    """If a server is not responding, the file is requested again later."""
    outcome = await attachments.load(EmailParts(attachments=[linked("http://127.0.0.1:1/x")]))
    assert isinstance(outcome, Retry)
    assert "127.0.0.1:1 cannot be reached" in outcome.detail


@pytest.mark.parametrize("url", ["http://127.0.0.1:2/x", "http://[::1]:2/x", "file:///etc/passwd"])
async def test_private_addresses_are_rejected(attachments: Attachments, url: str) -> None:
    """A URL to this machine or its files fails the email."""
    outcome = await attachments.load(EmailParts(attachments=[linked(url)]))
    assert isinstance(outcome, Failed)
    assert outcome.reason is Reason.ATTACHMENT_REFUSED


@pytest.mark.parametrize("files", [["big"], ["huge"], ["half", "half", "half"], ["half", "kept", "half"]])
async def test_size_limit_covers_all_attachments(
    attachments: Attachments, shop: str, files: list[str]
) -> None:
    """The limit applies to one file and to all together, wherever they come from."""
    known = {
        "big": kept(BIG),
        "huge": linked(f"{shop}/200/{LIMIT + 1}"),
        "half": linked(f"{shop}/200/{LIMIT // 2}"),
        "kept": kept(KEPT),
    }
    outcome = await attachments.load(EmailParts(attachments=[known[name] for name in files]))
    assert isinstance(outcome, Failed)
    assert f"more than {LIMIT} bytes" in outcome.detail


async def test_missing_stored_file_fails_permanently(attachments: Attachments) -> None:
    """A file that the gateway no longer has, or that has no source, fails the email."""
    outcome = await attachments.load(EmailParts(attachments=[kept(LOST)]))
    assert isinstance(outcome, Failed)
    assert GONE.detail in outcome.detail
    sourceless = Attachment(filename="x", content_type="text/plain")
    assert isinstance(await attachments.load(EmailParts(attachments=[sourceless])), Failed)


async def test_email_waits_for_gateway(attachments: Attachments) -> None:
    """While the gateway is down, the email waits, and no attempt is used up."""
    outcome = await attachments.load(EmailParts(attachments=[kept(ASLEEP)]))
    assert isinstance(outcome, Retry)
    assert (outcome.reason, outcome.counted) == (Reason.SERVICE_UNAVAILABLE, False)


async def test_shared_file_is_read_once(outbound: Outbound) -> None:
    """The emails of a broadcast get their file from the gateway once, while others' files come and go."""
    fetched = []

    async def fetch_large(file: UUID) -> bytes:
        fetched.append(file)
        return file.bytes * (MAX_FILE_BYTES // 64)

    loader = Attachments(outbound, fetch_large, {Priority.NORMAL: FileMemory(MAX_FILE_BYTES, 50)})
    others = [uuid4() for _ in range(6)]
    for file in [*chain.from_iterable((KEPT, other) for other in others), others[0]]:
        (loaded,) = await asyncio.create_task(loader.load(EmailParts(attachments=[kept(file)])))
        assert loaded.content.startswith(file.bytes)
    assert fetched == [KEPT, *others, others[0]]
