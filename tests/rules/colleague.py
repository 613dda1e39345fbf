"""A colleague who tries every operation of the API and every link of the console."""

import asyncio
import html
import json
import re
from collections.abc import AsyncIterator, Collection, Iterable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from itertools import product

import aiohttp

from rules.system import System
from support.timeouts import TIMEOUT
from tidings.contracts.scopes import Scope

SCOPES = set(Scope) - {Scope.EVERYTHING, Scope.CONTENT_READ, Scope.API_KEYS_WRITE, Scope.TEMPLATES_WRITE}
"""All that no other rule is disturbed by, except the one to read texts."""
NO_TEXT = {
    *("audience_id", "broadcast_id", "draft_id", "dry_run_id"),
    *("category_id", "name", "sender_id", "template_id", "topic"),
    *("destination_id", "external_id", "reply_id", "suppression_id", "token_id"),
    *("key_id", "session_id"),
}
"""Parameters of paths that name nothing with the text of a notification. A new one must be classified."""
FEED = "/v1/events"
_PARAMETER = re.compile(r"\{(\w+)\}")
_LINK = re.compile(r'(?:href|src)="(/[^"#]*)')
_ID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_IDS = {
    "notification_id": "select id from gateway.notifications where user_id = any($1)",
    "item_id": "select id from inbox.items where user_id::text = any($1)",
    "letter_id": "select id from gateway.dead_letters where user_id = any($1)",
    "schedule_id": "select id from gateway.schedules where notification ->> 'user_id' = any($1)",
    "user_id": "select unnest($1::text[])",
}
_SHARED_IDS = {
    "job_id": "select id from gateway.replay_jobs",
    "endpoint_id": "select id from gateway.callback_endpoints",
    "delivery_id": "select id from gateway.callback_deliveries order by id desc limit 3",
}
Places = dict[str, str]
Ids = Mapping[str, Collection[str]]


@dataclass
class Colleague:
    """Has an API key, and a session of the console. Each method returns what they see, by place."""

    system: System
    key: str
    browser: aiohttp.ClientSession
    operations: list[tuple[str, str]]

    async def look_at_user(self, user_id: str, *, in_console: bool = True) -> Places:
        """Each operation and each page about a user, and about anything that was sent to them."""
        ids = await self._find_ids(_IDS, [user_id])
        places = {}
        if in_console:
            own = {one for some in ids.values() for one in some}
            places |= await self._browse([f"/people/{user_id}", f"/notifications?user_id={user_id}"], own)
        about = [one for one in self.operations if set(_PARAMETER.findall(one[1])) & ids.keys()]
        places |= await self._call(about, ids)
        for path in ("/v1/notifications", "/v1/dead-letters", "/v1/dead-letters/groups", "/v1/schedules"):
            places[path] = (await self.system.ask("GET", f"{path}?user_id={user_id}", key=self.key))[1]
        lookup = {"ids": list(ids["notification_id"])}
        places["lookup"] = (await self.system.ask("POST", "/v1/notifications/lookup", lookup, self.key))[1]
        return places

    async def look_around(self) -> Places:
        """Each other operation, and each page that is about no single thing."""
        others = [one for one in self.operations if not set(_PARAMETER.findall(one[1])) & _IDS.keys()]
        others.remove(("GET", FEED))
        places = await self._call(others, await self._find_ids(_SHARED_IDS))
        return places | await self._browse(["/"], set()) | {FEED: await self._read_feed()}

    async def search(self, text: str) -> tuple[int, str | None]:
        """How many notifications the search finds, and its cursor."""
        query = {"text": text, "limit": 1}
        found = await self.system.call("POST", "/v1/notifications/search", query, self.key)
        return len(found["notifications"]), found.get("next_cursor")

    async def _find_ids(self, statements: Mapping[str, str], *values: object) -> Ids:
        return {
            name: [str(row[0]) for row in await self.system.database.fetch(statement, *values)]
            for name, statement in statements.items()
        }

    async def _call(self, operations: Iterable[tuple[str, str]], ids: Ids) -> Places:
        places = {}
        for method, path in operations:
            names = _PARAMETER.findall(path)
            for values in product(*(ids[name] for name in names)):
                url = path.format(**dict(zip(names, values, strict=True)))
                body = None if method == "GET" else {}
                places[f"{method} {url}"] = (await self.system.ask(method, url, body, self.key))[1]
        return places

    async def _browse(self, paths: list[str], ids: set[str]) -> Places:
        """Follow the links that contain one of `ids`. Without any, follow those that contain no id."""
        places: Places = {}
        for path in paths:
            async with self.browser.get(self.system.console + path) as answer:
                assert answer.status < 500, path
                assert "/sign-in" not in answer.url.path, path
                places[path] = await answer.text(errors="replace")
            for link in map(html.unescape, _LINK.findall(places[path])):
                named = set(_ID.findall(link))
                is_wanted = named and named <= ids if ids else not named and "?" not in link
                if is_wanted and link not in paths and "cursor=" not in link and "static" not in link:
                    paths.append(link)
        return places

    async def _read_feed(self) -> str:
        """The stream of all events, from its beginning to the last one that is stored now."""
        last = await self.system.database.fetchval(_LAST_EVENT)
        headers = {"Authorization": f"Bearer {self.key}", "Last-Event-ID": "0-0"}
        lines = []
        async with (
            asyncio.timeout(TIMEOUT),
            self.system.http.get(self.system.stack.gateway + FEED, headers=headers) as answer,
        ):
            async for line in answer.content:
                lines.append(line.decode())
                if f"id: {last}\n" in lines[-3:-2]:
                    break
        return "".join(lines)


@asynccontextmanager
async def colleague_with(system: System, scopes: Iterable[str]) -> AsyncIterator[Colleague]:
    """A colleague with a new API key, who is signed in to the console."""
    wanted = {"name": f"colleague-{next(system.numbers)}", "scopes": sorted(scopes)}
    key = (await system.call("POST", "/v1/api-keys", wanted))["key"]
    described = json.loads((await system.ask("GET", "/schema/openapi.json"))[1])["paths"]
    unknown = set(_PARAMETER.findall(" ".join(described))) - NO_TEXT - _IDS.keys() - _SHARED_IDS.keys()
    assert not unknown, f"Add {unknown} to NO_TEXT or _IDS in tests/rules/colleague.py"
    # Reading comes first. What is deleted shows nothing, and other rules may still need it.
    operations = [
        (method.upper(), path)
        for method in ("get", "patch", "put", "post")
        for path, methods in described.items()
        if method in methods and NO_TEXT.isdisjoint(_PARAMETER.findall(path))
    ]
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as browser:
        origin = {"Origin": system.console}
        async with browser.post(f"{system.console}/sign-in", data={"key": key}, headers=origin) as answer:
            assert answer.ok, await answer.text()
        yield Colleague(system, key, browser, operations)


_LAST_EVENT = """
select "transaction" || '-' || number from gateway.events order by "transaction" desc, number desc limit 1
"""
