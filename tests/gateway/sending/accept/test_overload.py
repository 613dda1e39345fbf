"""An API key that sends more than the gateway can accept gets 429, and no other caller does.

A lock in PostgreSQL keeps the admitted requests in progress, so the speed of the machine does not matter.
"""

import asyncio
import resource
from contextlib import asynccontextmanager
from uuid import uuid4

import aiohttp
import pytest

from gateway.conftest import API_KEY
from gateway.keys import add_key
from gateway.sending.accept.crowds import PATH
from support.polling import eventually
from tidings.gateway.sending.accept.shedding import MAX_REQUESTS, MAX_WAIT_SECONDS

BATCH = f"{PATH}/batch"
STORED = "select request_id from notifications where request_id = any($1::text[])"


@pytest.fixture(autouse=True)
def many_open_files():
    """Both ends of each connection are in this process, which may start with a limit of 1,024 files."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 8 * MAX_REQUESTS), hard))


class Caller:
    """Sends requests without waiting for their responses, each on a connection of its own."""

    def __init__(self, http, new_body):
        self._http = http
        self._new_body = new_body
        self.requests = {}

    def send(self, entry, key=API_KEY, **fields):
        """Start a request through an entry point. Its task returns the response."""
        body = self._new_body(**fields)
        request_id = body["request_id"]
        headers = {"Authorization": f"Bearer {key}"}
        if entry == "framework":
            headers["Idempotency-Key"] = str(uuid4())
        path, body = (BATCH, {"notifications": [body]}) if entry == "batch" else (PATH, body)
        self.requests[request_id] = asyncio.create_task(self._post(path, body, headers))
        return self.requests[request_id]

    async def _post(self, path, body, headers):
        async with self._http.post(path, json=body, headers=headers) as response:
            return response.status, response.headers.get("Retry-After"), (await response.json()).get("code")

    async def flood(self, entry):
        """Send until a request is answered, and return that response."""

        def is_answered():
            self.send(entry)
            return any(one.done() for one in self.requests.values())

        for _ in range(MAX_REQUESTS):
            self.send(entry)
        await eventually(is_answered)
        return next(one.result() for one in self.requests.values() if one.done())


@asynccontextmanager
async def calling(gateway, new_body):
    connector = aiohttp.TCPConnector(limit=0)
    async with aiohttp.ClientSession(str(gateway.base_url), connector=connector) as http:
        yield Caller(http, new_body)


@pytest.mark.parametrize("entry", ["fast path", "framework", "batch"])
async def test_flood_is_refused(open_gateway, new_body, admin, entry):
    """Only the flood gets 429. Exactly the requests with a 202 are stored, and then the key is served."""
    other_key = await add_key(admin, "notifications:write")
    async with open_gateway() as gateway, calling(gateway, new_body) as caller:
        async with admin.transaction():
            await admin.execute("lock table idempotency_keys in exclusive mode")  # commits wait for it
            assert await caller.flood(entry) == (429, "1", "busy")
            passing = [caller.send(entry, priority="critical"), caller.send(entry, other_key)]
            assert (await gateway.get("/health/live")).is_success
            assert (await caller.send(entry))[0] == 429
        assert [(await one)[0] for one in passing] == [202, 202]
        await asyncio.gather(*caller.requests.values())
        assert (await caller.send(entry))[0] == 202
    statuses = {request_id: one.result()[0] for request_id, one in caller.requests.items()}
    accepted = {request_id for request_id, status in statuses.items() if status == 202}
    assert set(statuses.values()) == {202, 429}
    assert {row["request_id"] for row in await admin.fetch(STORED, list(statuses))} == accepted


@pytest.mark.parametrize("entry", ["fast path", "framework"])
async def test_rejected_requests_are_no_longer_in_progress(open_gateway, new_body, entry):
    """Requests that have failed do not count towards an overload."""
    async with open_gateway() as gateway, calling(gateway, new_body) as caller:
        failed = await asyncio.gather(*(caller.send(entry, variables={}) for _ in range(MAX_REQUESTS)))
        await asyncio.sleep(MAX_WAIT_SECONDS)  # a request that still counted would be overdue
        assert {code for *_, code in failed} == {"missing_variable"}
        assert (await caller.send(entry))[0] == 202
