"""The disk space of a user and of a notification: `.venv/bin/python benchmarks/disk.py`.

The script sends one email to each of many new users, who have an external id, an address and a name. A user's
size is the growth of the schema `users`, which includes the audit entry. A notification's size is that of the
schema `gateway`. Both include indexes and the rows that updates have left behind, but not the WAL.
"""

import argparse
from itertools import count

import uvloop
from engines import running_engines
from paced import even_moments, send_at
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings

from support.commands import folder_for_homes
from tidings.kit.telemetry.logs import configure_logging

RATE = 100
SCHEMAS = ("gateway", "users")
_STORED = "select sum(pg_total_relation_size(relid))::bigint from pg_stat_user_tables where schemaname = $1"


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure the disk space of a user and of a notification.")
    parser.add_argument("--seconds", type=int, default=50, help=f"of sending, at {RATE} emails a second")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        uvloop.run(_measure(Tidings(engines, sink, folder / "home", users=1), sink, asked.seconds))


async def _measure(tidings: Tidings, sink: Sink, seconds: int) -> None:
    moments = even_moments(RATE, seconds)
    async with tidings.running(rabbitmq=False) as system:
        before = [await system.database.fetchval(_STORED, schema) for schema in SCHEMAS]
        await send_at(moments, system, sink, count(1))  # customer 0 is already stored
        after = [await system.database.fetchval(_STORED, schema) for schema in SCHEMAS]
    sizes = [(last - first) / len(moments) / 1000 for first, last in zip(before, after, strict=True)]
    print_head("Emails", "A notification", "A user")
    print_row(f"{len(moments):,}", *(f"{size:.1f} KB" for size in sizes))


if __name__ == "__main__":
    main()
