"""RabbitMQ, PostgreSQL and Valkey for a measurement, and what they and other processes use of the CPU."""

import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import asyncpg
import psutil
from redis import Redis

sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from support.postgres import PostgresNode
from support.rabbitmq import RabbitNode
from support.servers import ValkeyNode, create_database

Cpu = dict[str, float]
"""Seconds of CPU by name of a process, or of a family of processes."""


@dataclass(frozen=True, slots=True)
class Engines:
    """Where the three listen. Without a `broker`, PostgreSQL is the broker."""

    broker: str | None
    database: str
    cache: str
    rabbit: RabbitNode | None = None

    @property
    def options(self) -> dict[str, str]:
        """The same as options of `tidings up`."""
        return {"database": self.database, "cache": self.cache} | (
            {"broker": self.broker} if self.broker else {}
        )

    def without_rabbitmq(self) -> Engines:
        """The same PostgreSQL and Valkey."""
        return replace(self, broker=None)

    async def for_second_installation(self) -> Engines:
        """Other databases and another virtual host on the same servers. Installations cannot share them."""
        broker = self.broker
        if broker and self.rabbit:
            self.rabbit.control("add_vhost", "second")
            self.rabbit.control("set_permissions", "-p", "second", urlsplit(broker).username, *[".*"] * 3)
            broker += "second"
        cache = urlsplit(self.cache)._replace(path="/1").geturl()
        return replace(self, broker=broker, database=await create_database(self.database), cache=cache)

    async def finish_upkeep(self) -> None:
        """Vacuum all databases and write their pages now, so that this falls into no measurement."""
        connection = await asyncpg.connect(self.database)
        try:
            for (name,) in await connection.fetch("select datname from pg_database where datallowconn"):
                other = await asyncpg.connect(self.database, database=name)
                await other.execute("vacuum analyze")
                await other.close()
            await connection.execute("checkpoint")
        finally:
            await connection.close()

    def pids(self) -> dict[str, int]:
        """The first process of each."""
        postgres = Path(parse_qs(urlsplit(self.database).query)["host"][0]) / "postmaster.pid"
        return ({"RabbitMQ": _child("beam.smp")} if self.broker else {}) | {
            "PostgreSQL": int(postgres.read_text().split()[0]),
            "Valkey": _valkey_pid(self.cache),
        }

    def cpu(self) -> Cpu:
        """The CPU time that each server has used so far."""
        return {name: used_by_family(pid) for name, pid in self.pids().items()}


@contextmanager
def running_engines() -> Iterator[Engines]:
    """All three, for as long as the block runs. PostgreSQL waits for the disk at each commit."""
    # By default nothing would be taken down when somebody, or a time limit, ends the measurement.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("Ended before it was done."))
    rabbit, postgres = RabbitNode(), PostgresNode(durable=True)
    valkey = ValkeyNode()
    try:
        rabbit.start()
        postgres.start()
        yield Engines(rabbit.url, postgres.admin_dsn, valkey.url, rabbit)
    finally:
        valkey.stop()
        postgres.remove()
        rabbit.remove()


def used_by_family(pid: int) -> float:
    """Seconds of CPU of a process and all below it, those that have ended included."""
    root = psutil.Process(pid)
    return sum(used_by(process) for process in (root, *root.children(recursive=True)))


def used_by(process: psutil.Process) -> float:
    """Seconds of CPU of one process, and of its children that have ended."""
    with suppress(psutil.NoSuchProcess):
        times = process.cpu_times()
        return float(times.user + times.system + times.children_user + times.children_system)
    return 0.0


@cache
def _valkey_pid(url: str) -> int:
    # A measurement can have several servers, so the name of the process is not enough.
    address = urlsplit(url)
    with Redis(address.hostname, address.port) as client:
        return int(client.info("server")["process_id"])


def _child(name: str) -> int:
    return next(one.pid for one in psutil.Process().children(recursive=True) if one.name() == name)
