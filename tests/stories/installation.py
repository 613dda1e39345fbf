"""Starts an installation on a shifted clock: PostgreSQL, Valkey, the simulator, and `tidings run all`."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path

import asyncpg
import pytest
from redis.asyncio import Redis

import tidings
from stories.clock import Clock
from stories.idleness import ProcessTree
from support.commands import folder_for_homes
from support.polling import eventually
from support.ports import free_port_base
from support.postgres import PostgresNode
from support.servers import ValkeyNode, create_database
from tidings.cli.health import fetch_health
from tidings.cli.home import Home, HomeState
from tidings.cli.ports import TOGETHER, Ports, plan_ports
from tidings.cli.processes.prctl import dies_with_parent
from tidings.cli.setup.database import prepare
from tidings.cli.setup.jobs import DatabaseSetup
from tidings.cli.setup.roles import OWNERS
from tidings.cli.up.environment import Engines, service_environment
from tidings.outbox.table import table_sql

OWN_SOURCE = Path(tidings.__file__).parents[1]
RETRY_DELAYS = (timedelta(minutes=10), timedelta(hours=1))
"""These delays are so long that no retry becomes due unless a test brings the clock forward."""
MAX_ATTEMPTS = 3
REPORTS_SECRET = "reports-of-the-stories"

_LIMITS = ("REQUESTS_PER_SECOND", "NOTIFICATIONS_PER_MINUTE", "RECIPIENT_PER_HOUR", "OWN_REQUESTS_PER_MINUTE")
_SETTINGS = {
    "TIDINGS_LOG_LEVEL": "warning",
    "TIDINGS_RETRY_DELAYS": ",".join(f"{delay.total_seconds():g}" for delay in RETRY_DELAYS),
    "TIDINGS_MAX_ATTEMPTS": str(MAX_ATTEMPTS),
    "TIDINGS_POOL_SIZE": "3",  # a jump closes connections, and each new one plans all statements again
    # Stories share the installation, so one must not use up the limits of another.
    **{f"TIDINGS_LIMIT_{name}": "0" for name in _LIMITS},
    "TIDINGS_SMS_NUMBER_PER_HOUR": "1000000",
    # A slow machine must not look like an outage.
    **{f"TIDINGS_{name}_SECONDS": "60" for name in ("DATABASE", "LOOK_UP", "PUSH_FCM", "CHAT")},
    "TIDINGS_LIMIT_PATIENCE": "10",
}
_PATIENT_CACHE = "timeout=60&socket_timeout=60&socket_connect_timeout=60"


@dataclass(frozen=True)
class Installation:
    """A running installation. `shop_url` is the database of an application, with an outbox table."""

    clock: Clock
    processes: ProcessTree
    ports: Ports
    api_key: str
    database_url: str
    shop_url: str
    log: Path


@asynccontextmanager
async def open_installation(
    source: Path, variables: Mapping[str, str], *, resend: bool
) -> AsyncIterator[Installation]:
    """An installation whose services run the code in the folder `source`. The simulator is always ours.

    With `resend`, emails go through that provider instead of SMTP, and `bulk` emails go in batches.
    """
    async with AsyncExitStack() as stack:
        home, state = Home(stack.enter_context(folder_for_homes())), HomeState()
        home.make()
        clock, ports = Clock(home.root), plan_ports(free_port_base(), {})
        postgres, valkey = stack.enter_context(_engines(clock))
        database_url, shop_url = await _create_databases(postgres, state)
        engines = Engines(database_url, f"{valkey.hasty_url}?{_PATIENT_CACHE}", broker=None)
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("TIDINGS_")}
        outbox = {"TIDINGS_OUTBOX_DATABASE_URL": shop_url, "TIDINGS_OUTBOX_API_KEY": state.api_key}
        given = inherited | clock.variables | _SETTINGS | outbox | dict(variables)
        providers = home.root / "email-providers.toml"
        providers.write_text(_resend(ports) if resend else _relay(ports))
        given["TIDINGS_EMAIL_PROVIDERS_FILE"] = str(providers)
        environment = service_environment(home, state, ports, engines, given)
        environment["TIDINGS_OPTIONAL_SERVICES"] = "inbox,sms,chat,outbox"

        async def run(name: str, code: Path, *services: str) -> int:
            log = home.log_file(name)
            process = stack.enter_context(_running(name, environment | {"PYTHONPATH": str(code)}, log))
            await eventually(lambda: _are_ready(process, log, ports, services))
            return process.pid

        # The simulator comes first, because it writes the credentials of the push service.
        loops = [await run("simulator", OWN_SOURCE, "simulator"), await run("all", source, *TOGETHER)]
        clock.event_loops = loops
        processes = ProcessTree([*reversed(loops), *await _pids_of(database_url, valkey)])
        log = home.log_file("all")
        yield Installation(clock, processes, ports, state.api_key, database_url, shop_url, log)


def _relay(ports: Ports) -> str:
    """The simulator's SMTP server, as a relay with a webhook. Only `Stage.report` calls that webhook."""
    return f"""
        [providers.relay]
        kind = "smtp"
        host = "{ports.host}"
        port = {ports.smtp}
        tls = "none"

        [providers.relay.reports]
        secret = "{REPORTS_SECRET}"
        message_id = "message_id"
        to = "email"
        status = "event"
        delivered = "delivered"
        hard_bounce = "bounced"
        complained = "complained"
    """


def _resend(ports: Ports) -> str:
    url = f"{ports.url('simulator')}/resend"
    return f'[providers.resend]\nkind = "resend"\napi_key = "simulator-key"\nurl = "{url}"\n'


@contextmanager
def _engines(clock: Clock) -> Iterator[tuple[PostgresNode, ValkeyNode]]:
    postgres = PostgresNode()
    with ExitStack() as stack:
        with pytest.MonkeyPatch.context() as inherited:
            for name, value in clock.variables.items():
                inherited.setenv(name, value)
            postgres.start()
            stack.callback(postgres.remove)
            valkey = ValkeyNode(hz="1")
            stack.callback(valkey.stop)
        yield postgres, valkey


async def _create_databases(postgres: PostgresNode, state: HomeState) -> tuple[str, str]:
    database_url, shop_url = [await create_database(postgres.admin_dsn) for _ in range(2)]
    passwords = {owner: state.role_password(owner) for owner in OWNERS}
    await prepare(
        DatabaseSetup(
            database_url=database_url, server_url=None, installation=state.installation, passwords=passwords
        )
    )
    async with asyncpg.create_pool(shop_url, min_size=1, max_size=1) as shop:
        await shop.execute(table_sql())
    return database_url, shop_url


@contextmanager
def _running(name: str, environment: Mapping[str, str], log: Path) -> Iterator[subprocess.Popen]:
    command = [sys.executable, "-m", "tidings.cli", "run", name]
    with (
        log.open("ab") as output,
        subprocess.Popen(
            command,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            preexec_fn=dies_with_parent(signal.SIGKILL),  # noqa: PLW1509 - it makes one system call
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


async def _are_ready(process: subprocess.Popen, log: Path, ports: Ports, services: tuple[str, ...]) -> bool:
    assert process.poll() is None, await asyncio.to_thread(log.read_text)
    for service in services:
        health = await fetch_health(ports.host, ports.http[service])
        if health is None or health.status != "pass":
            return False
    return True


async def _pids_of(database_url: str, valkey: ValkeyNode) -> list[int]:
    """The process ids of PostgreSQL's postmaster and of Valkey."""
    async with (
        asyncpg.create_pool(database_url, min_size=1, max_size=1) as database,
        Redis.from_url(valkey.hasty_url, socket_timeout=None) as redis,
    ):
        postmaster = await database.fetchval("select split_part(pg_read_file('postmaster.pid'), e'\\n', 1)")
        return [int(postmaster), (await redis.info("server"))["process_id"]]
