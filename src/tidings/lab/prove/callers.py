"""Simulates callers, which send notifications at a constant rate and record the responses."""

import asyncio
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count
from time import monotonic, time
from typing import Any
from uuid import UUID

import aiohttp
import msgspec

from tidings.cli.errors import CannotContinue
from tidings.client.http import STILL_RUNNING
from tidings.contracts.notifications import Accepted
from tidings.kit.errors import Problem

RESPONSE_TIMEOUT = 10.0
FIRST_PAUSE, LONGEST_PAUSE = 0.1, 2.0


@dataclass(frozen=True, slots=True)
class AcceptedRequest:
    """A request that got a 202 in the end, with the notification's id.

    `repeats` counts how often it was retried. `taken_before`: an earlier try had been accepted, but its
    response was lost.
    """

    id: UUID
    at: float
    repeats: int = 0
    taken_before: bool = False


@dataclass(eq=False, repr=False)
class Callers:
    """All callers. `responses` maps the keys of requests to responses.

    `fields_of` returns a request by its number. `each` is the number of notifications that a request creates.
    `many` and `rate` count notifications. Request ids begin with `name`.
    """

    url: str
    api_key: str
    fields_of: Callable[[int], dict[str, Any]]
    each: int
    many: int
    rate: float
    name: str
    responses: dict[str, AcceptedRequest] = field(default_factory=dict, init=False)

    @property
    def accepted(self) -> int:
        return len(self.responses) * self.each

    def key_of(self, number: int) -> str:
        """The request id of a request."""
        return f"{self.name}-{number}"

    async def run(self) -> None:
        """Send all requests. Without a response, a request is retried with its key until it is accepted."""
        timeout = aiohttp.ClientTimeout(total=RESPONSE_TIMEOUT)
        connector = aiohttp.TCPConnector(limit=0)
        started = monotonic()
        headers = {"Authorization": f"Bearer {self.api_key}", "Content-Type": "application/json"}
        async with (
            aiohttp.ClientSession(connector=connector, timeout=timeout, headers=headers) as http,
            asyncio.TaskGroup() as requests,
        ):
            for number in range(self.many // self.each):
                await asyncio.sleep(started + number * self.each / self.rate - monotonic())
                requests.create_task(self._until_taken(http, number))

    async def _until_taken(self, http: aiohttp.ClientSession, number: int) -> None:
        key = self.key_of(number)
        body = msgspec.json.encode({"request_id": key, **self.fields_of(number)})
        for repeats in count():
            asked = time()
            try:
                accepted = await self._ask(http, body)
            except (aiohttp.ClientError, TimeoutError, OSError):
                accepted = None
            if accepted is not None:
                taken_before = repeats > 0 and accepted.accepted_at.timestamp() < asked
                self.responses[key] = AcceptedRequest(accepted.id, time(), repeats, taken_before)
                return
            pause = min(FIRST_PAUSE * 2 ** min(repeats, 10), LONGEST_PAUSE)
            await asyncio.sleep(pause * random.uniform(0.5, 1.5))  # noqa: S311 - not all at once

    async def _ask(self, http: aiohttp.ClientSession, body: bytes) -> Accepted | None:
        """The response; None if the gateway asks to try again."""
        async with http.post(f"{self.url}/v1/notifications", data=body) as response:
            content = await response.read()
        if response.status < 400:  # noqa: PLR2004 - what RFC 9110 calls an error begins there
            return msgspec.json.decode(content, type=Accepted)
        problem = msgspec.json.decode(content, type=Problem)
        if response.status >= 500 or problem.code == STILL_RUNNING:  # noqa: PLR2004 - and the server's own here
            return None
        raise CannotContinue(f"A request was rejected: {problem.detail} ({problem.code})")
