"""Tidings under load, as `tidings run` starts it in production, with PostgreSQL as the broker."""

import subprocess
import sys
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path

import asyncpg
from end_to_end import PEOPLE, System
from engines import Engines, used_by_family
from sink import Sink
from tidings_running import LIMITS, add_content, sent_since

from deploy.installation import PORTS, Installation
from simulator.running import Simulator, running, settings_in
from support.postgres import PostgresNode


class InstalledTidings:
    """An installation on its own PostgreSQL and Valkey, which keep its data between two starts."""

    def __init__(self, installation: Installation, sink: Sink, users: int) -> None:
        self._installation = installation
        self._users = users
        self._environment = installation.settings() | sink.settings | LIMITS
        self._engines = Engines(None, installation.admin_url, self._environment["TIDINGS_CACHE_URL"])
        self._people: list[str] = []

    @asynccontextmanager
    async def running(
        self, services: Sequence[str] = ("all",), settings: Mapping[str, str] | None = None
    ) -> AsyncIterator[System]:
        """Start a process for each of the `services`, and stop them at the end."""
        installation, engines = self._installation, self._engines
        gateway = installation.url("gateway")
        with _started(services, self._environment | dict(settings or {}), installation.folder) as pids:
            await installation.until_ready(*PORTS)
            key = (installation.folder / "secrets" / "gateway_bootstrap_api_key").read_text()
            async with asyncpg.create_pool(engines.database, min_size=1, max_size=1) as database:
                self._people = self._people or await add_content(gateway, key, database, self._users)
                yield System(
                    urls=[gateway],
                    key=key,
                    people=self._people,
                    pids=pids,
                    engines=engines,
                    cpu=lambda: {"services": sum(map(used_by_family, pids))} | engines.cpu(),
                    sent=sent_since(database),
                )


@asynccontextmanager
async def install_tidings(
    folder: Path, sink: Sink, *, durable: bool, users: int = PEOPLE
) -> AsyncIterator[InstalledTidings]:
    """Start the servers and run `tidings init`. A `durable` PostgreSQL waits for the disk at each commit."""
    async with (
        running(settings_in(folder)) as simulator,
        _Installation(folder, simulator, durable=durable) as installation,
    ):
        await installation.run('tidings init secrets; tidings init database --broker --database "$ADMIN"')
        yield InstalledTidings(installation, sink, users)


class _Installation(Installation):
    def __init__(self, folder: Path, simulator: Simulator, *, durable: bool) -> None:
        super().__init__(folder, simulator, rabbitmq=False)
        if durable:
            # The PostgreSQL of the tests neither waits for the disk nor vacuums.
            self._postgres.remove()
            self._postgres = PostgresNode(durable=True)
            self._nodes = [self._postgres]


@contextmanager
def _started(services: Sequence[str], environment: dict[str, str], folder: Path) -> Iterator[list[int]]:
    """`tidings run` for each, as an init system starts it; the ids of the processes."""
    with (folder / "services.log").open("ab") as log:
        command = [sys.executable, "-m", "tidings.cli", "run"]
        processes = [
            subprocess.Popen([*command, name], env=environment, stdout=log, stderr=log) for name in services
        ]
        try:
            yield [process.pid for process in processes]
        finally:
            for process in processes:
                process.terminate()
            for process in processes:
                process.wait()
