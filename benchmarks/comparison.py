"""Tidings beside what else one would build: `.venv/bin/python benchmarks/comparison.py`.

Four systems take turns, with the same requests, users, texts and mail server. Two are Tidings as production
runs it: `tidings serve` with PostgreSQL as the broker, and a process for each service with RabbitMQ. Each
of them has its own PostgreSQL and Valkey. The others are in `peers`: Django with Celery, as a Python team
would build it, and FastAPI with aio-pika, the leanest that a good engineer would write, which promises
nothing. They share a PostgreSQL. There is only one RabbitMQ.

Each system is started alone and warmed up. It is measured while idle, at each steady rate and at full load,
and is stopped before the next. At a steady rate, all systems get their requests at the same random moments.
A round takes about five minutes.

CPU time includes the servers and the mail server. Memory is the PSS of a system's own processes. A shared
server also holds the data of the other systems.

Each request names a different stored user by the caller's own id, address and name, as an application does.
Each system would store a new or changed user, but the run has none. No system signs its emails. Tidings
logs each request, as it does by default, and the peers log only warnings. Its rate limits are raised.

At full load, every system has the same 32 connections of the same client. PostgreSQL always waits for the
disk at each commit. Each peer has as many processes as make it fastest on two cores.
"""

import argparse
import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import cycle
from pathlib import Path

import msgspec
import uvloop
from comparison_results import BASELINE, NAMES, Comparison, Footprint, Memory
from comparison_tables import show_tables, show_turn
from end_to_end import CUSTOMERS, Run, System, run_through
from engines import Engines, running_engines
from machine import this_machine
from memory import mib_of_families
from paced import random_moments
from peers_running import ASYNCIO, CELERY, Peer, install_peers
from sink import Sink, running_sink
from steady_cost import measure_idle, measure_steady
from tidings_installed import InstalledTidings, install_separate_processes, install_serve

from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging

UNUSED_SERVERS = {"celery": {"Valkey"}, "asyncio": {"Valkey"}}
"""These servers run beside a system, but their idle CPU and their memory do not count against it."""

Contender = InstalledTidings | Peer


def main() -> None:
    """Measure and print."""
    asked = _parse_options()
    configure_logging("benchmark", level="WARNING")
    install_peers()
    print(f"{asked.notifications:,} notifications each, from POST to the mail server and the record of it")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        result = uvloop.run(_measure(asked, engines, sink, folder))
    if asked.json:
        asked.json.write_bytes(msgspec.json.format(msgspec.json.encode(result)) + b"\n")
    show_tables(result)


def _parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description="Compare Tidings with two pipelines of other make.")
    add = parser.add_argument
    add("--rounds", type=_positive, default=3)
    add("--notifications", type=_positive, default=8_000, help="of each system in each round, at full load")
    add("--rates", type=_positive, nargs="*", default=[17, 100], help="steady rates, in requests a second")
    add("--seconds", type=_positive, default=12, help="of the idle measurement, and of each steady rate")
    add("--warm-up", type=_positive, default=500, help="notifications after each start")
    add("--settle-seconds", type=float, default=10, help="between the warm-up and the idle measurement")
    add("--systems", nargs="+", choices=NAMES, default=list(NAMES), help="Celery always runs, for the ratios")
    add("--json", type=Path, metavar="FILE", help="write the figures into this file, too")
    return parser.parse_args()


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


async def _measure(asked: argparse.Namespace, engines: Engines, sink: Sink, folder: Path) -> Comparison:
    result = Comparison(this_machine(), asked.notifications, [], asked.seconds, [])
    async with _contenders({*asked.systems, BASELINE}, engines, sink, folder) as contenders:
        customers = {name: cycle(range(CUSTOMERS)) for name in contenders}
        for number in range(1, asked.rounds + 1):
            print(f"\nRound {number}", flush=True)
            result.runs.append({})
            result.footprints.append({})
            for name, contender in contenders.items():
                async with contender.running() as system:
                    run, footprint = await _take_turn(name, system, sink, customers[name], asked, seed=number)
                result.runs[-1][name] = run
                result.footprints[-1][name] = footprint
                show_turn(name, run, footprint)
    return result


@asynccontextmanager
async def _contenders(
    names: set[str], engines: Engines, sink: Sink, folder: Path
) -> AsyncIterator[dict[str, Contender]]:
    """The systems with these keys, ready to be started, in the order of their turns."""
    contenders: dict[str, Contender] = {
        "celery": Peer(engines, sink, CELERY),
        "asyncio": Peer(engines, sink, ASYNCIO),
    }
    async with AsyncExitStack() as servers:
        if "serve" in names:
            installing = install_serve(folder / "serve", sink)
            contenders["serve"] = await servers.enter_async_context(installing)
        if "tidings" in names:
            installing = install_separate_processes(folder / "separate", sink, engines.broker)
            contenders["tidings"] = await servers.enter_async_context(installing)
        yield {name: contenders[name] for name in NAMES if name in names}


async def _take_turn(
    name: str, system: System, sink: Sink, customers: Iterator[int], asked: argparse.Namespace, *, seed: int
) -> tuple[Run, Footprint]:
    unused = UNUSED_SERVERS.get(name, set())
    await run_through(system, sink, asked.warm_up, customers)
    await system.engines.finish_upkeep()
    await asyncio.sleep(asked.settle_seconds)
    idle = await measure_idle(system, sink, asked.seconds)
    idle_memory = _measure_memory(system, unused)
    by_rate = {}
    for rate in asked.rates:
        moments = random_moments(rate, asked.seconds, seed=seed)
        by_rate[rate] = await measure_steady(system, sink, moments, customers, idle)
    # Full load comes last, because the vacuuming that follows it would hide the small costs above.
    run = await run_through(system, sink, asked.notifications, customers)
    idle_cores = {process: cores for process, cores in idle.items() if process not in unused}
    return run, Footprint(idle_cores, by_rate, idle_memory, _measure_memory(system, unused))


def _measure_memory(system: System, unused: set[str]) -> Memory:
    servers = {name: pid for name, pid in system.engines.pids().items() if name not in unused}
    return Memory(
        mib_of_families(system.pids), {name: mib_of_families([pid]) for name, pid in servers.items()}
    )


if __name__ == "__main__":
    main()
