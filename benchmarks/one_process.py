"""All services in one process, beside a process for each: `.venv/bin/python benchmarks/one_process.py`.

Both take turns on the same PostgreSQL, which is also the broker, the same Redis and the same mail server.
Each is started as in production, warmed up, measured and stopped before the next. A round takes a minute.
"""

import argparse
import signal
import sys
from pathlib import Path
from statistics import median

import msgspec
import uvloop
from end_to_end import run_through
from memory import mib_of_families
from sink import Sink, running_sink
from tidings_installed import install_tidings

from deploy.installation import PORTS
from support.commands import folder_for_homes

WARM_UP = 500
SHAPES = {"one process": ("all",), "separate processes": tuple(PORTS)}


class Figures(msgspec.Struct, frozen=True):
    """One measurement: MiB after the start and under load, notifications a second, CPU of the services."""

    idle_mib: float
    busy_mib: float
    per_second: float
    cpu_us: float


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Compare one process with a process for each service.")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--notifications", type=int, default=4_000, help="of each shape in each round")
    asked = parser.parse_args()
    # By default, the servers would continue to run if a time limit ended the measurement.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("Ended before it was done."))
    with running_sink() as sink, folder_for_homes() as folder:
        uvloop.run(_measure(asked.rounds, asked.notifications, sink, folder))


async def _measure(rounds: int, notifications: int, sink: Sink, folder: Path) -> None:
    results: dict[str, list[Figures]] = {name: [] for name in SHAPES}
    async with install_tidings(folder, sink, durable=False) as tidings:
        for _ in range(rounds):
            for name, services in SHAPES.items():
                async with tidings.running(services, {"TIDINGS_LOG_LEVEL": "warning"}) as system:
                    idle = mib_of_families(system.pids)
                    await run_through(system, sink, WARM_UP)
                    run = await run_through(system, sink, notifications)
                    busy = mib_of_families(system.pids)
                    results[name].append(Figures(idle, busy, run.per_second, run.by_process["services"]))
                print(name, results[name][-1], flush=True)
    _show(results)


def _show(results: dict[str, list[Figures]]) -> None:
    print(f"\n{'medians':<16}{'idle MiB':>10}{'busy MiB':>10}{'a second':>10}{'CPU µs each':>13}")
    for name, runs in results.items():
        values = [median(getattr(run, field) for run in runs) for field in Figures.__struct_fields__]
        print(f"{name:<16}{values[0]:>10.0f}{values[1]:>10.0f}{values[2]:>10.0f}{values[3]:>13.0f}")


if __name__ == "__main__":
    main()
