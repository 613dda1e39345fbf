"""More gateways and email workers beside those of a `tidings up`, as others would run on other machines."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Self

from engines import Cpu, Engines, used_by_family
from tidings_running import RunningTidings

from support.commands import start_command
from support.polling import eventually
from support.ports import free_port
from tidings.cli.health import fetch_health
from tidings.cli.home import Home
from tidings.cli.ports import plan_ports
from tidings.cli.up.environment import Engines as EngineUrls
from tidings.cli.up.environment import environment_of, service_environment

SCALED = ("gateway", "email")


class Fleet:
    """Gateways and email workers. `async with` ends those that it has started."""

    def __init__(self, running: RunningTidings, engines: Engines, folder: Path) -> None:
        stack = running.stack
        self.pids = [stack.service_pid(service) for service in SCALED]
        self._running, self._folder = running, folder
        self._urls = list(running.urls)
        self._added: dict[str, list[int]] = {service: [] for service in SCALED}
        self._open = AsyncExitStack()
        self._environment = service_environment(
            home := Home(stack.home),
            home.load_state(),
            plan_ports(stack.port_base, {}),
            EngineUrls(database=engines.database, cache=engines.cache, broker=engines.broker),
            running.settings,
        )

    async def __aenter__(self) -> Self:
        """Begin with one of each."""
        return self

    async def __aexit__(self, *error: object) -> None:
        """End the others."""
        await self._open.aclose()

    async def grow_to(self, count: int, *services: str) -> RunningTidings:
        """Start what is missing to so many of each service; the system with all of them."""
        for service in services or SCALED:
            while len(self._added[service]) + 1 < count:
                pid, url = await self._open.enter_async_context(self._one_more(service))
                self.pids.append(pid)
                self._added[service].append(pid)
                if service == "gateway":
                    self._urls.append(url)
        return replace(self._running, urls=list(self._urls), cpu=self._cpu)

    def _cpu(self) -> Cpu:
        cpu = self._running.cpu()
        for service, pids in self._added.items():
            cpu[service] += sum(map(used_by_family, pids))
        return cpu

    @asynccontextmanager
    async def _one_more(self, service: str) -> AsyncIterator[tuple[int, str]]:
        port = free_port()
        environment = environment_of(service, self._environment) | {
            f"TIDINGS_{service.upper()}_PORT": str(port)
        }
        process = await start_command(self._folder / f"{service}-{port}", "run", service, env=environment)

        async def is_ready() -> bool:
            health = await fetch_health("127.0.0.1", port)
            return health is not None and health.status == "pass"

        try:
            await eventually(is_ready)
            yield process.pid, f"http://127.0.0.1:{port}"
        finally:
            process.terminate()
            await process.wait()
