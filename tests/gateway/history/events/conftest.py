"""A gateway on a real port, and a reader of server-sent events."""

import json
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

import httpx
import pytest

from gateway.conftest import API_KEY, TEST_API_KEY
from support.ports import free_port
from support.serving import serving
from support.timeouts import TIMEOUT
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings


@dataclass(frozen=True)
class Event:
    """A received event."""

    id: str | None
    kind: str
    data: dict[str, Any]


@dataclass
class Reader:
    """An open stream."""

    answer: httpx.Response
    _lines: AsyncIterator[str] = field(init=False)

    def __post_init__(self) -> None:
        self._lines = self.answer.aiter_lines()

    async def next(self) -> Event | None:
        """The next event; None at the end of the stream."""
        fields: dict[str, str] = {}
        async for line in self._lines:
            name, _, value = line.partition(": ")
            if line == "" and "data" in fields:
                return Event(fields.get("id"), fields["event"], json.loads(fields["data"]))
            fields |= {name: value} if name else {}
        return None

    async def take(self, count: int) -> list[Event]:
        """The next events, that many."""
        events = [await self.next() for _ in range(count)]
        return [event for event in events if event is not None]

    async def rest(self) -> list[Event]:
        """The remaining events, up to the end of the stream."""
        events = []
        while event := await self.next():
            events.append(event)
        return events


Follow = Callable[..., AbstractAsyncContextManager[Reader]]


def states_of(events: Sequence[Event]) -> list[tuple[str, int]]:
    """The states in the events, each with its attempt."""
    return [(event.data["status"], event.data["attempt"]) for event in events if event.kind == "step"]


def reader_of(url: str, key: str = API_KEY) -> Follow:
    """Opens streams of the gateway at a URL."""

    @asynccontextmanager
    async def follow(path: str, *, after: str | None = None, **query: Any) -> AsyncIterator[Reader]:
        headers = {"Authorization": f"Bearer {key}"} | ({"Last-Event-ID": after} if after else {})
        async with (
            httpx.AsyncClient(base_url=url, headers=headers, timeout=TIMEOUT) as http,
            http.stream("GET", path, params=query) as answer,
        ):
            assert answer.status_code == 200, await answer.aread()
            assert answer.headers["content-type"].startswith("text/event-stream")
            yield Reader(answer)

    return follow


@pytest.fixture(scope="module")
async def follow(settings: GatewaySettings) -> AsyncIterator[Follow]:
    """Opens streams at another gateway than the one that accepts the requests."""
    async with open_app(settings) as app, serving(app, free_port()) as url:
        yield reader_of(url)


@pytest.fixture
async def follow_anew(settings: GatewaySettings) -> AsyncIterator[Follow]:
    """Opens streams at a gateway without earlier streams, so that missed events are read from the table."""
    async with open_app(settings) as app, serving(app, free_port()) as url:
        yield reader_of(url)


@pytest.fixture
async def follow_tests(settings: GatewaySettings) -> AsyncIterator[Follow]:
    """Opens streams with the test key."""
    async with open_app(settings) as app, serving(app, free_port()) as url:
        yield reader_of(url, TEST_API_KEY)
