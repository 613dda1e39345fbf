"""The application of a run with an outbox: a shop that writes orders and their emails in one transaction.

It runs in its own process, and only knows its own database. After a kill, it continues from its tables.
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from enum import Enum, auto
from pathlib import Path
from time import time
from typing import Final

import asyncpg
import msgspec

MAILBOX: Final = "order{}@example.com"
TABLES: Final = """
create table attempts (number integer primary key);
create table orders (number integer primary key, delete_at timestamptz);
create index on orders (delete_at) where delete_at is not null;
create table deletions (number integer primary key, status text, send_at timestamptz, deleted_at timestamptz);
create table finished (at timestamptz default now());
alter table tidings_outbox add column order_number integer references orders on delete cascade;
create index on tidings_outbox (order_number);
"""
DATABASE_ERRORS: Final = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError)
CONNECTIONS: Final = 8
PAUSE: Final = 0.05

_LEFT = "select generate_series(0, $1 - 1) except select number from attempts order by 1"
_ORDER = """
with placed as (insert into orders values ($1, now() + make_interval(secs => $4)) returning number)
insert into tidings_outbox (order_number, request, send_at)
select number, $2, now() + make_interval(secs => $3) from placed
"""
# The lock comes first, so that the status and the time are those at which the cascade deletes the row.
_DELETE = """
with locked as materialized (
    select number, status, send_at from orders join tidings_outbox on order_number = number
    where delete_at <= now() for update
), deleted as (delete from orders where number in (select number from locked))
insert into deletions select *, clock_timestamp() from locked
"""


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """The work of the shop: `rate` orders a second, from the time `start`.

    The shop writes its process id into `pid_file` once it has reached its database.
    """

    database: str
    channel: str
    orders: int
    rate: float
    start: float
    pid_file: str


class PlannedOutcome(Enum):
    """The shop's plan for an order. A kill can change the result, which only its tables show."""

    COMMIT = auto()
    COMMIT_SLOWLY = auto()
    ROLL_BACK = auto()
    SEND_LATER = auto()
    DELETE_EARLY = auto()
    DELETE_WHEN_DUE = auto()


_FATES: Final = (*PlannedOutcome, *[PlannedOutcome.COMMIT] * 4)
_SECONDS: Final = {
    PlannedOutcome.SEND_LATER: (2.0, None),
    PlannedOutcome.DELETE_EARLY: (3.0, 0.5),
    PlannedOutcome.DELETE_WHEN_DUE: (1.0, 1.03),
}
"""The time until the email is due, and until the order is deleted."""
_OVERTAKEN_BY: Final = 30
"""A slow transaction stays open for this many later orders, but for a second at most."""


async def _run_with_restarts(plan: Plan) -> None:
    while True:
        try:
            async with asyncio.TaskGroup() as work:
                work.create_task(_run_shop(plan))
                work.create_task(_delete_orders(plan))
        except* DATABASE_ERRORS as errors:  # the database is also killed
            sys.stderr.write(f"{errors.exceptions[0]!r}\n")
            await asyncio.sleep(PAUSE)


async def _run_shop(plan: Plan) -> None:
    async with _open_connection(plan) as database:
        left = iter([row[0] for row in await database.fetch(_LEFT, plan.orders)])
        await asyncio.to_thread(Path(plan.pid_file).write_text, str(os.getpid()))
        async with asyncio.TaskGroup() as connections:
            for _ in range(CONNECTIONS):
                connections.create_task(_place_orders(plan, left))
        await database.execute("insert into finished default values")


async def _place_orders(plan: Plan, numbers: Iterator[int]) -> None:
    async with _open_connection(plan) as database:
        for number in numbers:
            await asyncio.sleep(plan.start + number / plan.rate - time())
            fate = _FATES[number % len(_FATES)]
            await database.execute("insert into attempts values ($1)", number)
            await database.execute("begin")
            request = _build_request(number, plan.channel)
            await database.execute(_ORDER, number, request, *_SECONDS.get(fate, (0.0, None)))
            # Every transaction stays open for a moment, so that kills interrupt some.
            await asyncio.sleep(
                min((_OVERTAKEN_BY if fate is PlannedOutcome.COMMIT_SLOWLY else 1) / plan.rate, 1.0)
            )
            await database.execute("rollback" if fate is PlannedOutcome.ROLL_BACK else "commit")


def _build_request(number: int, channel: str) -> str:
    request = {
        "to": MAILBOX.format(number),
        "channel": channel,
        "template_id": "welcome",
        "variables": {"name": "Ada", "link": f"https://example.com/{number}"},
        "metadata": {"order": str(number)},
    }
    return msgspec.json.encode(request).decode()


async def _delete_orders(plan: Plan) -> None:
    async with _open_connection(plan) as database:
        while True:
            await database.execute(_DELETE)
            await asyncio.sleep(PAUSE)


@asynccontextmanager
async def _open_connection(plan: Plan) -> AsyncIterator[asyncpg.Connection]:
    connection = await asyncpg.connect(plan.database)
    try:
        yield connection
    finally:
        connection.terminate()


if __name__ == "__main__":
    asyncio.run(_run_with_restarts(msgspec.json.decode(Path(sys.argv[1]).read_bytes(), type=Plan)))
