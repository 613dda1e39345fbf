"""Bodies of callers without a credential share one budget, and a caller who leaves is no server error."""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import dataclass

import httpx
import pytest
from prometheus_client.parser import text_string_to_metric_families

from kit.slow_process import running
from support.polling import eventually
from support.slow_sender import all_of, problem_in
from support.timeouts import TIMEOUT
from tidings.kit.http.body_budget import BodyBudget

KIB = 1024
MIB = 1024 * KIB
BUDGET = 16 * MIB


@pytest.fixture(scope="module")
async def service():
    async with running(slow_client_seconds=TIMEOUT) as (_, client):
        yield client


@pytest.fixture
async def start_upload(service):
    """Sends all but the end of a body. Returns the response as a task, and the connection."""
    async with AsyncExitStack() as stack:

        async def start(size, *, path=b"/take", chunked=False, headers=b""):
            reader, writer = await asyncio.open_connection(service.base_url.host, service.base_url.port)
            response = asyncio.create_task(reader.readuntil(b"}"))
            stack.push_async_callback(asyncio.gather, response, return_exceptions=True)
            stack.callback(writer.close)  # a writer without a reference would close its connection now
            stack.callback(writer.transport.abort)
            length = b"Transfer-Encoding: chunked" if chunked else b"Content-Length: %d" % (size + 1)
            writer.write(b"POST %b HTTP/1.1\r\nHost: service\r\n%b%b\r\n\r\n" % (path, headers, length))
            writer.write(b"%x\r\n" % size * chunked + bytes(size))
            await writer.drain()
            return response, writer

        yield start


@pytest.mark.parametrize(
    ("size", "form"),
    [
        (MIB, {}),
        (MIB, {"chunked": True}),
        (MIB, {"headers": b"Authorization: Bearer tdg_live_invented\r\n"}),
        (60 * KIB, {}),
    ],
    ids=["large", "without a length", "with an unchecked key", "small"],
)
async def test_stalled_bodies_make_room(service, start_upload, size, form):
    """If stalled bodies fill the budget, the oldest get a 503, and other callers still get through."""
    uploads = [(await start_upload(size, **form))[0] for _ in range(BUDGET // size + 2)]
    await eventually(lambda: sum(one.done() for one in uploads) >= 2)
    for length in (2 * KIB, 2 * MIB):
        assert (await service.post("/take", content=bytes(length))).text == f"{length} bytes"
    refusal = await uploads[0]
    assert problem_in(refusal, 503)["code"] == "busy"
    assert b"retry-after: 5" in refusal
    assert not uploads[-1].done()


async def test_finished_bodies_free_the_budget(service, start_upload):
    """A slow upload outlasts any amount of bodies that have got their response."""
    response, _ = await start_upload(KIB)
    for _ in range(BUDGET // MIB + 1):
        assert (await service.post("/take", content=bytes(MIB))).status_code == httpx.codes.CREATED
    assert not response.done()


@dataclass(eq=False)
class Upload:
    is_complete: bool = False
    is_refused: bool = False

    def refuse(self):
        self.is_refused = True


def charge(budget, size, *, is_complete=False):
    upload = Upload(is_complete)
    budget.charge(upload, size)
    return upload


def test_half_a_report_is_not_refused_for_large_bodies():
    """The oldest large body makes room, although a small one is older."""
    budget = BodyBudget()
    uploads = [charge(budget, size) for size in (300, 5 * MIB, 5 * MIB, 5 * MIB)]
    assert [one.is_refused for one in uploads] == [False, True, False, False]


def test_complete_bodies_stay_and_leave_room_for_reports():
    """Bodies that are being handled are never refused. The next large one is, but not a small one."""
    budget = BodyBudget()
    uploads = [charge(budget, size, is_complete=True) for size in (4 * MIB,) * 4 + (2 * KIB,)]
    assert [one.is_refused for one in uploads] == [False, False, False, True, False]


async def count_responses(service, status):
    families = text_string_to_metric_families((await service.get("/metrics")).text)
    samples = [one for family in families for one in family.samples if one.labels.get("status") == status]
    return sum(one.value for one in samples if one.name == "tidings_http_request_seconds_count")


async def test_leaving_caller_is_not_a_server_error():
    """A caller who disconnects during its body counts as 4xx."""
    async with running() as (_, service):
        reader, writer = await asyncio.open_connection(service.base_url.host, service.base_url.port)
        writer.write(b"POST /take HTTP/1.1\r\nHost: service\r\nContent-Length: 10\r\n\r\nhalf")
        writer.write_eof()
        await all_of(reader)
        writer.close()

        async def is_counted():
            assert await count_responses(service, "5xx") == 0
            return await count_responses(service, "4xx") == 1

        await eventually(is_counted)
