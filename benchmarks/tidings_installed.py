"""Tidings under load, started as in production: with `tidings serve`, or a process for each service."""

import asyncio
import os
import secrets
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import asyncpg
import httpx
from end_to_end import CUSTOMERS, System
from engines import Engines, used_by_family
from peers.content import SENDER
from sink import Sink
from tidings_running import LIMITS, add_content, sent_since

from deploy.installation import PORTS, Installation
from simulator.running import Simulator, running, settings_in
from support.connections import http_client
from support.polling import eventually
from support.ports import free_port, free_port_base
from support.postgres import PostgresNode
from support.servers import PATIENCE, ValkeyNode, create_owned_database

_UNSIGNED = {
    "TIDINGS_EMAIL_SENDER": "Tidings <hello@signed.example>",
    "TIDINGS_EMAIL_PROVIDERS": f'[domains."{SENDER.partition("@")[2]}"]',
}
"""The peers sign no email, but `tidings serve` always signs for its own domain. So it gets a second one."""


@dataclass(slots=True, kw_only=True)
class InstalledTidings:
    """An installation on its own PostgreSQL and Valkey, which keep its data between two starts.

    `commands` are the arguments of `tidings` for each process, by name. `url` takes the requests, and
    `other_urls` must also be ready before the first one.
    """

    commands: dict[str, list[str]]
    environment: dict[str, str]
    url: str
    other_urls: list[str] = field(default_factory=list)
    key: str
    engines: Engines
    log: Path
    _people: list[str] = field(default_factory=list, init=False)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[System]:
        """Start its processes, and stop them at the end."""
        engines = self.engines
        with _started(self.commands, self.environment, self.log) as pids:
            async with http_client() as http:
                for url in (self.url, *self.other_urls):
                    await eventually(partial(_is_ready, http, url))
            async with asyncpg.create_pool(engines.database, min_size=1, max_size=1) as database:
                if not self._people:
                    await _add_unsigned_sender(self.url, self.key)
                    self._people = await add_content(self.url, self.key, database, CUSTOMERS)
                yield System(
                    urls=[self.url],
                    key=self.key,
                    people=self._people,
                    pids=list(pids.values()),
                    engines=engines,
                    cpu=lambda: {name: used_by_family(pid) for name, pid in pids.items()} | engines.cpu(),
                    sent=sent_since(database),
                )


@asynccontextmanager
async def install_serve(folder: Path, sink: Sink) -> AsyncIterator[InstalledTidings]:
    """Start the servers for `tidings serve`, with one database role and PostgreSQL as the broker."""
    await asyncio.to_thread(folder.mkdir)
    async with AsyncExitStack() as servers:
        postgres = PostgresNode(durable=True)
        servers.callback(postgres.remove)
        postgres.start()
        valkey = ValkeyNode()
        servers.callback(valkey.stop)
        owner_url = await create_owned_database(postgres.admin_dsn)
        admin_url = urlsplit(postgres.admin_dsn)._replace(path=urlsplit(owner_url).path).geturl()
        port = free_port_base()
        url = f"http://127.0.0.1:{port}"
        key = f"tdg_live_{secrets.token_hex(24)}"
        variables = {
            "PATH": os.environ["PATH"],
            "PORT": str(port),
            "DATABASE_URL": owner_url,
            "REDIS_URL": valkey.url,
            "TIDINGS_SERVICE_SECRET": secrets.token_hex(32),
            "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": key,
            "TIDINGS_PUBLIC_URL": url,
            "TIDINGS_INTAKE_SMTP_PORT": str(free_port()),
            "TIDINGS_DATABASE_SECONDS": str(PATIENCE),
            "TIDINGS_LOOK_UP_SECONDS": str(PATIENCE),
        }
        yield InstalledTidings(
            commands={"serve": ["serve"]},
            environment=variables | _UNSIGNED | sink.settings | LIMITS,
            url=url,
            key=key,
            engines=Engines(None, admin_url, valkey.url),
            log=folder / "services.log",
        )


@asynccontextmanager
async def install_separate_processes(
    folder: Path, sink: Sink, rabbitmq_url: str
) -> AsyncIterator[InstalledTidings]:
    """Start the servers and run `tidings init`, for a process and a database role for each service."""
    await asyncio.to_thread(folder.mkdir)
    async with running(settings_in(folder)) as simulator, _Installation(folder, simulator) as installation:
        await installation.run('tidings init secrets; tidings init database --database "$ADMIN"')
        variables = installation.settings() | {"TIDINGS_BROKER_URL": rabbitmq_url}
        yield InstalledTidings(
            commands={service: ["run", service] for service in PORTS},
            environment=variables | _UNSIGNED | sink.settings | LIMITS,
            url=installation.url("gateway"),
            other_urls=[installation.url(service) for service in PORTS if service != "gateway"],
            key=(folder / "secrets" / "gateway_bootstrap_api_key").read_text(),
            engines=Engines(rabbitmq_url, installation.admin_url, variables["TIDINGS_CACHE_URL"]),
            log=folder / "services.log",
        )


class _Installation(Installation):
    def __init__(self, folder: Path, simulator: Simulator) -> None:
        super().__init__(folder, simulator, rabbitmq=False)
        # The PostgreSQL of the tests neither waits for the disk nor vacuums.
        self._postgres.remove()
        self._postgres = PostgresNode(durable=True)
        self._nodes = [self._postgres]


@contextmanager
def _started(
    commands: dict[str, list[str]], environment: dict[str, str], log: Path
) -> Iterator[dict[str, int]]:
    """Run each command as an init system does; the id of each process."""
    with log.open("ab") as output:
        tidings = [sys.executable, "-m", "tidings.cli"]
        processes = {
            name: subprocess.Popen([*tidings, *arguments], env=environment, stdout=output, stderr=output)
            for name, arguments in commands.items()
        }
        try:
            yield {name: process.pid for name, process in processes.items()}
        finally:
            for process in processes.values():
                process.terminate()
            for process in processes.values():
                process.wait()


async def _is_ready(http: httpx.AsyncClient, url: str) -> bool:
    try:
        return (await http.get(f"{url}/health/ready")).is_success
    except httpx.TransportError:
        return False


async def _add_unsigned_sender(url: str, key: str) -> None:
    """Send the template's category from the peers' address, whose domain has no key."""
    async with http_client(url, headers={"Authorization": f"Bearer {key}"}) as http:
        sender = {"address": SENDER, "name": "Tidings"}
        (await http.put("/v1/senders/unsigned", json=sender)).raise_for_status()
        category = {"name": "Your account and orders", "required": True, "sender": "unsigned"}
        (await http.put("/v1/categories/transactional", json=category)).raise_for_status()
