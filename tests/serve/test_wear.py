"""The thousandth request on the public port gets the response of the first, and leaves nothing behind."""

import json
import os
import signal
from collections import Counter
from pathlib import Path
from uuid import UUID, uuid4

import httpx
import pytest

from support.hosted import hosted_stack, served_stack
from support.polling import eventually
from support.servers import SERVICE_SECRET
from support.timeouts import TIMEOUT
from tidings.client.internal.links import preferences_path

OBJECTS_OF_POOLS = 15_000
"""Room for a dozen further connections to PostgreSQL, with their prepared statements."""
CHANGING = {"content-length", "date", "location", "ratelimit", "x-correlation-id"}
"""The headers whose values differ between responses."""
ORIGIN = {"Origin": "https://shop.example"}


class Visitors:
    """Callers of each kind."""

    def __init__(self, stack, http):
        self._stack = stack
        self._http = http
        self._key = {"Authorization": f"Bearer {stack.ready['api_key']}"}
        self._bell = {}
        self._session = {}

    async def sign_in(self):
        recipient = {"recipient": {"user_id": self._stack.ready["user_id"]}, "seconds": 3_600}
        token = (await self._http.post("/v1/tokens", json=recipient, headers=self._key)).json()
        self._bell = {**ORIGIN, "Authorization": f"Bearer {token['access_token']}"}
        response = await self._http.post("/sign-in", data={"key": self._stack.ready["api_key"]})
        self._session = {"Cookie": response.headers["set-cookie"].partition(";")[0]}

    async def visit(self):
        """Send one request of each kind. Returns the status and the headers of each response."""
        http = self._http
        preflight = {**ORIGIN, "Access-Control-Request-Method": "GET"}
        page = preferences_path(SERVICE_SECRET, UUID(self._stack.ready["user_id"]), address="ada@example.com")
        report = {"status": "delivered", "to": "+447900900123"}
        responses = {
            "API": await http.post("/v1/notifications", json=self._stack.request(), headers=self._key),
            "preflight": await http.options("/v1/inbox/counts", headers=preflight),
            "bell": await http.get("/v1/inbox/counts", headers=self._bell),
            "console": await http.get("/senders", headers=self._session),
            "recipients' page": await http.get(page),
            "script": await http.get("/inbox/tidings-inbox.js", headers=ORIGIN),
            "script for Web Push": await http.get("/webpush/sw.js"),
            "stream": await self._read_first_event(),
            "webhook": await http.post("/webhooks/sms/simulator?token=reports-of-the-simulator", json=report),
            "wrong key": await http.get("/v1/users", headers={"Authorization": "Bearer tdg_live_wrong"}),
            "private path": await http.get("/schema"),
            "health": await http.get("/health/live"),
        }
        await self._stack.wait_settled(responses["API"].json()["id"])
        return {kind: describe(response) for kind, response in responses.items()}

    async def _read_first_event(self):
        async with self._http.stream("GET", "/v1/inbox/stream", headers=self._bell) as response:
            await anext(response.aiter_raw())
        return response


def describe(response):
    headers = [(name, None if name in CHANGING else value) for name, value in response.headers.multi_items()]
    return response.status_code, headers


def variables_for(census):
    return {
        "PYTHONPATH": os.pathsep.join([str(Path(__file__).with_name("census")), os.getenv("PYTHONPATH", "")]),
        "CENSUS_FILE": str(census),
        "TIDINGS_SERVICE_SECRET": SERVICE_SECRET,
        "TIDINGS_GATEWAY_LIMIT_RECIPIENT_PER_HOUR": "0",  # one user gets all emails
        "TIDINGS_GATEWAY_LIMIT_OWN_REQUESTS_PER_MINUTE": "0",  # and uses the bell without a break
    }


async def take_census(stack, file):
    file.unlink(missing_ok=True)
    os.kill(stack.pid, signal.SIGUSR1)
    await eventually(file.exists)
    return Counter(json.loads(file.read_text()))


async def fill_caches(stack):
    """The router remembers the last 1,024 paths, and the email service 100 replies of mail servers."""
    for _ in range(1_024):
        await stack.http.get(f"{stack.gateway}/v1/notifications/{uuid4()}", headers={"Authorization": ""})
    for notification_id in [await stack.accept() for _ in range(100)]:
        await stack.wait_settled(notification_id)


async def assert_no_wear(stack, census, *, visits):
    """Pools grow and shrink a little, but a leak adds at least one of something for each visit."""
    async with httpx.AsyncClient(base_url=stack.gateway, timeout=TIMEOUT) as http:
        visitors = Visitors(stack, http)
        await visitors.sign_in()
        await fill_caches(stack)
        first = await visitors.visit()
        before = await take_census(stack, census)
        for _ in range(visits):
            assert await visitors.visit() == first
        growth = await take_census(stack, census) - before
    statuses = {kind: status for kind, (status, _) in first.items() if status != 200}
    assert statuses == {"API": 202, "preflight": 204, "wrong key": 401, "private path": 404}
    assert growth.pop("objects", 0) < OBJECTS_OF_POOLS
    assert {name: count for name, count in growth.items() if count > 0.75 * visits} == {}


async def test_repeated_requests(tmp_path):
    """The responses keep their headers, and the numbers of tasks, sockets and objects stay level."""
    census = tmp_path / "census.json"
    async with served_stack(**variables_for(census)) as stack:
        await assert_no_wear(stack, census, visits=60)


@pytest.mark.long
async def test_thousands_of_requests_behind_nginx(tmp_path):
    """The same holds for a thousand requests of each kind."""
    census = tmp_path / "census.json"
    async with hosted_stack(**variables_for(census)) as stack:
        await assert_no_wear(stack, census, visits=1_000)
