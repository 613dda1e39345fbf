"""The memory for attachments: which emails get it, and which are parked."""

import asyncio
import gzip
from contextlib import asynccontextmanager
from urllib.parse import urlsplit
from uuid import UUID

import pytest

from support.answering import answering, http
from support.polling import eventually
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.email import Attachment, EmailParts
from tidings.delivery.outcome import Failed, Retry
from tidings.email.attachments import Attachments
from tidings.email.composed_email import LARGE_BYTES
from tidings.email.file_memory import FileMemory
from tidings.kit.security.outbound import open_outbound

MIB = 2**20
SLOTS = 8
"""Six emails are admitted, and four of them may have the same files."""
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
        memory = {priority: FileMemory(20 * MIB, SLOTS) for priority in Priority}
        yield Attachments(outbound, fetch_stored, memory), server


@pytest.mark.expensive
@pytest.mark.parametrize("kind", RESPONSES)
@pytest.mark.parametrize(("urls", "admitted"), [(1, 4), (SLOTS, 6)])
async def test_waiting_for_memory_costs_no_second_request(kind, urls, admitted):
    """Emails are parked before their request, without using an attempt. The others wait with the response."""
    parked = []
    sent = asyncio.Event()

    async def send(url):
        loaded = await loader.load(linked(url))
        if isinstance(loaded, Retry):
            parked.append((loaded.reason, loaded.counted))
        else:
            assert len(loaded[0].content) == 7 * MIB
            await sent.wait()

    async with open_loader(RESPONSES[kind](7 * MIB)) as (loader, server), asyncio.TaskGroup() as tasks:
        for number in range(SLOTS):
            tasks.create_task(send(f"{server.url}/{number % urls}"))
        await eventually(lambda: len(parked) == SLOTS - admitted)
        sent.set()
    assert parked == [(Reason.PACED, False)] * (SLOTS - admitted)
    assert len(server.requests) == admitted


async def test_large_files_of_all_sizes_leave_slots_free():
    """Small files and other priorities still pass."""
    async with open_loader(b"") as (loader, _):
        for size in [2 * MIB, LARGE_BYTES] * 3:
            assert isinstance(await loader.load(stored(size)), tuple)
        assert (await loader.load(stored(MIB))).reason is Reason.PACED
        assert isinstance(await loader.load(stored(MIB), Priority.CRITICAL), tuple)
        for _ in range(SLOTS):
            assert isinstance(await loader.load(stored(LARGE_BYTES - 1)), tuple)


@pytest.mark.expensive
@pytest.mark.parametrize("kind", RESPONSES)
async def test_small_downloads_pass_full_memory(kind):
    """A broadcast with a logo is not parked, although the size of each download is unknown at first."""
    async with open_loader(RESPONSES[kind](100_000)) as (loader, server):
        for _ in range(2):
            await loader.load(stored(10 * MIB))
        loaded = await asyncio.gather(*(loader.load(linked(server.url)) for _ in range(SLOTS)))
    assert [file.content for (file,) in loaded] == [b"x" * 100_000] * SLOTS


async def test_many_small_files_count_as_large():
    """The size of all files of an email decides."""
    async with open_loader(http(200, "x" * 100_000)) as (loader, server):
        for _ in range(4):
            assert len(await loader.load(linked(server.url, 3))) == 3
        assert (await loader.load(linked(server.url, 3))).reason is Reason.PACED


async def test_slow_server_holds_no_memory_for_stored_files():
    """Emails with stored terms and an invoice at a URL load side by side, with their files in order."""
    async with open_loader(http(200, "x")) as (loader, server):
        parts = EmailParts(attachments=[*stored(MIB).attachments, *linked(server.url).attachments])
        server.speak.clear()
        loading = asyncio.gather(*(loader.load(parts) for _ in range(4)))
        await eventually(lambda: len(server.requests) == 4)
        server.speak.set()
        assert [[len(file.content) for file in files] for files in await loading] == [[MIB, 1]] * 4


async def test_downloads_stop_at_the_size_limit():
    """Twenty URLs with 6 MiB each fail the email at the second."""
    async with open_loader(http(200, "x" * 6 * MIB)) as (loader, server):
        outcome = await loader.load(linked(server.url, 20))
    assert isinstance(outcome, Failed)
    assert "bytes together" in outcome.detail
    assert len(server.requests) == 2


async def test_error_pages_do_not_count_as_files():
    """Their size must not turn a temporary failure into a permanent one."""
    async with open_loader(http(503, "x" * 6 * MIB)) as (loader, server):
        assert isinstance(await loader.load(linked(server.url, 2)), Retry)


async def test_memory_limits_bytes_and_keeps_the_order():
    """Bytes are released when a task ends, also by an error or a cancellation."""
    memory = FileMemory(20, slots=20)
    held = {}
    seen = {}

    async def hold(number, size):
        await memory.reserve(await memory.admit([]), size)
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


async def test_smaller_emails_pass_without_starving_a_larger_one():
    """They only get the bytes that the larger email does not need. Lowering a reservation releases bytes."""
    memory = FileMemory(20, slots=20)
    first, larger, passing, last = [await memory.admit([]) for _ in range(4)]
    await memory.reserve(first, 10)
    async with asyncio.TaskGroup() as tasks:
        waiting = tasks.create_task(memory.reserve(larger, 15))
        passed = tasks.create_task(memory.reserve(passing, 4))
        tasks.create_task(memory.reserve(last, 4))
        await passed
        assert not larger.granted.is_set()
        await memory.reserve(first, 1)
        await waiting
        assert not last.granted.is_set()
        memory.release(larger)
