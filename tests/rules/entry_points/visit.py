"""One cell of the table: new people, and one entry point through which they are written to."""

import asyncio
import sys
import traceback
from collections.abc import Awaitable, Callable, Mapping
from datetime import UTC, datetime
from email.utils import parseaddr
from typing import Any

import pytest

from rules.entry_points.calls import Call, DoesNotApply, Options, Refused
from rules.entry_points.senders import EntryPoint
from rules.system import System
from support.polling import eventually
from tidings.contracts.codes import Status

NAMES = ("ada", "bo", "cy", "dan")
_NOTIFICATIONS = """
select n.id::text, n.status, split_part(u.email, '@', 1) as name
from gateway.notifications n join users.users u on u.id::text = n.user_id
where n.accepted_at > $1 and u.email like '%@' || $2
"""


class Visit:
    """`ada`, `bo`, `cy` and `dan` are addresses that no one has yet."""

    def __init__(self, system: System, name: str, entry_point: EntryPoint, turn: asyncio.Lock) -> None:
        self.system, self.entry_point_name, self._entry_point, self._turn = system, name, entry_point, turn
        self._number, self._since = next(system.numbers), datetime.now(UTC)
        self._domain = f"visit{self._number}.example.com"
        self.ada, self.bo, self.cy, self.dan = (f"{name}@{self._domain}" for name in NAMES)
        self.topic, self.key = f"ticket:{self._number}", f"order-{self._number}"

    def own_id(self, address: str) -> int:
        """The key of a person in the caller's database."""
        return self._number * 10 + NAMES.index(address.partition("@")[0])

    async def store(self, address: str, **fields: object) -> str:
        """Store a user under the own id. Returns the id of Tidings."""
        path = f"/v1/users/external/{self.own_id(address)}"
        return (await self.system.call("PUT", path, {"email": address, **fields}))["id"]

    async def follow(self, *addresses: str) -> None:
        """Store users who follow the topic."""
        ids = [await self.store(one) for one in addresses]
        await self.system.call("POST", f"/v1/topics/{self.topic}/followers", {"add": ids})

    async def send(self, **options: object) -> None:
        """Send one notification."""
        await self._through_entry_point(Call((options,)))

    async def send_many(self, *items: Options, **defaults: object) -> None:
        """Send a batch."""
        await self._through_entry_point(Call(items, defaults))

    async def refusal(self, **options: object) -> str:
        """The error with which the entry point refuses a notification. It is empty if anything arrives."""
        try:
            await self.send(**options)
        except Refused as refusal:
            return "" if await self.arrived() else " ".join(str(refusal).split())
        return ""

    async def is_refused(self, **options: object) -> bool:
        """Whether the entry point refuses a notification, and nothing arrives."""
        return bool(await self.refusal(**options))

    async def _through_entry_point(self, call: Call) -> None:
        async with self._turn:  # a double replaces the gateway for the whole process
            await self._entry_point(call)

    async def notifications(self) -> list[Mapping[str, Any]]:
        """The notifications to these people, as soon as all are finished."""
        rows = []

        async def are_settled() -> bool:
            rows[:] = await self.system.database.fetch(_NOTIFICATIONS, self._since, self._domain)
            return all(Status(row["status"]).settled for row in rows)

        await eventually(are_settled)
        return rows

    async def emails(self) -> dict[str, list[dict[str, Any]]]:
        """The emails of each person who got any, oldest first, by the name in the address."""
        await self.notifications()
        inbox = f"{self.system.stack.simulator}/api/inbox"
        found = {}
        for name in NAMES:
            page = await self.system.call("GET", f"{inbox}?bodies=false&to={name}@{self._domain}")
            for one in reversed(page["messages"]):
                found.setdefault(name, []).append(await self.system.call("GET", f"{inbox}/{one['id']}"))
        return found

    async def arrived(self, part: str = "text") -> dict[str, list[object]]:
        """The `text`, the `sender` or the `files` of these emails."""
        read = {
            "text": lambda one: one["text"].splitlines()[0],
            "sender": lambda one: parseaddr(one["from"])[1].partition("@")[0],
            "files": lambda one: [file["filename"] for file in one["attachments"]],
        }[part]
        return {name: [read(one) for one in emails] for name, emails in (await self.emails()).items()}


class Table:
    """Runs an intention through every entry point at the same time. `pytest -rP` lists the cells."""

    def __init__(self, system: System, entry_points: Mapping[str, EntryPoint]) -> None:
        self._system, self._entry_points, self._turn = system, entry_points, asyncio.Lock()

    async def holds(
        self, check: Callable[[Visit], Awaitable[None]], unless: Mapping[str, str] | None = None
    ) -> None:
        """`unless` says why it does not apply to an entry point that can express it."""
        results = await asyncio.gather(
            *(self._cell(check, name, unless or {}) for name in self._entry_points)
        )
        sys.stdout.writelines(
            f"{name}: {result}\n" for name, result in zip(self._entry_points, results, strict=True)
        )
        if faults := [
            f"{name}: {one}" for name, one in zip(self._entry_points, results, strict=True) if "FAULT" in one
        ]:
            pytest.fail("\n".join(faults), pytrace=False)
        assert "applies" in results

    async def _cell(
        self, check: Callable[[Visit], Awaitable[None]], name: str, unless: Mapping[str, str]
    ) -> str:
        if name in unless:
            return unless[name]
        try:
            await check(Visit(self._system, name, self._entry_points[name], self._turn))
        except DoesNotApply as reason:
            return str(reason)
        except Exception as error:  # noqa: BLE001 - the other cells continue, and all are reported
            line = traceback.extract_tb(error.__traceback__)[1].lineno
            return f"FAULT in line {line}: {type(error).__name__}: {' '.join(str(error).split())}"
        return "applies"
