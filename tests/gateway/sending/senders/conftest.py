"""Two brands in one installation: their senders, categories and API keys."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

import httpx
import msgspec
import pytest

from gateway.conftest import API_KEY
from gateway.email_service import *  # noqa: F403 - its fixtures
from gateway.email_service import EmailService, Engines
from support.ports import free_port
from support.servers import client_of
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings

DOMAIN = "mail.example.com"
"""The domain of the email service's own sender."""


@dataclass(frozen=True)
class Brands:
    """Clients with all permissions: `admin` with all senders, and `shop` with the sender `shop` only."""

    admin: httpx.AsyncClient
    shop: httpx.AsyncClient

    async def new_key(self, **wanted: object) -> httpx.Response:
        """Ask for an API key with all scopes, as the administrator."""
        return await self.admin.post("/v1/api-keys", json={"name": "new", "scopes": ["*"], **wanted})


@pytest.fixture(scope="module")
async def brands(
    settings: GatewaySettings, engines: Engines, email_service: EmailService
) -> AsyncIterator[Brands]:
    """The brands `shop` and `club`, each with a sender and a category of the same name."""
    known = msgspec.structs.replace(
        settings,
        database_url=engines.database_url,
        broker_url=engines.broker_url,
        cache_url=engines.cache_url,
        email_url=email_service.url,
        # The gateway accepts notifications for these channels, although their services are down.
        **{f"{channel}_url": f"http://127.0.0.1:{free_port()}" for channel in settings.absent_channels},
    )
    async with open_app(known) as app, client_of(app, API_KEY) as admin:
        for brand in ("shop", "club"):
            sender = {"address": f"{brand}@{DOMAIN}", "name": brand.title()}
            await put(admin, f"/v1/senders/{brand}", sender)
            await put(admin, f"/v1/categories/{brand}", {"name": brand.title(), "sender": brand})
        asked = {"name": "shop", "scopes": ["*"], "senders": ["shop"]}
        made = await admin.post("/v1/api-keys", json=asked)
        assert (made.status_code, made.json()["senders"]) == (201, ["shop"])
        async with client_of(app, made.json()["key"]) as shop:
            yield Brands(admin, shop)


async def put(client: httpx.AsyncClient, path: str, body: dict[str, Any]) -> None:
    """Create something that does not exist yet."""
    response = await client.put(path, json=body)
    assert response.status_code == 201, response.text
