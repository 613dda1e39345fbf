"""Connections for commands that must survive a slow or busy installation."""

import asyncio
from time import monotonic
from typing import Final

import aiohttp
import click

from tidings.client.http import Answer, problem_of

RETRY_WINDOW_SECONDS: Final = 240.0
"""For how many seconds requests are repeated while none gets through: less than a service token lasts."""
CALL_SECONDS: Final = 2 * RETRY_WINDOW_SECONDS
"""The time limit for a call on these connections, with all its repeats."""


def open_repeating_session() -> aiohttp.ClientSession:
    """Connections that send a request again if its error response has `Retry-After`.

    A write may have succeeded despite such a response, so callers must expect that its object exists.
    """
    return aiohttp.ClientSession(middlewares=[_Repeater()])


class _Repeater:
    """Repeats requests, and prints the reason when a wait begins."""

    def __init__(self) -> None:
        self._until: float | None = None

    async def __call__(
        self, request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        # The success of other requests must not prolong the wait for this one.
        until: float | None = None
        while True:
            response = await send(request)
            asked = response.headers.get("Retry-After", "")
            if response.ok or not asked.isdecimal():
                self._until = None
                return response
            begins = self._until is None and until is None
            self._until = until = until or self._until or monotonic() + RETRY_WINDOW_SECONDS
            if monotonic() + int(asked) > until:
                return response
            problem = problem_of(Answer(response.status, response.headers, await response.read()))
            if begins:
                click.echo(f"Waiting for Tidings ({problem.code}). Press Ctrl-C to give up.", err=True)
            await asyncio.sleep(int(asked))
