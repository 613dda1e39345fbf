"""The peers of the comparisons, each started alone on the given engines, and stopped again."""

import asyncio
import os
import shutil
import subprocess
import sys
from asyncio.subprocess import Process
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import asyncpg
import msgspec
from end_to_end import CUSTOMERS, System, customer
from engines import Cpu, Engines, used_by_family
from sink import Sink
from welcome_email import sources_for_peers

from support.polling import eventually
from support.ports import free_port
from support.servers import create_database

PEERS = Path(__file__).parent / "peers"
STOP_SECONDS = 20.0
_ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "PYTHONPATH": str(PEERS),
    "PYTHONWARNINGS": "ignore",  # Celery's about working as root
}

Programs = dict[str, str]
"""The commands that make up a peer, by name. `{port}` is where it takes requests.

Each peer has as many processes as make it fastest on two cores; one more slowed it down.
"""

CELERY: Programs = {
    "gunicorn": "gunicorn --workers 2 --threads 4 --bind 127.0.0.1:{port} --no-control-socket"
    " --log-level warning django_celery.web",
    "celery": "celery --app django_celery.tasks worker --concurrency 2 --loglevel warning",
}
ASYNCIO: Programs = {
    "uvicorn": "uvicorn --port {port} --no-access-log --log-level warning fastapi_asyncio.accept:app",
    "worker": "python -m fastapi_asyncio.worker",
    "second worker": "python -m fastapi_asyncio.worker",
}


class Peer:
    """One of the peers, on a database of its own."""

    def __init__(self, engines: Engines, sink: Sink, programs: Programs) -> None:
        self._engines, self._sink, self._programs = engines, sink, programs
        self._database = ""

    @asynccontextmanager
    async def running(self) -> AsyncIterator[System]:
        """Start its programs, and stop them at the end."""
        self._database = self._database or await _peer_database(self._engines)
        port = free_port()
        environment = _ENVIRONMENT | {
            "DJANGO_SETTINGS_MODULE": "django_celery.settings",
            "PEER_DATABASE": self._database,
            "PEER_BROKER": self._engines.broker,
            "PEER_SMTP_PORT": str(self._sink.port),
            "PEER_EMAIL": msgspec.json.encode(sources_for_peers()).decode(),
        }
        async with AsyncExitStack() as open_until_the_end:
            processes = {}
            for name, command in self._programs.items():
                processes[name] = await open_until_the_end.enter_async_context(
                    _process(command.format(port=port), environment)
                )
                # The first one creates the queue. RabbitMQ can fail if a worker consumes it at that moment.
                await eventually(lambda: _answers(port))
            database = await open_until_the_end.enter_async_context(
                asyncpg.create_pool(self._database, min_size=1, max_size=1)
            )
            yield System(
                urls=[f"http://127.0.0.1:{port}"],
                pids=[one.pid for one in processes.values()],
                engines=self._engines,
                cpu=lambda: (
                    {name: used_by_family(one.pid) for name, one in processes.items()} | self._engines.cpu()
                ),
                sent=_sent(database),
            )


@dataclass(frozen=True, slots=True)
class PostOffice:
    """django-post-office with one broadcast. `send` returns when every email is recorded as sent."""

    send: Callable[[], Awaitable[None]]
    cpu: Callable[[], Cpu]
    database: str


@asynccontextmanager
async def running_post_office(
    engines: Engines,
    sink: Sink,
    template: dict[str, str],
    people: int,
    *,
    dkim_key: Path | None,
    distant: bool,
) -> AsyncIterator[PostOffice]:
    """Start django-post-office on a database of its own, so that its start is not measured."""
    database = await create_database(engines.database)
    environment = _ENVIRONMENT | {
        "DJANGO_SETTINGS_MODULE": "django_post_office.settings",
        "SSL_CERT_FILE": str(sink.authority),
        "PEER_DATABASE": database,
        "PEER_SMTP_PORT": str(sink.tls_port),
        # Threads slow it down unless they wait. Then it gets ten connections, as Tidings has for bulk emails.
        "PEER_THREADS": "5" if distant else "1",
        **({"PEER_DKIM_KEY_FILE": str(dkim_key)} if dkim_key else {}),
    }
    async with _process(
        f"python -m django_post_office.broadcast {people}", environment, subprocess.PIPE
    ) as process:

        async def tell(line: bytes, expected: str) -> None:
            process.stdin.write(line + b"\n")
            if (printed := (await process.stdout.readline()).decode().strip()) != expected:
                raise ValueError(f"django-post-office printed {printed!r} instead of {expected!r}")

        await tell(msgspec.json.encode(template), "ready")
        yield PostOffice(
            send=lambda: tell(b"", str(people)),
            cpu=lambda: {"Django": used_by_family(process.pid), "PostgreSQL": engines.cpu()["PostgreSQL"]},
            database=database,
        )


def install_peers() -> None:
    """Install what the peers need into an environment of their own, which takes a moment the first time."""
    uv = shutil.which("uv") or str(Path(sys.prefix).parent / ".venv-tools" / "bin" / "uv")
    command = [uv, "sync", "--quiet", "--frozen", "--project", str(PEERS), "--python", sys.executable]
    subprocess.run(command, check=True)


def _sent(database: asyncpg.Pool) -> Callable[[datetime], Awaitable[int]]:
    async def sent(since: datetime) -> int:
        counting = "select count(*) from notification where accepted_at >= $1 and status = 'sent'"
        return int(await database.fetchval(counting, since))

    return sent


async def _peer_database(engines: Engines) -> str:
    """A database with the peers' tables and people; returns its DSN."""
    url = await create_database(engines.database)
    connection = await asyncpg.connect(url)
    try:
        await connection.execute((PEERS / "tables.sql").read_text())
        people = [tuple(customer(number).values()) for number in range(CUSTOMERS)]
        await connection.copy_records_to_table("person", records=people)
    finally:
        await connection.close()
    return url


@asynccontextmanager
async def _process(
    command: str, environment: dict[str, str], streams: int = subprocess.DEVNULL
) -> AsyncIterator[Process]:
    """A program of the peers' environment, for as long as the block runs."""
    program, *arguments = command.split()
    process = await asyncio.create_subprocess_exec(
        PEERS / ".venv" / "bin" / program, *arguments, env=environment, stdin=streams, stdout=streams
    )
    try:
        yield process
    finally:
        if process.returncode is None:
            process.terminate()
        async with asyncio.timeout(STOP_SECONDS):
            await process.wait()


async def _answers(port: int) -> bool:
    try:
        _, writer = await asyncio.open_connection("127.0.0.1", port)
    except OSError:
        return False
    writer.close()
    return True
