"""Simulates callers, which send notifications at a constant rate and record the responses."""

import asyncio
import random
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from http import HTTPStatus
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


@dataclass(frozen=True, slots=True)
class DefiniteResponse:
    """A success, or a `problem` that a retry would not change. `asked_at` is the time of the last try."""

    body: bytes
    problem: Problem | None
    repeats: int
    asked_at: float


class RetryingClient:
    """Calls the gateway, and retries each request until it gets a definite response.

    `server_errors` describes each 500. Unlike a 503, it is not an expected response during an outage.
    """

    def __init__(self, http: aiohttp.ClientSession) -> None:
        self.server_errors: list[str] = []
        self._http = http

    async def send_notification(self, key: str, fields: Mapping[str, Any]) -> AcceptedRequest:
        """Send a request with this request id.

        Raises:
            CannotContinue: the gateway rejects it.
        """
        response = await self.post("/v1/notifications", {"request_id": key, **fields})
        if problem := response.problem:
            raise CannotContinue(f"A request was rejected: {problem.detail} ({problem.code})")
        accepted = msgspec.json.decode(response.body, type=Accepted)
        taken_before = response.repeats > 0 and accepted.accepted_at.timestamp() < response.asked_at
        return AcceptedRequest(accepted.id, time(), response.repeats, taken_before)

    async def post(self, path: str, fields: Mapping[str, Any]) -> DefiniteResponse:
        repeats = 0
        while True:
            asked_at = time()
            with suppress(aiohttp.ClientError, TimeoutError, OSError):
                async with self._http.post(path, data=msgspec.json.encode(fields)) as response:
                    body = await response.read()
                problem = None if response.ok else msgspec.json.decode(body, type=Problem)
                if problem is None or not _is_temporary(problem):
                    return DefiniteResponse(body, problem, repeats, asked_at)
                if problem.status == HTTPStatus.INTERNAL_SERVER_ERROR:
                    self.server_errors.append(f"POST {path}, correlation id {problem.correlation_id}")
            pause = min(FIRST_PAUSE * 2 ** min(repeats, 10), LONGEST_PAUSE)
            await asyncio.sleep(pause * random.uniform(0.5, 1.5))  # noqa: S311 - not all at once
            repeats += 1


def _is_temporary(problem: Problem) -> bool:
    return problem.status >= HTTPStatus.INTERNAL_SERVER_ERROR or problem.code == STILL_RUNNING


@asynccontextmanager
async def open_client(url: str, api_key: str) -> AsyncIterator[RetryingClient]:
    async with aiohttp.ClientSession(
        url,
        connector=aiohttp.TCPConnector(limit=0),
        timeout=aiohttp.ClientTimeout(total=RESPONSE_TIMEOUT),
        headers={"Authorization": f"Bearer {api_key}", "Content-Type": "application/json"},
    ) as http:
        yield RetryingClient(http)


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
        started = monotonic()
        async with open_client(self.url, self.api_key) as client, asyncio.TaskGroup() as requests:
            for number in range(self.many // self.each):
                await asyncio.sleep(started + number * self.each / self.rate - monotonic())
                requests.create_task(self._send_request(client, number))

    async def _send_request(self, client: RetryingClient, number: int) -> None:
        key = self.key_of(number)
        self.responses[key] = await client.send_notification(key, self.fields_of(number))
