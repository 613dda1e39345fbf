"""How long dropping a week takes, and what it frees: `.venv/bin/python benchmarks/retention.py`.

The week has finished notifications with an event each, and some reminders that still wait. The gateway's
retention runs once, while another connection reads notifications. Filling the week takes most of the time.
"""

import argparse
import asyncio
from datetime import timedelta
from time import perf_counter

import engines  # noqa: F401 - makes `support` importable
import uvloop
from gateway_rows import open_pool, without_indexes
from tables import print_head, print_row

from support.postgres import PostgresNode
from support.servers import SERVICE_SECRET, create_database, open_schema, provision
from tidings.gateway.settings import GatewaySettings
from tidings.gateway.upkeep.retention.partitions import PartitionStore, Week
from tidings.gateway.upkeep.retention.worker import RetentionWorker
from tidings.kit.ids import now
from tidings.kit.telemetry.logs import configure_logging

UNUSED = "http://127.0.0.1:9"
"""The settings need the addresses of other services, which retention never calls."""


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(
        description="Measure the drop of a week that is older than the retention."
    )
    parser.add_argument("--rows", type=int, nargs="+", default=[100_000, 1_000_000])
    parser.add_argument("--reminders", type=int, default=100, help="of these rows that still wait")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    postgres = PostgresNode(durable=True)
    try:
        postgres.start()
        print_head(
            "Notifications", "Reminders", "Dropped", "Files deleted", "Longest read", "Before", "After"
        )
        for rows in asked.rows:
            uvloop.run(_measure(postgres.admin_dsn, rows, asked.reminders))
    finally:
        postgres.remove()


async def _measure(server_url: str, rows: int, reminders: int) -> None:
    admin_url = await create_database(server_url)
    url, week = await provision(admin_url, "gateway"), Week.of(now() - timedelta(days=100))
    settings = GatewaySettings(
        environment="development",
        service_secret=SERVICE_SECRET,
        database_url=url,
        broker_url=url,
        users_url=UNUSED,
        templates_url=UNUSED,
    )
    async with open_schema(url, "gateway") as database, open_pool(admin_url) as pool:
        retention = RetentionWorker(database, settings)
        await retention.make_partitions()
        await PartitionStore(database).make([week])
        async with without_indexes(pool, "gateway.notifications", "gateway.events"):
            await pool.execute(_FILL, week.monday, rows, reminders)
        before = await pool.fetchval(_SIZE)
        table = await pool.fetchval(_READ)
        began, longest = perf_counter(), 0.0
        dropping, found = asyncio.create_task(retention.delete()), table
        while found == table and not dropping.done():
            await asyncio.sleep(0.002)
            asked = perf_counter()
            found = await pool.fetchval(_READ)
            longest = max(longest, perf_counter() - asked)
        dropped = perf_counter() - began
        await dropping
        freed = perf_counter() - began
        left, after = await pool.fetchval("select count(*) from notifications"), await pool.fetchval(_SIZE)
    times = [f"{seconds * 1000:,.0f} ms" for seconds in (dropped, freed, longest)]
    print_row(f"{rows:,}", f"{left:,}", *times, *(f"{size / 1e6:,.1f} MB" for size in (before, after)))


_READ = "select tableoid from notifications order by id limit 1"
_SIZE = """
select sum(pg_total_relation_size(relid))::bigint
from unnest('{notifications, events}'::regclass[]) as parent, pg_partition_tree(parent)
"""
_FILL = """
with filled as (
    insert into notifications (id, owner, request_id, channel, user_id, template_id, status, message, headers,
        accepted_at, updated_at, send_at, dispatch_at)
    select (lpad(to_hex((extract(epoch from at) * 1000)::bigint), 12, '0') || lpad(to_hex(n), 20, '0'))::uuid,
        '', 'filled-' || n, 'email', md5(n::text)::uuid::text, 'welcome',
        case when due is null then 'sent' else 'scheduled' end,
        jsonb_build_object('priority', 'normal', 'variables', jsonb_build_object('a', repeat('word ', 60))),
        '{}', at, at, due, due
    from generate_series(0, $2::bigint - 1) as n,
        lateral (select $1::timestamptz + interval '7 days' * n / $2) as accepted (at),
        lateral (select case when n * $3 % $2 < $3 then now() + interval '30 days' end) as reminder (due)
    returning id, status, accepted_at
)
insert into events (notification_id, attempt, status, at) select id, 1, status, accepted_at from filled
"""

if __name__ == "__main__":
    main()
