"""Tidings beside what else one would build: `.venv/bin/python benchmarks/comparison.py`.

Three systems take turns on the same RabbitMQ, PostgreSQL and mail server, with the same requests, people and
texts: Tidings; Django with Celery, as a Python team would build it; and FastAPI with aio-pika, the leanest
that a good engineer would write, which promises nothing. The two are in `peers`. Each is started alone,
warmed up, measured, and stopped before the next. A round takes some two minutes.

Each request names a different stored user by the caller's own id, address and name, as an application does.
Each system would store a new or changed user, but the run has none.

Every system has the same 32 connections of the same client, and a PostgreSQL that waits for the disk at each
commit. How many processes each has is its own affair: as many as make it fastest on two cores.
"""

import argparse
import sys
from collections.abc import Mapping
from itertools import cycle
from pathlib import Path
from statistics import median

import msgspec
import uvloop
from end_to_end import CUSTOMERS, Run, run_through
from engines import Engines, running_engines
from machine import Machine, this_machine
from peers_running import ASYNCIO, CELERY, Peer, install_peers
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings

from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging

WARM_UP = 500
NAMES = {"tidings": "Tidings", "celery": "Django and Celery", "asyncio": "FastAPI and aio-pika"}

Round = dict[str, Run]
"""The results of each system, by its key."""


class Comparison(msgspec.Struct):
    """The whole result, as `--json` writes it."""

    machine: Machine
    notifications: int
    runs: list[Round]


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Compare Tidings with two pipelines of other make.")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--notifications", type=int, default=8_000, help="of each system in each round")
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the figures into this file, too")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    install_peers()
    result = Comparison(this_machine(), asked.notifications, [])
    print(f"{asked.notifications:,} notifications each, from POST to the mail server and the record of it")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        uvloop.run(_measure(result, asked.rounds, engines, sink, folder / "home"))
    if asked.json:
        asked.json.write_bytes(msgspec.json.format(msgspec.json.encode(result)) + b"\n")


async def _measure(result: Comparison, rounds: int, engines: Engines, sink: Sink, home: Path) -> None:
    systems: Mapping[str, Tidings | Peer] = {
        "tidings": Tidings(engines, sink, home, users=CUSTOMERS),
        "celery": Peer(engines, sink, CELERY),
        "asyncio": Peer(engines, sink, ASYNCIO),
    }
    customers = {name: cycle(range(CUSTOMERS)) for name in systems}
    for number in range(1, rounds + 1):
        result.runs.append({})
        for name, system in systems.items():
            async with system.running() as running:
                await run_through(running, sink, WARM_UP, customers[name])
                result.runs[-1][name] = await run_through(
                    running, sink, result.notifications, customers[name]
                )
        _show(f"round {number}", result.runs[-1:])
    if rounds > 1:
        _show("median", result.runs)
    _show_tables(result.runs)


def _show(title: str, rounds: list[Round]) -> None:
    """Print medians, and ratios to Tidings.

    Ratios are taken within a round, because the machine may be slower in the next one.
    """
    print(f"\n{title:<24}{'a second':>10}{'':>8}{'CPU µs each':>14}")
    for name, called in NAMES.items():
        pairs = [(one[name], one["tidings"]) for one in rounds]
        rate, cpu = median(run.per_second for run, _ in pairs), median(run.cpu_us for run, _ in pairs)
        faster = median(run.per_second / ours.per_second for run, ours in pairs)
        dearer = median(run.cpu_us / ours.cpu_us for run, ours in pairs)
        print(f"{called:<24}{rate:>10,.0f}{faster:>7.2f}x{cpu:>14,.0f}{dearer:>7.2f}x")
    for name, called in NAMES.items():
        processes = rounds[0][name].by_process
        spent = {part: median(one[name].by_process[part] for one in rounds) for part in processes}
        parts = sorted(spent.items(), key=lambda part: -part[1])
        print(f"  {called}: " + ", ".join(f"{process} {each:,.0f}" for process, each in parts))
    sys.stdout.flush()


def _show_tables(rounds: list[Round]) -> None:
    """Print the medians for docs/performance.md."""
    print_head("System", "Notifications a second", "CPU for each")
    for name, called in NAMES.items():
        runs = [one[name] for one in rounds]
        rate, cpu = median(run.per_second for run in runs), median(run.cpu_us for run in runs)
        print_row(called, f"{rate:,.0f}", f"{cpu:,.0f} µs")
    print_head("Part", "CPU for each")
    for part in ("email", "gateway", "users", "PostgreSQL", "RabbitMQ", "Valkey"):
        print_row(part, f"{median(one['tidings'].by_process[part] for one in rounds):,.0f} µs")


if __name__ == "__main__":
    main()
