"""Comments on topics, with followers, a digest and a real email service."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import timedelta
from itertools import count
from typing import Any
from uuid import uuid4

import asyncpg
import pytest

from gateway.conftest import Gateway
from gateway.email_service import *  # noqa: F403 - its fixtures
from support.polling import eventually
from support.world import World, fresh_address
from tidings.kit.ids import now

TEMPLATES = {
    "remark": ("remarks", "{{ text }}"),
    "remarks": ("remarks", "{{ count }}: {% for event in events %}{{ event.variables.text }} {% endfor %}"),
    "mention": ("general", "{{ text }}"),
}
CLOSER_WAITS = """
select exists (
    select from pg_locks digest_key join pg_locks wanted using (pid)
    where digest_key.locktype = 'advisory' and wanted.locktype in ('tuple', 'transactionid')
        and not wanted.granted
        and digest_key.database = (select oid from pg_database where datname = current_database())
)
"""
"""Only the closer locks a digest's key. The job `digest_periods` may wait for the same events before it."""
_numbers = count()


@dataclass
class Discussion:
    """A workspace of one test. Its topics begin with `prefix`."""

    gateway: Gateway
    admin: asyncpg.Connection
    world: World
    prefix: str = field(default_factory=lambda: f"workspace:{uuid4()}/")

    async def call(self, method: str, path: str, body: object = None, **query: Any) -> Any:
        response = await self.gateway.request(method, f"/v1/{path}", json=body, params=query)
        assert response.is_success, response.text
        return response.json() if response.content else None

    async def person(self, *topics: str) -> str:
        """A new user who follows these topics."""
        user_id = await self.world.add_user(email=fresh_address(), time_zone="UTC")
        for topic in topics:
            await self.call("POST", f"topics/{self.prefix}{topic}/followers", {"add": [user_id]})
        return user_id

    async def sleep(self, user_id: str) -> None:
        """Let the user's quiet hours last for two more hours."""
        start, end = (f"{now() + timedelta(hours=hours):%H:%M}" for hours in (-1, 2))
        await self.call(
            "PATCH", f"users/{user_id}/preferences", {"quiet_hours": [{"start": start, "end": end}]}
        )

    async def comment(self, topic: str, text: str = "Hello", **fields: object) -> str:
        """Send an event, which is held unless its template is `mention`; returns its id."""
        body = {
            "request_id": f"comment-{next(_numbers)}",
            "channel": "email",
            "template_id": "remark",
            "topic": self.prefix + topic,
            "variables": {"text": text},
            **({} if "user_id" in fields else {"to": {"followers": True}}),
        }
        return (await self.call("POST", "notifications", body | fields))["id"]

    async def make_due(self, *events: str) -> None:
        await self.admin.execute(
            "update notifications set send_at = now(), dispatch_at = now() where id = any($1::uuid[])", events
        )

    async def close(self, *events: str) -> str:
        """Close the digest of held events; returns its id."""
        await self.make_due(*events)
        await self.gateway.run("digests")
        return (await self.wait_for(events[0], "suppressed"))["digest_id"]

    async def read(self, notification_id: str, part: str = "") -> Any:
        return await self.call("GET", f"notifications/{notification_id}{part}")

    async def states(self, *ids: str) -> list[str]:
        return [(await self.read(one))["status"] for one in ids]

    async def find(self, **query: object) -> list[str]:
        """The ids of matching notifications, oldest first."""
        page = await self.call("GET", "notifications", **query)
        return [one["id"] for one in reversed(page["notifications"])]

    async def wait_for(self, notification_id: str, status: str) -> Any:
        async def is_there() -> bool:
            return await self.states(notification_id) == [status]

        await eventually(is_there)
        return await self.read(notification_id)


async def add_comments(world: World) -> None:
    """Store the category and the templates."""
    category = {"name": "Comments", "digest": {"template_id": "remarks", "every": "2h"}}
    (await world.users.http.put("/categories/remarks", json=category)).raise_for_status()
    for template_id, (category_id, text) in TEMPLATES.items():
        content = {"en": {"email": {"subject": "News", "text": text}}}
        template = {"category": category_id, "content": content}
        (await world.templates.http.put(f"/templates/{template_id}", json=template)).raise_for_status()


@pytest.fixture(scope="session")
async def comments(shared_world: World) -> None:
    await add_comments(shared_world)


@pytest.fixture
def discussion(caller: Gateway, admin: asyncpg.Connection, world: World, comments: None) -> Discussion:
    del comments
    return Discussion(caller, admin, world)


@pytest.fixture
async def closing(discussion, engines):
    """Closes a digest. The block runs after the gateway has read the user, and before the first attempt."""
    other = await asyncpg.connect(engines.admin_url, server_settings={"search_path": "gateway"})

    @asynccontextmanager
    async def close(events):
        async with other.transaction():
            await other.execute("select from notifications where id = $1 for key share", events[0])
            task = asyncio.create_task(discussion.close(*events))
            await eventually(lambda: other.fetchval(CLOSER_WAITS))
            yield
        await task

    yield close
    await other.close()
