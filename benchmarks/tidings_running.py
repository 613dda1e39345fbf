"""Tidings under load, as `tidings up` starts it, on the given engines."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from uuid import UUID

import aiohttp
import asyncpg
import msgspec
from end_to_end import PEOPLE, System, customer
from engines import Cpu, Engines, used_by
from sink import Sink
from welcome_email import TEMPLATE, TEMPLATE_ID

from support.stack import Stack

NDJSON = {"Content-Type": "application/x-ndjson"}
LIMITS = {
    # Requests are still counted, but never reach a limit.
    "TIDINGS_GATEWAY_LIMIT_REQUESTS_PER_SECOND": "1000000",
    "TIDINGS_GATEWAY_LIMIT_NOTIFICATIONS_PER_MINUTE": "100000000",
    "TIDINGS_GATEWAY_LIMIT_RECIPIENT_PER_HOUR": "100000000",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RunningTidings(System):
    """It, with the `tidings up` that it is, and the settings that this was given."""

    stack: Stack
    database: asyncpg.Pool
    settings: dict[str, str]


class Tidings:
    """Tidings as `tidings up` starts it, with the engines given; `home` keeps its keys between two starts."""

    def __init__(self, engines: Engines, sink: Sink, home: Path, *, users: int = PEOPLE) -> None:
        self._engines, self._sink, self._home, self._users = engines, sink, home, users
        self._people: list[str] = []

    @asynccontextmanager
    async def running(
        self, providers: dict[str, str] | None = None, *, rabbitmq: bool = True
    ) -> AsyncIterator[RunningTidings]:
        """Start all services, and stop them at the end. `providers` replaces the settings for the sink."""
        settings = LIMITS | (providers or self._sink.settings)
        engines = self._engines if rabbitmq else self._engines.without_rabbitmq()
        stack = await Stack.start(self._home, env=settings, options=engines.options)
        try:
            async with asyncpg.create_pool(self._engines.database, min_size=1, max_size=1) as database:
                if not self._people:
                    self._people = await add_content(
                        stack.gateway, stack.ready["api_key"], database, self._users
                    )
                yield RunningTidings(
                    stack=stack,
                    database=database,
                    settings=settings,
                    urls=[stack.gateway],
                    key=stack.ready["api_key"],
                    people=self._people,
                    pids=[stack.pid],
                    engines=engines,
                    cpu=lambda: _services(stack) | engines.cpu(),
                    sent=sent_since(database),
                )
        finally:
            await stack.stop()


def _services(stack: Stack) -> Cpu:
    """Each service that takes part, and all others together, the supervisor among them."""
    names = {stack.service_pid(name): name for name in ("gateway", "email", "users", "templates")}
    cpu = dict.fromkeys([*names.values(), "other services"], 0.0)
    for process in stack.processes():
        cpu[names.get(process.pid, "other services")] += used_by(process)
    return cpu


async def add_content(gateway: str, key: str, database: asyncpg.Pool, users: int = PEOPLE) -> list[str]:
    """Publish the template and import so many users; returns their ids."""
    headers = {"Authorization": f"Bearer {key}"}
    async with aiohttp.ClientSession(gateway, headers=headers, raise_for_status=True) as http:
        async with http.post("/v1/templates", json={"id": TEMPLATE_ID, **TEMPLATE}):
            pass
        lines = b"\n".join(msgspec.json.encode(customer(number)) for number in range(users))
        async with http.post("/v1/users/import", data=lines, headers=NDJSON) as response:
            await response.read()  # An import stops if its caller leaves.
    rows = await database.fetch("select id from users.users where external_id like 'comparison-%'")
    return [str(row["id"]) for row in rows]


def sent_since(database: asyncpg.Pool) -> Callable[[datetime], Awaitable[int]]:
    """Count what was accepted since a moment and has been sent."""

    async def sent(since: datetime) -> int:
        # The first id of that millisecond: ids begin with their time, and the table is sorted by them.
        first = UUID(int=int(since.timestamp() * 1000) << 80)
        counting = "select count(*) from gateway.notifications where id >= $1 and status = 'sent'"
        return int(await database.fetchval(counting, first))

    return sent
