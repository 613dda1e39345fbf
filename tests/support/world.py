"""The surroundings of a tested service: a broker, a cache, and real user and template services."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Any

import httpx
from litestar import Litestar

from support.connections import http_client
from support.migrated import create_migrated_database
from support.patience import patient
from support.ports import free_port
from support.servers import SERVICE_SECRET, FreshToken, ValkeyNode, provision
from support.serving import serving
from tidings.kit.ids import now
from tidings.kit.postgres.urls import connected
from tidings.templates.app import open_app as open_templates
from tidings.templates.settings import TemplatesSettings
from tidings.users.app import open_app as open_users
from tidings.users.settings import UsersSettings

SignToken = Callable[..., str]

WELCOME = {
    "email": {"subject": "Welcome, {{ name }}", "text": "Hello {{ name }}", "html": "<p>{{ name }}</p>"},
    "push": {"title": "Welcome, {{ name }}", "body": "Open {{ link }}", "link": "{{ link }}"},
}

_addresses = count()


@dataclass(frozen=True)
class Neighbour:
    """A running service, with a client that has all permissions. `app.state.jobs` only run on request."""

    app: Litestar
    url: str
    http: httpx.AsyncClient

    async def add(self, path: str, body: dict[str, Any]) -> str:
        """Send a POST request. Returns the id of the created object."""
        answer = await self.http.post(path, json=body)
        assert answer.status_code in {200, 201}, answer.text
        return str(answer.json()["id"])


@dataclass(frozen=True)
class World:
    """The addresses of all servers. `database_url` is the superuser's."""

    database_url: str
    broker_url: str
    cache_url: str
    users: Neighbour
    templates: Neighbour

    @property
    def connections(self) -> dict[str, str]:
        """The settings that connect a channel's service with these servers."""
        return {
            "service_secret": SERVICE_SECRET,
            "broker_url": self.broker_url,
            "cache_url": self.cache_url,
            "users_url": self.users.url,
            "templates_url": self.templates.url,
        }

    async def add_user(self, **fields: object) -> str:
        """Create a user with the given fields. Returns the id."""
        return await self.users.add("/users", {"name": "Ada", **fields})

    async def merge_users(self, into: str, merged: str) -> dict[str, Any]:
        """Merge two users without a gateway, as if that had died. Returns the remaining user."""
        response = await self.users.http.post(f"/users/{into}/merge", json={"from": merged})
        return response.raise_for_status().json()["user"]

    async def add_device(self, user_id: str, token: str) -> str:
        """Register an FCM token. Returns the registration's id."""
        return await self.users.add(f"/users/{user_id}/tokens", {"provider": "fcm", "token": token})

    async def add_template(self, template_id: str, content: dict[str, Any]) -> str:
        """Create a template in English. Returns the id."""
        return await self.templates.add(
            "/templates", {"id": template_id, "category": "general", "content": {"en": content}}
        )


@asynccontextmanager
async def open_world(
    admin_url: str, sign: SignToken, *, database: str | None = None, **users_settings: Any
) -> AsyncIterator[World]:
    """Surroundings with a new cache, a new or existing database, and the template `welcome`."""
    database = database or await create_migrated_database(admin_url)
    valkey = ValkeyNode()

    async def settings_of(service: str) -> dict[str, Any]:
        url = await provision(database, service)
        return {
            "port": 0,
            "service_secret": SERVICE_SECRET,
            "database_url": url,
            "cache_url": valkey.url,
        }

    try:
        async with (
            open_users(
                patient(UsersSettings, **await settings_of("users"), **users_settings), background=False
            ) as users_app,
            open_templates(
                patient(TemplatesSettings, **await settings_of("templates")), background=False
            ) as templates_app,
            neighbour(users_app, partial(sign, "users")) as users,
            neighbour(templates_app, partial(sign, "templates")) as templates,
        ):
            broker_url = await provision(database, "broker")
            world = World(database, broker_url, valkey.url, users, templates)
            await world.add_template("welcome", WELCOME)
            yield world
    finally:
        valkey.stop()


@asynccontextmanager
async def neighbour(app: Litestar, sign: Callable[[], str]) -> AsyncIterator[Neighbour]:
    """Run a service on a free port."""
    async with (
        serving(app, free_port()) as url,
        http_client(url, auth=FreshToken(sign)) as http,
    ):
        yield Neighbour(app, url, http)


async def mark_taken_over(world: World, user_id: str) -> None:
    """Store what 1.x has noted when an external id took over a guest."""
    async with connected(world.database_url) as connection:
        await connection.execute("update users.users set taken_over_at = $2 where id = $1", user_id, now())
    change = {"external_id": f"account-{user_id}"}  # this also clears the cached contact
    (await world.users.http.patch(f"/users/{user_id}", json=change)).raise_for_status()


def fresh_address() -> str:
    """An email address that no other test uses."""
    return f"person{next(_addresses)}@example.com"
