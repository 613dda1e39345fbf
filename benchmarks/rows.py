"""Whether a full table slows anything down: `.venv/bin/python benchmarks/rows.py`.

Two installations take turns on the same engines, one with an empty table, one with a million older
notifications, and then with ten. So a machine that is faster at one moment than at another does not matter.
It measures the whole way, from POST to the mail server. Most of the time goes into filling the table: a
minute for each million, or less.
"""

import argparse
from pathlib import Path
from statistics import median

import uvloop
from end_to_end import Run, run_through
from engines import Engines, running_engines
from gateway_rows import fill
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings

from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging

WARM_UP = 1_000


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure Tidings with an empty and with a full table.")
    parser.add_argument("--rows", type=int, nargs="+", default=[1_000_000, 10_000_000])
    parser.add_argument("--rounds", type=int, default=3, help="with each number of rows")
    parser.add_argument("--notifications", type=int, default=4_000, help="of each in each round")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        uvloop.run(_measure(asked, engines, sink, folder))


async def _measure(asked: argparse.Namespace, engines: Engines, sink: Sink, folder: Path) -> None:
    filled = await engines.for_second_installation()
    full, empty = Tidings(filled, sink, folder / "full"), Tidings(engines, sink, folder / "empty")
    await _run(full, sink, WARM_UP)  # makes the tables
    print_head("Older notifications", "Notifications a second", "With an empty table", "Ratio")
    there = 0
    for count in sorted(asked.rows):
        await fill(filled.database, rows=count - there, first=there)
        there = count
        rounds = [
            (await _run(full, sink, asked.notifications), await _run(empty, sink, asked.notifications))
            for _ in range(asked.rounds)
        ]
        rate, fresh = (round(median(run.per_second for run in runs)) for runs in zip(*rounds, strict=True))
        print_row(f"{count:,}", f"{rate:,}", f"{fresh:,}", f"{rate / fresh:.2f}")


async def _run(tidings: Tidings, sink: Sink, notifications: int) -> Run:
    """Start it, measure it warm, and stop it."""
    async with tidings.running() as system:
        await run_through(system, sink, WARM_UP)
        return await run_through(system, sink, notifications)


if __name__ == "__main__":
    main()
