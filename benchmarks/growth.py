"""How the gateway's lists, searches and jobs grow with its tables: `.venv/bin/python benchmarks/growth.py`.

It fills a database of its own with each number of notifications, and a tenth as many dead letters, and prints
the milliseconds of each, with the plans of the largest (`--plans`). A million take some five minutes.
"""

import argparse
import asyncio
import sys
from collections.abc import Awaitable, Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import asyncpg

# In place of this folder, whose gateway.py would hide the tests' folder of that name.
sys.path.pop(0)
sys.path.insert(0, str(Path(__file__).parents[1] / "tests"))

from gateway.growth.grown import BUSY_PERSON, ENDPOINT, fill
from gateway.growth.plans import Watched, watching
from support.postgres import PostgresNode
from support.servers import create_database, provision
from tidings.contracts.callbacks import DeliveryStatus
from tidings.contracts.codes import Channel, Priority, Reason, Status
from tidings.contracts.dead_letters import DeadLetterFilter, NewReplayJob
from tidings.gateway.callbacks.delivery_store import DeliveryStore
from tidings.gateway.dead_letters.replays.store import ReplayStore
from tidings.gateway.dead_letters.store import DeadLetterStore
from tidings.gateway.outbox.dispatch_store import DispatchStore
from tidings.gateway.schedules.worker_store import DueScheduleStore
from tidings.gateway.search.filters import NotificationFilter
from tidings.gateway.search.store import SearchStore
from tidings.kit.audit.entries import AuditFilter
from tidings.kit.audit.store import AuditLog
from tidings.kit.migrations import migrate

WEEKS = 12
TIMES = 5
LEASE = timedelta(seconds=30)

Work = Callable[[], Awaitable[object]]


def runtime(database: Any) -> dict[str, Work]:  # noqa: ANN401 - a database, or what watches one
    """What is measured, by name."""
    reading, letters = SearchStore(database), DeadLetterStore(database, None)  # type: ignore[arg-type]
    replays, outbox = ReplayStore(database), DispatchStore(database)
    deliveries, schedules = DeliveryStore(database, None), DueScheduleStore(database)  # type: ignore[arg-type]
    person = str(BUSY_PERSON)

    def search(**wanted: object) -> Work:
        return lambda: reading.page(NotificationFilter(**wanted), before=None, limit=51, only_tests=False)

    def dead(**wanted: object) -> Work:
        return lambda: letters.page(DeadLetterFilter(**wanted), before=None, limit=51, only_tests=False)

    return {
        "notifications": search(),
        "… by channel and status": search(channel=Channel.PUSH, status=[Status.BOUNCED]),
        "… by channel and a common status": search(channel=Channel.PUSH, status=[Status.DELIVERED]),
        "… by template and channel": search(template_id="template-1", channel=Channel.PUSH),
        "… by person and channel": search(user_id=person, channel=Channel.PUSH),
        "… by person and status": search(user_id=person, status=[Status.BOUNCED]),
        "… by reason and channel": search(reason=Reason.ATTEMPTS_EXHAUSTED, channel=Channel.PUSH),
        "… of tests by status": search(sandbox=True, status=[Status.BOUNCED]),
        "dead letters": dead(),
        "… by cause and channel": dead(reason=Reason.ATTEMPTS_EXHAUSTED, channel=Channel.PUSH),
        "… by person and template": dead(user_id=person, template_id="template-1"),
        "… by provider": dead(provider="nobody"),
        "… in groups": lambda: letters.groups(DeadLetterFilter(), limit=51, only_tests=False),
        "callbacks that failed": lambda: deliveries.page(
            ENDPOINT, status=DeliveryStatus.PENDING, before=None, limit=51
        ),
        "audit log by subject": lambda: AuditLog(database).page(
            AuditFilter(subject="nobody"), before=None, limit=50
        ),
        "begin a replay of all": lambda: replays.start(
            NewReplayJob(filter=DeadLetterFilter(), rate=5), actor="benchmark", sandbox=False
        ),
        "take a replay's next": replays.claim,
        "take what is due": lambda: outbox.lease_due(Priority.NORMAL, limit=500, lease=LEASE),
        "take due schedules": lambda: schedules.lease_due(limit=100, lease=LEASE),
        "drop expired keys": lambda: outbox.drop_expired_keys(limit=500),
    }


async def measure(watched: Watched) -> dict[str, tuple[float, list[str]]]:
    """Of each, the milliseconds that PostgreSQL took at best, and its plans."""
    found = {}
    for name, work in runtime(watched).items():
        times, sent = [], []
        for _ in range(TIMES):
            await work()
            sent = watched.forget()
            times.append(sum(one.seconds for one in sent) * 1000)
        found[name] = min(times), await watched.plans(sent)
    return found


async def grown(node: PostgresNode, notifications: int) -> str:
    """The DSN of a database with so many notifications."""
    url = await provision(await create_database(node.admin_dsn), "gateway")
    await migrate(url, schema="gateway", package="tidings.gateway")
    connection = await asyncpg.connect(url, server_settings={"search_path": "gateway"})
    await fill(connection, notifications, weeks=WEEKS)
    await connection.execute("update dead_letters set last_provider = ''")  # as soon as they are reported on
    await connection.execute("vacuum analyze")
    await connection.close()
    return url


def show(sizes: list[int], found: list[dict[str, tuple[float, list[str]]]], *, plans: bool) -> None:
    """Print a table, and the plans of the largest."""
    print(f"{'milliseconds':<40}" + "".join(f"{size:>14,}" for size in sizes))
    for name in found[0]:
        print(f"{name:<40}" + "".join(f"{one[name][0]:>14,.1f}" for one in found))
    if plans:
        for name, (_, texts) in found[-1].items():
            print("\n".join([f"\n{name}", *texts]))


async def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure lists, searches and jobs on grown tables.")
    parser.add_argument("--rows", type=int, nargs="+", default=[100_000, 1_000_000])
    parser.add_argument("--plans", action="store_true", help="print the plans that PostgreSQL chose")
    asked = parser.parse_args()
    node = PostgresNode()
    node.start()
    try:
        found = []
        for size in asked.rows:
            async with watching(await grown(node, size)) as watched:
                found.append(await measure(watched))
        show(asked.rows, found, plans=asked.plans)
    finally:
        node.remove()


if __name__ == "__main__":
    asyncio.run(main())
