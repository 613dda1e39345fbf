"""The cost of the relay's claims in a backlog: `.venv/bin/python benchmarks/outbox_claims.py`."""

import sys
from datetime import timedelta
from pathlib import Path
from statistics import median
from time import perf_counter

import asyncpg
import uvloop
from tables import print_head, print_row

sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from support.postgres import PostgresNode
from tidings.outbox.database import open_application_database
from tidings.outbox.order import BULK
from tidings.outbox.store import OutboxStore
from tidings.outbox.table import table_sql

# The first and the last row are critical. The relay sees the first one last.
FILL = """
insert into {} (request) select jsonb_build_object(
    'to', 'reader-' || number || '@example.com', 'template_id', 'news',
    'priority', case when number in (1, $1) then 'critical' else 'bulk' end
) from generate_series(1, $1::integer) as number
"""


async def _until_claimed(store: OutboxStore) -> float:
    """Milliseconds until a claim returns rows."""
    began = perf_counter()
    while not (await store.claim(timedelta(hours=1), BULK + 1)).rows:
        pass
    return (perf_counter() - began) * 1000


async def _measure(url: str) -> None:
    async with open_application_database(url) as database:
        for rows in (10_000, 100_000):
            table = f"outbox_{rows}"
            application = await asyncpg.connect(url)
            await application.execute(table_sql(table))
            await application.execute(FILL.format(table), rows)
            await application.close()
            store = OutboxStore(database, table)
            newest, oldest, *bulk = [await _until_claimed(store) for _ in range(13)]
            print_row(f"{rows:,}", *(f"{one:,.0f} ms" for one in (newest, oldest, median(bulk))))


def main() -> None:
    """Measure and print."""
    print_head("Due rows", "Newest row is critical", "Oldest row is critical", "Claim of 500 sorted rows")
    server = PostgresNode(durable=True)
    try:
        server.start()
        uvloop.run(_measure(server.admin_dsn))
    finally:
        server.remove()


if __name__ == "__main__":
    main()
