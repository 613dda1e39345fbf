"""A slow service as a process: one route reports its start and then takes its time, another reads a body.

`/short` is as slow, and has a fast path.
"""

import asyncio
import os
import sys
from collections.abc import Sequence

import structlog
import uvloop
from litestar import Request, get, post
from litestar.datastructures import State
from litestar.params import FromQuery
from litestar.types import HTTPScope

from tidings.kit.concurrency.batching import Batcher
from tidings.kit.concurrency.turns import Demand
from tidings.kit.http.fast_path import FastPathRequest, FastPathResponse, respond_to
from tidings.kit.http.process import serve
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.http.slow_clients import TAKES_TURNS
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.kit.settings import HttpSettings, load_settings


@get("/slow")
async def slow(seconds: FromQuery[float]) -> str:
    sys.stdout.write("in work\n")
    sys.stdout.flush()
    await asyncio.sleep(seconds)
    return "finished"


@post(["/take", "/v1/take"], include_in_schema=False)  # one name for two paths
async def take(request: Request[None, None, State]) -> str:
    return f"{len(await request.body())} bytes"


@post("/take-turn", include_in_schema=False, opt={TAKES_TURNS: lambda _, size: Demand(size, peak=size)})
async def take_turn(request: Request[str, None, State]) -> str:
    request.scope["user"] = "anyone"
    return f"{len(await request.body())} bytes"


class SlowFastPath:
    """Responds to `/short`."""

    def __init__(self) -> None:
        self._groups = Batcher(self._respond_slowly)

    def accepts(self, scope: HTTPScope) -> bool:
        return scope["path"] == "/short"

    def respond(self, requests: Sequence[FastPathRequest]) -> None:
        for one in requests:
            self._groups.add(one)

    async def _respond_slowly(self, requests: list[FastPathRequest]) -> list[None]:
        content = (await slow.fn(0.5)).encode()
        response = FastPathResponse(200, [(b"content-length", b"%d" % len(content))], content)
        respond_to(dict.fromkeys(requests, response))
        return [None] * len(requests)


async def main() -> None:
    structlog.configure(logger_factory=structlog.PrintLoggerFactory(sys.stderr))
    settings = load_settings(HttpSettings, "slow", os.environ)
    authenticator = Authenticator(ServiceTokens("slow", settings.service_secret))
    app = build_app(
        HttpApi(name="slow", version="1", routes=[slow, take, take_turn]),
        authenticator=authenticator,
        checks={},
        provides=[],
        fast_path=SlowFastPath(),
    )
    try:
        await serve(app, settings)
    finally:
        sys.stdout.write("closed\n")
        sys.stdout.flush()


if __name__ == "__main__":
    uvloop.run(main())  # as all services
