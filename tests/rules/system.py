"""The running system of the rules, with the keys, brands and templates that all cells share."""

import asyncio
import json
import os
import signal
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import datetime
from itertools import count, product
from typing import Any, NamedTuple

import aiohttp
import asyncpg
from redis.asyncio import Redis
from redis.asyncio.client import Monitor

from rules.channels import other_than, traits_of
from rules.readings import SharedReading
from simulator.receiver import Receiver
from support.collector import Collector
from support.stack import Stack
from tidings.contracts.codes import Channel

BRANDS = {"bakery": "Bakery", "bank": "Bank"}
CATEGORIES = {"invoices": None, "news": None, "bank-news": "bank", "offers": None, "letters": None}
"""Categories that people can turn off, with their senders."""
SOURCE = "{{ code }} for {{ word }}, part {{ 1 if recipient_time_zone else 1 // parts }}"
"""The text of every template. With 0 `parts`, it is accepted, but fails for users without a time zone."""
TABLE = "{% for row in rows %}{% for name in row %} {{ name }}={{ row[name] }}{% endfor %}{% endfor %}"
NOT_A_NUMBER = 2
"""With so many `parts`, a letter fails in the same way, and the error quotes the code."""
SOURCES = {
    "offers": SOURCE + " {{ unsubscribe_url }}",
    "invoices": SOURCE + TABLE,
    "letters": SOURCE + "{% if parts == 2 %}{{ code | number if not recipient_time_zone }}{% endif %}",
}
"""The categories whose templates say more."""
HEADING = "A letter for you"
DIGEST_SOURCE = (
    "{% set word, code = events[0].variables.word, events[1].variables.code %}{% set parts = 1 %}"
    "{% set rows = events[1].variables.get('rows') %}"
)
"""Written before a source, it takes the variables from both events of a digest."""
COLLEAGUE = "colleague"
"""The external id of the actor of events."""


def content_of(channel: Channel, category: str, text: str) -> dict[str, str]:
    """The content on a channel. The text is in its subject or title too, except in letters."""
    content = traits_of(channel).content(text)
    return content | {
        name: HEADING for name in ("subject", "title") if name in content and category == "letters"
    }


class NotSent(Exception):
    """A request made no notification. The argument is the code of the error, or the reason."""


class Notifications(NamedTuple):
    """Rows of notifications. Erasure removes the user's id from a row."""

    by_id: dict[str, asyncpg.Record]
    by_user: dict[str, list[asyncpg.Record]]


@dataclass
class System:
    """`keys` are `live`, `test`, `bakery` (limited to that sender) and `hooked`, the only one with callbacks.

    `since` is the start of the current rule. `notifications` are those of the rule, and `tables` the rows
    of every table of Tidings as text.
    """

    stack: Stack
    http: aiohttp.ClientSession
    database: asyncpg.Pool
    callbacks: Receiver
    traces: Collector
    keys: dict[str, str] = field(default_factory=dict)
    numbers: count = field(default_factory=count)
    since: datetime | None = None
    _traced: dict[str, str] = field(default_factory=dict)
    _faults: dict[str, dict] = field(default_factory=dict)
    _logged: Counter[str] = field(default_factory=Counter)
    _changing_faults: asyncio.Lock = field(default_factory=asyncio.Lock)

    def __post_init__(self) -> None:
        self.notifications = SharedReading(self._read_notifications, pause=0.2)
        self.tables = SharedReading(self._read_tables, pause=1.5)

    async def stock(self) -> None:
        """Store what all cells share, and sign in to the console."""
        self.keys |= {"live": self.stack.ready["api_key"], "test": self.stack.ready["test_api_key"]}
        for sender, name in BRANDS.items():
            brand = {"address": f"{sender}@tidings.example", "name": name, "sms": {"default": name}}
            await self.call("PUT", f"/v1/senders/{sender}", brand)
        for category, sender in CATEGORIES.items():
            digest = {"template_id": f"{category}-digest", "every": "now"}  # until a person chooses
            fields = {"name": category, "sender": sender, "digest": digest}
            await self.call("PUT", f"/v1/categories/{category}", fields)
            await self._publish(digest["template_id"], category, DIGEST_SOURCE)
        for category, secret in product(CATEGORIES, (False, True)):
            name = category + "-secret" * secret
            schema = {"properties": {"code": {"type": "string", "writeOnly": secret}}}
            await self._publish(name, category, schema=schema)
            for channel in Channel:
                chosen = [other_than(channel), channel]
                await self._publish(f"{name}-by-{channel}", category, schema=schema, channels=chosen)
        await self._publish("security", "security")
        for channel in Channel:
            await self._publish(f"security-by-{channel}", "security", channels=[other_than(channel), channel])
        await self.call("PUT", f"/v1/users/external/{COLLEAGUE}", {"name": "Grace"})
        for name, senders in (("bakery", ["bakery"]), ("hooked", None)):
            key = {"name": name, "scopes": ["*"], "senders": senders}
            self.keys[name] = (await self.call("POST", "/v1/api-keys", key))["key"]
        await self.call("POST", "/v1/callback-endpoints", {"url": self.callbacks.url}, "hooked")
        form, origin = {"key": self.keys["live"]}, {"Origin": self.console}
        async with self.http.post(f"{self.console}/sign-in", data=form, headers=origin) as answer:
            assert answer.ok, await answer.text()

    async def _publish(self, template_id: str, category: str, before: str = "", **fields: object) -> None:
        source = before + SOURCES.get(category, SOURCE)
        content = {"en": {channel: content_of(channel, category, source) for channel in Channel}}
        template = {"id": template_id, "category": category, "content": content}
        await self.call("POST", "/v1/templates", template | fields)

    @property
    def console(self) -> str:
        """The address of the console."""
        return self.stack.ready["console"]["url"]

    async def ask(self, method: str, url: str, body: object = None, key: str = "live") -> tuple[int, str]:
        """The status and the text of a response. A path is one of the API; `key` may also be a token."""
        url = self.stack.gateway + url if url.startswith("/") else url
        headers = {"Authorization": f"Bearer {self.keys.get(key, key)}"} | self._traced
        async with self.http.request(method, url, json=body, headers=headers) as answer:
            text = await answer.text()
        assert answer.status < 500, f"{method} {url}: {text}"
        return answer.status, text

    async def call(self, method: str, url: str, body: object = None, key: str = "live") -> Any:
        """The body of a response. Raises `NotSent` if the request is rejected."""
        status, text = await self.ask(method, url, body, key)
        if status >= 400:
            raise NotSent(json.loads(text)["code"], f"{method} {url}: {text}")
        return json.loads(text or "null")

    async def import_users(self, users: Sequence[dict[str, object]]) -> dict[str, str]:
        """Store the users with one request. Returns their ids by external id."""
        url, lines = f"{self.stack.gateway}/v1/users/import", "\n".join(map(json.dumps, users))
        headers = {"Authorization": f"Bearer {self.keys['live']}", "Content-Type": "application/x-ndjson"}
        async with self.http.post(url, data=lines, headers=headers) as answer:
            text = await answer.text()
        stored = "select external_id, id::text from users.users where external_id = any($1)"
        ids = dict(await self.database.fetch(stored, [user["external_id"] for user in users]))
        assert len(ids) == len(users), text
        return ids

    @asynccontextmanager
    async def fault(self, address: str, fault: dict) -> AsyncIterator[None]:
        """In the block, the simulator has this fault for one address."""
        self._faults[address] = {**fault, "match": address}
        try:
            await self._set_faults()
            yield
        finally:
            del self._faults[address]
            await self._set_faults()

    async def _set_faults(self) -> None:
        async with self._changing_faults:
            await self.call("PUT", f"{self.stack.simulator}/api/faults", list(self._faults.values()))

    @asynccontextmanager
    async def recording(self) -> AsyncIterator[list[str]]:
        """In the block, requests are traced, and the list gets every command to Redis."""
        commands: list[str] = []

        async def record(monitor: Monitor) -> None:
            while not (command := await monitor.connection.read_response()).endswith(b'"ECHO" "end"'):
                commands.append(command.decode())

        url = self.stack.ready["cache"].partition("?")[0]  # without the options of the services' pools
        async with Redis.from_url(url, socket_timeout=None) as redis, redis.monitor() as monitor:
            recorder = asyncio.create_task(record(monitor))
            self._traced = {"traceparent": f"00-{'1' * 32}-{'1' * 16}-01"}
            try:
                yield commands
            finally:
                self._traced = {}
                await redis.echo("end")
                await recorder

    def signal_workers(self, number: signal.Signals) -> None:
        """Send a signal to the worker of each channel."""
        for channel in Channel:
            os.kill(self.stack.ready["services"][channel]["pid"], number)

    def logs(self) -> dict[str, str]:
        """The lines that each process of Tidings has logged since the last call."""
        logs = {}
        for path in (self.stack.home / "logs").iterdir():
            if not path.name.startswith("simulator"):
                lines = path.read_bytes()[self._logged[path.name] :].rpartition(b"\n")[0]
                self._logged[path.name] += len(lines)
                logs[path.name] = lines.decode()
        return logs

    async def _read_notifications(self) -> Notifications:
        found = Notifications({}, defaultdict(list))
        for row in await self.database.fetch(_NOTIFICATIONS, self.since):
            found.by_id[row["id"]] = row
            found.by_user[row["user_id"]].append(row)
        return found

    async def _read_tables(self) -> dict[str, str]:
        async with self.database.acquire() as connection:
            await connection.execute("set bytea_output = 'escape'")
            return {
                name: await connection.fetchval(f"select string_agg(t::text, '') from {name} t") or ""  # noqa: S608 - names from the catalogue
                for (name,) in await connection.fetch(_TABLES)
            }


_NOTIFICATIONS = """
select n.id::text, n.user_id, n.channel, n.status, letter.id::text as dead_letter
from gateway.notifications n left join gateway.dead_letters letter on letter.notification_id = n.id
where accepted_at > $1 order by n.id
"""
_TABLES = """
select oid::regclass::text from pg_class
where relkind in ('r', 'p') and not relispartition
    and relnamespace::regnamespace::text not in ('pg_catalog', 'information_schema', 'templates', 'shop')
"""
