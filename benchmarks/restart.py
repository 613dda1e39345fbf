"""How long `tidings serve` takes to start and to stop: `.venv/bin/python benchmarks/restart.py`.

A start lasts until the public port is ready. Its CPU time is that of the process and its children. The first
start, which migrates the database, does not count.
"""

import argparse
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from statistics import median
from time import perf_counter
from typing import NamedTuple

import uvloop
from paced import send_at
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_installed import InstalledTidings, install_serve

from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging


class Restart(NamedTuple):
    """Seconds. The first email lasts from its request until it is recorded as sent."""

    start: float
    start_cpu: float
    first_email: float
    stop: float


def main() -> None:
    """Measure, and print the medians."""
    parser = argparse.ArgumentParser(description="Measure the start and the stop of one process.")
    parser.add_argument("--rounds", type=int, default=5)
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, folder_for_homes() as folder:
        restarts = uvloop.run(_measure(asked.rounds, sink, folder))
    print_head("Start", "Its CPU time", "First email", "Stop")
    print_row(*(f"{median(column):.1f} s" for column in zip(*restarts, strict=True)))


async def _measure(rounds: int, sink: Sink, folder: Path) -> list[Restart]:
    customers = count()
    async with install_serve(folder / "serve", sink) as tidings:
        await _start_and_stop(tidings, sink, customers)
        return [await _start_and_stop(tidings, sink, customers) for _ in range(rounds)]


async def _start_and_stop(tidings: InstalledTidings, sink: Sink, customers: Iterator[int]) -> Restart:
    began = perf_counter()
    async with tidings.running() as system:
        ready = perf_counter()
        cpu = system.cpu()["serve"]
        await send_at([0], system, sink, customers)
        sent = perf_counter()
    return Restart(start=ready - began, start_cpu=cpu, first_email=sent - ready, stop=perf_counter() - sent)


if __name__ == "__main__":
    main()
