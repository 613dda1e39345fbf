"""Live events of notifications: server-sent events (WHATWG HTML, section 9.2) that survive disconnections."""

import asyncio
import random
from collections.abc import AsyncGenerator, AsyncIterable
from contextlib import aclosing
from dataclasses import dataclass

import msgspec

from tidings.client.http import Params, RemoteUnavailable, ServiceHttp
from tidings.contracts.decoding import convert
from tidings.contracts.events import NotificationStep

PATIENCE = 60.0
"""For how many seconds in a row a stream may be disconnected."""
SILENCE_SECONDS = 45.0
"""A stream is lost if it is silent for so long: the gateway sends a sign of life every 15 s."""
FIRST_PAUSE = 0.1
LONGEST_PAUSE = 5.0


class LiveStep(NotificationStep, frozen=True, kw_only=True):
    """A step with its `event_id`.

    Pass this id as `after` to continue with the next step in another stream.
    """

    event_id: str


@dataclass(frozen=True, slots=True)
class _ServerEvent:
    """One event. To continue after it, a stream is opened with its `id`."""

    kind: str
    data: bytes
    id: str | None


async def live_steps(
    http: ServiceHttp, path: str, params: Params, *, after: str | None, patience: float
) -> AsyncGenerator[LiveStep]:
    """The steps in the stream at `path`, from its start or after the event `after`."""
    async with aclosing(_server_events(http, path, params=params, after=after, patience=patience)) as events:
        async for event in events:
            for step in _steps_in(event):
                yield step


def _steps_in(event: _ServerEvent) -> list[LiveStep]:
    """The step of an event; none if this release does not know its channel."""
    try:
        fields = msgspec.json.decode(event.data, type=dict)
        return convert([{**fields, "event_id": event.id}], list[LiveStep])
    except msgspec.DecodeError as error:
        raise RemoteUnavailable(f"The stream contains an invalid event: {error}") from error


async def _server_events(
    http: ServiceHttp, path: str, *, params: Params, after: str | None, patience: float
) -> AsyncGenerator[_ServerEvent]:
    """The `step` events of a stream that come after `after`, until the stream reports the end.

    If a stream ends in any other way, it is opened again after the last event.

    Raises:
        RemoteProblem: rejected.
        RemoteUnavailable: no stream for `patience` seconds in a row.
    """
    clock = asyncio.get_running_loop().time
    pause = FIRST_PAUSE
    give_up_at = clock() + patience
    while True:
        opened = False
        ended = RemoteUnavailable("The stream of events was cut off")
        try:
            headers = {} if after is None else {"Last-Event-ID": after}
            async with http.stream(path, params=params, headers=headers, silence=SILENCE_SECONDS) as lines:
                opened = True
                async for event in _parse_events(lines):
                    after = event.id or after
                    if event.kind == "settled":
                        return
                    if event.kind == "step":
                        pause = FIRST_PAUSE
                        yield event
        except RemoteUnavailable as error:
            ended = error
        give_up_at = clock() + patience if opened else give_up_at
        wait = max(pause, ended.retry_after or 0.0)
        if clock() + wait > give_up_at:
            raise ended
        # Wait for a random time, so that not all readers reconnect to a restarted gateway in the same moment.
        await asyncio.sleep(wait * random.uniform(1.0, 1.5))  # noqa: S311 - no secret
        pause = min(2 * pause, LONGEST_PAUSE)


async def _parse_events(lines: AsyncIterable[bytes]) -> AsyncGenerator[_ServerEvent]:
    """The complete events in these lines. Comments are skipped."""
    fields: dict[str, str] = {}
    async for line in lines:
        name, _, value = line.decode().rstrip("\r\n").partition(":")
        if name:
            fields[name] = value.removeprefix(" ")
        elif "data" in fields:
            yield _ServerEvent(fields.get("event", "message"), fields["data"].encode(), fields.get("id"))
            fields = {}
