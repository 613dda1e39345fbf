"""How long reading results takes, with a month of a million notifications: `benchmarks/results.py`.

They have 40 templates, 8 categories, 3 senders, 8 mailbox providers and a broadcast on each day.
"""

from datetime import timedelta
from statistics import median
from time import perf_counter

import uvloop
from engines import PostgresNode
from tables import print_head, print_row

from support.migrated import create_migrated_database
from support.servers import open_schema, provision
from tidings.contracts.results import MailboxProvider, ResultSplit
from tidings.contracts.statistics import Interval
from tidings.gateway.history.results.store import ResultQuery, ResultStore
from tidings.gateway.history.statistics.periods import periods_in, span_asked_for
from tidings.kit.formats.wall_clock import zone_named
from tidings.kit.ids import now
from tidings.kit.telemetry.logs import configure_logging

ROUNDS = 9
ZONE = zone_named("Asia/Tokyo")
"""Days in UTC are faster."""
QUESTIONS: list[tuple[dict[ResultSplit, str], ResultSplit | None, Interval | None]] = [
    ({}, None, Interval.DAY),
    ({}, ResultSplit.MAILBOX_PROVIDER, Interval.DAY),
    ({}, ResultSplit.TEMPLATE_ID, None),
    ({ResultSplit.TEMPLATE_ID: "template-0"}, ResultSplit.MAILBOX_PROVIDER, Interval.DAY),
    ({ResultSplit.CATEGORY: "category-0"}, ResultSplit.TEMPLATE_ID, None),
    ({ResultSplit.SENDER: "sender-0"}, ResultSplit.MAILBOX_PROVIDER, None),
    ({ResultSplit.MAILBOX_PROVIDER: "gmail"}, ResultSplit.TEMPLATE_ID, None),
]
_FILL = """
insert into result_changes (hour, sandbox, channel, template_id, broadcast_id, labels, status, change)
select date_trunc('hour', now()) - age * interval '1 hour', false, 'email', 'template-' || template,
    case when template = 1 then md5((age / 24)::text)::uuid end,
    format('0 category-%s sender-%s %s ', template % 8, template % 3, ($1::text[])[mailbox]), status, count(*)
from (
    select n % 720 as age, floor(40 * random() ^ 3)::int as template, 1 + floor(8 * random() ^ 3) as mailbox,
        case when random() < 0.02 then 'bounced' else 'delivered' end as status
    from generate_series(1, 1000000) as n
) as each
group by age, template, mailbox, status order by age desc
"""


def main() -> None:
    """Measure and print."""
    configure_logging("benchmark", level="WARNING")
    postgres = PostgresNode()
    postgres.start()
    try:
        uvloop.run(_measure(postgres.admin_dsn))
    finally:
        postgres.remove()


async def _measure(admin_url: str) -> None:
    url = await provision(await create_migrated_database(admin_url), "gateway")
    async with open_schema(url, "gateway") as database:
        store = ResultStore(database)
        await database.execute(_FILL, list(MailboxProvider), timeout=120)
        await store.add_up()
        await database.execute("vacuum analyze results, result_changes", timeout=120)
        month = span_asked_for(now() - timedelta(days=30), None, at=now())
        print_head("Filter", "`split`", "`by`", "Median")
        for filters, split, by in QUESTIONS:
            wanted, seconds = ResultQuery(sandbox=False, filters=filters, split=split), []
            for _ in range(ROUNDS):
                began = perf_counter()
                await store.read(periods_in(month, by, ZONE), wanted, limit=200)
                seconds.append(perf_counter() - began)
            print_row(", ".join(filters), split or "", by or "", f"{median(seconds) * 1000:.0f} ms")


if __name__ == "__main__":
    main()
