"""Requests at given moments, as an application makes them: none waits for an earlier response."""

import asyncio
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from random import Random
from time import perf_counter
from uuid import uuid4

import aiohttp
from end_to_end import System, customer, until_recorded
from sink import Sink
from welcome_email import TEMPLATE_ID, variables_for

KEEP_ALIVE_SECONDS = 1.0
"""Gunicorn closes an idle connection after two seconds. A request that it gets at that moment would fail."""


def even_moments(rate: int, seconds: int) -> list[float]:
    """Seconds from the start, with equal gaps."""
    return [number / rate for number in range(rate * seconds)]


def random_moments(rate: int, seconds: int, *, seed: int) -> list[float]:
    """Seconds from the start, as independent callers would choose them."""
    chance = Random(seed)  # noqa: S311 - every system must get the same moments
    return sorted(chance.random() * seconds for _ in range(rate * seconds))


async def send_at(moments: Sequence[float], system: System, sink: Sink, customers: Iterator[int]) -> None:
    """Request a notification for the next customer at each moment, and wait until all are recorded."""
    sink.reset()
    started, began = datetime.now(UTC), perf_counter()
    async with (
        aiohttp.ClientSession(
            system.urls[0],
            connector=aiohttp.TCPConnector(keepalive_timeout=KEEP_ALIVE_SECONDS),
            headers={"Authorization": f"Bearer {system.key}"},
            raise_for_status=True,
        ) as http,
        asyncio.TaskGroup() as requests,
    ):
        for moment in moments:
            await asyncio.sleep(began + moment - perf_counter())
            requests.create_task(_request(http, next(customers)))
    await until_recorded(system, sink, len(moments), started)


async def _request(http: aiohttp.ClientSession, number: int) -> None:
    body = {"request_id": str(uuid4()), "channel": "email", "template_id": TEMPLATE_ID}
    body |= {"to": customer(number), "variables": variables_for(number)}
    async with http.post("/v1/notifications", json=body) as response:
        await response.read()  # A connection with an unread response would not be used again.
