"""Two gateways that only work on request, and a category with a digest and a user for each test."""

import asyncio
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import msgspec
import pytest

from gateway.conftest import Gateway, OpenGateway, step
from gateway.queues import Taken, taking
from support.polling import eventually
from support.servers import open_schema, provision
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.states import NotificationStates

COMMENT = {
    "email": {"subject": "A comment", "text": "{{ text }}"},
    "push": {"title": "A comment", "body": "{{ text }}"},
    "inbox": {"title": "A comment", "body": "{{ text }}"},
}
DIGEST = {
    "email": {
        "subject": "{{ count }} comments",
        "text": "{% for e in events %}{{ e.variables.text }} {% endfor %}",
    },
    "push": {"title": "{{ count }} comments"},
    "inbox": {"title": "{{ count }} comments"},
}
DIGESTED = ("suppressed", "digested")
QUEUED = ("queued", None)
WAITING = ("scheduled", None)
NOT_NEEDED = ("cancelled", "not_needed")


@dataclass(frozen=True)
class Site:
    """Two gateways on a database of their own, and the emails that they have published."""

    world: World
    gateway: Gateway
    other: Gateway
    admin_url: str
    admin: asyncpg.Connection
    tracking: TrackingStore
    emails: Taken

    @asynccontextmanager
    async def blocking(self, statement: str, *values: object) -> AsyncIterator[None]:
        """Hold the locks of a statement while the block runs."""
        connection = await asyncpg.connect(self.admin_url, server_settings={"search_path": "gateway"})
        try:
            async with connection.transaction():
                await connection.execute(statement, *values)
                yield
        finally:
            await connection.close()

    async def blocked(self, work: Awaitable[Any]) -> asyncio.Future[Any]:
        """Start some work, and return when it waits for a lock."""
        before = len(await self.waiting_sessions())
        task = asyncio.ensure_future(work)

        async def waits() -> bool:
            return len(await self.waiting_sessions()) > before

        await eventually(waits)
        return task

    async def waiting_sessions(self) -> list[int]:
        """The sessions of this database that wait for a lock."""
        rows = await self.admin.fetch(
            "select pid from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
        )
        return [row["pid"] for row in rows]


@dataclass(frozen=True)
class Comments:
    """A category with a template of the same name, and a user who gets its notifications."""

    site: Site
    name: str
    user_id: str

    async def set_digest(self, every: str | None, *, required: bool = False, **digest: object) -> None:
        """Store the category; without `every`, it has no digest."""
        settings = {"template_id": "comments-digest", "every": every, **digest} if every else None
        body = {"name": "Comments", "required": required, "digest": settings}
        (await self.site.world.users.http.put(f"/categories/{self.name}", json=body)).raise_for_status()

    async def change_user(self, path: str = "", **fields: object) -> None:
        """Change the user, or what is below `path`."""
        response = await self.site.world.users.http.patch(f"/users/{self.user_id}{path}", json=fields)
        response.raise_for_status()

    async def choose(self, **choice: object) -> None:
        """Change the user's choice about the category."""
        await self.change_user("/preferences", categories={self.name: choice})

    async def send_all(self, client: Gateway | None = None, **changed: object) -> list[str]:
        """Send a comment; returns the ids on all its channels."""
        body = {
            "request_id": str(uuid4()),
            "channel": "email",
            "template_id": self.name,
            "variables": {"text": "Hello"},
            **({} if "to" in changed else {"user_id": self.user_id}),
            **changed,
        }
        response = await (client or self.site.gateway).post("/v1/notifications", json=body)
        assert response.status_code == 202, response.text
        return [one["id"] for one in (response.json(), *response.json().get("others", []))]

    async def send(self, count: int = 1, client: Gateway | None = None, **changed: object) -> list[str]:
        """Send comments one after the other; returns their ids."""
        return [(await self.send_all(client, **changed))[0] for _ in range(count)]

    async def make_due(self, *ids: str) -> None:
        """Let the time of waiting notifications come."""
        await self.site.admin.execute(
            """
            update notifications set send_at = now() - interval '1 ms', dispatch_at = now() - interval '1 ms'
            where id = any($1) and status = 'scheduled' and dispatch_at = send_at
            """,
            ids,
        )

    async def close(self, *ids: str) -> None:
        """Let the time of waiting notifications come, and do all work."""
        await self.make_due(*ids)
        await self.site.gateway.drain()

    async def report(self, notification_id: str, status: Status, reason: Reason | None = None) -> None:
        """Store the report of a worker."""
        await self.site.tracking.track([step(UUID(notification_id), status, reason=reason)])

    async def read(self, notification_id: str) -> dict[str, Any]:
        """A notification, as callers see it."""
        return dict((await self.site.gateway.get(f"/v1/notifications/{notification_id}")).json())

    async def states(self, *ids: str) -> list[tuple[str, str | None]]:
        """The state and the reason of each notification."""
        return [(one["status"], one["reason"]) for one in [await self.read(each) for each in ids]]

    async def time_of(self, notification_id: str, field: str = "send_at") -> datetime:
        """One of the times of a notification."""
        return datetime.fromisoformat((await self.read(notification_id))[field])

    async def digests(self) -> list[dict[str, Any]]:
        """The stored messages of the user's digests, the oldest first."""
        rows = await self.site.admin.fetch(
            "select message::text from notifications where user_id = $1 and message @> $2 order by id",
            self.user_id,
            '{"is_digest": true}',
        )
        return [msgspec.json.decode(row["message"]) for row in rows]

    async def listed(self) -> list[list[str]]:
        """The ids of the events that each of the user's digests lists."""
        return [[event["id"] for event in one["variables"]["events"]] for one in await self.digests()]


async def new_comments(site: Site, every: str | None = "10m", **digest: Any) -> Comments:
    """A new category and a new user."""
    name = f"comments-{uuid4().hex}"
    comments = Comments(site, name, await site.world.add_user(email=fresh_address(), time_zone="UTC"))
    await comments.set_digest(every, **digest)
    await site.world.templates.add("/templates", {"id": name, "category": name, "content": {"en": COMMENT}})
    return comments


@pytest.fixture(scope="session")
async def digest_template(shared_world: World) -> None:
    """The template that all categories here have for their digests."""
    # This runs again if the process comes back to this folder.
    template = {"category": "general", "content": {"en": DIGEST}}
    (await shared_world.templates.http.put("/templates/comments-digest", json=template)).raise_for_status()


@pytest.fixture(scope="module")
async def open_quiet(open_gateway: OpenGateway, module_database: str, world: World) -> OpenGateway:
    """Opens a gateway on the database of the module. It never calls the inbox service that it names."""
    return partial(
        open_gateway,
        database_url=await provision(module_database, "gateway"),
        broker_url=await provision(module_database, "broker"),
        inbox_url=world.users.url,
    )


@pytest.fixture(scope="module")
async def site(
    open_quiet: OpenGateway,
    module_database: str,
    world: World,
    digest_template: None,  # noqa: ARG001 - it only has to exist
) -> AsyncIterator[Site]:
    """The gateways of a module."""
    urls: dict[str, str] = open_quiet.keywords  # type: ignore[attr-defined] # it is a `partial`
    admin = await asyncpg.connect(module_database, server_settings={"search_path": "gateway"})
    async with (
        open_quiet() as gateway,
        open_quiet() as other,
        open_schema(urls["database_url"], "gateway") as database,
        taking(urls["broker_url"], "email.queue") as emails,
    ):
        states = NotificationStates(
            database, CallbackRecorder(Subscriptions(EndpointStore(database)), lambda: None)
        )
        yield Site(world, gateway, other, module_database, admin, TrackingStore(states), emails)
    await admin.close()


@pytest.fixture
async def comments(site: Site) -> Comments:
    """A category whose digest comes after ten minutes."""
    return await new_comments(site)
