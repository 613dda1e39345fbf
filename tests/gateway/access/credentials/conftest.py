"""API keys and tokens, created through the API as an operator does."""

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

import httpx
import pytest

from gateway.conftest import OpenGateway
from support.migrated import create_migrated_database
from support.servers import provision

Made = dict[str, Any]
NewKey = Callable[..., Awaitable[Made]]
NewToken = Callable[..., Awaitable[str]]


@pytest.fixture(scope="module")
def new_key(gateway: httpx.AsyncClient) -> NewKey:
    """Creates an API key, which by default can read and manage keys."""

    async def make(*scopes: str, **fields: object) -> Made:
        body = {"name": "shop", "scopes": scopes or ("api-keys:read", "api-keys:write"), **fields}
        answer = await gateway.post("/v1/api-keys", json={k: v for k, v in body.items() if v is not None})
        assert answer.status_code == 201, answer.text
        return dict(answer.json())

    return make


@pytest.fixture(scope="module")
def new_token(gateway: httpx.AsyncClient) -> NewToken:
    """Exchanges a key for an access token, by default with all its scopes."""

    async def make(key: str, **body: object) -> str:
        if not body.keys() & {"scopes", "recipient"}:
            body["scopes"] = (await gateway.get("/v1/api-keys/current", headers=bearer(key))).json()["scopes"]
        answer = await gateway.post("/v1/tokens", json=body, headers=bearer(key))
        assert answer.status_code == 200, answer.text
        return str(answer.json()["access_token"])

    return make


@pytest.fixture
async def fresh_url(postgres_admin_url: str) -> str:
    """The URL of a database without any API key."""
    return await provision(await create_migrated_database(postgres_admin_url), "gateway")


@pytest.fixture
async def fresh(open_gateway: OpenGateway, fresh_url: str) -> AsyncIterator[httpx.AsyncClient]:
    """A separate gateway with a first live key and a first test key."""
    async with open_gateway(database_url=fresh_url) as client:
        yield client


def bearer(credential: str) -> dict[str, str]:
    """The header for a credential."""
    return {"Authorization": f"Bearer {credential}"}


def status_and_code(answer: httpx.Response) -> tuple[int, str]:
    """The status and code of an error."""
    return answer.status_code, str(answer.json()["code"])
