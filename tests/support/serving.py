"""Runs services in tests: an application on a real port, or a process that a test may kill."""

import asyncio
import os
import signal
import socket
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Protocol

import httpx
import msgspec
import pytest
import uvicorn
from litestar import Litestar
from litestar.types import ASGIApp

from support.connections import http_client
from support.polling import eventually
from tidings.cli.processes.forks import Forks
from tidings.contracts.worker_reports import worker_reports_key
from tidings.kit.http.fast_path import connection_factory
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.marks import RedisMarks
from tidings.kit.redis.servers import UNREACHABLE
from tidings.kit.settings import HttpSettings, SettingsError

FEW_OR_MANY_CASES = pytest.mark.parametrize(
    "cases", [pytest.param(2, id="few"), pytest.param(40, id="many", marks=pytest.mark.long)]
)
"""Generated requests for each operation of a description. A longer run or another seed finds more."""
SERVICE_PROCESSES = Forks()
"""Starts services as processes without importing everything each time. It is closed at the end of the run."""


class _Server(uvicorn.Server):
    """A server that leaves signals to pytest, and only wakes once a second until it has to stop."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self.stopping = asyncio.Event()

    async def main_loop(self) -> None:
        while not self.stopping.is_set():
            await self.on_tick(0)  # sets the header Date
            with suppress(TimeoutError):
                async with asyncio.timeout(1):
                    await self.stopping.wait()

    @contextmanager
    def capture_signals(self) -> Iterator[None]:
        yield


@asynccontextmanager
async def serving(app: ASGIApp, port: int, *, with_fast_path: bool = True) -> AsyncIterator[str]:
    """The URL of `app`, which listens on `port` in this process for as long as the block runs.

    A service without its fast path responds to all requests through the framework.
    """
    server = _Server(
        uvicorn.Config(
            app,
            port=port,
            access_log=False,
            log_config=None,
            http=connection_factory(app) if with_fast_path and isinstance(app, Litestar) else "httptools",
            lifespan="off",
            timeout_graceful_shutdown=1,
            timeout_keep_alive=75,  # as in the services: an idle client disconnects first
        )
    )
    task = asyncio.create_task(server.serve())
    try:
        await eventually(lambda: server.started or task.done())
        yield f"http://127.0.0.1:{port}"
    finally:
        server.stopping.set()
        await task


class Process(Protocol):
    """A process, however it was started."""

    @property
    def pid(self) -> int: ...
    def send_signal(self, signal: int) -> None: ...
    async def wait(self) -> int: ...


class ServiceProcess:
    """A service process, configured by its environment, as in `tidings up`."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._end = asyncio.create_task(process.wait())

    @property
    def pid(self) -> int:
        return self._process.pid

    def ended(self) -> bool:
        return self._end.done()

    async def end(self, number: signal.Signals = signal.SIGTERM) -> int:
        """Send a signal and wait for the end. Returns the exit code."""
        if not self.ended():
            self._process.send_signal(number)
        return await self._end


@asynccontextmanager
async def service_process(
    service: str,
    settings: HttpSettings,
    start: Callable[[str, dict[str, str], Path], Awaitable[Process]] = SERVICE_PROCESSES.start,
) -> AsyncIterator[ServiceProcess]:
    """`tidings.<service>` as a process that responds, and is stopped at the end.

    If it fails, its log is shown.
    """
    with tempfile.NamedTemporaryFile() as log:
        environment = {**os.environ, **_environment(service, settings)}
        process = ServiceProcess(await start(service, environment, Path(log.name)))
        try:
            # Use one client for all checks, because creating one takes longer than a request.
            async with http_client(f"http://127.0.0.1:{settings.port}") as http:
                await eventually(lambda: _answers(process, http))
            yield process
        finally:
            await process.end()
            await _free_redis(service, settings, process.pid)
            print(log.read().decode(errors="replace"))  # noqa: T201 - pytest shows it with a failure


async def _free_redis(service: str, settings: HttpSettings, pid: int) -> None:
    """Delete a process's installation marks and provider report from Redis, which may be down or hang.

    Later tests have other databases, and would count the providers in a killed worker's last report.
    """
    if url := getattr(settings, "cache_url", None):
        with suppress(*UNREACHABLE, SettingsError):
            async with asyncio.timeout(5), open_redis(url, seconds=5) as redis:
                await RedisMarks(redis).remove()
                await redis.delete(f"{worker_reports_key(service)}:{socket.gethostname()}:{pid}")


async def _answers(process: ServiceProcess, http: httpx.AsyncClient) -> bool:
    if process.ended():
        raise AssertionError(f"the service ended with {await process.end()} before it answered")
    try:
        return (await http.get("/health/live")).is_success
    except httpx.TransportError:
        return False


def _environment(service: str, settings: HttpSettings) -> dict[str, str]:
    given = {name: getattr(settings, name) for name in settings.__struct_fields__}
    given[f"{service}_retention_days"] = given.pop("retention_days", None)  # it has no shared variable
    return {f"TIDINGS_{name.upper()}": _text(value) for name, value in given.items() if value is not None}


def _text(value: object) -> str:
    if isinstance(value, tuple):
        return ",".join(map(str, value))
    return value if isinstance(value, str) else msgspec.json.encode(value).decode()
