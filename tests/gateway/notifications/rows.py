"""Stores named rows in the gateway's tables, to show which of them a statement changes.

A test stores one row for each condition that spares a row. A row that was not asked for stands between two
that were, because statements also limit the range of ids.
"""

from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any
from uuid import UUID

import asyncpg
import msgspec
import pytest

from gateway.upkeep.retention.stored import id_of, storing
from support.servers import open_schema, provision
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.states import NotificationStates
from tidings.kit.ids import now
from tidings.kit.postgres.database import Database

HOUR = timedelta(hours=1)
DAY = timedelta(days=1)
PAST = now() - DAY
FUTURE = now() + DAY
SCHEDULED = {"status": "scheduled", "send_at": FUTURE, "dispatch_at": FUTURE}
"""The columns of a notification that no sweeper has taken."""
LEASED = SCHEDULED | {"dispatch_at": FUTURE + HOUR}
"""The columns of a scheduled notification that a sweeper has taken."""

_USUAL = {
    "notifications": {"channel": "email", "status": "queued", "message": {"priority": "normal"}},
    "callback_endpoints": {"owner": "shop", "status": "active", "events": ["*"]},
    "callback_deliveries": {"type": "notification.sent", "status": "pending"},
}
_ALSO_WRITTEN = ("audit_log", "callback_deliveries", "events", "kept_secrets", "unneeded_fallbacks")
_REQUIRED_COLUMNS = """
select attname, atttypid::regtype::text from pg_attribute
where attrelid = $1::text::regclass and attnum > 0 and attnotnull and not atthasdef and attidentity = ''
"""


class Cases(dict[str, UUID]):
    """The ids of stored rows by their names, in ascending order unless the test chose them."""

    def __init__(self, connection: asyncpg.Connection, table: str) -> None:
        self.connection = connection
        self.table = table
        self.texts: dict[str, str] = {}

    def without(self, *names: str) -> list[UUID]:
        """The ids of all other rows."""
        return [one for name, one in self.items() if name not in names]

    def names_of(self, ids: Iterable[UUID]) -> set[str]:
        """The names of the rows with these ids."""
        names = {one: name for name, one in self.items()}
        return {names[one] for one in ids}

    async def changed(self) -> set[str]:
        """The names of the rows that have been changed or deleted since they were stored."""
        rows = await self.connection.fetch(f"select t::text from {self.table} t")  # noqa: S608 - our own name
        present = {text for (text,) in rows}
        return {name for name, text in self.texts.items() if text not in present}

    async def read(self, expression: str) -> dict[str, Any]:
        """A value of each row that still exists, by name. The table needs the column `id`."""
        rows = await self.connection.fetch(f"select id, {expression} from {self.table}")  # noqa: S608 - the same
        values = dict(map(tuple, rows))
        return {name: values[one] for name, one in self.items() if one in values}


@dataclass(frozen=True)
class Rows:
    """The tables of a gateway that does not run. Stores use `database`, and tests use `admin`."""

    database: Database
    admin: asyncpg.Connection
    holder: asyncpg.Connection
    used: set[str]

    @property
    def states(self) -> NotificationStates:
        return NotificationStates(self.database, self.recorder)

    @property
    def recorder(self) -> CallbackRecorder:
        return CallbackRecorder(Subscriptions(EndpointStore(self.database)), lambda: None)

    async def add(
        self, table: str, cases: Mapping[str, Mapping], *, ids_at: datetime | None = None, **common: object
    ) -> Cases:
        """Store a row for each case, with the `common` columns and its own.

        A value that is a `Cases` stands for the id of its row with the same name. Other required columns get
        the row's id, its name, `PAST` or an empty value.
        """
        self.used.add(table)
        required = await self.admin.fetch(_REQUIRED_COLUMNS, table)
        ids = sorted(id_of(ids_at or now()) for _ in cases)
        stored = Cases(self.admin, table)
        for new, (name, own) in zip(ids, cases.items(), strict=True):
            stored[name] = own.get("id", new)
            filled = {column: _fill(kind, name, stored[name]) for column, kind in required}
            columns = filled | _USUAL.get(table, {}) | common | own
            values = {column: _to_json(value, name) for column, value in columns.items()}
            stored.texts[name] = await self._insert(table, values)
        return stored

    async def add_for(
        self, parents: Cases, table: str, column: str = "notification_id", **common: object
    ) -> Cases:
        """Store one row for each of the `parents`, with its name, and with its id in `column`."""
        return await self.add(table, {name: {column: one} for name, one in parents.items()}, **common)

    async def lock(self, cases: Cases, name: str = "locked") -> None:
        """Let another transaction lock a row until the end of the test."""
        if not self.holder.is_in_transaction():
            await self.holder.execute("begin")
        query = f"select true from {cases.table} t where t::text = $1 for update"  # noqa: S608 - our own name
        assert await self.holder.fetchval(query, cases.texts[name])

    async def clear(self) -> None:
        """Release the locks, and delete all that a test has stored. No trigger runs."""
        if self.holder.is_in_transaction():
            await self.holder.execute("rollback")
        deletes = [f"delete from {table}" for table in (*self.used, *_ALSO_WRITTEN)]  # noqa: S608 - the same
        await self.admin.execute(";".join(["set local session_replication_role = replica", *deletes]))
        self.used.clear()

    async def _insert(self, table: str, values: Mapping[str, object]) -> str:
        names = ", ".join(f'"{name}"' for name in values)
        statement = f"""
        insert into {table} as t ({names}) overriding system value
        select {names} from jsonb_populate_record(null::{table}, $1) returning t::text
        """  # noqa: S608 - our own names
        return await self.admin.fetchval(statement, msgspec.json.encode(values).decode())


def _fill(kind: str, name: str, row_id: UUID) -> object:
    if kind.startswith("timestamp"):
        return PAST
    by_type = {"uuid": row_id, "text": name, "bytea": row_id.bytes, "jsonb": {}, "text[]": []}
    return by_type.get(kind, "0")  # PostgreSQL reads this as zero, or as false


def _to_json(value: object, name: str) -> object:
    if isinstance(value, Cases):
        return value.get(name)
    return f"\\x{value.hex()}" if isinstance(value, bytes) else value


@asynccontextmanager
async def open_rows(admin_url: str) -> AsyncIterator[Rows]:
    """Connect to the gateway's tables in a migrated database."""
    async with (
        open_schema(await provision(admin_url, "gateway"), "gateway", pool_size=1) as database,
        storing(admin_url) as admin,
        storing(admin_url) as holder,
    ):
        yield Rows(database, admin.connection, holder.connection, set())


@pytest.fixture(scope="module")
async def module_rows(module_database: str) -> AsyncIterator[Rows]:
    async with open_rows(module_database) as rows:
        yield rows


@pytest.fixture
async def rows(module_rows: Rows) -> AsyncIterator[Rows]:
    """Empty tables, in a database that the tests of a module share."""
    yield module_rows
    await module_rows.clear()
