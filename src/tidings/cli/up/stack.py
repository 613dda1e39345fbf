"""Starts, watches and stops the processes of a home folder: backing services and services."""

import asyncio
import signal
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial
from itertools import takewhile
from textwrap import indent
from time import monotonic
from typing import Protocol

import psutil

from tidings.cli.errors import CannotContinue
from tidings.cli.health import fetch_health
from tidings.cli.home import Home
from tidings.cli.ports import Ports
from tidings.cli.processes.entry_point import EXIT_SETTINGS
from tidings.cli.processes.forks import Forks
from tidings.cli.processes.supervisor import Child, Supervised
from tidings.cli.setup.jobs import Job
from tidings.cli.up.environment import STOP_TIMEOUT
from tidings.kit.concurrency.background import background

READY_TIMEOUT = 1_800.0
"""After this time, a start counts as stuck. Seconds of CPU time can be many minutes on a busy machine."""
REPORT_EVERY = 30.0
"""Seconds between two lines that say why a process is not ready yet."""
WARN_SECONDS = 5.0
"""How long a service waits for optional dependencies, such as one of several providers."""
POLL_SECONDS = 0.1
KILL_AFTER = STOP_TIMEOUT + 2.0
ENGINE_KILL_AFTER = 15.0
FIRST_TRIES = 3


class Engine(Protocol):
    """A process that is not one of the services, such as PostgreSQL."""

    stop_signal: signal.Signals

    async def start(self) -> Child:
        """Start the process, for the first time or after it has ended."""

    async def is_ready(self) -> bool:
        """Whether the process that was started last is ready."""


class Stack:
    """All processes of a home folder.

    `broken` gets an exception if a process cannot be kept running. `on_change` is called after a process was
    started, so that its pid can be published. `say` prints a line for the operator.
    """

    def __init__(
        self, home: Home, ports: Ports, *, on_change: Callable[[], None], say: Callable[[str], None]
    ) -> None:
        self.broken: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._home = home
        self._ports = ports
        self._on_change = on_change
        self._say = say
        self._forks = Forks()
        self._services: dict[str, Supervised] = {}
        self._engines: dict[str, tuple[Supervised, Engine]] = {}
        self._was_ready: set[str] = set()
        self._starting: set[str] = set()
        self._log_starts: dict[str, int] = {}
        self._keepers: set[asyncio.Task[None]] = set()

    @property
    def pids(self) -> dict[str, int | None]:
        """The process id of each service."""
        return {name: process.pid for name, process in self._services.items()}

    async def run_job(self, job: Job) -> str | None:
        """Run a short job outside this process, so that its libraries are not loaded here."""
        return await self._forks.run(job, self._home.log_file("setup"))

    async def prepare_forks(self) -> None:
        """Begin to load the libraries that the services share."""
        await self._forks.open()

    async def start_engine(self, name: str, engine: Engine) -> None:
        """Start a backing service and wait until it responds.

        Raises:
            CannotContinue: it does not respond within half an hour.
        """
        process = Supervised(name, engine.start, self)
        self._engines[name] = (process, engine)
        self._supervise_process(process)
        await self._until_ready(name, engine.is_ready)

    async def start_service(self, name: str, environment: Mapping[str, str]) -> None:
        """Start a service and wait until it is ready. Only optional dependencies may be missing.

        Raises:
            CannotContinue: it is not ready within half an hour, or a server belongs to another installation.
        """
        log_file = self._home.log_file(name)
        self._log_starts[name] = log_file.stat().st_size if log_file.exists() else 0
        spawn = partial(self._forks.start, name, environment, log_file)
        patient_until = 0.0
        self._starting.add(name)

        async def passes() -> bool:
            nonlocal patient_until
            health = await fetch_health(self._ports.host, self._ports.http[name])
            if health is not None and (conflict := health.checks.get("installation")):
                raise CannotContinue(f"{name} cannot start: {conflict.detail}")
            if health is None or health.status not in {"pass", "warn"}:
                return False
            self._starting.discard(name)
            if health.status == "pass":
                return True
            if self._starting:  # this service may be waiting for one of them
                patient_until = monotonic() + WARN_SECONDS
            if monotonic() < patient_until:
                return False
            self._say(f"{name} starts anyway: {health.faults}")
            return True

        self._services[name] = Supervised(name, spawn, self)
        self._supervise_process(self._services[name])
        await self._until_ready(name, passes)

    @property
    def names(self) -> list[str]:
        """The names of all processes: backing services, then services."""
        return [*self._engines, *self._services]

    def kill(self, name: str) -> int | None:
        """Kill a process and all processes that it has started, as a power failure would; returns its pid.

        It is restarted like any process that ends.
        """
        killed = self._find_process(name).pid
        if killed is not None:
            with suppress(psutil.NoSuchProcess):
                process = psutil.Process(killed)
                for one in (process, *process.children(recursive=True)):
                    with suppress(psutil.NoSuchProcess):
                        one.kill()
        return killed

    async def until_replaced(self, name: str, killed: int | None) -> None:
        """Wait until another process has replaced the one with the pid `killed`.

        Raises:
            CannotContinue: this takes more than half an hour.
        """
        process = self._find_process(name)

        async def is_replaced() -> bool:
            return process.pid != killed and await self._is_healthy(name)

        await self._until_ready(name, is_replaced)

    async def stop(self, hurry: asyncio.Event) -> None:
        """Stop the services, then the backing services. If `hurry` is set, kill the remaining ones."""
        services = self._services.values()
        await asyncio.gather(*(one.stop(signal.SIGTERM, timeout=KILL_AFTER, hurry=hurry) for one in services))
        await asyncio.gather(
            *(
                process.stop(engine.stop_signal, timeout=ENGINE_KILL_AFTER, hurry=hurry)
                for process, engine in self._engines.values()
            )
        )
        for keeper in self._keepers:
            keeper.cancel()  # a process that waits for its restart is not running
        await asyncio.gather(*self._keepers, return_exceptions=True)
        await self._forks.close()

    def started(self, process: Supervised) -> None:
        if process.name in self._services:
            self._on_change()

    def ended(self, process: Supervised, code: int) -> None:
        name = process.name
        log = self._home.last_lines(name)
        if code == EXIT_SETTINGS:
            mistakes = _plain_end(self._read_new_log(name) or log)
            raise CannotContinue(f"{name} cannot start with these settings:\n{mistakes}")
        if name not in self._was_ready and process.quick_ends >= FIRST_TRIES:
            raise CannotContinue(f"{name} cannot start ({_describe_exit(code)}). The end of its log:\n{log}")
        self._say(f"{name} ended ({_describe_exit(code)}) and is restarting")
        if process.quick_ends > 1 and code != -signal.SIGKILL:
            self._say(f"{name} ended {process.quick_ends} times within seconds. The end of its log:\n{log}")

    def _read_new_log(self, name: str) -> str:
        """A service's log without the lines of earlier starts, whose mistakes may have been corrected."""
        with suppress(KeyError, OSError), (self._home.logs / f"{name}.log").open("rb") as file:
            file.seek(self._log_starts[name])
            return indent(file.read().decode(errors="replace"), "  ")
        return ""

    def _supervise_process(self, process: Supervised) -> None:
        keeper = asyncio.create_task(process.keep_running())
        self._keepers.add(keeper)
        keeper.add_done_callback(self._give_up)

    def _give_up(self, keeper: asyncio.Task[None]) -> None:
        error = None if keeper.cancelled() else keeper.exception()
        if error and not self.broken.done():
            self.broken.set_exception(error)

    def _find_process(self, name: str) -> Supervised:
        return self._engines[name][0] if name in self._engines else self._services[name]

    async def _is_healthy(self, name: str) -> bool:
        if name in self._engines:
            return await self._engines[name][1].is_ready()
        health = await fetch_health(self._ports.host, self._ports.http[name])
        return health is not None and health.status != "fail"

    async def _until_ready(self, name: str, ready: Callable[[], Awaitable[bool]]) -> None:
        started = monotonic()

        async def why_not() -> str:
            return (
                f"{name} is not ready after {monotonic() - started:.0f} s: {await self._describe_fault(name)}"
            )

        async def report() -> None:
            while True:
                await asyncio.sleep(REPORT_EVERY)
                self._say(f"{await why_not()}. Still waiting; the logs are in {self._home.logs}")

        try:
            async with background(report()), asyncio.timeout(READY_TIMEOUT):
                while not await ready():  # noqa: ASYNC110 - only its response shows that another process is ready
                    await asyncio.sleep(POLL_SECONDS)
        except TimeoutError:
            log = self._home.last_lines(name)
            raise CannotContinue(f"{await why_not()}. The end of its log:\n{log}") from None
        self._was_ready.add(name)

    async def _describe_fault(self, name: str) -> str:
        health = (
            await fetch_health(self._ports.host, self._ports.http[name]) if name in self._services else None
        )
        if health:
            return health.faults
        last_line = self._home.last_lines(name).rpartition("\n")[2]
        return "it is migrating its data" if '"event":"migrating"' in last_line else "it is not responding"


def _plain_end(log: str) -> str:
    """The lines of text after the last JSON line in a log."""
    lines = log.splitlines()
    plain = [*takewhile(lambda line: not line.lstrip().startswith("{"), reversed(lines))]
    return "\n".join(reversed(plain)) or log


def _describe_exit(code: int) -> str:
    return f"exit code {code}" if code >= 0 else signal.Signals(-code).name
