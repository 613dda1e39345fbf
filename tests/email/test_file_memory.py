"""The memory for attachments: which emails get it, and which are parked."""

import asyncio
import gzip
from contextlib import asynccontextmanager
from urllib.parse import urlsplit
from uuid import UUID

import pytest

from support.answering import answering, http
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.email import Attachment, EmailParts
from tidings.delivery.outcome import Failed
from tidings.email.attachments import Attachments
from tidings.email.file_memory import ByteBudget, FileMemory, MemoryFull
from tidings.kit.outbound import open_outbound

MIB = 2**20
NO_WAITING = dict.fromkeys(Priority, 3)
"""With so few slots, one email has large files, and none waits for them."""
RESPONSES = {
    "declared": lambda size: http(200, "x" * size),
    "undeclared": lambda size: b"HTTP/1.0 200 OK\r\n\r\n" + b"x" * size,
    "compressed": lambda size: (
        b"HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n%b"
        % (len(packed := gzip.compress(b"x" * size)), packed)
    ),
}


async def fetch_stored(file: UUID) -> bytes:
    return b"x" * file.int


def stored(size: int) -> EmailParts:
    file = Attachment(filename="a.pdf", content_type="application/pdf", id=UUID(int=size), size=size)
    return EmailParts(attachments=[file])


def linked(url: str, count: int = 1) -> EmailParts:
    return EmailParts(
        attachments=[Attachment(filename="a.pdf", content_type="application/pdf", url=url)] * count
    )


@asynccontextmanager
async def open_loader(response: bytes):
    """A loader, and a server with this response."""
    async with (
        answering(response) as server,
        open_outbound(allow=frozenset({urlsplit(server.url).netloc})) as outbound,
    ):
        yield Attachments(outbound, fetch_stored, FileMemory(20 * MIB, NO_WAITING)), server


@pytest.mark.parametrize("kind", ["stored", *RESPONSES])
async def test_only_large_files_of_the_same_priority_are_parked(kind):
    """The real size decides, also if only the download shows it. Parking uses no attempt."""
    respond = RESPONSES.get(kind, RESPONSES["declared"])
    async with open_loader(respond(2 * MIB)) as (loader, server):
        await loader.load(stored(9 * MIB))
        large = stored(2 * MIB) if kind == "stored" else linked(server.url)
        parked = await loader.load(large)
        assert (parked.reason, parked.counted) == (Reason.PACED, False)
        (file,) = await loader.load(large, Priority.CRITICAL)
        assert file.content == b"x" * 2 * MIB
        server.answer = respond(100_000)
        (file,) = await loader.load(stored(100_000) if kind == "stored" else linked(server.url))
        assert file.content == b"x" * 100_000


async def test_many_small_files_count_as_large():
    """The size of all files of an email decides."""
    async with open_loader(http(200, "x" * 400_000)) as (loader, server):
        await loader.load(stored(9 * MIB))
        assert (await loader.load(linked(server.url, 20))).reason is Reason.PACED


async def test_small_files_beyond_their_budget_are_parked():
    """They would otherwise wait in the slots that emails without files need."""
    async with open_loader(b"") as (loader, _):
        for _ in range(3):
            assert isinstance(await loader.load(stored(MIB - 1)), tuple)
        assert (await loader.load(stored(MIB - 1))).reason is Reason.PACED


async def test_downloads_stop_at_the_size_limit():
    """Twenty URLs with 9 MiB each are not all loaded before the email fails."""
    async with open_loader(http(200, "x" * 9 * MIB)) as (loader, server):
        assert isinstance(await loader.load(linked(server.url, 20)), Failed)
        assert len(server.requests) == 2


async def test_budget_limits_bytes_and_keeps_the_order():
    """Bytes are released when a task ends, also by an error or a cancellation."""
    budget = ByteBudget(20, max_holders=10, max_waiting=10)
    held = {}
    seen = {}

    async def hold(number, size):
        await budget.reserve(size)
        held[number] = size
        seen[number] = sum(held.values())
        await asyncio.sleep(0)
        del held[number]
        if number % 2:
            raise ValueError("a bug")

    tasks = [asyncio.create_task(hold(*one)) for one in enumerate([9, 9, 9, 20, 1, 20, 9])]
    await asyncio.sleep(0)
    tasks[3].cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    assert list(seen) == [0, 1, 2, 4, 5, 6]
    assert max(seen.values()) == 20


async def test_shrinking_releases_bytes():
    """An email that reserved more than its files need lets the next one in."""
    budget = ByteBudget(20, max_holders=10, max_waiting=0)
    reservation = await budget.reserve(20)
    with pytest.raises(MemoryFull):
        await budget.reserve(10)
    reservation.shrink(10)
    await budget.reserve(10)
