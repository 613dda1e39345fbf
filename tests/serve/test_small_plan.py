"""`tidings serve` works with 10 connections to PostgreSQL, and says so if too few stop its deliveries."""

import asyncio
import html
import json
from collections import Counter

import httpx
import pytest

from journeys.ledger_of_all import accept_many, counted
from journeys.test_broadcasts import Broadcasts
from support.commands import run_command
from support.hosted import served_stack
from support.polling import eventually
from support.timeouts import TIMEOUT

pytestmark = pytest.mark.expensive

LIMIT = 10
TOO_FEW = 2
EMAILS = 30
FEW_LINES = 10
"""The most lines of one service and event. Some are repeated every few seconds."""
NEED = "needs 10 connections, and 20 during a deploy"


@pytest.fixture(scope="module")
async def stack():
    async with served_stack(LIMIT) as stack:
        yield stack


@pytest.fixture
async def console(stack):
    """A client that is signed in to the console."""
    async with httpx.AsyncClient(base_url=stack.gateway, timeout=TIMEOUT) as http:
        await http.post("/sign-in", data={"key": stack.ready["api_key"]})
        yield http


def warnings_in(log):
    """The number of warnings and errors for each service and event, except those about a slow machine."""
    lines = [json.loads(line) for line in log.splitlines(keepends=True) if line.endswith("}\n")]
    warnings = [one for one in lines if one["level"] != "info" and one["event"] != "event_loop_held_up"]
    return Counter((one["service"], one["event"]) for one in warnings)


async def has_health(stack, status):
    response = await stack.http.get(f"{stack.gateway}/health/ready")
    assert response.status_code == 200, response.text
    return response.json()["status"] == status


async def run_doctor(stack):
    """The doctor's output, without its line breaks."""
    _, shown = await run_command("doctor", env=stack.client_variables)
    return " ".join(shown.split())


async def read_page(console, path):
    return html.unescape((await console.get(path)).raise_for_status().text)


async def assert_sent_once(stack, ids):
    counts = await counted(stack, ids)
    assert counts.settled == {"sent": len(ids)}
    assert (counts.missing, counts.duplicates) == (0, 0)


async def test_everything_works_with_ten_connections(stack, console):
    """Emails, an import, a broadcast, the console, an event stream and the doctor work at the same time."""
    await eventually(lambda: has_health(stack, "pass"))
    start = len(stack.output)
    broadcasts = Broadcasts(stack)
    async with console.stream("GET", "/v1/events", headers=stack.http.headers) as stream:
        ids, diagnosis, *_ = await asyncio.gather(
            accept_many(stack, EMAILS),
            run_doctor(stack),
            broadcasts.send(EMAILS),
            *(read_page(console, path) for path in ("/", "/notifications", "/people", "/broadcasts")),
        )
        async with asyncio.timeout(TIMEOUT):
            await anext(line async for line in stream.raise_for_status().aiter_lines() if ids[0] in line)
    await assert_sent_once(stack, ids)
    await broadcasts.wait_for("finished", sent=EMAILS)
    assert list((await broadcasts.emails()).values()) == [1] * EMAILS
    assert "postgresql" in diagnosis
    assert "lack of connections" not in diagnosis
    assert await has_health(stack, "pass")
    assert warnings_in(stack.output[start:]) == {}


@pytest.mark.parametrize("lost", ["tidings-broker watcher", "tidings-broker"])
async def test_too_few_connections_are_reported(stack, console, lost):
    """Health, the doctor and the console report the limit. Accepted emails arrive once it is raised."""
    await assert_sent_once(stack, [await stack.accept()])
    await eventually(lambda: has_health(stack, "pass"))
    start = len(stack.output)
    await stack.plan.allow(TOO_FEW)
    try:
        assert await stack.plan.end_connections(lost)
        await eventually(lambda: has_health(stack, "warn"))
        ids = await accept_many(stack, EMAILS)

        async def names_limit_and_need(reading):
            text = await reading
            return f"This role's limit is {TOO_FEW}" in text and NEED in text

        await eventually(lambda: names_limit_and_need(run_doctor(stack)))
        await eventually(lambda: names_limit_and_need(read_page(console, "/")))
        assert await has_health(stack, "warn")
        assert not any([(await stack.notification(one))["settled"] for one in ids])
    finally:
        await stack.plan.allow(LIMIT)
    await assert_sent_once(stack, ids)
    warnings = warnings_in(stack.output[start:])
    assert 0 < max(warnings.values(), default=0) <= FEW_LINES, warnings
