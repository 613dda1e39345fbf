"""Runs the shop, its database and the relay beside the installation, and reads the shop's tables."""

import asyncio
import signal
import sys
from contextlib import suppress
from pathlib import Path
from time import monotonic, time
from typing import Final

import asyncpg
import msgspec

from tidings.cli.engines.postgres import Postgres
from tidings.cli.engines.server import spawn
from tidings.cli.errors import CannotContinue
from tidings.cli.home import Home, generate_secret, write_private
from tidings.cli.ports import LOOPBACK
from tidings.cli.setup.database import connect, connected
from tidings.cli.up.environment import environment_of
from tidings.lab.prove import shop
from tidings.lab.prove.installation import BLOCK, OwnInstallation
from tidings.lab.prove.orders import OUTCOMES, Order
from tidings.lab.prove.records import POLL_SECONDS
from tidings.outbox.table import table_sql

APPLICATION, DATABASE, RELAY = "application", "application-database", "outbox"
PARTS: Final = {
    APPLICATION: "writes orders and their notifications in one transaction",
    DATABASE: "stores the orders and the outbox (PostgreSQL)",
    RELAY: "passes the rows of the outbox to the API",
}
LEASE_SECONDS: Final = 5
"""How long the rows of a killed relay wait."""

# An email for a deleted order could be sent until its time has passed.
_PROGRESS = """
select (select count(*) from attempts) as attempts, count(notification_id) as accepted,
    count(*) filter (where status <> all($1)) as open,
    exists (select from finished) and not exists (select from orders where delete_at is not null)
        and not exists (select from deletions where send_at > now() - interval '1 second') as finished
from tidings_outbox
"""
_ORDERS = """
select number, orders.number is not null or deletions.number is not null as committed,
    deletions.number is not null as deleted, coalesce(deletions.send_at <= deleted_at, false) as was_due,
    coalesce(deletions.status, outbox.status) as status, notification_id
from attempts left join orders using (number) left join deletions using (number)
    left join tidings_outbox outbox on order_number = number
order by number
"""


class Application:
    """An application that sends through the outbox. `accepted` counts the rows that have a notification."""

    def __init__(self, ours: OwnInstallation, channel: str, *, orders: int, rate: float) -> None:
        self.accepted = 0
        self._channel = channel
        self._ours = ours
        self._orders = orders
        self._rate = rate
        self._folder = ours.home.root / APPLICATION
        self._port = ours.ports.http["gateway"] + BLOCK - 1
        self._server = Postgres(
            self._folder / "postgres",
            port=self._port,
            password=generate_secret(32),
            log=ours.home.log_file(DATABASE),
        )

    async def start(self) -> None:
        """Start the three processes as parts of the installation, so that they are killed with the others."""
        ours = self._ours
        stack = self._ours.stack
        self._folder.mkdir()
        await stack.start_engine(DATABASE, self._server)
        settings = {
            "TIDINGS_OUTBOX_DATABASE_URL": await self._create_tables(),
            "TIDINGS_OUTBOX_API_KEY": ours.api_key,
            "TIDINGS_OUTBOX_LEASE_SECONDS": str(LEASE_SECONDS),
        }
        await stack.start_service(RELAY, environment_of(RELAY, {**ours.environment, **settings}))
        plan = shop.Plan(
            database=self._server.admin_url,
            channel=self._channel,
            orders=self._orders,
            rate=self._rate,
            start=time(),
            pid_file=str(self._folder / "pid"),
        )
        await stack.start_engine(APPLICATION, _ShopProcess(plan, ours.home))

    async def run(self) -> None:
        """Wait until the shop has finished and each row has an outcome, or until nothing changes any more."""
        before = None
        since = monotonic()
        while monotonic() - since < self._ours.patience:
            await asyncio.sleep(POLL_SECONDS)
            with suppress(CannotContinue, *shop.DATABASE_ERRORS):  # the database is also killed
                (progress,) = await self._fetch_rows(_PROGRESS, [*OUTCOMES, "rejected"])
                self.accepted = progress["accepted"]
                if progress["finished"] and not progress["open"]:
                    return
                if progress != before:
                    before, since = progress, monotonic()

    async def read_orders(self) -> list[Order]:
        """Read all orders. A kill during a commit leaves the shop unsure, so only its database knows them.

        Raises:
            CannotContinue: the shop has not begun all orders.
        """
        orders = [Order(**row) for row in await self._fetch_rows(_ORDERS)]
        if len(orders) < self._orders:
            log = self._ours.home.last_lines(APPLICATION)
            raise CannotContinue(f"The application stopped after {len(orders):,} orders. Its log:\n{log}")
        return orders

    async def _create_tables(self) -> str:
        """Create the tables; returns the URL for the relay, whose role has only the documented grant."""
        password = generate_secret(32)
        async with connected(self._server.admin_url) as database:
            await database.execute(f"create role relay login password '{password}'")
            await database.execute(table_sql("tidings_outbox", "relay"))
            await database.execute(shop.TABLES)
        return f"postgresql://relay:{password}@{LOOPBACK}:{self._port}/postgres"

    async def _fetch_rows(self, query: str, *values: object) -> list[asyncpg.Record]:
        database = await connect(self._server.admin_url)
        try:
            return await database.fetch(query, *values)
        finally:
            database.terminate()


class _ShopProcess:
    """Starts the shop, in the way of a backing service."""

    stop_signal = signal.SIGTERM

    def __init__(self, plan: shop.Plan, home: Home) -> None:
        self._pid_file = Path(plan.pid_file)
        self._log = home.log_file(APPLICATION)
        self._plan_file = self._pid_file.with_name("plan.json")
        self._pid: int | None = None
        write_private(self._plan_file, msgspec.json.encode(plan))

    async def start(self) -> asyncio.subprocess.Process:
        command = (sys.executable, "-m", shop.__name__, self._plan_file)
        process = await spawn(*command, log=self._log, tie=signal.SIGKILL)
        self._pid = process.pid
        return process

    async def is_ready(self) -> bool:
        return self._pid_file.exists() and self._pid_file.read_text() == str(self._pid)
