"""Whether twice the processes do twice the work: `.venv/bin/python benchmarks/scaling.py`.

It measures 1, 2 and 4 gateways and email workers. Each may use a small share of a core (`cpu_share.py`), so
that a machine with two cores has enough for them all, and for the engines and other services, which are not
held. It takes a minute or two.
"""

import argparse
from pathlib import Path

import uvloop
from cpu_share import held_to
from end_to_end import run_through
from engines import Engines, running_engines
from fleet import Fleet
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings

from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging

SIZES = (1, 2, 4)
WARM_UP = 500


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure 1, 2 and 4 gateways and email workers.")
    parser.add_argument("--share", type=float, default=0.15, help="of a core that each may use")
    parser.add_argument("--notifications", type=int, default=1_000, help="for each gateway")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        uvloop.run(_measure(asked, engines, sink, folder))


async def _measure(asked: argparse.Namespace, engines: Engines, sink: Sink, folder: Path) -> None:
    async with (
        Tidings(engines, sink, folder / "home").running() as running,
        Fleet(running, engines, folder) as fleet,
    ):
        print_head("Gateways, and as many email workers", "Notifications a second", "Ratio")
        first = 0
        for count in SIZES:
            system = await fleet.grow_to(count)
            await run_through(system, sink, WARM_UP)
            with held_to(asked.share, fleet.pids):
                run = await run_through(system, sink, asked.notifications * count)
            rate = round(run.per_second)
            first = first or rate
            print_row(str(count), f"{rate:,}", f"{rate / first:.1f}")


if __name__ == "__main__":
    main()
