"""The plans that PostgreSQL chooses for the gateway's own statements."""

import asyncio
import re
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import asyncpg

from support.servers import open_schema
from tidings.kit.postgres.database import Connection, Database

_WHOLE = re.compile(
    r"Seq Scan on (notifications_2|events_2|dead_letters|callback_deliveries|schedules|audit_log"
    r"|replay_items|broadcast_recipients|attachments|idempotency_keys|dedupe_keys|kept_answers)"
)
_TURNED_OFF = re.compile(r"Disabled: true|cost=\d{11}")
"""PostgreSQL 18 marks a step that a setting has turned off. Earlier versions add ten billion to its cost."""
_ROWS = (
    "Actual Rows",
    "Rows Removed by Filter",
    "Rows Removed by Join Filter",
    "Rows Removed by Index Recheck",
)
_PLANNED = ("select", "insert", "update", "delete", "with")


@dataclass(frozen=True, slots=True)
class Sent:
    """A recorded statement, its duration in seconds, and the settings of its transaction."""

    text: str
    values: Sequence[Any]
    seconds: float
    settings: str


@dataclass(frozen=True, slots=True)
class Work:
    """The work that a statement takes, which does not depend on the speed of the machine.

    `rows` are those that its steps read, compare or write, and `pages` those of tables and indexes.
    """

    rows: int
    pages: int


class Watched(Database):
    """A database that records all statements."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._sent: list[Sent] = []
        self._settings = ""

    @asynccontextmanager
    async def connection(self, *, timeout: float = 0, by_key: bool = False) -> AsyncIterator[Connection]:
        """The same as for the database."""
        async with self._database.connection(timeout=timeout, by_key=by_key) as connection:
            with connection.query_logger(self._remember):
                yield connection

    def forget(self) -> list[Sent]:
        """The statements sent since the last call."""
        sent, self._sent = self._sent, []
        return sent

    async def plans(self, sent: Sequence[Sent], *, generic: bool = False) -> list[str]:
        """The current plans, for these values or as `generic` plans for all values.

        If the gateway has chosen one of the two for a statement, that plan is returned.
        """
        plans = []
        for one in sent:
            async with self._database.transaction(timeout=60) as connection:
                await _apply_settings(connection, one, generic=generic)
                plans.append(await plan_of(connection, one))
        return plans

    async def whole_scans(self) -> list[str]:
        """Plans for the statements since the last call that read a large table completely."""
        sent = self.forget()
        plans = [*await self.plans(sent), *await self.plans(sent, generic=True)]
        return [plan for plan in plans if _WHOLE.search(plan)]

    async def work(self, *, generic: bool = False) -> dict[str, Work]:
        """The work of each statement since the last call, by its text. Each runs again, and is rolled back.

        `generic` is the same as for `plans`.
        """
        found = {}
        await asyncio.sleep(0)  # asyncpg reports a statement in the next turn of the loop
        for one in self.forget():
            async with self._database.dry_run(timeout=60) as connection:
                await _apply_settings(connection, one, generic=generic)
                await plan_of(connection, one)
                found[one.text] = await work_of(connection, one)
        return found

    def _remember(self, query: asyncpg.connection.LoggedQuery) -> None:
        if query.query.lstrip().startswith(("SELECT", "WITH")):  # asyncpg looks up a type that is new to it
            return
        begins = query.query.lstrip("( \n").split(maxsplit=1)[0].lower()
        if begins in _PLANNED:
            self._sent.append(Sent(query.query, query.args, query.elapsed, self._settings))
        else:  # the beginning of a transaction, its settings, or its end
            self._settings = query.query if begins == "set" and "= default" not in query.query else ""


async def _apply_settings(connection: Connection, sent: Sent, *, generic: bool) -> None:
    mode = "force_generic_plan" if generic else "force_custom_plan"
    await connection.execute(f"set local plan_cache_mode = {mode}; {sent.settings}")


async def plan_of(connection: Connection, sent: Sent) -> str:
    """The plan for a statement, as `connection` sees the data. It must not need a step that is turned off."""
    plan = "\n".join(await _explain(connection, sent, "costs"))
    assert not _TURNED_OFF.search(plan), f"{sent.settings}\n{sent.text}\n{plan}"
    return plan


async def work_of(connection: Connection, sent: Sent) -> Work:
    """The work that a statement takes. This runs the statement."""
    [result] = await _explain(connection, sent, "analyze, buffers, timing off, format json")
    plan = result[0]["Plan"]
    return Work(_rows_in(plan), plan["Shared Hit Blocks"] + plan["Shared Read Blocks"])


async def _explain(connection: Connection, sent: Sent, options: str) -> list[Any]:
    # A statement with parameters has to be prepared: `explain` alone would always plan for their values.
    kinds = [one.name for one in (await connection.prepare(sent.text)).get_parameters()]
    quoted = ", ".join(f"quote_nullable((${place}::{kind})::text)" for place, kind in enumerate(kinds, 1))
    values = await connection.fetchrow(f"select {quoted}", *sent.values) if kinds else ()
    await connection.execute(f"prepare explained as {sent.text}")
    try:
        given = f"({', '.join(values)})" if kinds else ""
        return [row[0] for row in await connection.fetch(f"explain ({options}) execute explained{given}")]
    finally:
        await connection.execute("deallocate explained")


def _rows_in(step: Mapping[str, Any]) -> int:
    rows = sum(step.get(name, 0) for name in _ROWS)
    return round(rows * step["Actual Loops"]) + sum(_rows_in(one) for one in step.get("Plans", []))


@asynccontextmanager
async def watching(url: str) -> AsyncIterator[Watched]:
    """The gateway's database with recorded statements."""
    async with open_schema(url, "gateway") as database:
        yield Watched(database)
